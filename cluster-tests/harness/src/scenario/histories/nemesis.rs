//! Injects random faults into the cluster, one after the other and sometimes two at once.

use std::collections::BTreeMap;
use std::time::Duration;

use sys::crash::Point;
use testkit::CrashPlan;
use tokio::runtime::Runtime;

use super::Size;
use super::clock_jumps::{Clocks, Jump};
use crate::cluster::Cluster;
use crate::process::wait;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterFault {
    /// SIGKILL, started again later.
    Kill,
    /// SIGSTOP, and SIGCONT later.
    Pause,
    /// Cut off from all other nodes.
    Isolate,
    /// Nothing of it reaches others.
    Mute,
    /// Nothing of others reaches it.
    Deaf,
    /// What it sends to others is delayed.
    Slow,
    PowerCut,
    /// The power of all nodes is cut at once.
    Blackout,
    /// Its disk is full for a while.
    DiskFull,
    /// Its wall clock is set wrong.
    WrongClock,
    /// Clocks are 400 days ahead for some seconds.
    ClocksAhead(Clocks),
    /// Clocks are 400 days behind for some seconds.
    ClocksBehind(Clocks),
    /// It ends at one of its named points.
    Crash,
    /// The leadership is transferred to another node.
    Transfer,
    /// It is lost permanently, and a new member replaces it.
    Replace,
}

impl ClusterFault {
    /// Everything that can be done to any cluster.
    pub const PROCESSES: [Self; 3] = [Self::Kill, Self::Pause, Self::Transfer];
    /// Faults that change the membership.
    pub const MEMBERS: [Self; 1] = [Self::Replace];
    /// What needs a tool that has the named points.
    pub const CRASHES: [Self; 1] = [Self::Crash];
    /// Faults that need links between nodes that can be cut.
    pub const NETWORK: [Self; 4] = [Self::Isolate, Self::Mute, Self::Deaf, Self::Slow];
    /// What needs disks of their own.
    pub const DISKS: [Self; 3] = [Self::PowerCut, Self::Blackout, Self::DiskFull];
    /// What needs clocks of their own.
    pub const CLOCKS: [Self; 1] = [Self::WrongClock];
    /// Jumps of clocks. Each is injected once, before the other faults, and has its own checks.
    pub const CLOCK_JUMPS: [Self; 6] = [
        Self::ClocksAhead(Clocks::Follower),
        Self::ClocksAhead(Clocks::Leader),
        Self::ClocksAhead(Clocks::All),
        Self::ClocksBehind(Clocks::Follower),
        Self::ClocksBehind(Clocks::Leader),
        Self::ClocksBehind(Clocks::All),
    ];
}

/// Injects faults, and repairs them.
pub(super) struct Nemesis {
    random: fastrand::Rng,
    kinds: Vec<ClusterFault>,
    /// How often each was done.
    pub(super) done: BTreeMap<ClusterFault, usize>,
    /// How often a node ended at which point.
    pub(super) crashes: BTreeMap<&'static str, usize>,
    /// Nodes that ended without an injected fault.
    pub(super) ended: Vec<String>,
}

impl Nemesis {
    pub(super) fn new(size: &Size) -> Self {
        Self {
            random: fastrand::Rng::with_seed(size.seed),
            kinds: size.faults.clone(),
            done: BTreeMap::new(),
            crashes: BTreeMap::new(),
            ended: Vec::new(),
        }
    }

    /// Injects each jump of clocks once, in a random order, until one shows a violation.
    pub(super) fn jump_clocks(
        &mut self,
        runtime: &Runtime,
        cluster: &Cluster,
    ) -> Result<(), String> {
        let jumps = self
            .kinds
            .extract_if(.., |it| ClusterFault::CLOCK_JUMPS.contains(it));
        let mut jumps: Vec<_> = jumps.collect();
        self.random.shuffle(&mut jumps);
        for fault in jumps {
            if let ClusterFault::ClocksAhead(clocks) | ClusterFault::ClocksBehind(clocks) = fault {
                *self.done.entry(fault).or_default() += 1;
                let ahead = fault == ClusterFault::ClocksAhead(clocks);
                let jump = Jump {
                    runtime,
                    cluster,
                    clocks,
                    ahead,
                };
                jump.run().map_err(|what| format!("{fault:?}: {what}"))?;
            }
        }
        Ok(())
    }

    /// Injects one or two faults for a while, and repairs them.
    pub(super) fn round(&mut self, cluster: &mut Cluster) {
        if self.kinds.is_empty() {
            self.wait(300..1_500);
            return;
        }
        let victims = self.victims(cluster);
        let count = 1 + usize::from(self.random.u8(..3) == 0);
        let mut harmed = Vec::new();
        for node in victims.into_iter().take(count) {
            let fault = self.kinds[self.random.usize(..self.kinds.len())];
            if fault == ClusterFault::Replace && !harmed.is_empty() {
                // It needs a quorum of the others.
                continue;
            }
            let is_done = self.inject(cluster, fault, node);
            *self.done.entry(fault).or_default() += usize::from(is_done);
            harmed.push((fault, node));
            self.wait(300..1_500);
        }
        self.wait(300..2_500);
        for (fault, node) in harmed.into_iter().rev() {
            self.repair(cluster, fault, node);
        }
    }

