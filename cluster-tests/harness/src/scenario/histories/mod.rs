//! Histories: clients call all nodes while faults are injected, every call is recorded, and all
//! checkers run over them. `tests/histories` runs short ones, `just scenario histories` any number.
//!
//! One seed decides the calls and the faults. Real processes do not repeat exactly; after a
//! violation the calls, the findings and the logs of the nodes are saved.

mod calls;
mod client;
mod clock_jumps;
mod final_read;
mod gateway;
mod nemesis;
mod report;
mod shared_state;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use kms_client::Client;
use kms_client::model::GatewayRole;
use sys::task::{AbortOnDrop, spawn_on};
use tokio::runtime::Runtime;

use self::client::Worker;
use self::final_read::FinalRead;
use self::gateway::{Gateway, LeaseClient, Side};
use self::nemesis::Nemesis;
pub use self::report::{Report, Total};
use self::shared_state::SharedState;
use crate::cluster::{Cluster, FaultSupport, Plan};
use crate::history::audit::Logs;
use crate::history::check::{Evidence, Verdict, check};
use crate::history::containment::Observations;
use crate::history::record::{self, Answer, Call, Recorder};
use crate::history::{lease, revocation};
use crate::process::tool::path_text;
use crate::process::wait;
pub use clock_jumps::Clocks;
pub use nemesis::ClusterFault;

/// The size of a history, and its faults.
#[derive(Clone, Debug)]
pub struct Size {
    /// The seed of everything random.
    pub seed: u64,
    pub nodes: usize,
    /// Calls at least. A history continues until enough of them were answered.
    pub calls: usize,
    pub faults: Vec<ClusterFault>,
}

/// Runs one history below `root`, and saves its files in `save_to` after a violation. `None` where
/// a fault cannot be injected on this machine; the skip is reported.
///
/// # Panics
/// When the cluster does not start.
pub fn run(ward: &Path, root: &Path, save_to: &Path, size: &Size) -> Option<Report> {
    let begun = sys::clock::monotonic();
    let runtime = Runtime::new().expect("a runtime");
    let mut cluster = Cluster::start(runtime.handle(), &plan(ward, root, size))?;
    let recorder = Arc::new(Recorder::default());
    let load = Load::start(&runtime, &cluster, &recorder, size);
    let shared = Arc::clone(&load.shared);
    let observations = Arc::clone(&load.observations);
    let mut nemesis = Nemesis::new(size);
    let jumped = nemesis.jump_clocks(&runtime, &cluster);
    let mut recovers = true;
    // A random fault may have no effect, such as a crash at a point that is not reached. And on a
    // busy machine more calls time out, which leaves less to check.
    let needs_more = |nemesis: &Nemesis| {
        let is_enough = !nemesis.has_done_nothing() && has_enough(&recorder.calls(), size);
        !is_enough && begun.elapsed() < EXTENSION_END
    };
    while recovers && (recorder.count() < size.calls || needs_more(&nemesis)) {
        nemesis.round(&mut cluster);
        // After each fault the cluster must serve again.
        recovers = wait_served(&mut nemesis, &mut cluster, &recorder);
    }
    load.stop(&runtime);
    let final_read = recovers.then(|| FinalRead::take(&runtime, &cluster, &recorder, &shared));
    let calls = recorder.calls();
    let mut verdict = check(&Evidence {
        calls: &calls,
        orders: &observations.lock().expect("no task panicked"),
        last: final_read
            .as_ref()
            .map_or(&[], |final_read| &final_read.keys),
        logs: &read_logs(&cluster),
        disks_were_full: size.faults.contains(&ClusterFault::DiskFull),
    });
    if let Err(what) = jumped {
        verdict.found("time", &what);
    }
    add_process_failures(
        &mut verdict,
        &mut nemesis,
        &mut cluster,
        final_read.as_ref(),
    );
    if !verdict.violations.is_empty() {
        save_failure(root, &save_to.join(size.seed.to_string()), &calls, &verdict);
    } else {
        cluster.stop();
    }
    Some(Report {
        calls: counts(&calls),
        faults: nemesis.done,
        crashes: nemesis.crashes,
        verdict,
        time: begun.elapsed(),
    })
}

