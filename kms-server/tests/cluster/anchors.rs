//! The ledger of an archive: what a gateway reports, and what auditors can read.

use archive::kms::LedgerBatch;
use common::reason::Reason;
use envelope::id::ArchiveId;
use envelope::segment::{LEDGER_ENTRY_BYTES, LedgerChain};
use kms_client::Client;
use kms_client::model::{GatewayCondition, GatewayRole};
use net::identity::Role;

use crate::harness::Cluster;

async fn core(cluster: &Cluster, id: &str) -> Client {
    let core = cluster.enlist(Role::Gateway, id).await;
    let address = Some("127.0.0.1:3");
    let announced = core.announce_gateway(GatewayRole::Core, address).await;
    announced.unwrap();
    core
}

fn part(after: LedgerChain, entries: &[u8]) -> LedgerBatch {
    let entries = entries.iter().flat_map(|fill| [*fill; LEDGER_ENTRY_BYTES]);
    LedgerBatch {
        after,
        entries: entries.collect(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_records_a_ledger_and_reports_it_to_auditors() {
    let cluster = Cluster::of_three().await;
    let first = core(&cluster, "core-1").await;
    let second = core(&cluster, "core-2").await;
    let archive = ArchiveId::random();
    let begins = LedgerChain::begin(archive);
    assert_eq!(first.anchor_archive(archive, None).await.unwrap(), begins);
    let first_part = part(begins, &[1, 2]);
    let reached = first
        .anchor_archive(archive, Some(&first_part))
        .await
        .unwrap();
    let mut expected = begins;
    for fill in [1, 2] {
        expected.push(&[fill; LEDGER_ENTRY_BYTES]);
    }
    assert_eq!(reached, expected, "the heads are the cluster's own");

    let refused = |answer: common::error::Result<LedgerChain>| answer.unwrap_err().reason();
    let again = first.anchor_archive(archive, Some(&first_part)).await;
    assert_eq!(refused(again), Reason::Conflict, "it never goes back");
    let foreign = second
        .anchor_archive(archive, Some(&part(reached, &[3])))
        .await;
    assert_eq!(refused(foreign), Reason::Conflict, "another gateway's");

    let operator = cluster.operator();
    let by_archive = operator.archive_anchors(None, Some(archive)).await.unwrap();
    let by_gateway = operator
        .archive_anchors(Some("core-1"), None)
        .await
        .unwrap();
    assert_eq!(by_archive, by_gateway);
    assert_eq!(by_archive.gateway_id, "core-1");
    let known: Vec<_> = by_archive.archives.iter().map(|it| it.chain).collect();
    assert_eq!(known, [reached]);
    let others = operator
        .archive_anchors(Some("core-2"), None)
        .await
        .unwrap();
    assert!(others.archives.is_empty());

    check_devices_without_payloads(&operator, &first).await;
}

/// However many there are, the core gets its lease. Only operators see them.
async fn check_devices_without_payloads(operator: &Client, core: &Client) {
    let mut devices: Vec<_> = (0..2_000).map(|number| format!("{number:0128}")).collect();
    devices[0] = "not an id".to_owned();
    let condition = GatewayCondition::default();
    let host = kms_client::model::HostReport {
        devices_without_payloads: devices.to_vec(),
        ..Default::default()
    };
    let renewed = core.renew_lease_with_host(Some(&condition), &host);
    renewed.await.unwrap();

    let report = operator.cluster_report().await.unwrap();
    assert_eq!(report.devices_without_payloads["core-1"], devices[1..500]);
    let report = core.cluster_report().await.unwrap();
    assert!(report.devices_without_payloads.is_empty());
}
