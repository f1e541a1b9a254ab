//! Computes the cluster's health: what is wrong with each node, and how many more voters may fail.
//!
//! A node reports its own status. Only the leader knows whether a node responds and keeps up.
//! Nothing here does I/O, so tests cover every case.

use ward_proto::peer::v1::{LeaderView, MemberContact};
use ward_proto::v1::{Ailment, ClusterHealth, NodeStatus};

/// Completes the status of each node with what its leader, `by`, observes, and computes the health.
pub(super) fn compute_health(
    nodes: &mut [NodeStatus],
    by: u64,
    view: Option<&LeaderView>,
) -> ClusterHealth {
    let Some(view) = view else {
        return ClusterHealth::default();
    };
    for node in nodes.iter_mut() {
        if node.node_id == by {
            node.lag_entries = Some(0);
        } else if let Some(contact) = contact(view, node.node_id) {
            complete(node, contact);
        }
    }
    ClusterHealth {
        healthy: nodes.iter().all(|node| node.ailments.is_empty()),
        failure_tolerance: tolerance(nodes, view),
        steady_needed_ms: view.steady_needed_ms,
        told_by: by,
    }
}

fn contact(view: &LeaderView, node: u64) -> Option<&MemberContact> {
    view.members.iter().find(|member| member.node_id == node)
}

fn complete(node: &mut NodeStatus, contact: &MemberContact) {
    node.last_contact_ms = contact.last_contact_ms;
    node.lag_entries = Some(contact.lag_entries);
    node.steady_ms = contact.steady_ms;
    if !contact.heard {
        node.push_ailments(Ailment::Silent);
    } else if node.voter && contact.steady_ms.is_none() {
        node.push_ailments(Ailment::Behind);
    }
    if contact.leaving {
        node.push_ailments(Ailment::Leaving);
    }
}

/// How many voters may fail, whichever they are: a quorum that can store writes must remain, and
/// one voter that can lead.
fn tolerance(nodes: &[NodeStatus], view: &LeaderView) -> u32 {
    let voters = || nodes.iter().filter(|node| node.voter);
    let quorum = voters().count() / 2 + 1;
    let is_full = |node: &NodeStatus| contact(view, node.node_id).is_some_and(|it| it.full);
    let storing = voters().filter(|node| !has_any(node, &NO_VOTE) && !is_full(node));
    let storing = storing.count();
    let able = voters().filter(|node| !has_any(node, &NO_LEADER)).count();
    let left = storing.saturating_sub(quorum).min(able.saturating_sub(1));
    u32::try_from(left).unwrap_or(u32::MAX)
}

fn has_any(node: &NodeStatus, ailments: &[Ailment]) -> bool {
    node.ailments().any(|problem| ailments.contains(&problem))
}

/// A voter with one of these may not store writes or vote.
const NO_VOTE: [Ailment; 5] = [
    Ailment::Silent,
    Ailment::Behind,
    Ailment::LogTorn,
    Ailment::Stopping,
    Ailment::Leaving,
];