/// Whether there are enough answers for each checker.
fn has_enough(calls: &[Call], size: &Size) -> bool {
    let [done, refused, _] = counts(calls);
    let revocations = revocation::check(calls);
    let (leases, _) = lease::check(calls);

    done > size.calls / 4
        && refused > 0
        && revocations.answered > size.calls / 100
        && revocations.enforced > size.calls / 400
        && leases > 10
}

/// Adds violations beside the answers: nodes that ended or panicked, a cluster that does not
/// recover.
fn add_process_failures(
    verdict: &mut Verdict,
    nemesis: &mut Nemesis,
    cluster: &mut Cluster,
    final_read: Option<&FinalRead>,
) {
    match final_read {
        None => verdict.found("recovery", &"the cluster does not serve again"),
        Some(final_read) => {
            let unanswered = final_read.unanswered.iter();
            unanswered.for_each(|it| verdict.found("recovery", it));
        }
    }
    nemesis.start_missing(cluster);
    let ended = nemesis.ended.iter();
    ended.for_each(|it| verdict.found("process", it));
    for node in cluster.numbers() {
        let log = cluster.log_text(node);
        let panics = log.lines().filter(|line| line.contains("panicked at"));
        panics.for_each(|line| verdict.found("process", &line));
    }
}

fn read_logs(cluster: &Cluster) -> Logs {
    let mut logs = Logs::default();
    for node in cluster.numbers() {
        let homes = cluster.homes(node);
        homes.iter().for_each(|home| logs.read(home));
    }
    logs
}

fn plan(ward: &Path, root: &Path, size: &Size) -> Plan {
    let needs = |kinds: &[ClusterFault]| kinds.iter().any(|kind| size.faults.contains(kind));
    Plan {
        ward: ward.to_owned(),
        root: root.to_owned(),
        nodes: size.nodes,
        fault_support: FaultSupport {
            relays: false,
            network: needs(&ClusterFault::NETWORK),
            disk_bytes: needs(&ClusterFault::DISKS).then_some(DISK_BYTES),
            failing_disks: false,
            clocks: needs(&ClusterFault::CLOCKS) || needs(&ClusterFault::CLOCK_JUMPS),
            snapshot_entries: Some(SNAPSHOT_ENTRIES),
            slow_timers: false,
        },
    }
}

/// The clients, and the gateways.
struct Load {
    stop: Arc<AtomicBool>,
    shared: Arc<SharedState>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
    observations: Arc<Mutex<Observations>>,
    _acknowledging: Vec<AbortOnDrop<()>>,
}

impl Load {
    fn start(runtime: &Runtime, cluster: &Cluster, recorder: &Arc<Recorder>, size: &Size) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let shared = Arc::new(SharedState::default());
        let mut tasks = Vec::new();
        for number in 0..CLIENTS {
            let own = number % size.nodes + 1;
            let mut nodes: Vec<usize> = cluster.numbers().collect();
            nodes.sort_by_key(|node| *node != own);
            let operator = &cluster.tool.operator;
            let doors = nodes.into_iter();
            let doors = doors.map(|node| cluster.node_proxy(operator, node, DEADLINE));
            let worker = Worker {
                number,
                nodes: doors.collect(),
                random: fastrand::Rng::with_seed(size.seed ^ (1 << 32) ^ number as u64),
                recorder: Arc::clone(recorder),
                shared: Arc::clone(&shared),
                stop: Arc::clone(&stop),
            };
            tasks.push(spawn_on(runtime.handle(), "client", worker.run()));
        }

