//! When a late request is also sent to the leader, and which answer counts.

use common::reason::Reason;
use futures::future::{join, join_all};
use tokio::sync::watch;
use ward_proto::v1;

use super::{Behaviour, Cluster, until};
use crate::client::Client;
use crate::client::nodes::{Route, Target};

#[tokio::test]
async fn a_write_follows_an_election_with_the_same_idempotency_key() {
    let cluster = Cluster::start().await;
    cluster.node(1).behave(Behaviour::Hang);
    report(&cluster, false, &[]);
    let client = cluster.client();

    let election = async {
        until("a second probe", || cluster.node(3).status_calls() > 1).await;
        assert_eq!(cluster.calls(3), 0);
        report(&cluster, true, &[1]);
    };
    let (created, ()) = join(client.create_key("billing"), election).await;
    created.unwrap();
    let intent = |id| cluster.node(id).seen().remove(0).intent;
    assert_eq!(intent(1), intent(3));

    // After a timeout, node 2 would have been next.
    client.create_key("other").await.unwrap();
    assert_eq!([1, 2, 3].map(|id| cluster.calls(id)), [1, 0, 2]);
}

#[tokio::test]
async fn late_calls_at_a_reachable_node_share_probes_and_are_not_copied() {
    let cluster = Cluster::start().await;
    report(&cluster, true, &[2]);
    let client = cluster.client();

    let calls = (0..200).map(|_| hedge_target(&client, Route::AnyNode));
    assert!(join_all(calls).await.iter().all(Option::is_none));

    let probes = cluster.node(3).status_calls();
    assert!((1..50).contains(&probes), "{probes}");
}

#[tokio::test]
async fn released_nodes_are_probed_once_and_get_no_copy() {
    let cluster = Cluster::start().await;

    assert_eq!(hedge_target(&cluster.client(), Route::Leader).await, None);
    assert!(cluster.nodes.iter().all(|node| node.status_calls() == 1));
}

#[tokio::test]
async fn polls_members_and_bound_clients_send_no_probe() {
    let cluster = Cluster::start().await;
    report(&cluster, true, &[1]);
    let member = cluster.client();
    member.set_group_member(true);
    let bound = cluster.builder().only_node(1).open().unwrap();

    assert_eq!(hedge_target(&cluster.client(), Route::LongPoll).await, None);
    assert_eq!(hedge_target(&member, Route::AnyNode).await, None);
    assert_eq!(hedge_target(&bound, Route::Leader).await, None);
    assert!(cluster.nodes.iter().all(|node| node.status_calls() == 0));
}

#[tokio::test]
async fn the_answer_to_the_original_counts_only_if_the_copy_is_refused() {
    for (copy, answered_by) in [
        (Behaviour::Serve, 3),
        (Behaviour::Refuse(Reason::ApprovalRequired), 1),
        (Behaviour::Refuse(Reason::Quota), 1),
        // The copy's outcome is unknown, so the write is repeated.
        (Behaviour::Refuse(Reason::Unavailable), 2),
    ] {
        let cluster = Cluster::start().await;
        for node in &cluster.nodes {
            node.at_index(node.id);
        }
        let (release, released) = watch::channel(false);
        cluster.node(1).behave(Behaviour::ServeWhen(released));
        cluster.node(3).behave(copy.clone());
        report(&cluster, true, &[1]);
        let client = cluster.client();

        let resume = async {
            until("the copy", || cluster.calls(3) == 1).await;
            release.send_replace(true);
        };
        let (created, ()) = join(client.create_key("billing"), resume).await;
        created.unwrap();
        assert_eq!(client.seen_index(), answered_by, "{copy:?}");
    }
}

/// Sets what node 3 answers to probes.
fn report(cluster: &Cluster, leads: bool, unreachable: &[u64]) {
    let mut status = cluster.node(3).shared.status.lock().unwrap();
    status.leader_contact = Some(v1::LeaderContact {
        leads,
        unreachable: unreachable.to_vec(),
    });
}

/// Where the copy of a request goes that node 1 does not answer.
async fn hedge_target(client: &Client, route: Route) -> Option<Target> {
    let late = client.inner.nodes.targets(route).remove(0);
    client.inner.hedge_target(&late, route).await
}
