//! A cluster of KMS nodes for tests: real processes, enrolled on the command line, and the faults
//! that can be injected: kills, pauses, cut links, power cuts, full disks, wrong clocks.

pub(crate) mod boot_id;
pub(crate) mod clients;
pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod keys;
mod links;
pub(crate) mod machine;
mod node_proxy;
mod replace;
mod settings;
mod start;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub use keys::Sample;
pub use keys::create_keys;
use rustix::process::{Pid, Signal};
use tokio::runtime::Handle;

use self::boot_id::BootId;
use self::clock::Clock;
use self::disk::Disk;
use self::links::Network;
use self::settings::AdvertisedAddresses;
use crate::network::relay::Relay;
use crate::process::files;
use crate::process::service::{Running, Service, signal};
use crate::process::tool::Tool;
pub use node_proxy::NodeProxy;

pub struct Plan {
    pub ward: PathBuf,
    /// An empty folder for everything.
    pub root: PathBuf,
    pub nodes: usize,
    /// What can be done to them.
    pub fault_support: FaultSupport,
}

/// What a cluster has so that more can be done to it than to kill and pause.
#[derive(Clone, Copy, Default)]
pub struct FaultSupport {
    /// The connections from clients to each node can be cut, for some processes.
    pub relays: bool,
    /// The links between nodes can be cut.
    pub network: bool,
    /// Each node has its own disk of so many bytes.
    pub disk_bytes: Option<u64>,
    /// Syncs to these disks can fail.
    pub failing_disks: bool,
    /// Each node has its own wall clock.
    pub clocks: bool,
    /// A snapshot is written after so many entries, in place of the default.
    pub snapshot_entries: Option<u64>,
    /// The nodes have the slower timers of `testkit::timers`: for tests in which none fails.
    pub slow_timers: bool,
}

#[derive(Clone, Copy)]
pub struct Listen {
    pub api: SocketAddr,
    pub peer: SocketAddr,
    pub join: SocketAddr,
    pub ops: SocketAddr,
}

/// The cluster while it runs. Dropping it kills every process.
pub struct Cluster {
    /// The tool, as the cluster's operator.
    pub tool: Tool,
    /// The relay in front of each node, where connections can be cut.
    pub relays: Vec<Relay>,
    runtime: Handle,
    root: PathBuf,
    fault_support: FaultSupport,
    network: Network,
    nodes: Vec<Node>,
}

struct Node {
    // Before the disk, which must not be in use when it is unmounted.
    running: Option<Running>,
    service: Service,
    home: PathBuf,
    /// Those of the members that it replaced.
    former_homes: Vec<PathBuf>,
    /// The member of the cluster that it is.
    member: Arc<AtomicU64>,
    advertised: AdvertisedAddresses,
    listen: Listen,
    machine: Option<(Disk, BootId)>,
    clock: Option<Clock>,
}

