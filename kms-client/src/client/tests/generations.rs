//! A restored cluster is followed, and the former one is refused from then on.

use std::time::Duration;

use common::generation::Generation;
use common::reason::Reason;
use net::identity::{Endpoint, Incarnation, NodeId, Role};
use net::testing::Authority;

use super::endpoints::{folder, set_status};
use super::node::Node;
use super::{Cluster, endpoint, until};
use crate::client::testing::{Call, MockNode, MockState};
use crate::client::{Batch, Client};
use crate::model::{ContainLevel, ContainOrder, WatchEventKind};

fn second() -> Generation {
    Generation::new(2)
}

/// A former node, a restored one, and a gateway's client that tries them in this order.
async fn former_and_restored() -> (MockNode, MockNode, Client) {
    let authority = Authority::new("ward.test");
    let node = async |id, generation| {
        let state = MockState {
            generation,
            ..MockState::default()
        };
        MockNode::start(&authority.identity(Role::Node, id), state)
            .await
            .unwrap()
    };
    let former = node("1", Generation::FIRST).await;
    let restored = node("101", second()).await;
    let client = Client::builder()
        .identity(authority.identity(Role::Gateway, "edge"))
        .endpoints(vec![former.endpoint(), restored.endpoint()])
        .deadline(Duration::from_secs(2));
    (former, restored, client.open().unwrap())
}

fn incarnation(text: &str) -> Incarnation {
    text.parse().unwrap()
}

#[tokio::test]
async fn calls_leases_and_streams_name_the_generation_and_skip_former_nodes() {
    for verb in ["call", "lease", "key stream", "watch"] {
        let (former, restored, client) = former_and_restored().await;
        let stream = client.key_stream();
        let send = async || match verb {
            "call" => drop(client.list_devices().await.unwrap()),
            "lease" => assert!(client.renew_lease().await.unwrap().index > 0),
            "watch" => drop(client.watch().next().await),
            _ => {
                let mut batch = Batch::new();
                batch.generate_random(1);
                stream.batch(batch).await.unwrap();
            }
        };
        send().await;
        assert!(restored.state().calls.is_empty(), "{verb}");
        client.observe_index(second().first_index());
        send().await;
        assert_eq!(
            former.state().call_generations[..2],
            [Some(1), Some(2)],
            "{verb}"
        );
        assert_eq!(restored.state().call_generations[0], Some(2), "{verb}");
    }
}

#[tokio::test]
async fn a_lease_reveals_the_generation_and_the_former_cluster_grants_none_afterwards() {
    let (former, restored, client) = former_and_restored().await;
    former.state().is_down = true;
    client.renew_lease().await.unwrap();
    assert_eq!(client.generation_after(Generation::FIRST).await, second());
    client
        .acknowledge_containment_in(Generation::FIRST, "mon-1", 7)
        .await
        .unwrap();
    let device = "mon-1".to_owned();
    assert!(restored.state().calls.contains(&Call::Acknowledge {
        generation: 1,
        device,
        epoch: 7
    }));

    former.state().is_down = false;
    restored.state().generation = Generation::FIRST;
    let refused = client.renew_lease().await.unwrap_err();
    assert_eq!(refused.reason(), Reason::Unavailable);
    assert!(
        refused.message().contains("restored as generation 2"),
        "{refused}"
    );
    let requested = Call::RenewLease {
        generation: 2,
        archive_without_store: false,
    };
    assert!(former.state().calls.contains(&requested));
}

#[tokio::test]
async fn an_open_watch_leaves_the_former_cluster_whose_incarnations_stay_until_they_are_dropped() {
    let (former, restored, client) = former_and_restored().await;
    let [lost, known] = ["device/mon-1#3", "gateway/core#1"].map(incarnation);
    former.state().former = vec![lost.clone()];
    restored.state().former = vec![incarnation("device/mon-1#1"), known.clone()];
    let mut watch = client.watch();
    watch.next().await;
    client.observe_index(second().first_index());
    let event = watch.next().await;
    assert_eq!(event.kind, WatchEventKind::Resync);
    assert_eq!(Generation::of_index(event.applied_index), second());
    let refused = || client.former_incarnations().all();
    assert!(refused().contains(&lost) && refused().contains(&known));
    client.drop_incarnations_before(second());
    assert!(refused().contains(&incarnation("device/mon-1#1")) && refused().contains(&known));
}

