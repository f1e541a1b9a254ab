//! The checks of containment: the order was complete, and nothing past Ward was answered.

use std::net::{IpAddr, SocketAddr};

use common::released_text::case_results;
use common::text::first_of;
use inventory::containment::{action, covers};
use kms_client::model::ContainLevel;
use segments::Crossing;
use segments::limits::FIREWALL_DELAY_MS;

use super::facts::{Known, Traffic, known, subnet, unknown};
use super::subject::{Period, Subject};
use crate::entry::{Action, Entry};
use crate::lapse::{Lapse, date_and_second};
use crate::limits::CLOCK_RESOLUTION_MS;
use crate::step::{Check, State, Verdict};

pub(super) fn order(subject: &Subject<'_>) -> Known<Verdict> {
    let period = subject.period()?;
    let (Some(orders), Some(last)) = (subject.orders()?, period.orders.last()) else {
        return Ok(not_contained(subject));
    };
    if let Some(other) = period.returned_by {
        return Ok(returned_by_other(subject, other));
    }
    let what = action(last);
    let since = date_and_second(last.ordered_ms);
    let Some(returned_ms) = period.ended_by.and(period.returned_ms) else {
        if let Some(edge) = &orders.bypassed {
            let detail = format!(
                "it may pass {edge}, whose firewall rules are not confirmed; {}",
                inventory::containment::BYPASS_REMEDY
            );
            return Ok(Verdict::new(State::Open, detail));
        }
        if !orders.pending.is_empty() {
            let gateways = first_of(&orders.pending, 3);
            let id = &subject.row.id;
            let detail = format!("its order waits for {gateways}; see `ward device show {id}`");
            return Ok(Verdict::new(State::Open, detail));
        }
        let mut detail = format!("it is {what} since {since}");
        let is_stated = !orders.stated_by.is_empty();
        if is_stated {
            detail += &format!(
                ", {}",
                inventory::containment::completion(&orders.stated_by)
            );
        }
        return Ok(Verdict {
            is_stated,
            ..Verdict::new(State::Passed, detail)
        });
    };

    let mut detail = format!("it was {what} until {}", date_and_second(returned_ms));
    if period.is_unstaged {
        detail += ", and released without the staged return";
    }
    let is_proof = |entry: &&Entry| {
        let level = entry.body.subject.parse::<ContainLevel>();
        entry.written_ms >= period.start_ms && level.is_ok_and(|it| it >= subject.level_min())
    };
    let at_return = subject.recorded(Check::Order, State::Passed, period.start_ms);
    let proofs: Vec<_> = subject
        .entries(Action::Contained)
        .into_iter()
        .filter(is_proof)
        .collect();
    let stated = proofs.iter().rfind(|entry| !entry.body.text.is_empty());
    if let Some(stated) = stated {
        detail += &format!("; the order was complete {}", stated.body.text);
    }
    let was_complete = at_return.is_some()
        || !proofs.is_empty()
        || (orders.bypassed.is_none() && period.orders.iter().any(|order| order.settled));
    if !was_complete {
        return Err(unknown(
            detail + "; nothing shows that the order was complete",
        ));
    }

    Ok(Verdict {
        is_stated: stated.is_some(),
        ..Verdict::new(State::Passed, detail)
    })
}

pub(super) fn returned_by_other(subject: &Subject<'_>, other: &str) -> Verdict {
    let advice = not_contained(subject).detail;
    let detail = format!("case {other} has returned it, and this case has not: {advice}");
    Verdict::new(State::Open, detail)
}

fn not_contained(subject: &Subject<'_>) -> Verdict {
    let case = &subject.case.id;
    let id = &subject.row.id;
    let mut command = format!("ward case contain {case} --level isolate");
    if subject.row.needs_naming() && !subject.case.is_drill {
        command += &format!(" --device {id}");
    }
    Verdict::new(State::Open, format!("it is not contained; `{command}`"))
}

