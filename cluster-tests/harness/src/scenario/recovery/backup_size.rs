//! Many keys on one node: the time and size of a backup, what it costs a writer, and the time of
//! its restore.

use std::path::Path;
use std::time::Duration;

use envelope::context::EncryptionContext;
use futures::future::try_join_all;
use kms_client::Client;
use sys::clock::monotonic;
use tokio::runtime::Runtime;

use super::Progress;
use super::host::Host;
use super::nodes::Nodes;
use super::operator::{save, succeeded};
use crate::cluster::create_keys;
use crate::cluster::keys::{LAST, retry};
use crate::process::tool::path_text;
use crate::process::wait;
use crate::statistics::percentile;

/// Runs it with so many keys.
///
/// # Panics
/// When a command fails, or the restored cluster lacks a key.
pub fn run(ward: &Path, dir: &Path, keys: usize, progress: Progress<'_>) {
    let runtime = Runtime::new().expect("a runtime");
    let _inside = runtime.enter();
    let hosts = vec![Host::new(ward, dir, "kms-1")];
    let mut nodes = Nodes::create(hosts, ward, &dir.join("operator"));
    let client = Client::open(&nodes.operator.operator).expect("the operator's identity");
    let (samples, _) = runtime.block_on(create_keys(&client, keys, progress));

    let file = dir.join("ward.wbk");
    let snapshots = nodes.hosts[0].folder().join("node/snapshots");
    if keys >= SNAPSHOT_KEYS {
        runtime.block_on(cause_snapshot(&client, &snapshots));
        progress("a Raft snapshot is being written");
    }
    let idle = || wait_for_snapshot(&snapshots);
    let before = write_during(&runtime, &client, "before", idle);
    let saving = || drop(save(&nodes.operator, &file));
    let during = write_during(&runtime, &client, "during", saving);
    let bytes = file.metadata().expect("the backup").len();
    progress(&format!(
        "save: {keys} keys in {:.2?}, {bytes} bytes, {} a key",
        during.time,
        bytes / keys.max(1) as u64
    ));
    progress(&format!("a writer before the save: {before}"));
    progress(&format!("a writer during the save: {during}"));

    let begun = monotonic();
    let seal = nodes.hosts[0].seal_file();
    let verify = ["backup", "verify", &path_text(&file), "--seal"];
    nodes
        .operator
        .json(&[&verify[..], &[&path_text(&seal)]].concat());
    progress(&format!("verify: {:.2?}", begun.elapsed()));
    nodes.kill();

    let mut host = Host::new(ward, dir, "new-1");
    host.copy_seal(&seal);
    let begun = monotonic();
    succeeded("the restore", host.restore(&file, &[]));
    let command_time = begun.elapsed();
    host.start();
    let written = wait::within(RESTORE_TIMEOUT, || {
        host.assert_running();
        let create = [
            "key",
            "create",
            &format!("first-{}", testkit::random::unique()),
        ];
        let output = host.tool.attempt(&create, &[]);
        output.status.success().then(|| begun.elapsed())
    });
    let written = written.expect("the restored node accepts a write");
    progress(&format!(
        "restore: first write after {written:.2?}, of which the command took {command_time:.2?}"
    ));

    let client = Client::open(&host.tool.operator).expect("the new operator's identity");
    let context = EncryptionContext::new();
    runtime.block_on(retry(LAST, || client.describe_key(LAST)));
    for sample in &samples {
        let decrypt = || client.decrypt(&sample.blob, &context);
        let decrypted = runtime.block_on(retry(&sample.name, decrypt));
        assert_eq!(decrypted.plaintext.expose(), sample.name.as_bytes());
    }
    progress(&format!("{0} of {0} samples decrypt", samples.len()));
}

/// Creates further keys until a snapshot is being written. Otherwise the first figure would include
/// one only by chance.
async fn cause_snapshot(client: &Client, snapshots: &Path) {
    for first in (0..2 * SNAPSHOT_KEYS).step_by(CALLERS) {
        if has_unfinished_snapshot(snapshots) {
            return;
        }
        let names = (first..first + CALLERS).map(|number| format!("further/{number}"));
        let calls = names.map(|name| async move { client.create_key(name.as_str()).await });
        try_join_all(calls).await.expect("the node creates keys");
    }
    panic!("the node began no snapshot");
}

fn has_unfinished_snapshot(snapshots: &Path) -> bool {
    let files = std::fs::read_dir(snapshots).expect("the folder of snapshots");
    let is_temporary = |it: std::fs::DirEntry| it.path().extension() == Some("tmp".as_ref());
    files.flatten().any(is_temporary)
}

/// Takes at least [`BASELINE`]. A Raft snapshot that the keys have caused ends before the save, so
/// that its cost is in the first figure.
fn wait_for_snapshot(snapshots: &Path) {
    let mut has_waited = has_unfinished_snapshot(snapshots);
    std::thread::sleep(BASELINE);
    wait::until("the end of a snapshot", || {
        let is_written = has_unfinished_snapshot(snapshots);
        has_waited |= is_written;
        (!is_written).then_some(())
    });
    if has_waited {
        // The former snapshot and the log are deleted next.
        std::thread::sleep(BASELINE);
    }
}

struct Writes {
    /// Sorted.
    latencies: Vec<Duration>,
    /// How long the work next to it took.
    time: Duration,
}

impl std::fmt::Display for Writes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let at = |percent| percentile(&self.latencies, percent).unwrap_or_default();
        let count = self.latencies.len();
        let time = self.time;
        let median = at(50);
        let p99 = at(99);
        let longest = at(100);
        write!(
            f,
            "{count} writes in {time:.1?}, median {median:.1?}, p99 {p99:.1?}, longest {longest:.1?}"
        )
    }
}

/// Creates one key after the other while `work` runs.
fn write_during(
    runtime: &Runtime,
    client: &Client,
    prefix: &str,
    work: impl FnOnce() + Send,
) -> Writes {
    std::thread::scope(|scope| {
        let working = scope.spawn(|| {
            let begun = monotonic();
            work();
            begun.elapsed()
        });
        let mut latencies = Vec::new();
        while !working.is_finished() {
            let name = format!("{prefix}/{}", latencies.len());
            let begun = monotonic();
            let created = runtime.block_on(client.create_key(name.as_str()));
            created.expect("a backup fails no write");
            latencies.push(begun.elapsed());
        }
        latencies.sort();
        let time = working.join().expect("the work succeeds");
        Writes { latencies, time }
    })
}

/// After so many new keys a node with the default settings writes a snapshot.
const SNAPSHOT_KEYS: usize = 50_000;
const CALLERS: usize = 64;
/// How long the writer is measured without a backup.
const BASELINE: Duration = Duration::from_secs(3);
const RESTORE_TIMEOUT: Duration = Duration::from_secs(900);
