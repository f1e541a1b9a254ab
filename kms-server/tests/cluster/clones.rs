//! Two hosts with the identity of one gateway. Each reports only when the test lets it, and leases
//! outlast the test, so nothing depends on timing.

use std::time::Duration;

use common::generation::Generation;
use kms_client::Client;
use kms_client::client::GatewayRun;
use kms_client::model::{ContainLevel, ContainOrder, GatewayCondition, GatewayRole};
use net::identity::Role;
use testkit::wait::until_async;

use crate::containment::enroll;
use crate::harness::{Cluster, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_is_shown_and_completes_no_order_for_the_other_host_under_any_leader() {
    let mut cluster = Cluster::three_leasing(Some(Duration::from_secs(3_600))).await;
    let operator = cluster.operator();
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    let announced = edge.announce_gateway(GatewayRole::Edge, None).await;
    announced.unwrap();
    enroll(&cluster, 3_600).await;

    // Until the original reports again, this is a restart.
    let original = edge.begin_run();
    let clone = edge.begin_run();
    report(&edge, &original).await;
    report(&edge, &clone).await;
    until_shown(&operator, false).await;
    report(&edge, &original).await;
    until_shown(&operator, true).await;

    let epoch = order(&operator, ContainLevel::Observe).await;
    acknowledge(&clone, epoch).await;
    assert_eq!(progress(&operator).await, Progress::Pending);
    acknowledge(&original, epoch).await;
    assert_eq!(progress(&operator).await, Progress::Complete);

    // The original is cut off from here on.
    let epoch = order(&operator, ContainLevel::Isolate).await;
    acknowledge(&clone, epoch).await;
    stop_leader(&mut cluster).await;
    report(&edge, &clone).await;
    assert_eq!(progress(&operator).await, Progress::Pending);
    until_shown(&operator, true).await;

    operator.confirm_gateway_off("edge").await.unwrap();
    report(&edge, &clone).await;
    assert_eq!(progress(&operator).await, Progress::CompleteByStatement);
    until_shown(&operator, false).await;
    cluster.stop().await;
}

#[derive(Debug, PartialEq, Eq)]
enum Progress {
    Pending,
    Complete,
    CompleteByStatement,
}

async fn progress(operator: &Client) -> Progress {
    let (report, stated_by) = until_async("the order is described", async || {
        let described = operator.describe_containment_with_statements("mon-1", Duration::ZERO);
        described.await.ok()
    })
    .await;

    if !report.is_complete() {
        Progress::Pending
    } else if stated_by.is_empty() {
        Progress::Complete
    } else {
        Progress::CompleteByStatement
    }
}

/// Renews the lease and reports the run, as a gateway does.
async fn report(edge: &Client, run: &GatewayRun) {
    eventually("the run is recorded", || async {
        let condition = GatewayCondition::default();
        let lease = edge.renew_lease_with_condition(Some(&condition)).await;
        lease.is_ok() && run.report().await.is_ok()
    })
    .await;
}

/// Returns the order's epoch, which a repetition does not change.
async fn order(operator: &Client, level: ContainLevel) -> u64 {
    let order = ContainOrder::of(level);
    until_async("the order is given", async || {
        let report = operator.contain_device("mon-1", &order).await.ok()?;
        Some(report.device.containment.epoch)
    })
    .await
}

async fn acknowledge(run: &GatewayRun, epoch: u64) {
    eventually("the order is acknowledged", || async {
        let acknowledged = run.acknowledge_containment(Generation::FIRST, "mon-1", epoch);
        acknowledged.await.is_ok()
    })
    .await;
}

/// Waits until the status has both the fault and the warning, or neither.
async fn until_shown(operator: &Client, is_cloned: bool) {
    until_async("the status shows the gateway's hosts", async || {
        let (report, review) = operator.cluster_report_with_security().await.ok()?;
        let faults = &report.gateways.first()?.condition.as_ref()?.faults;

        let has_fault = faults.iter().any(|it| it.reason == "IDENTITY_SHARED");
        let has_warning = review.warnings.iter().any(|it| it.id == "identity-shared");
        (has_fault == is_cloned && has_warning == is_cloned).then_some(())
    })
    .await;
}

async fn stop_leader(cluster: &mut Cluster) {
    let operator = cluster.operator();
    let leader = until_async("a node leads", async || {
        operator.cluster_status().await.ok()?.leader
    })
    .await;

    let at = usize::try_from(leader.0).unwrap() - 1;
    cluster.nodes.remove(at).stop().await;
}
