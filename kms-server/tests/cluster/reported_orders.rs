//! The orders that gateways report to a restored cluster.

use common::generation::Generation;
use common::reason::Reason;
use kms_client::Client;
use kms_client::model::ContainLevel::{self, Isolate, None as Free, Observe, Restrict, Revoke};
use kms_client::model::{ContainOrder, GatewayRole, NewDevice};
use net::identity::{Incarnation, Role};

use crate::harness::Cluster;
use crate::recovery::*;

fn order(level: ContainLevel, services: &[&str]) -> ContainOrder {
    ContainOrder {
        services: services.iter().map(|it| (*it).to_owned()).collect(),
        ..ContainOrder::of(level)
    }
}

async fn order_of(client: &Client, id: &str) -> ContainOrder {
    let found = client.describe_device(id).await.unwrap().containment;
    ContainOrder {
        services: found.services,
        ..ContainOrder::of(found.level)
    }
}

async fn enroll(client: &Client, id: &str, gateway: Option<&str>) {
    let device = NewDevice {
        id: id.to_owned(),
        gateway: gateway.map(str::to_owned),
        ..NewDevice::default()
    };
    client.enroll_device(&device).await.unwrap();
}

async fn announce(cluster: &Cluster, id: &str, role: GatewayRole) -> Client {
    let gateway = cluster.enlist(Role::Gateway, id).await;
    let address = (role == GatewayRole::Core).then_some("127.0.0.1:1");
    gateway.announce_gateway(role, address).await.unwrap();
    gateway
}

async fn restore(cluster: &Cluster) -> NewHost {
    let path = save(cluster, "nas").await;
    NewHost::restore(&path, file_secret(cluster), false)
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_reports_its_orders_once_and_the_stricter_one_wins() {
    let cluster = Cluster::of_one().await;
    let client = cluster.operator();
    let level = |level| order(level, &[]);
    let restrict = |services| order(Restrict, services);
    // The order in the backup, that of the gateway, and the result.
    let cases = [
        (level(Free), level(Isolate), level(Isolate)),
        (level(Isolate), level(Observe), level(Isolate)),
        (
            restrict(&["a", "b"]),
            restrict(&["b", "c"]),
            restrict(&["b"]),
        ),
        (restrict(&["a"]), restrict(&["c"]), level(Isolate)),
        (level(Observe), level(Revoke), level(Revoke)),
    ];
    let mut held = vec![("in-no-backup".to_owned(), level(Isolate))];
    for (number, (saved, gateway, _)) in cases.iter().enumerate() {
        let id = format!("mon-{number}");
        enroll(&client, &id, None).await;
        if saved.level != Free {
            client.contain_device(&id, saved).await.unwrap();
        }
        held.push((id, gateway.clone()));
    }
    // Without a restore a gateway orders nothing.
    let edge = announce(&cluster, "edge", GatewayRole::Edge).await;
    edge.report_orders(&held, &[]).await.unwrap();
    let mut host = restore(&cluster).await;
    let edge = host.client(&cluster.dir.path().join("gateway-edge"));
    let operator = host.operator();
    assert_eq!(order_of(&operator, "mon-0").await.level, Free);
    let former = edge.acknowledge_containment_in(Generation::FIRST, "mon-1", 1);
    assert_eq!(reason(former.await), Some(Reason::Conflict));

    edge.report_orders(&held, &[]).await.unwrap();
    for (number, (_, _, expected)) in cases.into_iter().enumerate() {
        assert_eq!(
            order_of(&operator, &format!("mon-{number}")).await,
            expected
        );
    }
    operator.release_device("mon-0").await.unwrap();
    edge.report_orders(&held, &[]).await.unwrap();
    assert_eq!(order_of(&operator, "mon-0").await.level, Free);
    host.node.stop().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_core_gateway_reports_gateways_and_the_devices_of_others() {
    let cluster = Cluster::of_one().await;
    announce(&cluster, "edge", GatewayRole::Edge).await;
    announce(&cluster, "other", GatewayRole::Edge).await;
    announce(&cluster, "core", GatewayRole::Core).await;
    enroll(&cluster.operator(), "mon-1", Some("other")).await;
    let mut host = restore(&cluster).await;
    let gateway = |id: &str| host.client(&cluster.dir.path().join(format!("gateway-{id}")));
    let held = [("mon-1".to_owned(), order(Revoke, &[]))];
    let ended = [Incarnation {
        role: Role::Gateway,
        id: "other".into(),
        number: 1,
    }];
    for (id, level, refusal) in [("edge", Free, None), ("core", Revoke, Some(Reason::Denied))] {
        gateway(id).report_orders(&held, &ended).await.unwrap();
        assert_eq!(order_of(&host.operator(), "mon-1").await.level, level);
        assert_eq!(reason(gateway("other").renew_lease().await), refusal);
    }
    host.node.stop().await;
    cluster.stop().await;
}
