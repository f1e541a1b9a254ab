//! The setup: a pair of gateways whose core has its own clock and an archive on its own disk, in
//! front of a server that can be taken down.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use archive::reader::{Archive, Direction, Filter};
use envelope::segment::GapCause;
use testkit::skip;
use tokio::runtime::Runtime;

use super::Cause;
use super::device::Device;
use crate::cluster::clock::Clock;
use crate::cluster::disk::{Disk, FrozenDisk};
use crate::network::relay::Relay;
use crate::peers::hl7::AckServer;
use crate::process::ports::free_address;
use crate::process::tool::path_text;
use crate::process::tool::refusal;
use crate::process::wait;
use crate::site::Site;
use crate::site::settings::{self, RESULTS};

/// See the module. The runtime is dropped last: the others have tasks on it.
pub(super) struct Setup {
    pub(super) site: Site,
    // After the site: it must not be in use when it is unmounted.
    disk: Disk,
    clock: Clock,
    archive: PathBuf,
    server: AckServer,
    /// The relay in front of the server; none while the server is down.
    relay: Option<Relay>,
    relay_address: SocketAddr,
    entries: Vec<(&'static str, SocketAddr)>,
    runs: usize,
    runtime: Runtime,
}

/// What is to be undone when a cause ends.
pub(super) struct ActiveFault {
    cause: Cause,
    frozen: Option<FrozenDisk>,
}

impl Setup {
    /// Starts everything. `None` where something is not available; the skip is reported.
    pub(super) fn start(ward: &Path, dir: &Path) -> Option<Self> {
        let Some(clock) = Clock::new(dir, "core-1") else {
            skip("expired certificates (install faketime)");
            return None;
        };
        let mounted = dir.join("disk");
        let Some(disk) = Disk::new(dir, "archive", &mounted, DISK_BYTES) else {
            skip("full and slow disks (only root can mount one; needs e2fsprogs)");
            return None;
        };
        let runtime = Runtime::new().expect("a runtime");
        let server = AckServer::start();
        let relay_address = free_address();
        let relay = Relay::start_at(runtime.handle(), relay_address, server.address);
        let site = Site::with_elections(runtime.handle(), ward, &dir.join("site"));
        let mut setup = Self {
            site,
            disk,
            clock,
            archive: mounted.join("archive"),
            server,
            relay: Some(relay),
            relay_address,
            entries: Vec::new(),
            runs: 0,
            runtime,
        };
        setup.start_gateways();
        setup.allow_plaintext(&dir.join("bob"));
        Some(setup)
    }

    fn start_gateways(&mut self) {
        let tunnel = free_address();
        let environment = self.clock.environment();
        let strange = NEW_DEVICES.iter().flatten();
        let ids: Vec<&str> = DEVICES.iter().chain(strange).copied().collect();
        let mut core = [
            settings::tunnel(tunnel),
            settings::archive(&self.archive),
            RESULTS.service(self.relay_address, &ids),
        ]
        .concat();
        let mut edge = String::new();
        for id in ids {
            self.site.enroll(id, "edge-1", None);
            let address = free_address();
            edge += &RESULTS.route(id, address, (tunnel, "core-1"));
            if may_go_plaintext(id) {
                edge += &format!("plain = \"{}\"\n", self.relay_address);
            }
            if must_be_archived(id) {
                core += &format!("[[archive.device]]\nid = \"{id}\"\nfail_mode = \"stop\"\n");
            }
            self.entries.push((id, address));
        }
        self.site
            .start_gateway_with(environment, "core-1", "core", &core);
        self.site.start_gateway("edge-1", "edge", &edge);
    }

    /// Allows plain text for the devices whose names say so. One operator requests it, the other
    /// approves.
    fn allow_plaintext(&mut self, bob: &Path) {
        let bob = path_text(bob);
        let tool = &self.site.cluster.tool;
        let invited = ["--role", "operator", "--id", "bob"];
        tool.enroll(&invited, &["--role", "operator", "--out", &bob]);
        for device in DEVICES.into_iter().filter(|it| may_go_plaintext(it)) {
            let order = [
                "device", "plain", device, "--for", "1h", "--reason", "a drill",
            ];
            let order = [&["--data-dir", &bob], &order[..]].concat();
            let alone = Command::new(&tool.program).args(&order).output();
            let refusal = refusal(&alone.expect("the tool can be started"));
            assert_eq!(
                refusal.as_deref(),
                Some("APPROVAL_REQUIRED"),
                "never by one alone"
            );
            let approvals = tool.json(&["approval", "list"]);
            let approvals = approvals.as_array().into_iter().flatten();
            for id in approvals.filter_map(|approval| approval["id"].as_str()) {
                // The one before was used up, and may still be listed.
                tool.command()
                    .args(["approve", id, "--yes"])
                    .output()
                    .expect("the tool runs");
            }
            tool.run(&order);
        }
    }

    /// The devices to observe: the usual ones, then those for which the core has no data key, where
    /// that matters.
    pub(super) fn devices(&mut self, cause: Cause) -> Vec<Device> {
        self.runs += 1;
        let strange: &[&str] = match cause {
            Cause::KmsPaused => &NEW_DEVICES[0],
            Cause::KmsKilled => &NEW_DEVICES[1],
            Cause::CoreKilled
            | Cause::ServerDown
            | Cause::DiskFull
            | Cause::DiskSlow
            | Cause::CertificateExpired => &[],
        };
        let ids = DEVICES.iter().chain(strange);
        let device = |id: &&str| {
            let entry = self.entries.iter().find(|(known, _)| known == id);
            let (_, address) = entry.expect("a route for each");
            let prefix = format!("{id}.{}.", self.runs);
            Device::new(id, *address, prefix, self.counts(id))
        };
        ids.map(device).collect()
    }