    /// The leader first, more often than not.
    fn victims(&mut self, cluster: &Cluster) -> Vec<usize> {
        let mut nodes: Vec<usize> = cluster.numbers().collect();
        self.random.shuffle(&mut nodes);
        if self.random.u8(..10) < 6 {
            let leader = cluster.leader();
            nodes.sort_by_key(|node| *node != leader);
        }
        nodes
    }

    /// Whether faults were asked for, and none has taken effect yet.
    pub(super) fn has_done_nothing(&self) -> bool {
        !self.kinds.is_empty() && self.done.values().all(|count| *count == 0)
    }

    /// Does it; answers whether it was done.
    fn inject(&mut self, cluster: &mut Cluster, fault: ClusterFault, node: usize) -> bool {
        let others: Vec<usize> = cluster.numbers().filter(|other| *other != node).collect();
        match fault {
            ClusterFault::Kill => cluster.kill(node),
            ClusterFault::Pause => cluster.pause(node),
            ClusterFault::Isolate => cluster.partition(&[node], &others, true),
            ClusterFault::Mute => cluster.partition(&[node], &others, false),
            ClusterFault::Deaf => cluster.partition(&others, &[node], false),
            ClusterFault::Slow => {
                let by = Duration::from_millis(self.random.u64(20..150));
                cluster.slow(&[node], &others, by);
            }
            ClusterFault::PowerCut => cluster.cut_power(&[node]),
            ClusterFault::Blackout => cluster.cut_power(&cluster.numbers().collect::<Vec<_>>()),
            ClusterFault::DiskFull => cluster.fill_disk(node),
            ClusterFault::Crash => return self.crash(cluster, node),
            ClusterFault::Transfer => return cluster.transfer_leadership(node),
            ClusterFault::Replace => cluster.replace(node),
            ClusterFault::ClocksAhead(_) | ClusterFault::ClocksBehind(_) => return false,
            ClusterFault::WrongClock => {
                let by = Duration::from_secs(self.random.u64(1..300));
                cluster.skew_clock(node, by, self.random.bool());
            }
        }
        true
    }

    /// Restarts a node that is to end at a random point, after it has passed it a few times; waits
    /// a little for that end.
    fn crash(&mut self, cluster: &mut Cluster, node: usize) -> bool {
        let point = Point::ALL[self.random.usize(..Point::ALL.len())];
        let passes = self.random.u32(..if is_rare(point) { 2 } else { PASSES });
        let plan = CrashPlan::Abort {
            point,
            passes: passes.into(),
        };
        cluster.kill(node);
        cluster.restart_with(node, &[plan.variable()]);
        let ended = wait::within(CRASH_TIMEOUT, || cluster.has_ended(node).then_some(()));
        // Or else it would end there some time.
        cluster.kill(node);
        if ended.is_some() {
            *self.crashes.entry(point.name()).or_default() += 1;
        }
        ended.is_some()
    }

    /// The duration of a fault; there is no condition to wait for.
    fn wait(&mut self, millis: std::ops::Range<u64>) {
        let time = Duration::from_millis(self.random.u64(millis));
        let never: Option<()> = wait::within(time, || None);
        assert!(never.is_none());
    }

    fn repair(&mut self, cluster: &mut Cluster, fault: ClusterFault, node: usize) {
        match fault {
            ClusterFault::Kill
            | ClusterFault::PowerCut
            | ClusterFault::Blackout
            | ClusterFault::Crash => {
                self.start_missing(cluster);
            }
            ClusterFault::DiskFull => {
                cluster.empty_disk(node);
                self.start_missing(cluster);
            }
            ClusterFault::Pause => cluster.resume(node),
            ClusterFault::Transfer
            | ClusterFault::Replace
            | ClusterFault::ClocksAhead(_)
            | ClusterFault::ClocksBehind(_) => {}
            ClusterFault::Isolate
            | ClusterFault::Mute
            | ClusterFault::Deaf
            | ClusterFault::Slow => cluster.heal(),
            ClusterFault::WrongClock => cluster.skew_clock(node, Duration::ZERO, true),
        }
    }

    /// Starts every node that is down, as its supervisor would; records those that ended
    /// unexpectedly.
    pub(super) fn start_missing(&mut self, cluster: &mut Cluster) {
        for node in cluster.numbers() {
            if cluster.has_ended(node) {
                let log = cluster.log_text(node);
                let last = log.lines().last().unwrap_or_default();
                self.ended.push(format!("node-{node} ended: {last}"));
                cluster.kill(node);
            }
            if cluster.pid(node).is_none() {
                cluster.restart(node);
            }
        }
    }
}

/// Whether a node does not pass there with every write.
fn is_rare(point: Point) -> bool {
    match point {
        Point::LogUnwritten
        | Point::LogWritten
        | Point::LogAcknowledged
        | Point::Unapplied
        | Point::Indexed
        | Point::Stored
        | Point::Published
        | Point::AuditUnwritten
        | Point::AuditUnsynced
        | Point::AuditSynced => false,
        Point::VoteAcknowledged
        | Point::LogUncut
        | Point::LogCut
        | Point::SnapshotBegun
        | Point::SnapshotWritten
        | Point::SnapshotSynced
        | Point::SnapshotRenamed
        | Point::SnapshotCurrent
        | Point::SnapshotInstalled
        | Point::StoreRestarted
        | Point::GenerationsLeft
        | Point::FileWritten
        | Point::FileRenamed => true,
    }
}

/// How long a node may take to reach its point; some are reached seldom.
const CRASH_TIMEOUT: Duration = Duration::from_secs(3);

/// How often it passes there before, at most.
const PASSES: u32 = 40;
