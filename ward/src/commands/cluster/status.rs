//! `ward cluster status`.

use std::collections::HashMap;

use common::disk::DiskReport;
use common::local_order::LocalOrder;
use common::status::Status;
use common::version::ProgramReport;
use kms_client::health::{DiskOwner, Health, Subject, Verdict};
use kms_client::model::{
    BackupStatus, ClusterHealth, ClusterReport, GatewayHealth, GatewayStatus, ManualSeal,
    NodeStatus, SecurityWarning,
};
use net::identity::{NodeId, Role};
use serde::Serialize;
use sys::terminal::visible_value;

use super::check::{CheckArguments, CheckView};
use super::delivery::DeliverySummary;
use super::groups::{self, GroupView};
use super::{backups, disks, failed_routes, health, versions};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::local_order_text;
use crate::node_names::NodeNames;
use crate::output::{Format, Output, print, print_note};
use crate::route_delivery;
use crate::screen;
use crate::security_warnings;
use crate::text::Table;
use crate::time::shown;

/// Shows leader, health, nodes and gateways.
pub(crate) async fn run(global: &GlobalOptions, arguments: CheckArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let (mut report, review) = client.cluster_report_with_security().await?;
    let has_leader = answering_leader(report.status.leader, report.status.health).is_some();
    let can_read_routes = client.id().role() == Role::Operator && has_leader;
    let names = NodeNames::load(&global.data_dir)?;
    if can_read_routes && arguments.needs_delivery() {
        route_delivery::apply_classes(&client, &mut report.health).await;
    }

    let name_of = |id| name(names.number_of(id), id);
    let check = Box::pin(arguments.evaluate(&client, &report.health, &name_of)).await;
    let mut view = StatusView::new(report, review.warnings, &names);

    if let Some(check) = check {
        let result = check.result();
        view.check = Some(check);
        return print(global.format(), &view).and(result);
    }

    // Otherwise the line of the gateways has no good news to correct.
    if can_read_routes && view.gateway_status.is_good() && view.route_status.is_none() {
        view.route_status = failed_routes::status(&client).await;
    }

    // During a fault, the status must not wait for the collector's address.
    if can_read_routes && view.healthy == Some(true) {
        view.collector = versions::of_collector(&client).await;
    }
    print(global.format(), &view)?;

    if matches!(global.format(), Format::Text)
        && let Some(note) = security_warnings::outage_note(&view.warnings)
    {
        note.lines().for_each(print_note);
    }
    Ok(())
}

/// A node remembers its last leader until another is elected, which needs a quorum. Older nodes
/// report no health, and so not whether that one has answered.
fn answering_leader(remembered: Option<NodeId>, health: Option<ClusterHealth>) -> Option<NodeId> {
    health.map_or(remembered, |health| health.told_by)
}

