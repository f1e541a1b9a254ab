//! The health of Ward itself. Nothing of it is audited, so it is read for each request; what
//! cannot be read is unknown. Only the routes are those of the cache.

use std::collections::HashMap;

use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::status::{NO_AUTOMATIC_SEAL, Status};
use common::text::{counted, first_of, grouped};
use common::time::rounded;
use inventory::phrases::clock;
use inventory::{Declared, health};
use kms_client::model::{BackupStatus, ClusterReport, EntryStatus, NodeStatus, SecurityWarning};
use serde::Serialize;
use tokio::time::timeout;

use super::page::{page, record_view};
use crate::cache::cluster;
use crate::exchange::Response;
use crate::limits::{CLUSTER_STATUS_WAIT, SYSTEM_ITEMS_MAX};
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct System {
    nodes: Vec<Item>,
    gateways: Vec<Item>,
    routes: Vec<Item>,
    backups: Vec<Item>,
    seals: Vec<Item>,
    siem: Vec<Item>,
    /// `None` if the cluster did not answer.
    warnings: Option<Vec<SecurityWarning>>,
}

/// One line of a section. Without a name it is about the whole section.
#[derive(Serialize)]
pub(super) struct Item {
    name: String,
    /// `good`, `bad`, `unknown`, or what is known and neither good nor bad: `warning`, `pending`.
    state: &'static str,
    text: String,
    /// The device that it is about.
    device: Option<String>,
}

pub(super) async fn respond(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let actor = state.actor(session)?;
    let report = Box::pin(actor.client.cluster_report_with_security());
    let (report, siem) = tokio::join!(
        timeout(CLUSTER_STATUS_WAIT, report),
        Box::pin(siem(current.answering_collector()))
    );
    let (report, review) = report.ok().and_then(Result::ok).unzip();
    let section = |items: fn(&ClusterReport) -> Vec<Item>| {
        let absent = || unknown("the cluster does not answer");
        report.as_ref().map_or_else(absent, items)
    };
    let system = System {
        nodes: section(nodes),
        gateways: section(gateways),
        routes: if report.is_some() {
            routes(&current.declared)
        } else {
            unknown("the cluster does not answer")
        },
        backups: section(backups_and_restores),
        seals: section(seals),
        siem,
        warnings: review.map(|it| it.warnings),
    };
    page(state, &current, system)
}

impl Item {
    fn new(name: impl Into<String>, status: &Status) -> Self {
        let state = match status {
            Status::Good(_) => "good",
            Status::Bad { .. } => "bad",
            Status::Unknown { .. } => "unknown",
        };
        Self {
            name: name.into(),
            state,
            text: status
                .to_string()
                .trim_start_matches("warning: ")
                .to_owned(),
            device: None,
        }
    }

    /// A [`Status`] is also unknown for a fact that is neither a success nor a failure. With
    /// `is_known`, this labels it as a warning. Good and bad stay as they are.
    fn known_if(mut self, is_known: bool) -> Self {
        if is_known && self.state == "unknown" {
            self.state = "warning";
        }
        self
    }

    fn warning(name: impl Into<String>, fact: &str) -> Self {
        Self::new(name, &Status::unknown(fact)).known_if(true)
    }
}

fn unknown(missing: &str) -> Vec<Item> {
    vec![Item::new("", &Status::unknown(missing))]
}

fn nodes(report: &ClusterReport) -> Vec<Item> {
    let health = report.status.health.filter(|it| it.told_by.is_some());
    let mut whole = Item::new("", &cluster::nodes(report));
    match health
        .filter(|it| it.healthy)
        .map(|it| it.failure_tolerance)
    {
        Some(0) => whole.text += "; the cluster stops if one node fails",
        Some(spare) => {
            let spare = counted(spare.into(), "node");
            whole.text += &format!("; the cluster tolerates the failure of {spare}");
        }
        None => {}
    }
    let item = |node: &NodeStatus| {
        let name = format!("node-{}", node.id.0);
        let problems = report.problems_of(node);
        let status = if !problems.is_empty() {
            Status::bad(problems.join(", "), "")
        } else if health.is_none() {
            Status::unknown("no leader confirms that it takes part")
        } else if node.voter {
            Status::observed_now(format!("{} at {}", node.role.as_str(), node.api_address))
        } else {
            return Item::warning(name, "it is catching up, and has no vote yet");
        };
        Item::new(name, &status)
    };
    let mut items = vec![whole];
    items.extend(report.status.nodes.iter().map(item));
    items
}

