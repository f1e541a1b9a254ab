//! Many keys: how fast they are created, the memory and disk they take, and how long a node takes
//! to have all of them again after a stop, without its applied state, and without its disk.

pub(crate) mod check;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kms_client::Client;
use rustix::process::Pid;
use sys::log::FILTER;

use crate::cluster::Sample;
use crate::cluster::keys::create_keys;
use crate::network::capture::contains;
use crate::process::files;
use crate::process::usage;
use crate::stack::{Plan, Stack};

#[derive(Clone, Copy)]
pub struct Size {
    pub keys: usize,
    /// The longest time for a start, and for a node to have all keys after it.
    pub timeout: Duration,
}

const NODES: u64 = 3;

pub struct Report {
    pub keys: usize,
    /// How long their creation took.
    pub filling: Duration,
    /// Calls that were repeated because there was no leader or no answer in time.
    pub repeated: usize,
    /// Bytes that each node had resident before the first key.
    pub empty: Vec<u64>,
    /// After each start, and after the last key.
    pub stages: Vec<Stage>,
    /// Bytes on the disk of a node: log, applied state, snapshots, audit log.
    pub disk: Vec<(&'static str, u64)>,
    /// The snapshot that the node without a disk received, according to its log; `None` when Raft's
    /// log was enough.
    pub snapshot_bytes: Option<u64>,
}

/// The cluster at one time.
pub struct Stage {
    pub what: &'static str,
    /// From the start of `ward up` until it is ready.
    pub ready: Duration,
    /// From there until every node is a voter and has every key.
    pub complete: Duration,
    /// Bytes that each node has resident.
    pub resident: Vec<u64>,
    /// How many keys each node lists.
    pub counted: Vec<usize>,
    /// Samples, and how many were opened, through each node.
    pub opened: (usize, usize),
}

/// Runs it; `progress` gets a line for each step.
///
/// # Panics
/// When the stack does not start, or a key is not acknowledged.
pub fn run(ward: &Path, dir: &Path, size: Size, progress: &mut dyn FnMut(&str)) -> Report {
    let Size { keys, timeout } = size;
    let plan = Plan::new(ward, dir.join("data"))
        .with_elections()
        .start_timeout(timeout);
    let plan = plan.log(&format!("{FILTER},{SNAPSHOT_LOG}"));
    let stack = plan.start();
    let empty = resident(&stack);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let client = Client::open(stack.dir()).expect("the operator's identity");
    let start = sys::clock::monotonic();
    let (samples, repeated) = runtime.block_on(create_keys(&client, keys, progress));
    let filling = start.elapsed();
    drop(client);

    let mut recorder = StageRecorder {
        stages: Vec::new(),
        timeout,
        samples,
        progress,
    };
    recorder.stage("the last key was made", &stack, Duration::ZERO);
    let mut plan = stack.stop();
    let disk = disk_of(&plan.dir.join("node-1"));
    let state = |node: u64| format!("node-{node}/state");
    let all: Vec<String> = (1..=NODES).map(state).collect();
    for (what, lost) in [
        ("an orderly stop", &[][..]),
        ("one node without its state", &all[..1]),
        ("all nodes without their state", &all[..]),
        ("one node without its disk", &["node-2".to_owned()]),
    ] {
        for folder in lost {
            fs::remove_dir_all(plan.dir.join(folder)).expect("it was there");
        }
        // The log is then of this start only.
        delete_logs(&plan);
        let start = sys::clock::monotonic();
        let stack = plan.start();
        recorder.stage(what, &stack, start.elapsed());
        plan = stack.stop();
    }
    Report {
        keys,
        filling,
        repeated,
        empty,
        stages: recorder.stages,
        disk,
        snapshot_bytes: was_given_a_snapshot(&plan)
            .then(|| bytes_below(&plan.dir.join("node-2/snapshots"))),
    }
}

struct StageRecorder<'a> {
    stages: Vec<Stage>,
    timeout: Duration,
    samples: Vec<Sample>,
    progress: &'a mut dyn FnMut(&str),
}

impl StageRecorder<'_> {
    fn stage(&mut self, what: &'static str, stack: &Stack, ready: Duration) {
        let start: Instant = sys::clock::monotonic();
        let nodes = check::wait_complete(stack, self.timeout);
        let complete = start.elapsed();
        let (counted, opened) = check::count_and_decrypt(stack, &nodes, &self.samples);
        let stage = Stage {
            what,
            ready,
            complete,
            resident: resident(stack),
            counted,
            opened,
        };
        (self.progress)(&format!(
            "{what}: ready after {:.1} s, whole {:.1} s later",
            ready.as_secs_f64(),
            complete.as_secs_f64()
        ));
        self.stages.push(stage);
    }
}

fn resident(stack: &Stack) -> Vec<u64> {
    let pids = (1..=NODES).map(|node| stack.pid(&format!("node-{node}")));
    let bytes = |pid: Pid| usage::resident_bytes(pid).expect("a running process");
    pids.map(bytes).collect()
}

fn disk_of(node: &Path) -> Vec<(&'static str, u64)> {
    ["log", "state", "snapshots", "audit"]
        .map(|folder| (folder, bytes_below(&node.join(folder))))
        .to_vec()
}

/// The bytes of all files below a folder that is not written to.
fn bytes_below(folder: &Path) -> u64 {
    let bytes = |path: PathBuf| fs::metadata(path).expect("a file of ours").len();
    files::below(folder).into_iter().map(bytes).sum()
}

/// The log of the node that loses its disk, and what was set aside of it.
fn logs(plan: &Plan) -> impl Iterator<Item = PathBuf> {
    let log = plan.dir.join("log/node-2.log");
    let old = log.with_extension("log.old");
    [log, old].into_iter().filter(|path| path.exists())
}

fn delete_logs(plan: &Plan) {
    for log in logs(plan) {
        fs::remove_file(log).expect("a file of ours");
    }
}

fn was_given_a_snapshot(plan: &Plan) -> bool {
    let read = |log| fs::read(log).expect("a log");
    let logs: Vec<Vec<u8>> = logs(plan).map(read).collect();
    let is_logged = |text| logs.iter().any(|log| contains(log, text));
    assert!(is_logged(STOPPED), "positive control: it says what it does");
    is_logged(INSTALLED)
}

/// The log filter that shows snapshots from other nodes.
const SNAPSHOT_LOG: &str = "openraft::core=info";
/// The line that a node logs when it stops.
const STOPPED: &[u8] = b"RaftCore shutdown complete";
/// The line that a node logs when it has installed another node's snapshot.
const INSTALLED: &[u8] = b"Done install complete snapshot";
