//! The list of segments, the page of one, and what restricts one device.

use common::error::Error;
use inventory::Row;
use inventory::rule_audit::RuleAudit;
use segments::port::{Boxes, combined};
use segments::vlan::lasting_switch_effect;
use segments::{
    Blocked, NOT_SEEN, addresses_of, addresses_to_stop, containment_effect, describe_entry,
    subnets_without_segment,
};
use serde_json::{Value, json};

use super::page::{Rows, page, record_view};
use crate::cache::Current;
use crate::exchange::{Request, Response};
use crate::session::Session;
use crate::state::State;

/// One segment if the request has a name, and otherwise all.
pub(super) async fn respond(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let name = request.parameter("name");
    let plan = match &current.controls.plan {
        Ok(plan) => plan,
        Err(error) => return page(state, &current, json!({"failure": error.message()})),
    };
    let checks = current.checks().await?;
    let mut all = plan.segments.iter().zip(&checks.all);
    if name.is_empty() {
        let segments = all.map(|(rules, check)| {
            json!({
                "name": check.name, "mode": check.mode, "firewall": check.firewall,
                "networks": rules.document.value.networks, "errors": check.errors.len(),
                "devices": check.devices.len(), "left_out": check.left_out.len(),
                "unseen": check.unseen.len(), "blocked": check.blocked.len(),
            })
        });
        let list = json!({
            "is_observed": checks.is_observed,
            "segments": Value::from_iter(segments),
            "without_segment": subnets_without_segment(plan, &current.snapshot),
        });
        return page(state, &current, list);
    }
    let found = all.find(|(rules, _)| rules.name == name);
    let (rules, check) = found.ok_or_else(|| {
        Error::invalid("no segment has this name; if it is new, load the page again")
    })?;
    let offset = request.number("offset");
    let limit = request.number("limit");
    let mut shown = json!(check);
    shown["blocked"] = json!(Rows::of(&check.blocked, offset, limit, Blocked::clone));
    let segment = json!({
        "is_observed": checks.is_observed,
        "segment": rules.document,
        "permits": Vec::from_iter(rules.document.value.entries.iter().map(describe_entry)),
        "check": shown,
        "not_seen": NOT_SEEN,
    });
    page(state, &current, segment)
}

/// A device's segments, firewall, switch, firmware and rules; null for those that are not known.
pub(super) fn controls_of(current: &Current, row: &Row) -> Value {
    let snapshot = &*current.snapshot;
    let plan = current.controls.plan.as_ref().ok();
    let segments = plan.map(|plan| {
        let addresses = addresses_of(plan, row).into_iter();
        Value::from_iter(addresses.filter_map(|address| {
            let rules = plan.segment_of(address)?;
            let is_left_out = rules.is_enforced() && !rules.filters(address);
            Some(json!({
                "address": address, "name": rules.name, "mode": rules.mode(),
                "is_left_out": is_left_out,
            }))
        }))
    });
    let order = row.containment.as_ref().filter(|it| it.ordered_ms > 0);
    let routers = order.and_then(|order| {
        let addresses = addresses_to_stop(snapshot).remove(&row.id)?;
        let device = (row.id.as_str(), addresses.as_slice());
        containment_effect(&snapshot.firewalls, device, order)
    });
    let reporters = snapshot
        .gateways
        .iter()
        .filter_map(|it| it.reporter.as_ref());
    let port = order.and_then(|order| Boxes::of(reporters, &row.id).effect(order));
    let firewall = combined(port, routers);
    let switch = order
        .zip(current.controls.radius.as_ref())
        .and_then(|(order, settings)| {
            let reports = snapshot
                .is_observed
                .then_some(snapshot.radius_hosts.as_slice());
            lasting_switch_effect(settings, reports, &row.id, order)
                .filter(|_| row.state != inventory::State::Retired)
        });
    let routes = current.declared.routes.iter().map(|(route, _)| route);
    let routes = routes.filter(|it| it.device == row.id && it.rules().next().is_some());
    let routes = routes.map(|route| {
        let audit = route.is_audited().then(|| RuleAudit::of(route, snapshot));
        json!({"service": route.service, "rules": Vec::from_iter(route.rules()), "audit": audit})
    });
    let firmware = current.controls.firmware.as_ref();
    json!({
        "segments": segments,
        "firewall": firewall,
        "switch": switch,
        "firmware": firmware.map(|approved| approved.of_device(row)),
        "routes": (!current.declared.lacks_routes).then(|| Value::from_iter(routes)),
    })
}