#[derive(Serialize)]
struct StatusView {
    cluster_id: String,
    /// The N of `node-N`; null unless it has answered as the leader.
    leader: Option<u64>,
    served_by: Option<u64>,
    /// How far the node that answered has applied the log.
    applied_index: u64,
    /// Null when an older node answered.
    healthy: Option<bool>,
    /// How many voters may still fail; null when an older node answered.
    failure_tolerance: Option<u32>,
    /// The format of the state; null when an older node answered.
    format_version: Option<u32>,
    nodes: Vec<NodeView>,
    gateways: Vec<GatewayView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<GroupView>,
    /// Null if none is registered, or if it was not asked.
    collector: Option<ProgramReport>,
    /// 1, and more after each restore.
    generation: u32,
    /// Null when an older node answered.
    backups: Option<BackupStatus>,
    /// Null unless the cluster is sealed by hand.
    manual_seal: Option<ManualSeal>,
    /// Destructions and deletions that are due and wait, each with what to do.
    postponed: Vec<String>,
    /// Present while there are archives that no core gateway maintains.
    #[serde(skip_serializing_if = "Option::is_none")]
    former_archives: Option<Status>,
    /// Present if there is a KMIP client.
    #[serde(skip_serializing_if = "Option::is_none")]
    kmip_status: Option<Status>,
    /// Present while a retention period puts records at risk.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention_risk: Option<String>,
    /// The shorter periods that wait, and those of unknown devices that put nothing at risk.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    retention_notes: Vec<String>,
    /// The member ids of the nodes whose clock is far ahead; their `ailments` have `other`.
    clocks_ahead: Vec<u64>,
    /// The gateways as a whole; `healthy` is about the nodes alone.
    gateway_status: Status,
    /// The disks of nodes and gateways as a whole; bad already while all still works.
    disk_status: Status,
    /// Present if life support has no path, healthy gateways have failed to apply routes, or the
    /// routes cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    route_status: Option<Status>,
    /// Whether routes deliver and spares work. Null from an older node, and for an identity that
    /// may not know it.
    delivery: Option<DeliverySummary>,
    /// Whether the nodes can unseal without people. Null from an older node, and for others than
    /// operators.
    seal_status: Option<Status>,
    /// Whether this is the only generation in use. Null as `seal_status`.
    generation_status: Option<Status>,
    /// What one person or one copied file can do.
    warnings: Vec<SecurityWarning>,
    /// Only with `--check`.
    #[serde(skip_serializing_if = "Option::is_none")]
    check: Option<CheckView>,
    #[serde(skip)]
    summary: String,
    #[serde(skip)]
    backup_summary: String,
    #[serde(skip)]
    disk_text: String,
    #[serde(skip)]
    programs: Vec<(String, ProgramReport)>,
}

#[derive(Serialize)]
struct NodeView {
    /// The N of `node-N`; null for the former membership of a node that joined again.
    id: Option<u64>,
    node_id: u64,
    address: String,
    role: &'static str,
    voter: bool,
    sealed: bool,
    applied_index: u64,
    /// Null when it does not answer.
    pid: Option<u32>,
    #[serde(flatten)]
    program: ProgramReport,
    healthy: bool,
    ailments: Vec<&'static str>,
    /// Null for the leader, and where no leader reports it.
    last_contact_ms: Option<u128>,
    /// Null where no leader reports it.
    lag_entries: Option<u64>,
    /// For how long it keeps up; null when it does not.
    #[serde(rename = "steady_ms")]
    caught_up_ms: Option<u128>,
    /// The newest format that its program supports; null when it is not reported.
    format_known: Option<u32>,
    /// Why it is sealed, and what a person has to do; null unless it is sealed.
    seal_hint: Option<String>,
    /// Empty without a recent report.
    disks: Vec<DiskReport>,
    /// Whether it could write backups as the leader; null if no node has a schedule, or it does
    /// not report that.
    backup_status: Option<Status>,
    #[serde(skip)]
    state: String,
}

#[derive(Serialize)]
struct GatewayView {
    id: String,
    role: &'static str,
    /// Absent for a gateway without a group.
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    address: Option<String>,
    pid: u32,
    #[serde(flatten)]
    program: ProgramReport,
    /// Null unless it sees `firewall-rules --follow` run on its host.
    rules_process: Option<ProgramReport>,
    /// Whether it gets leases and serves all its devices; null while it starts or stops, and where
    /// no node knows.
    healthy: Option<bool>,
    /// How long ago it last got a lease.
    #[serde(rename = "heard_ms")]
    last_contact_ms: Option<u128>,
    /// How many devices its settings name.
    devices: Option<u32>,
    /// What it does not do for devices that it should serve.
    faults: Vec<FaultView>,
    /// The orders of its own host that it last reported as in force; absent without any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    local_orders: Vec<LocalOrder>,
    /// Empty without a recent report.
    disks: Vec<DiskReport>,
    #[serde(skip)]
    state: String,
}

/// Something that a gateway does not do for some of its devices, as shown.
#[derive(Serialize)]
struct FaultView {
    reason: String,
    effect: String,
    devices: u32,
    for_s: u64,
}

