//! The processes that run, in the order in which they are stopped.

use std::sync::Arc;

use sys::task::AbortOnDrop;

use super::plan::Plan;
use super::startup::StartupStatus;
use super::supervise::Supervisor;
use crate::layout::ProcessName;
use crate::output::print_note;

/// All supervisors of one `ward up`.
pub(crate) struct Stack {
    plan: Arc<Plan>,
    status: StartupStatus,
    nodes: Vec<Supervisor>,
    core: Option<Supervisor>,
    edge: Option<Supervisor>,
    collector: Option<Supervisor>,
    kmip: Option<Supervisor>,
    /// Of the collector, until the cluster has accepted it.
    registration: Option<AbortOnDrop<()>>,
}

impl Stack {
    pub(crate) fn new(plan: Arc<Plan>) -> Self {
        Self {
            plan,
            status: StartupStatus::default(),
            nodes: Vec::new(),
            core: None,
            edge: None,
            collector: None,
            kmip: None,
            registration: None,
        }
    }

    pub(crate) fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// How far the processes are.
    pub(crate) fn status(&self) -> &StartupStatus {
        &self.status
    }

    /// Starts a process and its supervision. A gateway may run already.
    pub(crate) fn start(&mut self, name: ProcessName) {
        let is_running = match name {
            ProcessName::Core => self.core.is_some(),
            ProcessName::Edge => self.edge.is_some(),
            ProcessName::Node(_) | ProcessName::Collector | ProcessName::Kmip => false,
        };
        if is_running {
            return;
        }

        let supervisor = Supervisor::start(Arc::clone(&self.plan), self.status.clone(), name);
        match name {
            ProcessName::Node(_) => self.nodes.push(supervisor),
            ProcessName::Core => self.core = Some(supervisor),
            ProcessName::Edge => self.edge = Some(supervisor),
            ProcessName::Collector => self.collector = Some(supervisor),
            ProcessName::Kmip => self.kmip = Some(supervisor),
        }
    }

    /// Whether the collector was started, and not skipped or switched off.
    pub(crate) fn has_collector(&self) -> bool {
        self.collector.is_some()
    }

    /// Owns the task that registers the collector.
    pub(crate) fn set_registration(&mut self, task: AbortOnDrop<()>) {
        self.registration = Some(task);
    }

    /// Stops everything: first what devices connect to, last what the others need.
    pub(crate) async fn stop(self) {
        drop(self.registration);
        if let Some(edge) = self.edge {
            print_note("Stopping the edge …");
            edge.stop().await;
        }
        if let Some(core) = self.core {
            print_note("Stopping the core …");
            core.stop().await;
        }
        if let Some(collector) = self.collector {
            print_note("Stopping the collector …");
            collector.stop().await;
        }
        if let Some(kmip) = self.kmip {
            print_note("Stopping the KMIP listener …");
            kmip.stop().await;
        }
        if !self.nodes.is_empty() {
            print_note("Stopping the nodes …");
        }
        // All at once: one after the other, the last ones would hold an election each.
        let stops: Vec<_> = self
            .nodes
            .into_iter()
            .map(|node| sys::task::spawn("stop-node", node.stop()))
            .collect();
        for stop in stops {
            if let Err(error) = stop.await {
                print_note(format_args!("a node could not be stopped: {error}"));
            }
        }
    }
}
