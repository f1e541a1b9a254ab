//! The check of recovery: the device has returned, sends again, and has raised no alarm.

use std::time::Duration;

use collector_api::alert::AlertKind;
use common::networks::parse_network;
use common::time::rounded;
use findings::evaluation::Violation;
use inventory::Row;
use inventory::addresses::possible_hosts;

use super::contain::{crossings, returned_by_other};
use super::facts::{INDICATOR, Known, known, unknown};
use super::subject::Subject;
use crate::lapse::date_and_second;
use crate::step::{Check, State, Verdict};

pub(super) fn watch(subject: &Subject<'_>) -> Known<Verdict> {
    let case = subject.case;
    let snapshot = &subject.sources.snapshot;
    let period = subject.period()?;
    let Some(returned_ms) = period.returned_ms else {
        let detail = if period.orders.is_empty() {
            let skip = subject.skip(Check::Watch);
            format!("it was not contained; if it need not be: {skip}")
        } else {
            format!("it has not returned; `ward case release {}`", case.id)
        };
        return Ok(Verdict::new(State::Open, detail));
    };
    if let Some((time_ms, what)) = alarm(subject, returned_ms, u64::MAX)? {
        let detail = format!("at {}, after its return: {what}", date_and_second(time_ms));
        return Ok(Verdict::new(State::Failed, detail));
    }
    if let Some(other) = period.returned_by {
        return Ok(returned_by_other(subject, other));
    }
    let since_return = |time_ms: u64| Duration::from_millis(time_ms.saturating_sub(returned_ms));
    let left = case.watch().saturating_sub(since_return(snapshot.now_ms));
    if !left.is_zero() {
        let left = rounded(left.max(Duration::from_secs(1)));
        return Ok(Verdict::new(
            State::Open,
            format!("it is watched for another {left}"),
        ));
    }
    if subject.sent_ms() <= returned_ms {
        let id = &subject.row.id;
        let detail = format!("it has not sent since its return; see `ward device show {id}`");
        return Ok(Verdict::new(State::Open, detail));
    }
    let edge = snapshot.edge(&subject.row.gateway);
    let reporter = edge.and_then(|edge| edge.reporter.as_ref());
    let current = reporter.filter(|it| it.reporting && it.backlog == 0);
    if current.is_none_or(|it| since_return(it.last_report_ms) < case.watch()) {
        return Err(unknown("its gateway has not reported all of that time yet"));
    }
    let detail = format!(
        "it sends, without an alarm since {}",
        date_and_second(returned_ms)
    );
    Ok(Verdict::new(State::Passed, detail))
}

/// The first alarm, audited or refused message, alert of another tool, contact with an indicator,
/// violation of its segment, or new detection of a finding of the case between these times.
pub(super) fn alarm(
    subject: &Subject<'_>,
    since_ms: u64,
    end_ms: u64,
) -> Known<Option<(u64, String)>> {
    let row = subject.row;
    let events = known(&subject.sources.alarms)?.get(&row.id);
    let events = events.into_iter().flatten();
    let mut all: Vec<_> = events.map(|it| (it.time_ms, it.message.clone())).collect();
    for found in subject.findings()? {
        if found.is_of_case && found.rule != INDICATOR {
            all.push((
                found.since_ms,
                format!("F-{} is detected again", found.number),
            ));
        }
    }

    let snapshot = &subject.sources.snapshot;
    for alert in possible_hosts(&snapshot.rows, row, snapshot.now_ms).flat_map(|host| &host.alerts)
    {
        if alert.is(AlertKind::Notice) || alert.is(AlertKind::Signature) {
            all.push((alert.last_seen_ms, format!("the alert {}", alert.id)));
        }
    }
    let traffic = known(&subject.sources.traffic)?;
    let addresses = traffic.addresses.get(&row.id).into_iter().flatten();
    let hosts = addresses.filter_map(|address| traffic.hosts.get(address));
    let connections: Vec<_> = hosts.flat_map(|host| &host.connections).collect();
    for found in subject.findings()?.iter().filter(|it| it.rule == INDICATOR) {
        // A further contact opens no new finding.
        let network = parse_network(&found.subject).ok();
        let contacts = connections.iter().filter(|connection| {
            let peer = connection.peer.parse::<std::net::IpAddr>().ok();
            network
                .zip(peer)
                .is_some_and(|(network, peer)| network.contains(&peer))
        });
        let time_ms = contacts
            .map(|it| it.last_seen_ms)
            .fold(found.since_ms, u64::max);
        let what = match network {
            Some(_) => format!("it had contact with {}", found.subject),
            None => "its firmware has a listed digest".to_owned(),
        };
        let number = found.number;
        all.push((time_ms, format!("{what}, the indicator of F-{number}")));
    }

    let is_watched = |(time_ms, _): &(u64, String)| *time_ms > since_ms && *time_ms < end_ms;
    let first = all.into_iter().filter(is_watched).min();
    let first = first.or_else(|| repetitions(row).filter(is_watched).min());
    if first.is_some() {
        return Ok(first);
    }

    // These are last, so that segments that cannot be read hide no other alarm.
    let violations = violations(subject, since_ms)?;
    Ok(violations.into_iter().filter(is_watched).min())
}

/// Forbidden traffic that has passed the firewall, or that is a finding of the case.
fn violations(subject: &Subject<'_>, since_ms: u64) -> Known<Vec<(u64, String)>> {
    let mut recent = crossings(known(&subject.sources.traffic)?, &subject.row.id);
    recent.retain(|it| it.last_seen_ms > since_ms && !it.is_forwarded);

    let mut all = Vec::new();
    for crossing in recent {
        let peer = crossing.connection.peer;
        let rules = known(&subject.sources.segments)?.segment_of(crossing.connection.member);
        let Some(rules) = rules.filter(|it| !it.contains(peer)) else {
            continue;
        };

        for violation in Violation::of(rules, &crossing) {
            let mut own = subject.case.findings.iter();
            if violation.has_passed_firewall || own.any(|it| it.subject == violation.subject) {
                let what = format!("it had traffic with {peer} that {} forbids", rules.name);
                all.push((violation.time_ms, what));
            }
        }
    }
    Ok(all)
}

/// The return of a drill is no order, so an alarm that recurs after it has no event of its own.
fn repetitions(row: &Row) -> impl Iterator<Item = (u64, String)> {
    let alarms = row.observed.iter().flat_map(|seen| &seen.alarms);
    alarms.map(|alarm| {
        let what = format!("an alarm recurred: {}", alarm.sentence);
        (alarm.repeated_ms, what)
    })
}