        let identity = enroll_gateway(cluster, "edge", "edge-1");
        let edge = cluster.client_as(&identity, None, DEADLINE);
        let mut gateways = vec![(Side::Edge(CLIENTS + 1), edge)];
        gateways.extend([0, 1].map(|core| (Side::Core(core), start_core(runtime, cluster, core))));
        let observations = Arc::new(Mutex::new(Observations {
            joined: recorder.now(),
            ..Observations::default()
        }));

        for node in cluster.numbers() {
            let lease_client = LeaseClient {
                number: CLIENTS + 1 + node,
                node: cluster.node_proxy(&identity, node, DEADLINE),
                recorder: Arc::clone(recorder),
                stop: Arc::clone(&stop),
            };
            tasks.push(spawn_on(runtime.handle(), "lessee", lease_client.run()));
        }

        let acknowledge = |(side, client)| {
            let gateway = Gateway {
                side,
                client,
                recorder: Arc::clone(recorder),
                observations: Arc::clone(&observations),
            };
            AbortOnDrop(spawn_on(runtime.handle(), "gateway", gateway.acknowledge()))
        };
        Self {
            _acknowledging: gateways.into_iter().map(acknowledge).collect(),
            stop,
            shared,
            tasks,
            observations,
        }
    }

    fn stop(self, runtime: &Runtime) {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            runtime.block_on(task).expect("no client panics");
        }
    }
}

fn enroll_gateway(cluster: &Cluster, role: &str, id: &str) -> PathBuf {
    let folder = cluster.root().join(id);
    cluster.tool.enroll(
        &["--role", role, "--id", id],
        &["--role", role, "--out", &path_text(&folder)],
    );
    folder
}

fn start_core(runtime: &Runtime, cluster: &Cluster, number: usize) -> Client {
    let identity = enroll_gateway(cluster, "core", &format!("core-{number}"));
    let client = cluster.client_as(&identity, None, DEADLINE);

    wait::until("the core is announced", || {
        let announced = client.announce_gateway(GatewayRole::Core, Some("127.0.0.1:1"));
        runtime.block_on(announced).ok()
    });
    client
}

/// Waits until every node has answered a client again; returns whether that happened.
fn wait_served(nemesis: &mut Nemesis, cluster: &mut Cluster, recorder: &Recorder) -> bool {
    let from = recorder.now();
    let served = wait::within(wait::DEADLINE, || {
        nemesis.start_missing(cluster);
        let served = recorder.nodes_served_since(from);
        cluster
            .numbers()
            .all(|node| served.contains(&node))
            .then_some(())
    });
    served.is_some()
}

/// Saves what is needed to investigate a violation.
fn save_failure(root: &Path, save_to: &Path, calls: &[Call], verdict: &Verdict) {
    fs::create_dir_all(save_to).expect("a folder");
    record::write(calls, &save_to.join("history.jsonl")).expect("a file");
    let found = verdict.violations.iter();
    let lines = found.map(|(checker, what)| format!("{checker}: {what}\n"));
    let text: String = lines.collect();
    fs::write(save_to.join("violations.txt"), text).expect("a file");
    for entry in fs::read_dir(root).expect("a folder").flatten() {
        if entry.path().extension().is_some_and(|it| it == "log") {
            fs::copy(entry.path(), save_to.join(entry.file_name())).expect("a file");
        }
    }
}

fn counts(calls: &[Call]) -> [usize; 3] {
    let mut counts = [0; 3];
    for call in calls {
        let index = match call.answer {
            Answer::Done(_) => 0,
            Answer::Refused(_) => 1,
            Answer::Unknown(_) => 2,
        };
        counts[index] += 1;
    }
    counts
}

/// Clients, over all nodes.
const CLIENTS: usize = 8;
/// How long a client waits for one call.
const DEADLINE: Duration = Duration::from_secs(2);
/// A history that still has too little to check ends after this.
const EXTENSION_END: Duration = Duration::from_mins(5);
/// So few that a history has several.
const SNAPSHOT_ENTRIES: u64 = 60;
const DISK_BYTES: u64 = 512 << 20;
