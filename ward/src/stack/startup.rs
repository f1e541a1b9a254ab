//! What is known about every process while the stack comes up: supervisors write, the start waits.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;

use crate::error::{Failure, Reason};
use crate::layout::ProcessName;

/// What is known about one process.
#[derive(Clone, Debug)]
pub(crate) enum Phase {
    /// It has been started, or will be soon.
    Starting,
    /// It ended before it ever served, and starting it again may help: why it ended last.
    Failing(Failure),
    /// It has served, in this run.
    Ready,
    /// The cluster has removed it: it is not started again.
    Removed,
    /// It ended before it ever served, and starting it again is not going to help: why.
    Fatal(Failure),
}

/// The phases of all processes. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct StartupStatus(Arc<watch::Sender<Phases>>);

type Phases = BTreeMap<ProcessName, Phase>;

impl StartupStatus {
    /// Records a phase. A process that has been ready once never becomes fatal: it is restarted
    /// until it is back.
    pub(crate) fn put(&self, name: ProcessName, phase: Phase) {
        self.0.send_modify(|phases| {
            let served = matches!(phases.get(&name), Some(Phase::Ready));
            if !served || matches!(phase, Phase::Removed) {
                phases.insert(name, phase);
            }
        });
    }

    /// Waits until every one of `names` has served.
    pub(crate) async fn ready(&self, names: &[ProcessName]) {
        let is_ready = |phases: &BTreeMap<ProcessName, Phase>, name| {
            matches!(phases.get(name), Some(Phase::Ready | Phase::Removed))
        };
        let all = |phases: &BTreeMap<_, _>| names.iter().all(|name| is_ready(phases, name));
        // The sender is this status's own: it cannot be gone.
        drop(self.0.subscribe().wait_for(all).await);
    }

    /// Waits until `name` has served, or has ended before that.
    pub(crate) async fn settled(&self, name: ProcessName) {
        let is_settled =
            |phases: &BTreeMap<_, _>| !matches!(phases.get(&name), Some(Phase::Starting));
        // The sender is this status's own: it cannot be gone.
        drop(self.0.subscribe().wait_for(is_settled).await);
    }

    /// Waits until any one of `names` has served.
    pub(crate) async fn any_ready(&self, names: &[ProcessName]) {
        let any = |phases: &BTreeMap<_, _>| {
            let ready = |name| matches!(phases.get(name), Some(Phase::Ready));
            names.iter().any(ready)
        };
        // The sender is this status's own: it cannot be gone.
        drop(self.0.subscribe().wait_for(any).await);
    }

    /// Waits until the stack cannot come up any more, and answers why: a gateway or a majority of
    /// the `needed_nodes` cannot start, or the data is of a newer version.
    pub(crate) async fn fatal_error(&self, needed_nodes: Option<usize>) -> Failure {
        self.first_failure(|phases| fatal_failure(phases, needed_nodes))
            .await
    }

    /// Waits until a majority of so many nodes cannot start, and answers why.
    pub(crate) async fn lost_majority(&self, nodes: usize) -> Failure {
        self.first_failure(|phases| majority_failure(phases, nodes))
            .await
    }

