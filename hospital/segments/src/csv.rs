//! A plan as a table, with a row for each rule in the order in which they apply.

use common::time::rfc3339;

use crate::entry::Permit;
use crate::plan::Plan;
use crate::rules::Rules;
use crate::sources::network_name;

#[must_use]
pub fn table(plan: &Plan, now_ms: u64) -> String {
    let isolated = plan.isolated.iter().map(|address| {
        let name = plan.segment_of(*address).map_or("", |rules| &rules.name);
        row(
            &format!("{name},,deny,both,any,{address},any,,"),
            "isolated",
        )
    });
    let segments = plan.segments.iter().flat_map(|rules| rows(rules, now_ms));
    let heading = row(
        "segment,mode,action,direction,transport,members,peer,ports,until",
        "reason",
    );
    spreadsheet::write::table([heading].into_iter().chain(isolated).chain(segments))
}

fn rows(rules: &Rules, now_ms: u64) -> Vec<Vec<String>> {
    let name = &rules.name;
    let mode = rules.mode();
    let all = joined(&rules.networks);
    let mut rows = Vec::new();
    let mut add =
        |rule: String, reason: &str| rows.push(row(&format!("{name},{mode},{rule}"), reason));
    for network in rules.unfiltered() {
        let member = network_name(network);
        let reason = rules
            .left_out_for(network.addr())
            .map(|id| format!("{id} is left out"));
        add(
            format!("permit,both,any,{member},any,,"),
            reason.as_deref().unwrap_or("gateway"),
        );
    }
    for gateway in rules.gateways.iter().filter(|it| !rules.contains(**it)) {
        add(format!("permit,both,any,{all},{gateway},,"), "gateway");
    }
    let unrestricted = joined(&rules.unrestricted());
    for (transport, listener) in rules.listeners.iter().filter(|_| !unrestricted.is_empty()) {
        let peer = listener.ip();
        let port = listener.port();
        add(
            format!("permit,out,{transport},{unrestricted},{peer},{port},"),
            "route",
        );
    }
    for permit in &rules.route_permits {
        add(
            permit_cells(permit, &all, &network_name(permit.peer)),
            "route",
        );
    }
    let entries = rules.permits.iter().zip(&rules.document.value.entries);
    for (permit, entry) in entries.filter(|(it, _)| it.is_exported(now_ms)) {
        add(permit_cells(permit, &all, &entry.peer), &entry.reason);
    }
    for member in rules.restricted.keys() {
        add(format!("deny,both,any,{member},any,,"), "restricted");
    }
    let action = if rules.is_enforced() {
        "deny"
    } else {
        "permit"
    };
    add(
        format!("{action},both,any,{all},any,,"),
        "all other traffic",
    );
    rows
}

/// `all` stands for all members.
fn permit_cells(permit: &Permit, all: &str, peer: &str) -> String {
    let direction = permit.direction;
    let transport = permit.transport;
    let members = permit.members.as_deref().map_or(all.to_owned(), joined);
    let ports = permit.port_names().join(" ");
    let until = Some(permit.until_ms)
        .filter(|it| *it != 0)
        .and_then(rfc3339);
    let until = until.unwrap_or_default();

    format!("permit,{direction},{transport},{members},{peer},{ports},{until}")
}

/// `cells` are separated by commas: only the reason is text that nobody has parsed.
fn row(cells: &str, reason: &str) -> Vec<String> {
    cells
        .split(',')
        .chain([reason])
        .map(str::to_owned)
        .collect()
}

fn joined(values: &[impl ToString]) -> String {
    Vec::from_iter(values.iter().map(ToString::to_string)).join(" ")
}
