//! A device's key is destroyed while one member is down. Whoever has the seal and every byte of the
//! nodes' disks recovers the key before that, and not afterwards.

mod carver;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use envelope::id::KeyId;
use serde_json::json;

use self::carver::Carver;
use super::Progress;
use super::gateway::{Gateway, GatewayPlan, copy_archive, objects};
use super::host::Host;
use super::nodes::Nodes;
use super::operator::{Sample, list, save, succeeded, text, with_clock};
use crate::cluster::clock::Clock;
use crate::peers::hl7::{self, AckServer};
use crate::process::ports::free_address;
use crate::process::tool::{Tool, path_text};
use crate::process::wait;
use crate::site::settings::{self, RESULTS};

/// Runs it, with so many rotations of the key. `None` where this machine lacks the means; the skip
/// is reported.
///
/// # Panics
/// When the key is not recovered before its destruction, or is afterwards.
pub fn run(ward: &Path, dir: &Path, rotations: usize, progress: Progress<'_>) -> Option<()> {
    let (clock, program) = with_clock(ward, dir)?;
    // The waiting period ends at the machine's time.
    clock.set(Duration::from_secs((7 * 24 + 1) * 3_600), false);
    let hosts = ["kms-1", "kms-2", "kms-3"].map(|it| Host::new(&program, dir, it).with_disk());
    let hosts = hosts.into_iter().collect::<Option<_>>()?;
    let nodes = Nodes::create(hosts, &program, &dir.join("operator"));
    let mut site = Site::prepare(nodes, dir, rotations);

    for at in 0..3 {
        let recovered = site.carve("before", &[at], progress);
        assert_eq!(recovered, rotations + 1, "positive control");
    }
    site.check_archives(&site.nodes.operator, true);
    let former_backup = dir.join("before.wbk");
    save(&site.nodes.operator, &former_backup);

    site.destroy_with_a_member_down(&clock, progress);
    site.nodes.start();
    let operator = &site.nodes.operator;
    let destruction = operator.wait_erased(KEY);
    let certificate = operator.json(&["key", "destruction", KEY, "--certificate"]);
    progress(&format!("certificate: {}", certificate[0]));
    assert_eq!(site.carve("after", &[0, 1, 2], progress), 0);
    site.check_archives(operator, false);
    progress("the device's objects open neither in the archive nor in its copy; the others do");

    assert_eq!(destruction["irrecoverable"], false, "a backup has the key");
    let [backup] = list(&destruction["backups"]) else {
        panic!("one backup has the key: {destruction}");
    };
    operator.json(&["backup", "delete", &text(backup)]);
    assert!(!former_backup.exists());
    wait::until("the key is irrecoverable", || {
        (operator.destruction(KEY)["irrecoverable"] == true).then_some(())
    });
    progress("it is reported as irrecoverable only after the backup with the key is deleted");
    site.restore(ward, dir);
    progress("a later backup restores: the other keys decrypt, the destroyed one does not");
    Some(())
}

struct Site {
    nodes: Nodes,
    sample: Sample,
    /// The key that is destroyed, and that of another device.
    keys: [KeyId; 2],
    /// The core's, and a copy.
    archives: [PathBuf; 2],
}

impl Site {
    /// Enrols two devices and archives their messages.
    fn prepare(nodes: Nodes, root: &Path, rotations: usize) -> Self {
        let operator = &nodes.operator;
        let keys = DEVICES.map(|id| {
            let device = operator.json(&["device", "enroll", id, "--gateway", "edge-1"]);
            text(&device["key_id"]).parse().expect("a key id")
        });
        let archives = ["archive", "copy-of-archive"].map(|name| root.join(name));
        archive_messages(operator, root, &archives[0]);
        copy_archive(&archives[0], &archives[1]);
        for _ in 0..rotations {
            operator.json(&["key", "rotate", KEY]);
        }
        let sample = operator.create_sample("sample");
        let mut site = Self {
            nodes,
            sample,
            keys,
            archives,
        };
        site.nodes.wait_serving(&site.sample);
        site
    }

    /// Returns how many versions of the key are recovered from the disks of these hosts together.
    fn carve(&self, when: &str, hosts: &[usize], progress: Progress<'_>) -> usize {
        let seal = fs::read(self.nodes.hosts[0].seal_file()).expect("the seal");
        let mut carver = Carver::new(&seal, self.nodes.operator.seals("file").remove(0));
        for host in hosts.iter().map(|at| &self.nodes.hosts[*at]) {
            carver.search_disk(host.disk(), &host.folder());
        }
        let [key, other] = carver.recover(self.keys);
        assert_eq!(
            other.versions, 1,
            "positive control: the other device's key"
        );
        let nodes: Vec<_> = hosts.iter().map(|at| at + 1).collect();
        progress(&format!(
            "{when}, disks of nodes {nodes:?}: {} MiB, {} copies of the key's records, {} keys \
             tried, {} versions recovered",
            carver.bytes >> 20,
            key.copies,
            key.tried,
            key.versions
        ));
        key.versions
    }

