//! The Prometheus page: counters of the process, and gauges that are read for each request.

use std::sync::OnceLock;
use std::time::Duration;

use common::version::{ProgramReport, to_metrics};
use metrics::gauge;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use metrics_util::MetricKindMask;
use net::page_server::{with_help, with_released_names};
use routes::delivery::DeliveryQuery;
use ward_proto::health::{Health, Subject};
use ward_proto::v1::GetClusterStatusResponse;

use super::role;
use super::status_cache::StatusCache;
use crate::api::cluster;
use crate::api::context::NodeContext;
use crate::raft::ReplicaRole;
use crate::state::Index;

/// Installs the recorder, once a process; several nodes in one process (as in tests) share it.
pub(super) fn install() {
    HANDLE.get_or_init(|| {
        // Members that left are no longer reported.
        let builder =
            PrometheusBuilder::new().idle_timeout(MetricKindMask::GAUGE, Some(GAUGE_IDLE));
        let builder = builder.set_buckets(&LATENCY_BUCKETS_S);
        let installed = builder.and_then(PrometheusBuilder::install_recorder);
        if let Err(error) = &installed {
            tracing::warn!(%error, "metrics cannot be recorded");
        }
        installed.ok()
    });
}

/// Moves the samples of histograms into their buckets.
pub(super) fn run_upkeep() {
    if let Some(Some(handle)) = HANDLE.get() {
        handle.run_upkeep();
    }
}

/// The page of `node`; `cache` has what its members answered for other pages.
pub(super) async fn page(node: &NodeContext, cache: &StatusCache) -> String {
    let query = DeliveryQuery::default();
    let status = cache
        .get_or_request(cluster::status::gather(node, Some(&query)))
        .await;
    cluster_health(&status);
    gateway_hosts(node, &status);
    let unserved = node.replica.read(devices_without_gateway);
    gauge!("ward_devices_without_gateway").set(count(unserved));

    let status = node.replica.status();
    for known in ROLES {
        gauge!("ward_raft_role", "role" => role(known)).set(flag(known == status.role));
    }
    gauge!("ward_raft_term").set(count(status.term));
    gauge!("ward_raft_last_log_index").set(count(status.last_log_index));
    gauge!("ward_raft_applied_index").set(count(status.applied_index));
    gauge!("ward_raft_snapshot_index").set(count(status.snapshot_index));
    gauge!("ward_sealed").set(flag(node.is_sealed()));
    gauge!("ward_audit_available").set(flag(node.audit.is_available()));
    gauge!("ward_quota_identities").set(count(node.quotas.len() as u64));
    let unreadable = node.policies.with_current(|set| set.unreadable().count());
    gauge!("ward_policies_unreadable").set(count(unreadable as u64));
    audit(node);
    for disk in node.disks.reports() {
        for (name, value) in disk.gauges() {
            gauge!(name, "folder" => disk.folder.clone()).set(value);
        }
    }
    for (key_exchange, total) in net::tls::Handshakes::since_start().labelled() {
        metrics::counter!("ward_tls_handshakes_total", "key_exchange" => key_exchange)
            .absolute(total);
    }
    match HANDLE.get().and_then(Option::as_ref) {
        Some(handle) => {
            let page = to_metrics(&[("node", ProgramReport::own())]) + &handle.render();
            with_released_names(with_help(&page, include_str!("metrics.txt")))
        }
        None => String::new(),
    }
}

/// The assessment that `ward cluster status` and the console show, too.
fn cluster_health(status: &GetClusterStatusResponse) {
    let health = Health::assess(status, sys::clock::wall_ms());
    nodes(status, &health);
    backups(status, &health);
    gateways(status, &health);
    delivery(&health);

    let flag_if_known = |subject| health.is_healthy(&subject).map_or(f64::NAN, flag);
    gauge!("ward_seals_healthy").set(flag_if_known(Subject::AutomaticSeals));
    gauge!("ward_generation_healthy").set(flag_if_known(Subject::Generation));
}

/// The ids are those of members.
fn nodes(status: &GetClusterStatusResponse, health: &Health) {
    let is_good = health.is_healthy(&Subject::Nodes) == Some(true);
    gauge!("ward_cluster_healthy").set(flag(is_good));

    let failure_tolerance = status.health.unwrap_or_default().failure_tolerance;
    gauge!("ward_cluster_failure_tolerance").set(f64::from(failure_tolerance));
    let voters = status.nodes.iter().filter(|node| node.voter).count();
    gauge!("ward_cluster_voters").set(count(voters as u64));

    for node in &status.nodes {
        let id = || node.node_id.to_string();
        let has_fault = health.is_healthy(&Subject::Node(node.node_id)) == Some(false);
        gauge!("ward_node_healthy", "node" => id()).set(flag(!has_fault));

        // Without a leader the value is unknown, and the last one would be misleading.
        let lag = node.lag_entries.map_or(f64::NAN, count);
        gauge!("ward_node_lag_entries", "node" => id()).set(lag);
        let contact = node.last_contact_ms.map_or(f64::NAN, count) / 1_000.0;
        gauge!("ward_node_last_contact_seconds", "node" => id()).set(contact);
    }
}

/// A gateway counts as healthy only with a lease, and with a report that has no fault.
fn gateways(status: &GetClusterStatusResponse, health: &Health) {
    let mut unhealthy = 0;
    for gateway in &status.gateways {
        let is_good = health.gateway(&gateway.gateway_id).is_healthy() == Some(true);
        gauge!("ward_gateway_healthy", "gateway" => gateway.gateway_id.clone()).set(flag(is_good));
        unhealthy += u64::from(!is_good);
    }
    gauge!("ward_gateways_unhealthy").set(count(unhealthy));
}