/// A drill cuts nothing, so answers are no failure there.
pub(super) fn no_traffic(subject: &Subject<'_>) -> Verdict {
    let mut verdict = traffic(subject).unwrap_or_else(|verdict| verdict);
    let periods = subject.periods().unwrap_or_default();
    if let Some(last) = periods.last()
        && let Some(again_ms) =
            restart_ms(subject, last).or((periods.len() > 1).then_some(last.start_ms))
    {
        let time = date_and_second(again_ms);
        verdict.detail += &format!("; counted since it was contained again at {time}");
    }
    if !subject.case.is_drill || matches!(verdict.state, State::Passed | State::Open) {
        return verdict;
    }
    let skip = subject.skip(Check::NoTraffic);
    unknown(format!(
        "{}; a drill cuts nothing, so skip it: {skip}",
        verdict.detail
    ))
}

/// When `ward case contain` last began the check anew within this period.
fn restart_ms(subject: &Subject<'_>, period: &Period<'_>) -> Option<u64> {
    let time_ms = subject.entries(Action::Restarted).pop()?.written_ms;
    (time_ms > period.start_ms).then_some(time_ms)
}

/// How long after an order an answer to this address does not count.
fn grace_ms(subject: &Subject<'_>, address: IpAddr) -> u64 {
    let mut firewalls = subject.sources.snapshot.firewalls.iter();
    if subject.row.is_port_filtered || firewalls.any(|it| it.reporting && covers(it, address)) {
        return FIREWALL_DELAY_MS;
    }
    CLOCK_RESOLUTION_MS
}

pub(super) fn crossings(traffic: &Traffic, id: &str) -> Vec<Crossing> {
    let addresses = traffic.addresses.get(id).into_iter().flatten();
    let hosts = addresses.filter_map(|it| traffic.hosts.get(it));
    hosts.flat_map(Crossing::of_host).collect()
}

/// The answers past Ward in this period that the collector still has.
pub(super) fn contacts(subject: &Subject<'_>, period: &Period<'_>) -> Vec<Lapse> {
    let id = &subject.row.id;
    let mut all = Vec::new();
    let (Ok(traffic), false) = (&subject.sources.traffic, period.orders.is_empty()) else {
        return all;
    };
    for crossing in crossings(traffic, id) {
        let connection = &crossing.connection;
        let time_ms = crossing.answered_ms;
        if time_ms > period.start_ms + grace_ms(subject, connection.member)
            && time_ms > period.counted_ms
            && period.returned_ms.is_none_or(|end_ms| time_ms < end_ms)
            && is_permitted(subject, period, &crossing, time_ms) == Ok(false)
        {
            let text = format!("it was answered by {} after the order", connection.peer);
            all.push(Lapse {
                evidence: vec![connection.peer.to_string()],
                ..Lapse::new(time_ms, id, Check::NoTraffic.id(), &text)
            });
        }
    }
    all
}

/// The collector has only the latest answer of a peer, so entries are evidence too.
fn failure(subject: &Subject<'_>, period: &Period<'_>, since_ms: u64) -> Option<String> {
    let case = subject.case;
    let id = &subject.row.id;
    let seen = contacts(subject, period);
    let stored = case.lapses.iter();
    let stored = stored.filter(|it| it.device == *id && it.step == Check::NoTraffic.id());
    if let Some(lapse) = stored.chain(&seen).find(|it| it.time_ms > since_ms) {
        let text = &lapse.text;
        let time = date_and_second(lapse.time_ms);
        let case = &case.id;
        return Some(format!(
            "{text}, at {time}; block that, then repeat `ward case contain {case}` with \
             `--device {id}`"
        ));
    }
    let result = subject.recorded(Check::NoTraffic, State::Failed, since_ms)?;
    let own = case_results::check_text(&result.detail, id);
    let detail = own.unwrap_or("it was answered past Ward between the order and its return");
    Some(detail.to_owned())
}