impl Cluster {
    /// Starts a cluster and waits until all nodes vote. `None` where a fault cannot be injected on
    /// this machine; the skip is reported.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start(runtime: &Handle, plan: &Plan) -> Option<Self> {
        files::create_private_folder(&plan.root);
        let mut cluster = Self {
            tool: Tool {
                program: plan.ward.clone(),
                operator: plan.root.join("operator"),
            },
            relays: Vec::new(),
            runtime: runtime.clone(),
            root: plan.root.clone(),
            fault_support: plan.fault_support,
            network: Network::new(runtime),
            nodes: Vec::new(),
        };
        for number in 1..=plan.nodes {
            cluster.start_node(number)?;
        }
        cluster.wait_all_vote();
        Some(cluster)
    }

    /// The numbers of all nodes.
    pub fn numbers(&self) -> impl Iterator<Item = usize> + use<> {
        1..=self.nodes.len()
    }

    /// Where everything of it is.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The process of a node, while it runs.
    pub fn pid(&self, node: usize) -> Option<Pid> {
        self.node(node).running.as_ref().map(Running::pid)
    }

    /// The member of the cluster that a node is: another one after it was replaced.
    pub fn member(&self, node: usize) -> u64 {
        self.node(node).member.load(Ordering::Relaxed)
    }

    /// The data folder of a node.
    pub fn home(&self, node: usize) -> &Path {
        &self.node(node).home
    }

    /// Where a node listens, past any relay.
    pub fn listen(&self, node: usize) -> Listen {
        self.node(node).listen
    }

    /// Whether a node's process has ended unexpectedly.
    ///
    /// # Panics
    /// Never: it is our own child.
    pub fn has_ended(&mut self, node: usize) -> bool {
        let running = &mut self.node_mut(node).running;
        running
            .as_mut()
            .is_some_and(|it| it.exit_status().is_some())
    }

    /// Kills a node; it stays down.
    pub fn kill(&mut self, node: usize) {
        drop(self.node_mut(node).running.take());
    }

    /// Starts a node that is down.
    pub fn restart(&mut self, node: usize) {
        self.restart_with(node, &[]);
    }

    /// Starts a node that is down, with more in its environment.
    pub fn restart_with(&mut self, node: usize, environment: &[(String, String)]) {
        let it = self.node_mut(node);
        let mut service = it.service.clone();
        service.environment.extend_from_slice(environment);
        let running = service.start();
        let pid = running.pid();
        it.running = Some(running);
        self.network.set_process(node, pid);
    }

    /// Stops a node's process with SIGSTOP.
    pub fn pause(&self, node: usize) {
        self.signal(node, Signal::STOP);
    }

    pub fn resume(&self, node: usize) {
        self.signal(node, Signal::CONT);
    }

    /// Transfers the leadership to this node; returns whether that succeeded. Without a leader, and
    /// when the node already leads, nothing happens.
    ///
    /// # Panics
    /// When the tool cannot be started.
    pub fn transfer_leadership(&self, node: usize) -> bool {
        let mut command = self.tool.command();
        command.args([
            "cluster",
            "transfer",
            "--to",
            &self.member(node).to_string(),
        ]);
        let output = command.output().expect("the tool can be started");
        output.status.success()
    }

    /// Cuts the links from one side to the other, and back if `both_ways`.
    pub fn partition(&self, one: &[usize], other: &[usize], both_directions: bool) {
        self.network.cut(links(one, other));
        if both_directions {
            self.network.cut(links(other, one));
        }
    }

    /// Delays everything from one side to the other by so much.
    pub fn slow(&self, one: &[usize], other: &[usize], by: Duration) {
        self.network.slow(links(one, other), by);
    }

    /// Restores all links between nodes.
    pub fn heal(&self) {
        self.network.heal();
    }

    /// Cuts the power of these nodes at once: they are killed, and their disks lose what was not
    /// synced. They stay down.
    ///
    /// # Panics
    /// When a node has no own disk.
    pub fn cut_power(&mut self, nodes: &[usize]) {
        for node in nodes {
            self.signal(*node, Signal::KILL);
        }
        for node in nodes {
            self.kill(*node);
            let machine = self.node_mut(*node).machine.as_mut();
            let (disk, boot) = machine.expect("a disk of its own");
            disk.cut_power();
            boot.reboot();
        }
    }

    /// Fills a node's disk.
    ///
    /// # Panics
    /// When it has none.
    pub fn fill_disk(&self, node: usize) {
        self.disk(node).fill();
    }

    /// Frees the space of a full disk.
    ///
    /// # Panics
    /// When it has none.
    pub fn empty_disk(&self, node: usize) {
        self.disk(node).empty();
    }

    /// Makes syncs fail when they need new blocks of a node's disk.
    ///
    /// # Panics
    /// When it has no disk that can fail.
    pub fn fail_syncs(&self, node: usize) {
        self.disk(node).fail_syncs();
    }

    /// Lets them succeed again.
    ///
    /// # Panics
    /// As [`fail_syncs`](Self::fail_syncs).
    pub fn stop_failing_syncs(&self, node: usize) {
        self.disk(node).stop_failing();
    }

    /// Sets a node's wall clock ahead or behind by so much.
    ///
    /// # Panics
    /// When it has none.
    pub fn skew_clock(&self, node: usize, by: Duration, ahead: bool) {
        let clock = self.node(node).clock.as_ref();
        clock.expect("a clock of its own").set(by, ahead);
    }

    /// Asks every process to end; none may fail.
    ///
    /// # Panics
    /// When one does.
    pub fn stop(mut self) {
        for node in &mut self.nodes {
            if let Some(running) = node.running.take() {
                running.stop();
            }
        }
    }

    fn node(&self, number: usize) -> &Node {
        &self.nodes[number - 1]
    }

    fn node_mut(&mut self, number: usize) -> &mut Node {
        &mut self.nodes[number - 1]
    }

    fn disk(&self, node: usize) -> &Disk {
        let machine = self.node(node).machine.as_ref();
        &machine.expect("a disk of its own").0
    }

    fn signal(&self, node: usize, with: Signal) {
        if let Some(pid) = self.pid(node) {
            signal(pid, with);
        }
    }
}

/// Every link from one side to the other.
fn links(from: &[usize], to: &[usize]) -> Vec<(usize, usize)> {
    let each = |from: &usize| to.iter().map(|to| (*from, *to)).collect::<Vec<_>>();
    from.iter().flat_map(each).collect()
}
