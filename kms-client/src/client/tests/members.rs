//! What keeps thousands of gateways from overloading one node.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpListener;

use super::{Cluster, endpoint};
use crate::limits::MEMBER_BACKOFF_FIRST;

#[tokio::test]
async fn clients_with_a_random_first_node_spread_over_all_nodes() {
    let cluster = Cluster::start().await;
    for _ in 0..60 {
        let client = cluster.builder().random_first_node().open().unwrap();
        client.create_key("billing").await.unwrap();
    }
    assert!((1..=3).all(|id| cluster.calls(id) > 0));
}

// Mutation: each call connects by itself.
#[tokio::test]
async fn the_calls_of_a_member_share_the_pauses_between_connections() {
    let cluster = Cluster::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let node = endpoint(1, &listener.local_addr().unwrap().to_string());
    let source = Ipv4Addr::new(127, 1, 0, 7);
    let builder = cluster.builder().endpoints(vec![node]);
    let builder = builder.source_address(source.into());
    let client = builder.deadline(Duration::from_secs(1)).open().unwrap();
    client.set_group_member(true);
    let begun = sys::clock::monotonic();
    let mut connections = 0_u32;
    let close_each = async {
        while let Ok((stream, from)) = listener.accept().await {
            drop(stream);
            assert_eq!(from.ip(), source);
            connections += 1;
        }
    };
    let calls = join_all((0..20).map(|_| client.describe_key("billing")));
    tokio::select! {
        () = close_each => panic!("the listener has failed"),
        results = calls => assert!(results.iter().all(Result::is_err)),
    }
    assert!(connections > 0);
    let least_time = MEMBER_BACKOFF_FIRST / 2 * (connections - 1);
    assert!(least_time <= begun.elapsed(), "{connections} connections");
}
