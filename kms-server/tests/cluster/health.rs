//! The standard health service, as load balancers and probes ask it, and `/ready`.

use tonic::transport::Channel;
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use crate::harness::{Cluster, RunningNode, eventually, get, seal};
use crate::unauthenticated::{as_operator, channel, reason};

const KEYS: &str = "ward.v1.CryptoService";
const CHANGES: &str = "ward.admin.v1.KeyAdminService";
const STATUS: &str = "ward.v1.ClusterService";

async fn client(cluster: &Cluster, n: usize) -> HealthClient<Channel> {
    let address = &cluster.nodes[n - 1].file.listen.api;
    HealthClient::new(channel(address, as_operator(cluster)).await)
}

fn request(service: &str) -> HealthCheckRequest {
    HealthCheckRequest {
        service: service.to_owned(),
    }
}

/// What node `n` says of a service.
async fn check(cluster: &Cluster, n: usize, service: &str) -> Result<ServingStatus, Status> {
    let answer = client(cluster, n).await.check(request(service)).await?;
    Ok(answer.into_inner().status())
}

/// Waits until node `n` says so of a service.
async fn until(cluster: &Cluster, n: usize, service: &str, expected: ServingStatus) {
    eventually(&format!("node {n}, {service:?}: {expected:?}"), || async {
        check(cluster, n, service).await.ok() == Some(expected)
    })
    .await;
}

// Mutation: without the service, every probe is answered UNIMPLEMENTED.
#[tokio::test(flavor = "multi_thread")]
async fn a_sealed_node_serves_its_status_and_says_that_the_rest_is_not_served() {
    let mut cluster = Cluster::of_one().await;
    for service in ["", KEYS, CHANGES, STATUS, "grpc.health.v1.Health"] {
        until(&cluster, 1, service, ServingStatus::Serving).await;
    }
    let unknown = check(&cluster, 1, "ward.v1.NoSuchService").await;
    let unknown = unknown.err().unwrap();
    assert_eq!(unknown.code(), Code::NotFound);
    assert_eq!(reason(&unknown), Some("INVALID_ARGUMENT"));

    let file = cluster.nodes[0].file.clone();
    let ops = file.listen.ops.clone();
    assert!(get(&ops, "/ready").await.unwrap().contains(" 200 "));
    cluster.nodes[0].stop().await;
    let secret = seal(cluster.dir.path());
    let away = cluster.dir.path().join("away");
    std::fs::rename(&secret, &away).unwrap();
    cluster.nodes[0] = RunningNode::start(file).await;
    let page = get(&ops, "/ready").await.unwrap();
    assert!(page.contains(" 503 "), "{page}");
    assert!(
        page.contains("only the cluster's status is served"),
        "{page}"
    );
    for service in ["", KEYS, CHANGES] {
        until(&cluster, 1, service, ServingStatus::NotServing).await;
    }
    until(&cluster, 1, STATUS, ServingStatus::Serving).await;

    let watching = client(&cluster, 1).await.watch(request("")).await.unwrap();
    let mut watching = watching.into_inner();
    let first = watching.message().await.unwrap().unwrap();
    assert_eq!(first.status(), ServingStatus::NotServing);
    std::fs::rename(&away, &secret).unwrap();
    let second = watching.message().await.unwrap().unwrap();
    assert_eq!(second.status(), ServingStatus::Serving);
    eventually("the node is ready again", || async {
        get(&ops, "/ready").await.unwrap().contains(" 200 ")
    })
    .await;
    cluster.stop().await;
}

// Mutation: a node that only checks who led last reports SERVING while it is cut off.
#[tokio::test(flavor = "multi_thread")]
async fn the_leader_alone_serves_changes_and_without_a_quorum_nobody_serves() {
    let mut cluster = Cluster::electing_three().await;
    let leader = cluster.operator().cluster_status().await.unwrap().leader;
    let leader = usize::try_from(leader.unwrap().0).unwrap();
    for n in 1..=3 {
        until(&cluster, n, "", ServingStatus::Serving).await;
        let changes = if n == leader {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        };
        until(&cluster, n, CHANGES, changes).await;
    }
    let unknown = client(&cluster, 1).await.watch(request("no.Service")).await;
    let mut unknown = unknown.unwrap().into_inner();
    let response = unknown.message().await.unwrap().unwrap();
    assert_eq!(response.status(), ServingStatus::ServiceUnknown);
    drop(unknown);

    cluster.nodes[1].stop().await;
    cluster.nodes[2].stop().await;
    for service in ["", KEYS, CHANGES] {
        until(&cluster, 1, service, ServingStatus::NotServing).await;
    }
    until(&cluster, 1, STATUS, ServingStatus::Serving).await;
    cluster.nodes.truncate(1);
    cluster.stop().await;
}
