//! Links that fail between nodes that run: whoever can reach a quorum leads.

use std::time::Duration;

use futures::FutureExt;
use kms_server_state::commands::testing::create_key;
use kms_server_state::{NodeId, Proposal};

use super::cluster::{Cluster, TIMEOUT, until};
use crate::ReplicaRole;

/// Five nodes whose leader keeps its link to one follower, the hub, alone; of the links between the
/// other followers all stay, or only those with the hub.
async fn cut_to_one_link(others_meet: bool) -> (Cluster, u64, u64) {
    let cluster = Cluster::of(5).await;
    let leader = cluster.leader().await;
    let hub = leader % 5 + 1;
    for one in 1..=5 {
        for other in one + 1..=5 {
            let leads = one == leader || other == leader;
            let with_hub = one == hub || other == hub;
            if !with_hub && (leads || !others_meet) {
                cluster.cut(one, other);
            }
        }
    }
    (cluster, leader, hub)
}

/// Waits for another leader than `former`, and writes there.
async fn another_serves_writes(cluster: &Cluster, former: u64) -> u64 {
    let mut found = None;
    until("another leads", || {
        let mut others = cluster.nodes.iter().filter(|(node, _)| **node != former);
        let leader = others.find(|(_, it)| it.replica.status().role == ReplicaRole::Leader);
        found = leader.map(|(node, _)| *node);
        found.is_some()
    })
    .await;
    let leader = found.expect("it was waited for");
    let replica = &cluster.nodes[&leader].replica;
    let deadline = sys::clock::monotonic() + TIMEOUT;
    // It takes writes once a quorum has answered it.
    loop {
        let command = create_key("after-the-cut", 1);
        let proposal = Proposal::internal(sys::clock::wall_ms(), command);
        match replica.propose(proposal).await {
            Ok(_) => return leader,
            Err(error) => assert!(sys::clock::monotonic() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

// Mutation: without `quorum_loss_probe_interval` the former leader's heartbeats keep the hub, the
// only node that reaches a quorum, from campaigning, and nobody ever serves a write.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_quorum_lets_the_one_follower_that_it_reaches_lead() {
    let (cluster, leader, hub) = cut_to_one_link(false).await;
    assert_eq!(another_serves_writes(&cluster, leader).await, hub);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_that_reach_each_other_elect_another_leader() {
    let (cluster, leader, _) = cut_to_one_link(true).await;
    another_serves_writes(&cluster, leader).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_leader_with_a_quorum_reports_unreachable_members() {
    let cluster = Cluster::of(3).await;
    let former = cluster.leader().await;
    let replica = |node: u64| &cluster.nodes[&node].replica;
    let others: Vec<u64> = (1..=3).filter(|node| *node != former).collect();
    for other in &others {
        cluster.cut(former, *other);
    }

    let replaced = replica(others[0]).leader_replaced(NodeId(former));
    tokio::time::timeout(TIMEOUT, replaced).await.unwrap();

    until("the new leader alone reports the former one", || {
        let reports = (1..=3).filter_map(|node| replica(node).unreachable_members());
        reports.eq([vec![NodeId(former)]])
    })
    .await;

    let replaced = replica(former).leader_replaced(NodeId(former));
    assert_eq!(replaced.now_or_never(), None, "it knows of no other");
}