#[tokio::test]
async fn orders_are_reported_in_batches_and_only_the_final_one_is_the_last() {
    for (orders, former, expected) in [
        (0, 0, vec![(0, 0, true)]),
        (64, 1, vec![(64, 1, true)]),
        (129, 65, vec![(64, 64, false), (64, 1, false), (1, 0, true)]),
        (1, 65, vec![(1, 64, false), (0, 1, true)]),
    ] {
        let (node, _restored, client) = former_and_restored().await;
        let orders = vec![("mon-1".to_owned(), ContainOrder::of(ContainLevel::Isolate)); orders];
        let former = vec![incarnation("gateway/lost#1"); former];
        client.report_orders(&orders, &former).await.unwrap();
        let call = |(orders, former, last)| Call::ReportOrders {
            orders,
            former,
            last,
        };
        assert_eq!(
            node.state().calls,
            expected.into_iter().map(call).collect::<Vec<_>>()
        );
    }
}

#[tokio::test]
async fn the_generation_is_stored_in_the_folder_if_that_can_be_written() {
    for is_writable in [true, false] {
        let cluster = Cluster::start().await;
        let temporary = tempfile::tempdir().unwrap();
        let dir = folder(&cluster, temporary.path());
        dir.store_endpoints(&cluster.endpoints()).unwrap();
        let client = Client::open(temporary.path()).unwrap();
        if !is_writable {
            // Unlike a mode, this also stops root.
            std::fs::create_dir_all(dir.path().join("generation/in-the-way")).unwrap();
        }
        cluster.node(1).at_index(second().first_index());
        client.describe_key("billing").await.unwrap();
        assert_eq!(client.generation(), second());
        if is_writable {
            assert_eq!(
                Client::open(temporary.path()).unwrap().generation(),
                second()
            );
        }
    }
}

#[tokio::test]
async fn a_node_of_a_restored_cluster_is_accepted_at_a_former_address_but_not_the_reverse() {
    for (listed, answers, is_accepted) in [
        (1, 101, true),
        (103, 201, true),
        (1, 100, false),
        (101, 1, false),
        (101, 102, false),
    ] {
        let authority = Authority::new("ward.test");
        let nodes = vec![Node::start(&authority, answers).await];
        let endpoints = vec![endpoint(listed, &nodes[0].address)];
        let cluster = Cluster { authority, nodes };
        let client = cluster.builder().endpoints(endpoints);
        let answer = client.clone().open().unwrap().describe_key("billing").await;
        assert_eq!(answer.is_ok(), is_accepted, "{listed}, {answers}");
        let bound = client.only_node(listed).open().unwrap();
        assert!(bound.describe_key("billing").await.is_err());
    }
}

#[tokio::test]
async fn a_rewritten_list_is_followed_while_the_former_cluster_still_answers() {
    let mut cluster = Cluster::start().await;
    set_status(&cluster);
    let temporary = tempfile::tempdir().unwrap();
    let dir = folder(&cluster, temporary.path());
    dir.store_endpoints(&cluster.endpoints()).unwrap();
    let client = Client::open(temporary.path()).unwrap();
    let restored = Node::start(&cluster.authority, 101).await;
    restored.at_index(second().first_index());
    let former = std::mem::replace(&mut cluster.nodes, vec![restored]);
    // The former node comes first, and its status names only former nodes.
    let listed = [former[0].endpoint(), cluster.nodes[0].endpoint()];
    dir.store_endpoints(&listed).unwrap();
    client.describe_key("billing").await.unwrap();
    client.observe_index(second().first_index());
    // Makes the periodic refresh due.
    client.inner.nodes.target_at("unknown:1");
    client.inner.refresh_when_due();
    until("both nodes were asked", || {
        cluster.nodes[0].status_calls() > 0
    })
    .await;
    let ids = |endpoints: Vec<Endpoint>| endpoints.iter().map(|it| it.node_id).collect::<Vec<_>>();
    assert_eq!(
        ids(client.inner.nodes.endpoints()),
        [NodeId(1), NodeId(101)]
    );
    assert_eq!(dir.load_endpoints().unwrap(), listed);
    client.describe_key("billing").await.unwrap();
    assert_eq!(cluster.nodes[0].seen().len(), 1);
}
