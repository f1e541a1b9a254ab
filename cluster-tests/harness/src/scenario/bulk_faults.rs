//! Large transfers to an archive on a real ext4 whose syncs fail, which is full, and which loses
//! power. Small messages never take the path that such transfers do: direct I/O, and several
//! commits at a time.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use archive::reader::{Archive, Filter};
use kms_client::Client;
use tokio::runtime::Runtime;

use crate::cluster::disk::Disk;
use crate::peers::sink::sink_server;
use crate::process::ports::free_address;
use crate::process::tool::path_text;
use crate::process::wait;
use crate::site::Site;
use crate::site::settings::{self, Service};

/// Runs it. Returns `false` where no disk can be mounted, which takes root.
///
/// # Panics
/// When a byte is missing without a gap, or the archive is damaged.
pub fn run(ward: &Path, dir: &Path, direct_io: bool) -> bool {
    let mounted = dir.join("mounted");
    let Some(mut disk) = Disk::new_failing(dir, "archive", &mounted, DISK_BYTES) else {
        return false;
    };
    let mut run = Run::start(ward, dir, mounted.join("archive"), direct_io);

    run.transfer(|| {});
    let direct_bytes = run.metric("ward_archive_direct_bytes_total");
    assert_eq!(direct_bytes > 0.0, direct_io, "{direct_bytes}");

    disk.fail_syncs();
    run.transfer(|| run.after_stall(|| disk.stop_failing()));
    disk.fill();
    run.transfer(|| run.after_stall(|| disk.empty()));

    // Only a power cut shows what the failures have left on the disk.
    run.site.stop_gateways();
    disk.cut_power();
    run.site.restart(CORE);
    run.site.restart(EDGE);
    let mut archived_bytes = 3 * TRANSFER_BYTES;
    assert!(run.archived() == pattern().repeat(3), "bytes are missing");

    for committed_bytes in [TRANSFER_BYTES / 8, TRANSFER_BYTES / 2] {
        run.cut_transfer(committed_bytes, || disk.cut_power());

        let archived = run.archived().split_off(archived_bytes);
        assert!(
            archived.len() >= committed_bytes - SLACK_BYTES,
            "commits are lost"
        );
        assert!(pattern().starts_with(&archived), "the bytes have changed");
        if archived.len() < TRANSFER_BYTES {
            run.wait_for_gap_from(archived.len() as u64);
        }
        archived_bytes += archived.len();
    }
    run.site.stop();
    true
}

struct Run {
    site: Site,
    runtime: Runtime,
    device: SocketAddr,
    folder: PathBuf,
}

impl Run {
    fn start(ward: &Path, dir: &Path, folder: PathBuf, direct_io: bool) -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let (server, _) = sink_server().expect("a port");
        let mut site = Site::start(runtime.handle(), ward, dir);
        let tunnel = free_address();
        let device = free_address();

        let core = [
            settings::tunnel(tunnel),
            settings::archive(&folder),
            format!("fail_mode = \"stop\"\ndirect_io = {direct_io}\n"),
            IMAGES.service(server, &[DEVICE]),
        ];
        site.start_gateway(CORE, "core", &core.concat());
        site.enroll(DEVICE, EDGE, None);
        site.start_gateway(EDGE, "edge", &IMAGES.route(DEVICE, device, (tunnel, CORE)));

        Self {
            site,
            runtime,
            device,
            folder,
        }
    }

    /// Sends the pattern while `meanwhile` runs, and waits until about all of it is committed.
    fn transfer(&self, meanwhile: impl FnOnce()) {
        let before = self.metric(COMMITTED);
        let sender = self.start_sender();

        meanwhile();
        let sent = sender.join().expect("it does not panic");
        sent.expect("the device notices nothing");
        self.wait_for_commits(before, TRANSFER_BYTES - SLACK_BYTES);
    }

    fn after_stall(&self, mend: impl FnOnce()) {
        let wait_for = |stalled: f64| {
            wait::until("a change of the archive's state", || {
                (self.metric("ward_archive_stalled") == stalled).then_some(())
            });
        };
        wait_for(1.0);
        mend();
        wait_for(0.0);
    }

    /// Kills the core once so much of a transfer is committed, and restarts it after `cut_power`.
    fn cut_transfer(&mut self, committed_bytes: usize, cut_power: impl FnOnce()) {
        let before = self.metric(COMMITTED);
        let sender = self.start_sender();
        self.wait_for_commits(before, committed_bytes);

        self.site.kill(CORE);
        cut_power();
        self.site.restart(CORE);
        drop(sender.join().expect("it does not panic"));
        wait::until("the gaps of the start are committed", || {
            (self.metric(COMMITTED) > 0.0).then_some(())
        });
    }

    fn start_sender(&self) -> JoinHandle<io::Result<usize>> {
        let device = self.device;
        std::thread::spawn(move || {
            let mut stream = TcpStream::connect(device)?;
            stream.write_all(&pattern())?;
            stream.shutdown(Shutdown::Write)?;
            stream.read_to_end(&mut Vec::new())
        })
    }

    fn wait_for_commits(&self, before: f64, bytes: usize) {
        wait::until("commits", || {
            (self.metric(COMMITTED) >= before + bytes as f64).then_some(())
        });
    }

    fn wait_for_gap_from(&self, offset: u64) {
        wait::until("a gap for the rest of the transfer", || {
            let mut gaps = Archive::open(&self.folder).ok()?.gaps().ok()?.flatten();
            gaps.find(|found| found.gap.ranges[0].from == offset)
        });
    }

    fn metric(&self, name: &str) -> f64 {
        wait::until("the core's metrics", || self.site.metric(CORE, name))
    }

    /// Verifies the archive, and returns all its payloads.
    fn archived(&self) -> Vec<u8> {
        let folder = path_text(&self.folder);
        let verify = ["--archive-dir", &folder, "archive", "verify"];
        let report = self.site.cluster.tool.json(&verify);
        assert_eq!(report["sound"], true, "{report}");

        self.runtime.block_on(async {
            let client = Client::open(self.site.operator()).expect("the operator's identity");
            let archive = Archive::open(&self.folder).expect("the archive");
            let mut opener = archive.opener(&client);

            let mut bytes = Vec::new();
            for object in archive.list(Filter::default()).expect("the archive") {
                let object = object.expect("a sound archive");
                let opened = opener.open(&object, &mut bytes).await;
                assert!(opened.is_ok() || object.truncated, "{opened:?}");
            }
            bytes
        })
    }
}

/// Bytes that differ at each position.
fn pattern() -> Vec<u8> {
    let mut bytes = vec![0; TRANSFER_BYTES];
    fastrand::Rng::with_seed(1).fill(&mut bytes);
    bytes
}

const CORE: &str = "core-1";
const EDGE: &str = "edge-1";
const DEVICE: &str = "ct-1";
const IMAGES: Service<'_> = Service {
    name: "images",
    protocol: "tcp",
};

/// Counts the bytes of entries, which are a little more than their payloads.
const COMMITTED: &str = "ward_archive_written_bytes_total";
const SLACK_BYTES: usize = 256 << 10;

const TRANSFER_BYTES: usize = 24 << 20;
const DISK_BYTES: u64 = 256 << 20;
