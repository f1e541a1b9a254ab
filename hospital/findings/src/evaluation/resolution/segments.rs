//! What ends the findings about segments.

use common::status::Status;
use common::time::date;
use inventory::Row;
use segments::vlan::describe_port;
use segments::{Crossing, Plan, Rules};

use super::case::{Case, ended, port_of};
use crate::evaluation::rules::evidence::is_recent;
use crate::evaluation::rules::members::Member;
use crate::evaluation::rules::unused_entry::Usage;
use crate::evaluation::rules::{old_scan, segment_violation, unused_port, wrong_segment};
use crate::evaluation::vlans::Position;
use crate::limits::UNUSED_MS;

pub(super) fn violation(case: &Case<'_>, row: &Row) -> Status {
    as_member(case, row, |member| {
        let rules = member.rules;
        let host = case.input.hosts.traffic(member.address);
        let mut same = member.crossings(case.input);
        let passed = case.subject.strip_suffix(segment_violation::PASSED);
        same.retain(|it| segment_violation::subject(rules, it) == passed.unwrap_or(case.subject));
        let is_isolated = passed.is_some() && rules.isolated.contains_key(&member.address);
        if passed.is_some() && !is_isolated && !rules.filters(member.address) {
            return Status::observed_now("The firewall is no longer to filter it.");
        }
        let is_stopped = same.iter().any(|it| it.was_stopped(rules));
        if passed.is_some() && is_stopped && !same.iter().any(|it| it.has_passed_firewall(rules)) {
            return Status::observed_now("Its latest such connection got no answer.");
        }
        let is_permitted =
            |it: &Crossing| it.is_forwarded || rules.has_permitted(&it.connection, it.last_seen_ms);
        let (permitted, others): (Vec<_>, Vec<_>) = same
            .into_iter()
            .partition(|it| !is_isolated && is_permitted(it));
        let host = host.unwrap_or_default();
        if others.is_empty() && !permitted.is_empty() && !is_recent(case.input, host.dropped_ms) {
            return Status::observed_now(format!("{} now permits this traffic.", rules.name));
        }
        let known = [host.observed_since_ms, host.dropped_ms].into_iter();
        let since_ms = known
            .chain(others.iter().map(|it| it.last_seen_ms))
            .max()
            .unwrap_or(0);
        let reason = (host.observed_until_ms.saturating_sub(since_ms) >= UNUSED_MS).then(|| {
            let start = date(since_ms);
            let end = date(host.observed_until_ms);
            format!("A sensor has seen it from {start} to {end}, without this traffic.")
        });
        ended(
            reason,
            "no sensor has seen it for 30 days without this traffic",
        )
    })
}

pub(super) fn old_scan(case: &Case<'_>, row: &Row) -> Status {
    if row.is_excluded_from_scans() {
        return if case.input.controls.has_device_documents {
            Status::observed_now("It is on the list of devices that must not be scanned.")
        } else {
            Status::unknown("the declarations could not be read")
        };
    }

    as_member(case, row, |Member { rules, .. }| {
        let scanned_ms = old_scan::scanned_ms(case.input, rules);
        let reason = old_scan::is_current(case.input, rules, scanned_ms)
            .then(|| format!("The scan of {} is recent enough.", date(scanned_ms)));
        ended(reason, "no later scan of its segment is stored")
    })
}

pub(super) fn unused_entry(case: &Case<'_>, row: &Row) -> Status {
    as_member(case, row, |member| {
        let rules = member.rules;
        let number = case
            .subject
            .rsplit('/')
            .next()
            .and_then(|it| it.parse().ok());
        let mut lasting = rules.permits.iter().filter(|it| it.until_ms == 0);
        let Some(permit) = lasting.find(|it| Some(it.number) == number) else {
            return Status::observed_now("The entry was ended.");
        };
        let used_ms = Usage::of(case.input, rules).used_ms(permit);
        if is_recent(case.input, used_ms) {
            return Status::observed_now(format!("The entry was used on {}.", date(used_ms)));
        }
        let mut all = Member::all(case.input).into_iter();
        let first = all.find(|it| it.rules.name == rules.name && permit.is_for(it.address));
        let other = first.filter(|first| first.row.id != row.id);
        let reason = other.map(|it| format!("The finding is now listed with {}.", it.row.id));
        ended(reason, "no sensor has seen a use of the entry")
    })
}

pub(super) fn cut_off(case: &Case<'_>) -> Status {
    if case.input.controls.segments.is_none() {
        return Status::unknown("the collector cannot read the segments");
    }
    Status::observed_now("The rules filter it only as a person has chosen.".to_owned())
}