/// Those that are not known to be healthy come first.
fn gateways(report: &ClusterReport) -> Vec<Item> {
    let all = &report.status.gateways;
    let whole = health::summary(all.iter().map(|it| &*it.id), &report.gateways);
    let by_id = report.gateways.iter().map(|it| (&*it.gateway_id, it));
    let by_id: HashMap<_, _> = by_id.collect();
    let mut items = Vec::new();
    for group in report.groups.unserved() {
        let status = Status::bad("the devices of this group have no gateway", "");
        items.push(Item::new(group, &status));
    }
    for gateway in all {
        let state = health::State::of(by_id.get(&*gateway.id).copied());
        let status = match state.is_healthy() {
            Some(true) => Status::observed_now("it reports that it serves its devices"),
            Some(false) => Status::bad(state.to_string(), ""),
            None => Status::unknown(state.to_string()),
        };
        let starts_or_stops =
            matches!(state, health::State::Leased(Some(it)) if it.faults.is_empty());
        items.push(Item::new(&gateway.id, &status).known_if(starts_or_stops));
    }
    items.sort_by_key(|it| (it.state == "good", it.state != "bad"));
    if items.is_empty() || items.len() > SYSTEM_ITEMS_MAX {
        let is_known = items.iter().all(|it| it.state != "unknown");
        items.truncate(SYSTEM_ITEMS_MAX);
        items.push(Item::new(format!("All {}", all.len()), &whole).known_if(is_known));
    }
    items
}

/// The routes and services that a gateway cannot apply.
pub(super) fn failed_routes(declared: &Declared) -> Vec<Item> {
    let mut items = not_in_force(declared);
    items.retain(|it| it.state == "bad");
    items.truncate(SYSTEM_ITEMS_MAX);
    items
}

fn routes(declared: &Declared) -> Vec<Item> {
    let all = declared.routes.len() + declared.reverse_routes.len() + declared.services.len();
    if declared.lacks_routes {
        return unknown("the routes could not be read");
    } else if all == 0 {
        return vec![Item::warning("", "the cluster has no route")];
    }
    let mut items = not_in_force(declared);
    let failed = items.iter().filter(|it| it.state == "bad").count();
    let pending = items.len() - failed;
    let in_force = all - items.len();
    let whole = Item {
        name: "Routes and services".to_owned(),
        state: items.first().map_or("good", |it| it.state),
        text: format!("{failed} failed, {pending} pending, {in_force} in force"),
        device: None,
    };
    items.truncate(SYSTEM_ITEMS_MAX);
    items.insert(0, whole);
    items
}

/// Those that have failed come first.
fn not_in_force(declared: &Declared) -> Vec<Item> {
    let item = |name: String, device: Option<&String>, status: &EntryStatus| Item {
        device: device.cloned(),
        state: if status.errors.is_empty() {
            "pending"
        } else {
            "bad"
        },
        ..Item::new(name, &status.status())
    };
    let mut items = Vec::new();
    for (route, status) in declared.routes.iter().filter(|it| !it.1.is_in_force()) {
        let name = format!("route to {}", route.service);
        items.push(item(name, Some(&route.device), status));
    }
    for stored in &declared.reverse_routes {
        if !stored.status.is_in_force() {
            let name = format!("reverse route from {}", stored.route.service);
            items.push(item(name, Some(&stored.route.device), &stored.status));
        }
    }
    for (service, status) in declared.services.iter().filter(|it| !it.1.is_in_force()) {
        items.push(item(format!("Service {}", service.name), None, status));
    }
    items.sort_by_key(|it| it.state != "bad");
    items
}

