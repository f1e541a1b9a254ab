//! What gateways report of the orders of their own hosts.

use common::local_order::{LocalOrder, LocalOrderKind, OrderChange};
use common::reason::Reason;
use kms_client::model::GatewayRole;
use net::identity::Role;

use crate::harness::Cluster;

fn isolation(id: u64, device: &str) -> LocalOrder {
    LocalOrder {
        kind: LocalOrderKind::IsolateDevice,
        target: device.to_owned(),
        began: OrderChange {
            id,
            time_ms: 1,
            by: "alice".to_owned(),
        },
        ended: None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_or_malformed_report_replaces_nothing_and_only_operators_see_the_orders() {
    let cluster = Cluster::of_one().await;
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    let announced = edge.announce_gateway(GatewayRole::Edge, None).await;
    announced.unwrap();

    let current = [isolation(1, "mon-1")];
    edge.renew_lease().await.unwrap();
    edge.report_local_orders(&current).await.unwrap();

    let late = edge.report_local_orders(&[isolation(2, "mon-2")]).await;
    assert_eq!(late.unwrap_err().reason(), Reason::Conflict);

    edge.renew_lease().await.unwrap();
    let malformed = edge.report_local_orders(&[isolation(3, "a\nb")]).await;
    assert_eq!(malformed.unwrap_err().reason(), Reason::InvalidArgument);

    let report = cluster.operator().cluster_report().await.unwrap();
    assert_eq!(report.local_orders["edge"], current);
    assert!(edge.cluster_report().await.unwrap().local_orders.is_empty());
    cluster.stop().await;
}