    pub(super) fn begin(&mut self, cause: Cause) -> ActiveFault {
        let nodes = 1..=3;
        let mut frozen = None;
        match cause {
            Cause::KmsPaused => nodes.for_each(|node| self.site.cluster.pause(node)),
            Cause::KmsKilled => nodes.for_each(|node| self.site.cluster.kill(node)),
            Cause::CoreKilled => self.site.kill("core-1"),
            Cause::ServerDown => drop(self.relay.take()),
            Cause::DiskFull => self.disk.fill(),
            Cause::DiskSlow => frozen = Some(self.disk.freeze()),
            Cause::CertificateExpired => self.clock.set(YEARS, true),
        }
        ActiveFault { cause, frozen }
    }

    pub(super) fn end(&mut self, fault: ActiveFault) {
        let nodes = 1..=3;
        drop(fault.frozen);
        match fault.cause {
            Cause::KmsPaused => nodes.for_each(|node| self.site.cluster.resume(node)),
            Cause::KmsKilled => nodes.for_each(|node| self.site.cluster.restart(node)),
            Cause::CoreKilled => self.site.restart("core-1"),
            Cause::ServerDown => {
                let runtime = self.runtime.handle();
                let server = self.server.address;
                self.relay = Some(Relay::start_at(runtime, self.relay_address, server));
            }
            Cause::DiskFull => self.disk.empty(),
            Cause::DiskSlow => {}
            Cause::CertificateExpired => self.clock.set(Duration::ZERO, true),
        }
    }

    /// Messages of the device that the server received since the outage began, how many of them are
    /// in the archive, and the causes of gaps.
    pub(super) fn archived_messages(
        &self,
        device: &Device,
    ) -> ((usize, usize), BTreeSet<&'static str>) {
        let received = self.server.received();
        let prefix = format!("|{}", device.prefix);
        let received = received.windows(prefix.len());
        let got = received.filter(|it| *it == prefix.as_bytes()).count();
        let (objects, gaps) = device.before;
        // The archive gets nothing that is forwarded in plain text.
        let timeout = if may_go_plaintext(&device.id) {
            LISTED_WITHIN
        } else {
            wait::DEADLINE
        };
        wait::within(timeout, || {
            let now = self.counts(&device.id);
            (now.0 - objects >= got || now.1 > gaps).then_some(())
        });
        let archived = self.counts(&device.id).0 - objects;
        let causes = self.gaps(&device.id).into_iter().skip(gaps);
        ((got, archived), causes.collect())
    }

    /// Whether the archive has anything new of the device.
    pub(super) fn has_archived(&self, device: &Device) -> bool {
        self.counts(&device.id).0 > device.before.0
    }

    /// The device's objects towards the server, and its gaps, in the archive.
    fn counts(&self, device: &str) -> (usize, usize) {
        let filter = Filter {
            device: Some(device.to_owned()),
        };
        let objects = Archive::open(&self.archive).and_then(|archive| archive.list(filter));
        let objects = objects
            .expect("the archive")
            .map(|it| it.expect("it is sound"));
        let sent = objects.filter(|object| object.direction == Direction::ToService);
        (sent.count(), self.gaps(device).len())
    }

    fn gaps(&self, device: &str) -> Vec<&'static str> {
        let gaps = Archive::open(&self.archive).and_then(|archive| archive.gaps());
        let gaps = gaps
            .expect("the archive")
            .map(|it| it.expect("it is sound").gap);
        // After a kill the core does not know whose unwritten bytes were lost.
        let of_device = gaps.filter(|gap| gap.device.is_empty() || gap.device == device);
        of_device.map(|gap| name(gap.cause)).collect()
    }

    /// Ends everything; no process may fail.
    pub(super) fn stop(self) {
        self.site.stop();
    }
}

/// Whether an order allows it plain text.
pub(super) fn may_go_plaintext(device: &str) -> bool {
    device.ends_with("-plain")
}

/// Whether the archive must miss nothing of it.
pub(super) fn must_be_archived(device: &str) -> bool {
    device.starts_with("ct-")
}

fn name(cause: GapCause) -> &'static str {
    match cause {
        GapCause::QueueFull => "queue_full",
        GapCause::NoDataKey => "no_data_key",
        GapCause::Storage => "storage",
        GapCause::UncleanStop => "unclean_stop",
        GapCause::Shutdown => "shutdown",
    }
}

/// One that continues with a gap, and one that stops without its archive; then the same with plain
/// text allowed.
pub(super) const DEVICES: [&str; 4] = ["mon-1", "ct-1", "mon-plain", "ct-plain"];
/// As many for each outage of the KMS; the archive has nothing of them before. The one that stops
/// sends first, so it is blocked when the metric shows the other.
const NEW_DEVICES: [[&str; 2]; 2] = [["ct-2", "mon-2"], ["ct-3", "mon-3"]];
/// What the archive has it lists by then, also after a start.
const LISTED_WITHIN: Duration = Duration::from_secs(5);
const DISK_BYTES: u64 = 64 << 20;
/// Further ahead than any certificate lasts, but for the authority's.
const YEARS: Duration = Duration::from_secs(3 * 365 * 24 * 60 * 60);