impl StatusView {
    fn new(report: ClusterReport, warnings: Vec<SecurityWarning>, names: &NodeNames) -> Self {
        let status = &report.status;
        let health = &report.health;
        let leader = answering_leader(status.leader, status.health);
        let status_of = |subject| health.verdict(&subject).map(Verdict::status);

        let failure_tolerance = status.health.map(|reported| reported.failure_tolerance);
        let name_of = |id| name(names.number_of(id), id);
        let summary = health.verdict(&Subject::Nodes).zip(failure_tolerance);
        let summary = summary.map(|(verdict, spare)| health::summary(verdict, spare, name_of));

        let node = |node: &NodeStatus| {
            let seal_hint = report.seal_hints.get(&node.id).cloned();
            NodeView::new(seal_hint, node, health, names)
        };

        Self {
            cluster_id: status.cluster_id.to_string(),
            leader: leader.and_then(|leader| names.number_of(leader.0)),
            served_by: names.number_of(status.served_by.0),
            applied_index: status.applied_index,
            healthy: status.health.and(health.is_healthy(&Subject::Nodes)),
            failure_tolerance,
            format_version: status.format_version,
            nodes: status.nodes.iter().map(node).collect(),
            gateways: GatewayView::all(&report),
            groups: groups::views(&report),
            collector: None,
            programs: health.programs().named(name_of),
            generation: report.generation.number(),
            backups: report.backups,
            manual_seal: report.manual_seal,
            clocks_ahead: report.clocks_ahead.iter().map(|id| id.0).collect(),
            postponed: report.postponed.into_iter().collect(),
            retention_risk: health.problem(&Subject::Retention).map(ToString::to_string),
            retention_notes: health.retention_notes().to_vec(),
            gateway_status: health.all_gateways(),
            disk_status: disks::status(health, name_of),
            disk_text: disks::text(health, name_of),
            route_status: status_of(Subject::Paths),
            kmip_status: status_of(Subject::Kmip),
            former_archives: status_of(Subject::FormerArchives),
            delivery: DeliverySummary::of(health),
            check: None,
            seal_status: report.seal_status.and(status_of(Subject::AutomaticSeals)),
            generation_status: status_of(Subject::Generation),
            warnings,
            summary: summary.unwrap_or_default(),
            backup_summary: backups::summary(health, name_of),
        }
    }
}

impl GatewayView {
    fn all(report: &ClusterReport) -> Vec<Self> {
        let leases = report.gateways.iter();
        let leases: HashMap<_, _> = leases.map(|lease| (&lease.gateway_id, lease)).collect();

        let view =
            |gateway: &GatewayStatus| Self::new(report, gateway, leases.get(&gateway.id).copied());
        report.status.gateways.iter().map(view).collect()
    }

    fn new(report: &ClusterReport, gateway: &GatewayStatus, lease: Option<&GatewayHealth>) -> Self {
        let verdict = report.health.gateway(&gateway.id);
        let condition = lease.and_then(|lease| lease.condition.as_ref());
        let faults = condition.iter().flat_map(|condition| &condition.faults);
        let disks = disks::of(&report.health, &DiskOwner::Gateway(gateway.id.clone()));
        let programs = report.health.programs();
        let program = programs.gateways.get(&gateway.id);
        let local_orders = report.local_orders.get(&gateway.id);

        Self {
            role: gateway.role.as_str(),
            group: report.groups.group_of(&gateway.id).map(str::to_owned),
            address: gateway.address.clone(),
            pid: gateway.pid,
            program: program.cloned().unwrap_or_default(),
            rules_process: programs.rules.get(&gateway.id).cloned(),
            healthy: verdict.is_healthy(),
            last_contact_ms: lease.map(|lease| lease.last_contact.as_millis()),
            devices: condition.map(|condition| condition.devices),
            faults: faults
                .map(|fault| FaultView {
                    reason: fault.reason.clone(),
                    effect: fault.effect.clone(),
                    devices: fault.devices,
                    for_s: fault.lasts.as_secs(),
                })
                .collect(),
            local_orders: local_orders.cloned().unwrap_or_default(),
            state: disks::health_cell(verdict, &disks),
            disks,
            id: gateway.id.clone(),
        }
    }
}