fn delivery(health: &Health) {
    let Some(delivery) = health.delivery() else {
        return;
    };

    for (criticality, is_life_support) in [("life-support", true), ("other", false)] {
        let faults = delivery.faults();
        let routes = faults.filter(|it| it.is_life_support == is_life_support);
        gauge!("ward_routes_not_delivering", "criticality" => criticality)
            .set(count(routes.count() as u64));
    }
    gauge!("ward_spare_faults").set(count(delivery.spare_faults.len() as u64));
    gauge!("ward_delivery_unreported_gateways").set(count(delivery.unreported.len() as u64));
}

fn gateway_hosts(node: &NodeContext, status: &GetClusterStatusResponse) {
    for gateway in &status.gateways {
        let id = &gateway.gateway_id;
        let hosts = node.replica.read(|index| index.gateway_runs(id).hosts);
        gauge!("ward_gateway_hosts", "gateway" => id.clone()).set(count(hosts as u64));
    }
}

/// A revoked gateway has no gauge any more, although its devices still wait for one.
fn devices_without_gateway(index: &Index) -> u64 {
    index.devices_without_gateway().into_values().sum()
}

/// What the backups cover. The age is infinite until one is verified, so that one alarm is enough.
fn backups(status: &GetClusterStatusResponse, health: &Health) {
    gauge!("ward_cluster_generation").set(f64::from(status.generation));
    let backups = status.backups.clone().unwrap_or_default();
    let age_s = match backups.verified_through_ms {
        0 => f64::INFINITY,
        through_ms => count(sys::clock::wall_ms().abs_diff(through_ms)) / 1_000.0,
    };
    gauge!("ward_backup_verified_age_seconds").set(age_s);
    gauge!("ward_backup_unsaved_changes").set(count(backups.unsaved_changes));

    let is_failing = health.is_healthy(&Subject::BackupSchedule) == Some(false);
    gauge!("ward_backup_failing").set(flag(is_failing));

    let nodes = status.nodes.iter();
    let unable = nodes.filter_map(|node| health.problem(&Subject::NodeBackups(node.node_id)));
    gauge!("ward_backup_nodes_unable").set(count(unable.count() as u64));

    // Records that a retention period puts at risk raise the same alert.
    let subjects = [Subject::Deletions, Subject::Retention];
    let is_postponed = subjects.iter().any(|it| health.problem(it).is_some());
    gauge!("ward_deletions_postponed").set(flag(is_postponed));
    gauge!("ward_kmip_failing").set(flag(health.problem(&Subject::Kmip).is_some()));
}

fn flag(holds: bool) -> f64 {
    f64::from(u8::from(holds))
}

/// How far behind the log its anchor is, in lines and in time.
fn audit(node: &NodeContext) {
    let (line, time_ms) = node.replica.read(|index| {
        let trail = index.audit_trail(node.id);
        let newest = trail.and_then(|trail| trail.anchors.last());
        newest.map_or((0, 0), |anchor| (anchor.sequence, anchor.time_ms))
    });
    let behind = node.audit.head().sequence.saturating_sub(line);
    gauge!("ward_audit_unanchored_lines").set(count(behind));
    if time_ms > 0 {
        let age_ms = sys::clock::wall_ms().abs_diff(time_ms);
        gauge!("ward_audit_anchored_age_seconds").set(count(age_ms) / 1_000.0);
    }
}

/// Prometheus counts in doubles: exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "a gauge is a double")]
fn count(value: u64) -> f64 {
    value as f64
}

/// A gauge that is not set for so long belongs to something that was removed: the page sets its own
/// gauges, and all others are set every second.
const GAUGE_IDLE: Duration = Duration::from_secs(60);

static HANDLE: OnceLock<Option<PrometheusHandle>> = OnceLock::new();

const ROLES: [ReplicaRole; 5] = [
    ReplicaRole::Leader,
    ReplicaRole::Follower,
    ReplicaRole::Learner,
    ReplicaRole::Candidate,
    ReplicaRole::Stopped,
];

const LATENCY_BUCKETS_S: [f64; 12] = [
    0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.1, 0.5, 2.0, 10.0,
];

#[cfg(test)]
mod tests {
    use ward_proto::v1::NodeStatus;

    use super::*;

    // Mutation: a gauge that retains its last value reports an unknown node as up to date.
    #[test]
    fn values_without_a_leader_are_not_a_number() {
        let recorder = PrometheusBuilder::new().build_recorder();
        let page = |lag_entries, last_contact_ms| {
            let node = NodeStatus {
                node_id: 3,
                lag_entries,
                last_contact_ms,
                ..NodeStatus::default()
            };
            let status = GetClusterStatusResponse {
                nodes: vec![node],
                ..GetClusterStatusResponse::default()
            };
            metrics::with_local_recorder(&recorder, || cluster_health(&status));
            recorder.handle().render()
        };
        let page_text = page(Some(7), Some(250));
        assert!(
            page_text.contains("ward_node_lag_entries{node=\"3\"} 7\n"),
            "{page_text}"
        );
        let seconds = "ward_node_last_contact_seconds{node=\"3\"}";
        assert!(
            page_text.contains(&format!("{seconds} 0.25\n")),
            "{page_text}"
        );
        let silent = page(None, None);
        assert!(
            silent.contains("ward_node_lag_entries{node=\"3\"} NaN\n"),
            "{silent}"
        );
        assert!(silent.contains(&format!("{seconds} NaN\n")), "{silent}");
    }
}