pub(super) fn wrong_segment(case: &Case<'_>, row: &Row) -> Status {
    with_segment(case, |plan, rules| {
        let own = wrong_segment::meant_for(plan, row);
        if !own.iter().any(|it| it.name == rules.name) {
            return Status::observed_now(format!("{} no longer names its model.", rules.name));
        }
        let mut members = Member::of(case.input, row).into_iter();
        let inside = members.find(|member| own.iter().any(|it| it.name == member.rules.name));
        let reason =
            inside.map(|it| format!("Its address {} is in {}.", it.address, it.rules.name));
        ended(reason, "no address of it is known")
    })
}

pub(super) fn wrong_vlan(case: &Case<'_>, row: &Row) -> Status {
    let input = case.input;
    let Some(vlans) = &input.controls.vlans else {
        return Status::unknown("the collector cannot read the VLANs");
    };

    match vlans.position(row, input.sessions, &input.snapshot.radius_hosts) {
        Position::Unknown => Status::unknown("no switch reports its VLAN"),
        // The last three are findings with another subject.
        Position::Right(session)
        | Position::Wrong(session, _)
        | Position::InQuarantine(session)
        | Position::Escaped(session) => {
            let port = describe_port(session);
            Status::observed_now(format!("It is in VLAN {} at {port}.", session.vlan))
        }
    }
}

/// Whether a host that was not enrolled has left a segment.
pub(in crate::evaluation) fn of_host_in_segment(case: &Case<'_>) -> Status {
    with_segment(case, |plan, rules| {
        let id = &*case.former.device_id;
        if wrong_segment::segment_of_host(plan, id).is_none_or(|it| it.name != rules.name) {
            return Status::observed_now(
                "It is a gateway, or no longer in the segment's networks.",
            );
        }
        let stored = case.hosts().pop();
        if let Some(device_id) = stored.and_then(|it| it.device_id.as_ref()) {
            return Status::observed_now(format!("It is the enrolled device {device_id}."));
        }
        if stored.is_some_and(|it| it.is_infrastructure) {
            return Status::observed_now("It is a gateway, or the server of a service.");
        }
        let seen_ms = stored.map_or(case.former.since_ms, |it| it.host.last_seen_ms);
        let hosts = case.input.hosts.within(&rules.networks);
        let mut periods = hosts.filter_map(|(_, it)| it.host.observed_ms);
        let has_left =
            periods.any(|(start, end)| end.saturating_sub(start.max(seen_ms)) >= UNUSED_MS);
        let reason =
            has_left.then(|| "A sensor has seen the segment for 30 days without it.".into());
        ended(
            reason,
            "no sensor has seen the segment for 30 days without it",
        )
    })
}

/// The reason, if an entry now permits a port that none did.
pub(super) fn permitted_port(case: &Case<'_>, row: &Row) -> Option<String> {
    let (transport, number) = port_of(case.former)?;
    let mut members = Member::of(case.input, row).into_iter();
    let port = (transport.as_str(), number);
    let member = members.find(|it| unused_port::is_permitted(case.input, it, port))?;
    Some(format!(
        "An entry of {} permits connections to the port.",
        member.rules.name
    ))
}

/// The reason, if a segment has taken the place of the rule `past-ward` for a connection.
pub(super) fn decided_by_segment(case: &Case<'_>, row: &Row) -> Option<String> {
    let peer = case.destination()?;
    let mut members = Member::of(case.input, row).into_iter();
    let member = members.find(|it| !it.rules.contains(peer.ip()))?;
    // Traffic to its own server stays a finding, whose subject is the service.
    (case.subject.contains('/')).then(|| {
        let name = &member.rules.name;
        format!("The segment {name} now decides on its connections to {peer}.")
    })
}

/// Decides with the segment that the subject begins with.
fn with_segment(case: &Case<'_>, decide: impl FnOnce(&Plan, &Rules) -> Status) -> Status {
    let Some(plan) = &case.input.controls.segments else {
        return Status::unknown("the collector cannot read the segments");
    };
    let name = case.subject.split('/').next().unwrap_or_default();
    match plan.segment(name) {
        Some(rules) => decide(plan, rules),
        None => Status::observed_now(format!("The segment {name} was removed.")),
    }
}

/// Good if that is so for each of the device's addresses in the segment.
fn as_member(case: &Case<'_>, row: &Row, decide: impl Fn(Member<'_>) -> Status) -> Status {
    with_segment(case, |plan, rules| {
        let members = Member::of(case.input, row).into_iter();
        let own = members.filter(|it| it.rules.name == rules.name);
        let status = own.map(decide).min_by_key(Status::is_good);
        status.unwrap_or_else(|| {
            let address = segments::addresses_of(plan, row).pop_first();
            let reason = address.map(|it| format!("Its address {it} is not in {}.", rules.name));
            ended(reason, "no address of it is known")
        })
    })
}