impl NodeView {
    fn new(
        seal_hint: Option<String>,
        node: &NodeStatus,
        health: &Health,
        names: &NodeNames,
    ) -> Self {
        let verdict = health.verdict(&Subject::Node(node.id.0));
        let has_fault = verdict.and_then(Verdict::is_healthy) == Some(false);
        let disks = disks::of(health, &DiskOwner::Node(node.id.0));
        let state = verdict.map(|verdict| disks::health_cell(verdict, &disks));
        let program = health.programs().nodes.get(&node.id.0);

        Self {
            id: names.number_of(node.id.0),
            node_id: node.id.0,
            address: node.api_address.clone(),
            role: node.role.as_str(),
            voter: node.voter,
            sealed: node.sealed,
            applied_index: node.applied_index,
            pid: node.pid,
            program: program.cloned().unwrap_or_default(),
            healthy: !has_fault,
            ailments: node.ailments.iter().map(|it| it.as_str()).collect(),
            last_contact_ms: node.last_contact.map(|it| it.as_millis()),
            lag_entries: node.lag_entries,
            caught_up_ms: node.steady.map(|it| it.as_millis()),
            format_known: node.format_known,
            seal_hint,
            backup_status: health
                .verdict(&Subject::NodeBackups(node.id.0))
                .map(Verdict::status),
            disks,
            state: state.unwrap_or_default(),
        }
    }

    fn row(&self, is_on_screen: bool) -> [String; 8] {
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        // A pipe keeps the released values also for a node that does not answer.
        let reported = |text: String| {
            if is_on_screen && self.pid.is_none() && !self.sealed {
                "unknown".to_owned()
            } else {
                text
            }
        };
        [
            name(self.id, self.node_id),
            self.role.to_owned(),
            self.address.clone(),
            reported(if self.sealed { "yes" } else { "no" }.to_owned()),
            reported(self.applied_index.to_string()),
            reported(or_dash(self.lag_entries.map(|lag| lag.to_string()))),
            or_dash(self.pid.map(|pid| pid.to_string())),
            self.state.clone(),
        ]
    }
}

impl StatusView {
    /// A line while nodes are upgraded one after the other.
    fn upgrade(&self) -> String {
        let newest = self.nodes.iter().filter_map(|node| node.format_known).max();
        match (self.format_version, newest) {
            (Some(present), Some(newest)) if newest > present => {
                format!("format {present}, until every node knows {newest}\n")
            }
            (Some(_) | None, _) => String::new(),
        }
    }

    fn local_orders(&self) -> String {
        let lines = |it: &GatewayView| local_order_text::lines(&it.id, &it.local_orders);
        self.gateways.iter().map(lines).collect()
    }

    fn archives(&self) -> String {
        let former = self.former_archives.iter().map(|it| line("archives", it));
        let risks = self.retention_risk.iter();
        let risks = risks.map(|it| format!("warning: {}\n", visible_value(it)));
        let notes = self.retention_notes.iter();
        let notes = notes.map(|it| format!("{}\n", visible_value(it)));
        former.chain(risks).chain(notes).collect()
    }

    /// A line for routes that are not applied, and one for each problem of delivery.
    fn routes(&self) -> String {
        let applied = self.route_status.iter().map(|it| line("routes", it));
        let delivery = self.delivery.iter();
        let delivery = delivery.map(|it| it.text(|status| line("delivery", status)));
        applied.chain(delivery).collect()
    }

    /// A line for the seals, and one for each thing that is sealed.
    fn seals(&self) -> String {
        let mut text = String::new();
        text.extend(self.seal_status.iter().map(|status| line("seals", status)));
        if let Some(seal) = &self.manual_seal {
            let by = &seal.by;
            let at = shown(seal.sealed_ms);
            text +=
                &format!("sealed by hand by {by} at {at}: no key is used until `ward unseal`\n");
        }
        for node in &self.nodes {
            if let Some(hint) = &node.seal_hint {
                text += &format!("{} is sealed: {hint}\n", name(node.id, node.node_id));
            }
        }
        text
    }
}