    async fn first_failure(&self, find: impl Fn(&Phases) -> Option<Failure>) -> Failure {
        let mut phases = self.0.subscribe();
        loop {
            if let Some(why) = find(&phases.borrow_and_update()) {
                return why;
            }
            if phases.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Why some process that has not served yet ended last.
    pub(crate) fn last_error(&self) -> Option<Failure> {
        let phases = self.0.borrow();
        phases.iter().find_map(|(name, phase)| match phase {
            Phase::Failing(why) | Phase::Fatal(why) => Some(why.clone().of(name)),
            Phase::Starting | Phase::Ready | Phase::Removed => None,
        })
    }

    /// Which of `names` have not served yet.
    pub(crate) fn missing(&self, names: &[ProcessName]) -> Vec<ProcessName> {
        let phases = self.0.borrow();
        let missing = |name: &&ProcessName| !matches!(phases.get(name), Some(Phase::Ready));
        names.iter().filter(missing).copied().collect()
    }
}

fn fatal_failure(phases: &Phases, needed_nodes: Option<usize>) -> Option<Failure> {
    let ends_start = |(name, why): &(ProcessName, Failure)| match name {
        ProcessName::Edge | ProcessName::Core => true,
        ProcessName::Node(_) => *why.reason() == Reason::VERSION_NEWER,
        ProcessName::Collector | ProcessName::Kmip => false,
    };

    let first = failures(phases).find(ends_start).map(|(_, why)| why);
    first.or_else(|| majority_failure(phases, needed_nodes?))
}

/// The processes that another start is not going to help, each with the reason.
fn failures(phases: &Phases) -> impl Iterator<Item = (ProcessName, Failure)> {
    phases.iter().filter_map(|(&name, phase)| match phase {
        Phase::Fatal(why) => Some((name, why.clone().of(name))),
        Phase::Starting | Phase::Failing(_) | Phase::Ready | Phase::Removed => None,
    })
}

fn majority_failure(phases: &Phases, nodes: usize) -> Option<Failure> {
    let of_nodes = failures(phases).filter(|(name, _)| matches!(name, ProcessName::Node(_)));
    let node_failures: Vec<_> = of_nodes.map(|(_, why)| why).collect();

    let removed = phases.values().filter(|it| matches!(it, Phase::Removed));
    let nodes = nodes - removed.count().min(nodes);
    let majority = nodes / 2 + 1;
    if nodes - node_failures.len().min(nodes) >= majority {
        return None;
    }
    node_failures.into_iter().next()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(nodes: usize, fatal: &[(ProcessName, Reason)], expected: Option<&str>) {
        let phases = fatal
            .iter()
            .map(|(name, reason)| (*name, Phase::Fatal(Failure::new(reason.clone(), "why"))));
        let message =
            fatal_failure(&phases.collect(), Some(nodes)).map(|failure| failure.to_string());
        assert_eq!(message.as_deref(), expected);
    }

    #[test]
    fn one_node_of_three_may_fail() {
        let broken = |id| (ProcessName::Node(id), Reason::STORAGE);
        check(3, &[], None);
        check(3, &[broken(2)], None);
        check(
            3,
            &[broken(1), broken(2)],
            Some("error[STORAGE]: node-1: why"),
        );
        check(1, &[broken(1)], Some("error[STORAGE]: node-1: why"));
        check(2, &[broken(2)], Some("error[STORAGE]: node-2: why"));
    }

    #[test]
    fn a_failing_gateway_or_newer_data_is_fatal() {
        let edge = (ProcessName::Edge, Reason::PORT_IN_USE);
        check(3, &[edge], Some("error[PORT_IN_USE]: edge: why"));
        let newer = (ProcessName::Node(3), Reason::VERSION_NEWER);
        check(3, &[newer], Some("error[VERSION_NEWER]: node-3: why"));
    }

    #[test]
    fn removed_nodes_are_not_counted() {
        let phases = |broken: &[u64]| {
            let why = || Phase::Fatal(Failure::new(Reason::STORAGE, "why"));
            let removed = [2, 3].map(|id| (ProcessName::Node(id), Phase::Removed));
            let broken = broken.iter().map(|id| (ProcessName::Node(*id), why()));
            removed.into_iter().chain(broken).collect()
        };
        assert!(fatal_failure(&phases(&[]), Some(3)).is_none());
        assert!(fatal_failure(&phases(&[1]), Some(3)).is_some());
    }

    #[tokio::test]
    async fn one_ready_process_is_enough_and_the_errors_of_others_are_stored() {
        let status = StartupStatus::default();
        let why = Failure::new(Reason::PORT_IN_USE, "why");
        status.put(ProcessName::Node(1), Phase::Failing(why));
        status.put(ProcessName::Node(2), Phase::Ready);
        let names = [ProcessName::Node(1), ProcessName::Node(2)];
        status.any_ready(&names).await;
        let message = status.last_error().unwrap().to_string();
        assert_eq!(message, "error[PORT_IN_USE]: node-1: why");
    }

    #[tokio::test]
    async fn a_process_that_was_ready_does_not_become_fatal() {
        let status = StartupStatus::default();
        status.put(ProcessName::Edge, Phase::Starting);
        status.put(ProcessName::Edge, Phase::Ready);
        status.put(
            ProcessName::Edge,
            Phase::Fatal(Failure::new(Reason::STORAGE, "why")),
        );
        status.ready(&[ProcessName::Edge]).await;
        assert!(status.last_error().is_none());
        assert_eq!(
            status.missing(&[ProcessName::Edge, ProcessName::Core]),
            [ProcessName::Core]
        );
    }
}