fn traffic(subject: &Subject<'_>) -> Known<Verdict> {
    let id = &subject.row.id;
    let period = subject.period()?;
    let again_ms = restart_ms(subject, &period);
    let since_ms = again_ms.unwrap_or(period.counted_ms);
    if let Some(detail) = failure(subject, &period, since_ms) {
        return Ok(Verdict::new(State::Failed, detail));
    }
    if period.orders.is_empty() {
        return Ok(not_contained(subject));
    }
    let end_ms = period.returned_ms.unwrap_or(u64::MAX);
    let traffic = known(&subject.sources.traffic)?;
    let addresses = traffic.addresses.get(id).map_or(&[][..], Vec::as_slice);
    let start_of = |address: IpAddr| since_ms.max(period.start_ms + grace_ms(subject, address));
    let mut gap = None;
    for crossing in crossings(traffic, id) {
        let peer = crossing.connection.peer;
        let answered_ms = crossing.answered_ms;
        let start_ms = start_of(crossing.connection.member);
        let latest_ms = answered_ms.max(crossing.undecided_ms().unwrap_or(0));
        let time_ms = if answered_ms > start_ms {
            answered_ms
        } else {
            latest_ms
        };
        if time_ms <= start_ms || is_permitted(subject, &period, &crossing, time_ms.min(end_ms))? {
            continue;
        }
        gap = Some(format!(
            "nothing shows whether {peer} answered it while it was contained"
        ));
    }
    if subject
        .recorded(Check::NoTraffic, State::Passed, since_ms)
        .is_some()
    {
        return Ok(Verdict::new(
            State::Passed,
            "no sensor saw an answer before its return",
        ));
    }
    if let Some(gap) = gap {
        return Err(unknown(gap));
    }
    let start_ms = addresses.iter().copied().map(start_of).max();
    coverage(traffic, addresses, start_ms.unwrap_or(since_ms), end_ms)
}

/// Passed if sensors would have seen an answer to each of these addresses.
fn coverage(traffic: &Traffic, addresses: &[IpAddr], start_ms: u64, end_ms: u64) -> Known<Verdict> {
    let mut times = Vec::new();
    for address in addresses {
        let host = traffic
            .hosts
            .get(address)
            .filter(|it| it.observed_until_ms != 0);
        let observed_ms = traffic
            .observed_ms
            .get(&subnet(*address))
            .copied()
            .unwrap_or(0);
        if host.is_none_or(|it| it.observed_since_ms >= end_ms) || observed_ms <= start_ms {
            return Err(unknown(format!(
                "no sensor that sees {address} has reported since the order; see `ward discovery \
                 import`"
            )));
        }
        if host.is_some_and(|it| it.dropped_ms > start_ms) {
            return Err(unknown("it has had more peers than the collector stores"));
        }
        times.push(observed_ms.min(end_ms));
    }
    let until_ms = times.into_iter().min();
    let until = date_and_second(until_ms.ok_or_else(|| unknown("its address is not known"))?);
    Ok(Verdict::new(
        State::Passed,
        format!("no sensor saw an answer until {until}"),
    ))
}

/// Whether it goes to Ward, or the order of that time was `restrict` and its segment permits it.
fn is_permitted(
    subject: &Subject<'_>,
    period: &Period<'_>,
    crossing: &Crossing,
    time_ms: u64,
) -> Known<bool> {
    let connection = &crossing.connection;
    let destination = SocketAddr::new(connection.peer, connection.port).to_string();
    if crossing.is_forwarded || subject.row.routes.iter().any(|it| it.listen == destination) {
        return Ok(true);
    }
    let Some(rules) = known(&subject.sources.segments)?.segment_of(connection.member) else {
        return Ok(false);
    };
    let mut orders = period.orders.iter();
    let delay_ms = grace_ms(subject, connection.member);
    let order = orders.rfind(|order| order.ordered_ms + delay_ms < time_ms);
    let is_restricted = order.is_some_and(|order| order.level <= ContainLevel::Restrict);
    Ok(rules.gateways.contains(&connection.peer)
        || (is_restricted && rules.permits(connection, time_ms)))
}