fn backups_and_restores(report: &ClusterReport) -> Vec<Item> {
    let absent = || unknown("the node that answered is too old to report backups");
    let mut items = report.backups.as_ref().map_or_else(absent, backups);
    let generation = report.generation_status.iter().filter(|it| !it.is_good());
    items.extend(generation.map(|it| Item::new("Restores", it)));
    items
}

fn backups(backups: &BackupStatus) -> Vec<Item> {
    let coverage = health::of_backups(backups, sys::clock::wall_ms(), rounded);
    let mut items = vec![Item::new("", &coverage).known_if(backups.unsaved_changes > 0)];
    if let Some(failure) = &backups.failure {
        let cause = format!("no backup is written: {failure}");
        items.push(Item::new("Schedule", &Status::bad(cause, "")));
    } else if backups.target.is_none() {
        let fact = "none is set, so nothing makes backups or checks that they still exist";
        items.push(Item::warning("Schedule", fact));
    }
    if !backups.archives_without_store.is_empty() {
        let names = first_of(&backups.archives_without_store, SYSTEM_ITEMS_MAX);
        let fact = format!("no backup includes the archive of {names}, which has no store");
        items.push(Item::warning("Archives", &fact));
    }
    items
}

fn seals(report: &ClusterReport) -> Vec<Item> {
    let mut items = Vec::new();
    if let Some(seal) = &report.manual_seal {
        let since = clock(seal.sealed_ms, sys::clock::wall_ms());
        let cause = format!("the cluster was sealed by {} at {since}", seal.by);
        let status = Status::bad(cause, "no key is used until `ward unseal`");
        items.push(Item::new("", &status));
    }
    for (node, hint) in &report.seal_hints {
        let status = Status::bad(format!("it is sealed: {hint}"), "");
        items.push(Item::new(format!("node-{}", node.0), &status));
    }
    let absent = Status::unknown("the node did not report whether the nodes can unseal");
    let status = report.seal_status.as_ref().unwrap_or(&absent);
    let needs_people = *status == Status::unknown(NO_AUTOMATIC_SEAL);
    items.push(Item::new("After a restart", status).known_if(needs_people));
    items
}

async fn siem(collector: Option<&CollectorClient>) -> Vec<Item> {
    let Some(collector) = collector else {
        return unknown("no collector answers");
    };
    let call = Box::pin(collector.get_collector_status(v1::GetCollectorStatusRequest {}));
    let Ok(Ok(answer)) = timeout(CLUSTER_STATUS_WAIT, call).await else {
        return unknown("the collector does not answer");
    };
    if answer.siem.is_empty() {
        let fact = "nothing is sent to a SIEM; add `[[siem]]` to the collector's settings";
        return vec![Item::warning("", fact)];
    }
    let mut items = Vec::new();
    for it in &answer.siem {
        let mut item = Item::new(&it.name, &health::of_siem(it, answer.now_ms));
        item.text += &format!("; waiting: {}", grouped(it.backlog));
        items.push(item);
        if it.missing > 0 {
            let lost = format!("deleted before delivery: {}", counted(it.missing, "record"));
            items.push(Item::new(&it.name, &Status::bad(lost, "")));
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_fact_is_a_warning_and_never_good_news() {
        let state = |status: &Status, is_known| Item::new("", status).known_if(is_known).state;
        assert_eq!(state(&Status::unknown("no schedule"), true), "warning");
        assert_eq!(state(&Status::unknown("no answer"), false), "unknown");
        assert_eq!(state(&Status::bad("it is off", ""), true), "bad");
    }

    #[test]
    fn no_routes_differ_from_routes_that_could_not_be_read() {
        for (lacks_routes, expected) in [(false, "warning"), (true, "unknown")] {
            let declared = Declared {
                lacks_routes,
                ..Declared::default()
            };
            assert_eq!(routes(&declared)[0].state, expected);
        }
    }
}
