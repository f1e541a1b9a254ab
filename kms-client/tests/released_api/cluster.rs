//! The cluster and the health of its gateways.

use std::collections::BTreeMap;
use std::time::Duration;

use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::{Identity, NodeId};
use kms_client::model::{
    BackupStatus, ClusterReport, ClusterStatus, GatewayCondition, GatewayFault, GatewayHealth,
    ManualSeal,
};

use crate::any;

fn cluster_report_has(it: &ClusterReport) {
    let _: &ClusterStatus = &it.status;
    let _: &Vec<GatewayHealth> = &it.gateways;
    let _: &Option<BackupStatus> = &it.backups;
    let _: &Option<ManualSeal> = &it.manual_seal;
    let _: &BTreeMap<NodeId, String> = &it.seal_hints;
}
fn manual_seal_has(it: &ManualSeal) {
    let _: &String = &it.by;
    let _: &u64 = &it.sealed_ms;
}
fn gateway_condition_is_made_of(
    ready: bool,
    devices: u32,
    faults: Vec<GatewayFault>,
    archive_without_store: bool,
) -> GatewayCondition {
    GatewayCondition {
        ready,
        devices,
        faults,
        archive_without_store,
    }
}
fn gateway_fault_is_made_of(
    reason: String,
    effect: String,
    devices: u32,
    lasts: Duration,
) -> GatewayFault {
    GatewayFault {
        reason,
        effect,
        devices,
        lasts,
    }
}
fn gateway_health_has(it: &GatewayHealth) {
    let _: &String = &it.gateway_id;
    let _: &Duration = &it.last_contact;
    let _: &Duration = &it.lease;
    let _: &Option<GatewayCondition> = &it.condition;
}
async fn identify_node() {
    let _: Result<NodeId, Error> =
        kms_client::client::identify_node(any::<&Identity>(), any::<&str>()).await;
}
async fn verbs() {
    let _: Result<(ClusterStatus, Vec<GatewayHealth>), Error> =
        any::<&Client>().cluster_and_gateways().await;
    let _: Result<ClusterReport, Error> = any::<&Client>().cluster_report().await;
}
fn gateway_health() {
    let _: Option<Duration> = any::<&GatewayHealth>().without_lease();
}