/// A leader with one of these would not serve.
const NO_LEADER: [Ailment; 9] = [
    Ailment::Unreachable,
    Ailment::Silent,
    Ailment::Behind,
    Ailment::Sealed,
    Ailment::AuditUnavailable,
    Ailment::StorageFull,
    Ailment::LogTorn,
    Ailment::Stopping,
    Ailment::Leaving,
];

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster whose leader, node 1, is in contact with all others, which keep up.
    struct Cluster {
        nodes: Vec<NodeStatus>,
        view: LeaderView,
    }

    impl Cluster {
        fn of(voters: u64) -> Self {
            let node = |node_id| NodeStatus {
                node_id,
                voter: true,
                ..NodeStatus::default()
            };
            let contact = |node_id| MemberContact {
                node_id,
                last_contact_ms: Some(20),
                heard: true,
                lag_entries: 0,
                steady_ms: Some(60_000),
                leaving: false,
                full: false,
            };
            Self {
                nodes: (1..=voters).map(node).collect(),
                view: LeaderView {
                    members: (2..=voters).map(contact).collect(),
                    steady_needed_ms: 5_000,
                },
            }
        }

        fn with_problem(mut self, node: u64, problem: Ailment) -> Self {
            self.nodes[at(node)].push_ailments(problem);
            self
        }

        fn with_contact(mut self, node: u64, change: impl FnOnce(&mut MemberContact)) -> Self {
            change(&mut self.view.members[at(node) - 1]);
            self
        }

        fn with_learner(mut self, node: u64) -> Self {
            self.nodes[at(node)].voter = false;
            self.with_contact(node, |it| it.steady_ms = None)
        }

        #[track_caller]
        fn check(mut self, healthy: bool, failure_tolerance: u32) {
            let health = compute_health(&mut self.nodes, 1, Some(&self.view));
            let computed = (health.healthy, health.failure_tolerance);
            assert_eq!(computed, (healthy, failure_tolerance));
        }
    }

    fn at(node: u64) -> usize {
        usize::try_from(node).unwrap() - 1
    }

    fn unresponsive(contact: &mut MemberContact) {
        contact.heard = false;
    }

    fn full(contact: &mut MemberContact) {
        contact.full = true;
    }

    #[test]
    fn a_minority_of_healthy_voters_may_fail() {
        for (voters, tolerance) in [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2), (7, 3)] {
            Cluster::of(voters).check(true, tolerance);
        }
    }

    #[test]
    fn an_unresponsive_voter_reduces_the_tolerance() {
        Cluster::of(5).with_contact(2, unresponsive).check(false, 1);
        Cluster::of(5)
            .with_contact(2, unresponsive)
            .with_contact(3, unresponsive)
            .check(false, 0);
        Cluster::of(3)
            .with_contact(2, unresponsive)
            .with_contact(3, unresponsive)
            .check(false, 0);
        Cluster::of(3)
            .with_contact(2, |it| it.steady_ms = None)
            .check(false, 0);
        Cluster::of(5)
            .with_contact(2, |it| it.leaving = true)
            .check(false, 1);
    }

    // Mutation: by votes alone, a cluster may lose the only node that can open its keys.
    #[test]
    fn a_voter_that_can_lead_must_remain() {
        let sealed = Ailment::Sealed;
        Cluster::of(3).with_problem(2, sealed).check(false, 1);
        Cluster::of(3)
            .with_problem(2, sealed)
            .with_problem(3, sealed)
            .check(false, 0);
        Cluster::of(5)
            .with_problem(2, sealed)
            .with_problem(3, sealed)
            .with_problem(4, sealed)
            .check(false, 1);
        Cluster::of(3)
            .with_problem(2, Ailment::ClockBehind)
            .check(false, 1);
        // The leader reaches it, so its vote counts, though the serving node does not reach it.
        Cluster::of(3)
            .with_problem(2, Ailment::Unreachable)
            .check(false, 1);
    }

    // Mutation: the tolerance is 1 while the loss of either healthy node ends all ordinary writes.
    #[test]
    fn a_voter_with_a_full_disk_reduces_the_tolerance() {
        let storage = Ailment::StorageFull;
        // One that is almost full still stores writes, but does not lead.
        Cluster::of(3).with_problem(2, storage).check(false, 1);
        Cluster::of(3)
            .with_problem(2, storage)
            .with_contact(2, full)
            .check(false, 0);
        Cluster::of(5)
            .with_problem(2, storage)
            .with_contact(2, full)
            .check(false, 1);
    }

    #[test]
    fn a_learner_that_catches_up_is_healthy_and_does_not_change_the_tolerance() {
        Cluster::of(4).with_learner(4).check(true, 1);
        Cluster::of(4)
            .with_learner(4)
            .with_contact(4, unresponsive)
            .check(false, 1);
    }

    #[test]
    fn without_the_leaders_view_the_health_is_unknown() {
        let health = compute_health(&mut Cluster::of(3).nodes, 1, None);
        assert!(!health.healthy && health.failure_tolerance == 0 && health.told_by == 0);
    }
}
