//! Warns of firewall rules that nothing checks, which qualifies that a route is in force.

use std::time::Duration;

use inventory::containment::{bridge_note, firewall_note};
use kms_client::Client;
use kms_client::model::{ClusterReport, GatewayHealth};

/// A warning for each gateway whose firewall rules nothing checks, or whose bridge is blocked.
pub async fn firewall_warnings(client: &Client) -> Vec<String> {
    let report = report_if_prompt(client).await;
    let gateways = report.iter().flat_map(|report| &report.gateways);
    gateways.filter_map(firewall_warning).collect()
}

pub fn firewall_warning(health: &GatewayHealth) -> Option<String> {
    let gateway = &health.gateway_id;
    let condition = health.condition.as_ref()?;

    firewall_note(gateway, condition).or_else(|| bridge_note(gateway, condition))
}

/// The cluster's report, for a note that must neither fail a command nor delay it for long.
pub async fn report_if_prompt(client: &Client) -> Option<ClusterReport> {
    let report = tokio::time::timeout(NOTE_TIMEOUT, Box::pin(client.cluster_report()));
    report.await.ok()?.ok()
}

const NOTE_TIMEOUT: Duration = Duration::from_secs(2);
