//! Which nodes can take over leadership, and what happens if the target fails.

use std::time::Duration;

use kms_server_state::NodeId;

use super::cluster::{Cluster, until};
use crate::{Replica, TransferError};

/// Three voters: the leader's replica, and the numbers of the others.
async fn three() -> (Cluster, Replica, [NodeId; 2]) {
    let cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let mut others = (1..=3).filter(|node| *node != leader).map(NodeId);
    let others = std::array::from_fn(|_| others.next().unwrap());
    let replica = cluster.nodes[&leader].replica.clone();
    (cluster, replica, others)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_only_transferred_to_voters() {
    let mut cluster = Cluster::begin().await;
    cluster.promotion_delay = Duration::from_secs(3_600);
    // Started again: it is no new cluster any more, so that who joins keeps without a vote.
    cluster.kill(1).await;
    cluster.start(1).await.unwrap();
    cluster.leader().await;
    cluster.join_unready(2).await;
    let leader = cluster.nodes[&1].replica.clone();
    let learner = NodeId(2);
    until("it keeps up", || {
        leader.inner.membership.caught_up_for(learner).is_some()
    })
    .await;
    let node = NodeId(9);
    assert_eq!(
        leader.check_transfer_target(node),
        Err(TransferError::Unknown { node })
    );
    let node = learner;
    assert_eq!(
        leader.check_transfer_target(node),
        Err(TransferError::NoVote { node })
    );
    assert_eq!(leader.transfer_targets(), []);
}

/// Checks that a node other than `target` leads after the transfer.
async fn is_not_taken_by(cluster: &Cluster, leader: &Replica, target: NodeId) {
    let leads = leader.transfer_to(target).await;
    assert_ne!(leads, Some(target));
    assert_ne!(cluster.leader().await, target.0);
}

// Mutation: Raft alone lets it lead, because disabling elections does not prevent a transfer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_about_to_stop_takes_no_leadership_over() {
    let (cluster, leader, [target, _]) = three().await;
    // Since the leader asked.
    cluster.nodes[&target.0].replica.retire();
    is_not_taken_by(&cluster, &leader, target).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_sealed_takes_no_leadership_over() {
    let (cluster, leader, [target, _]) = three().await;
    cluster.nodes[&target.0].replica.set_sealed(true);
    is_not_taken_by(&cluster, &leader, target).await;
}

// Mutation: two targets at once compete, and either leads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_transfers_leadership_to_one_target_at_a_time() {
    let (_cluster, leader, [first, second]) = three().await;
    let (one, other) = tokio::join!(leader.transfer_to(first), leader.transfer_to(second));
    assert_eq!(one, Some(first));
    assert_eq!(other, Some(first));
}