    fn destroy_with_a_member_down(&mut self, clock: &Clock, progress: Progress<'_>) {
        let destroy = ["key", "destroy", KEY, "--in", "7d"];
        assert_eq!(
            self.nodes.operator.refusal(&destroy),
            "CONFLICT",
            "it is in use"
        );
        self.nodes
            .operator
            .json(&[&destroy[..], &["--force"]].concat());
        // It has stopped, and reports no legal holds.
        let revoke = ["cluster", "revoke-gateway", "core-1"];
        self.nodes.operator.run_as_operator(&revoke, None);
        self.nodes.hosts[2].kill();
        clock.set(Duration::ZERO, true);
        let operator = &self.nodes.operator;
        operator.wait_until_renewed();
        operator.confirm_time_until_deleted(KEY);
        wait::until("only the member that is down has not confirmed", || {
            let destruction = operator.destruction(KEY);
            let is_retired = destruction["stage"] == "term_retired";
            (is_retired && destruction["pending_nodes"] == json!([3])).then_some(())
        });
        assert_eq!(self.carve("node 3 down", &[0, 1], progress), 0);
        assert!(self.carve("node 3 down", &[2], progress) > 0);
        operator.refusal(&["key", "destruction", KEY, "--certificate"]);
        assert_eq!(operator.destruction(KEY)["stage"], "term_retired");
        progress("the certificate is pending while node 3 is down");
    }

    /// Opens every object; those of the first device only if `has_key`.
    fn check_archives(&self, operator: &Tool, has_key: bool) {
        for archive in &self.archives {
            let objects = objects(operator, archive);
            let archive = path_text(archive);
            assert_eq!(objects.len(), 2 * DEVICES.len(), "messages and answers");
            for object in objects {
                let id = text(&object["object_id"]);
                let get = ["--archive-dir", &archive, "archive", "get", &id];
                if has_key || object["device"] != DEVICES[0] {
                    let opened = operator.run_as_operator(&get, None);
                    assert!(opened.windows(4).any(|it| it == b"MSH|"));
                } else {
                    assert_eq!(operator.refusal(&get), "KEY_DISABLED");
                }
            }
        }
    }

    fn restore(&mut self, ward: &Path, dir: &Path) {
        let backup = dir.join("after.wbk");
        save(&self.nodes.operator, &backup);
        self.nodes.kill();
        let mut host = Host::new(ward, dir, "new-1");
        host.copy_seal(&self.nodes.hosts[0].seal_file());
        succeeded("the restore", host.restore(&backup, &[]));
        host.start_ready();
        wait::until("the restored node decrypts", || {
            host.tool.decrypt(&self.sample, None).ok()
        });
        self.check_archives(&host.tool, false);
        let output = host.tool.attempt(&["key", "enable", KEY], &[]);
        assert!(!output.status.success(), "a destroyed key is enabled");
    }
}

/// Sends one message of each device through a pair of gateways, and stops these.
fn archive_messages(operator: &Tool, root: &Path, archive: &Path) {
    let server = AckServer::start();
    let tunnel = free_address();
    let start = |id, sections| {
        let plan = GatewayPlan {
            program: &operator.program,
            root,
            id,
            ops: free_address(),
            sections,
        };
        Gateway::start(operator, &plan)
    };
    let service = RESULTS.service(server.address, &DEVICES);
    let core = [
        settings::tunnel(tunnel),
        settings::archive(archive),
        service,
    ];
    let core = start("core-1", core.concat());
    let ports = DEVICES.map(|device| (device, free_address()));
    let routes = ports.map(|(device, port)| RESULTS.route(device, port, (tunnel, "core-1")));
    let edge = start("edge-1", routes.concat());
    for (device, port) in ports {
        let message = hl7::message("1", device);
        wait::until("an answer", || hl7::exchange(port, &message).ok());
    }
    wait::until("the messages are archived", || {
        (objects(operator, archive).len() == 2 * DEVICES.len()).then_some(())
    });
    edge.stop();
    core.stop();
}

const DEVICES: [&str; 2] = ["mon-9", "mon-1"];
const KEY: &str = "device/mon-9";