fn line(subject: &str, status: &Status) -> String {
    match status {
        Status::Good(_) => format!("{subject}: {status}\n"),
        Status::Bad { .. } => format!("{subject}: not healthy: {status}\n"),
        Status::Unknown { .. } => format!("{subject}: unconfirmed: {status}\n"),
    }
}

fn name(number: Option<u64>, node_id: u64) -> String {
    match number {
        Some(number) => format!("node-{number}"),
        None => format!("formerly id {node_id}"),
    }
}

impl Output for StatusView {
    fn text(&self) -> String {
        if let Some(check) = &self.check {
            return check.text();
        }

        let leader = match self.leader {
            Some(id) => format!("node-{id}"),
            None => "none known".to_owned(),
        };
        let mut nodes = Table::new(&[
            "NODE", "ROLE", "ADDRESS", "SEALED", "APPLIED", "LAG", "PID", "HEALTH",
        ]);
        for node in &self.nodes {
            nodes.row(node.row(screen::get().is_some()));
        }
        let mut gateways = Table::new(&["GATEWAY", "ROLE", "TUNNEL", "PID", "HEALTH"]);
        for gateway in self.gateways.iter().filter(|it| it.group.is_none()) {
            gateways.row([
                gateway.id.clone(),
                gateway.role.to_owned(),
                gateway.address.clone().unwrap_or_default(),
                gateway.pid.to_string(),
                gateway.state.clone(),
            ]);
        }
        let id = &self.cluster_id;
        let nodes = nodes.text();
        let gateways = gateways.text();
        let other_generation = self
            .generation_status
            .iter()
            .filter(|status| status.is_bad());
        let mut summary: String = other_generation
            .map(|status| format!("warning: {status}\n"))
            .collect();
        summary += &self.summary;
        if !self.gateways.is_empty() || !self.groups.is_empty() {
            summary += &line("gateways", &self.gateway_status);
        }
        summary += &self.local_orders();
        summary += &self.routes();
        summary += &self.archives();
        summary.extend(self.kmip_status.iter().map(|it| line("kmip", it)));
        let format = self.upgrade();
        let generation = match self.generation {
            1 => String::new(),
            later => format!(", generation {later}"),
        };
        let seals = self.seals();
        let backups = &self.backup_summary;
        let postponed = self.postponed.iter().map(|it| format!("postponed: {it}\n"));
        let postponed: String = postponed.collect();
        let groups = groups::text(&self.groups);
        let disks = &self.disk_text;
        let versions = versions::text(&self.programs, self.collector.as_ref());
        let warnings = security_warnings::status_paragraph(&self.warnings);
        format!(
            "cluster {id}{generation}, leader {leader}\n{summary}{format}{seals}{backups}\
             {postponed}\n{nodes}\n{gateways}{groups}{disks}{versions}{warnings}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_does_not_answer_is_not_named() {
        let remembered = Some(NodeId(2));
        let health = |told_by| ClusterHealth {
            healthy: false,
            failure_tolerance: 0,
            steady_needed: std::time::Duration::ZERO,
            told_by,
        };

        assert_eq!(answering_leader(remembered, Some(health(None))), None);
        assert_eq!(
            answering_leader(remembered, Some(health(remembered))),
            remembered
        );
        assert_eq!(answering_leader(remembered, None), remembered);
    }

    #[test]
    fn a_screen_shows_no_values_of_a_node_that_does_not_answer() {
        let mut node = NodeView {
            id: Some(2),
            node_id: 2,
            address: String::new(),
            role: "follower",
            voter: true,
            sealed: false,
            applied_index: 0,
            pid: None,
            program: ProgramReport::default(),
            healthy: false,
            ailments: Vec::new(),
            last_contact_ms: None,
            lag_entries: Some(2),
            caught_up_ms: None,
            format_known: None,
            seal_hint: None,
            backup_status: None,
            disks: Vec::new(),
            state: String::new(),
        };
        assert_eq!(node.row(true)[3..6], ["unknown"; 3]);
        assert_eq!(node.row(false)[3..6], ["no", "0", "2"]);
        node.pid = Some(1);
        assert_eq!(node.row(true), node.row(false));
    }
}
