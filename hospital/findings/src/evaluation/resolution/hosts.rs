//! What ends the findings that come from scans, logs and kernel sets: a later scan of the same
//! thing, or 30 days in which the same tool has seen the host without it.

use std::net::SocketAddr;

use collector_api::alert::AlertKind;
use common::status::Status;
use common::time::date;
use inventory::Row;
use ipnet::IpNet;
use kms_client::model::GatewayRole;

use super::case::{Case, NO_EVIDENCE, ended, port_of};
use crate::evaluation::register::Register;
use crate::evaluation::rule::Rule;
use crate::evaluation::rules::evidence::{direct_connection, is_recent};
use crate::host::{Contact, Host, Peer, Port, Retests, Source, StoredHost};
use crate::limits::UNUSED_MS;

/// The ports and scripts of the findings that lack evidence.
pub fn retests(register: &Register) -> Retests {
    let mut retests = Retests::default();
    for entry in register.entries.values() {
        for occurrence in entry
            .occurrences
            .values()
            .filter(|occurrence| !occurrence.missing_evidence.is_empty())
        {
            retests.ports.extend(port_of(occurrence));
            if Rule::of(&entry.finding) == Some(Rule::ScanVulnerability)
                && entry.finding.scanner().is_none()
            {
                retests
                    .scripts
                    .insert((entry.finding.subject.clone(), port_of(occurrence)));
            }
        }
    }
    retests
}

pub(super) fn risky_port(case: &Case<'_>) -> Status {
    // What the rule was given, and has not objected to.
    let listed = case
        .rows
        .get(&*case.former.device_id)
        .into_iter()
        .flat_map(|row| &row.hosts);
    let other = listed.flat_map(|host| &host.scanned_ports).find(|port| {
        let is_same_port = case.evidence().is_some_and(|evidence| {
            evidence.transport == port.transport && evidence.open_port == port.number
        });
        is_same_port && !["", "tcpwrapped", "unknown"].contains(&&*port.service)
    });
    let other = other.map(|port| format!("A later scan found {} on that port.", port.service));
    ended(closed_port(case).or(other), NO_SCAN)
}

pub(super) fn unused_port(case: &Case<'_>) -> Status {
    let used = ports(case).find(|(host, port)| {
        let (_, until_ms) = host.logged_ms.unwrap_or_default();
        port.used_ms != 0 && until_ms.saturating_sub(port.used_ms) < UNUSED_MS
    });
    let used = used.map(|(_, port)| format!("The port carried data on {}.", date(port.used_ms)));
    ended(
        closed_port(case).or(used),
        "no later scan or log shows the port closed or used",
    )
}

pub(super) fn scan_vulnerability(case: &Case<'_>) -> Status {
    let script = case.subject;
    let mut results = case
        .hosts()
        .into_iter()
        .flat_map(|stored| &stored.host.alerts);
    let repeated = results.find(|result| {
        (&*result.id, result.port) == (script, port_of(case.former))
            && is_closed(case, result.last_seen_ms, result.closed_ms)
    });
    let repeated = repeated.map(|result| {
        format!(
            "The scan of {} ran {script} without that result.",
            date(result.closed_ms)
        )
    });
    ended(
        closed_port(case).or(repeated),
        format!("no later scan of it has run `--script {script}`"),
    )
}

pub(super) fn clear_text_service(case: &Case<'_>) -> Status {
    let since_ms = last_alert_ms(case, AlertKind::ClearText);
    let periods = case
        .hosts()
        .into_iter()
        .map(|stored| connection_period(stored, Source::Zeek));
    ended(
        watched_without(periods, Source::Zeek, since_ms),
        NOT_WATCHED,
    )
}

pub(super) fn logged_alert(case: &Case<'_>, kind: AlertKind, source: Source) -> Status {
    let periods = case
        .hosts()
        .into_iter()
        .map(|stored| stored.host.watched.0.get(&source).copied());
    ended(
        watched_without(periods, source, last_alert_ms(case, kind)),
        NOT_WATCHED,
    )
}

pub(super) fn past_ward(case: &Case<'_>, row: &Row) -> Status {
    let mut cleared = row.cleared_peers.iter();
    if let Some((_, reason)) = cleared.find(|(peer, _)| is_about(case, peer)) {
        return Status::observed_now(reason.sentence());
    }

    let Some(destination) = case.destination() else {
        return no_client(case, row);
    };

    let name = destination.to_string();
    if is_forwarded(case) || row.routes.iter().any(|route| route.listen == name) {
        return Status::observed_now(format!(
            "Ward now has a route for its connections to {name}."
        ));
    }
    if is_listed(case, row) {
        return Status::observed_now(format!(
            "The services have changed: its connections to {name} go on, under another finding."
        ));
    }

    let by_box = audited_without(row).filter(|_| latest_peer(case).is_none());
    ended(no_connection(case, &case.hosts()).or(by_box), NOT_WATCHED)
}

/// Whether a client no longer reaches the device.
fn no_client(case: &Case<'_>, row: &Row) -> Status {
    let address = case
        .evidence()
        .and_then(|it| it.client_address.parse().ok());
    let (Some(address), Some((transport, port))) = (address, port_of(case.former)) else {
        return Status::unknown(NO_EVIDENCE);
    };

    let mut peers = row.peers.iter();
    if peers.any(|peer| is_about(case, peer) && is_recent(case.input, peer.last_seen_ms)) {
        return Status::observed_now(format!(
            "The connections from {address} go on, under another finding or its segment's rules."
        ));
    }

    let key = (transport, SocketAddr::new(address, port));
    let by_sensor = case.hosts().into_iter().find_map(|stored| {
        let mut clients = stored.host.clients.iter();
        let client = clients.find(|client| (client.transport, client.address) == key)?;
        let periods = [stored.host.observed_ms].into_iter();
        watched_without(
            periods,
            client.source?,
            client.data_ms.max(case.former.since_ms),
        )
    });
    ended(by_sensor.or_else(|| audited_without(row)), NOT_WATCHED)
}

fn is_about(case: &Case<'_>, peer: &inventory::Peer) -> bool {
    case.evidence() == Some(&direct_connection(peer))
}

/// The reason, if the device's box would have seen a connection that is not listed.
fn audited_without(row: &Row) -> Option<String> {
    (row.audited_ms >= UNUSED_MS).then(|| "Its box has not seen this for 30 days.".to_owned())
}

/// Whether the finding of a host that was not enrolled has ended.
pub(in crate::evaluation) fn of_unknown_host(case: &Case<'_>) -> Status {
    let id = &*case.former.device_id;
    let Some(stored) = case.hosts().pop() else {
        return Status::unknown(
            "the host is no longer stored, since it is old or there are too many",
        );
    };
    if let Some(device_id) = &stored.device_id {
        return Status::observed_now(format!("It is the enrolled device {device_id}."));
    }
    if is_forwarded(case) {
        return Status::observed_now("A gateway now forwards its connections.");
    }
    if stored.is_infrastructure {
        return Status::observed_now("It is a gateway, or the server of a service.");
    }
    if case.destination().is_none() {
        return ended(closed_port(case), NO_SCAN);
    }
    if case.rows.get(id).is_some_and(|row| is_listed(case, row)) {
        return Status::observed_now("What it connects to is no longer the server of a service.");
    }
    if let Some(peer) = latest_peer(case).filter(|peer| peer.refused) {
        return no_refusal(case, peer);
    }
    // A host that was removed is in no log, but its network still is.
    ended(
        no_connection(case, &case.input.hosts.neighbours(id)),
        NOT_WATCHED,
    )
}

/// Whether the tool that saw the latest contact with a network has since seen no other.
pub(super) fn no_contact(case: &Case<'_>, network: IpNet, latest: &Contact) -> Status {
    if latest.peer.refused {
        return no_refusal(case, &latest.peer);
    }
    let hosts = case.hosts();
    let mut since_ms = latest.peer.last_seen_ms;
    // Once its indicator has expired, a connection is stored only as any other.
    for host in hosts.iter().map(|stored| &stored.host) {
        let peers = host.peers.iter().chain(&host.clients);
        let listed = peers.filter(|peer| network.contains(&peer.address.ip()));
        let times = listed.map(|peer| peer.last_seen_ms);
        since_ms = times.fold(since_ms.max(host.dropped_ms), u64::max);
    }
    let reason = latest.peer.source.and_then(|source| {
        let periods = hosts.iter().map(|stored| connection_period(stored, source));
        watched_without(periods, source, since_ms)
    });
    ended(reason, NOT_WATCHED)
}

fn no_refusal(case: &Case<'_>, peer: &Peer) -> Status {
    let gateways = case.input.snapshot.gateways.iter();
    let edges = gateways.filter(|row| row.gateway.role == GatewayRole::Edge);
    let reported_ms = edges
        .filter_map(|edge| Some(edge.reporter.as_ref()?.last_report_ms))
        .min();
    let is_over = reported_ms.unwrap_or(0).saturating_sub(peer.last_seen_ms) >= UNUSED_MS;
    let reason = "The edge gateways report, and none has refused it for 30 days.";
    ended(
        is_over.then(|| reason.to_owned()),
        "an edge gateway has not reported for the last 30 days in full",
    )
}

/// The stored records of the port that the evidence names.
fn ports<'a>(case: &'a Case<'_>) -> impl Iterator<Item = (&'a Host, &'a Port)> {
    let key = port_of(case.former);
    case.hosts().into_iter().filter_map(move |stored| {
        let port = stored
            .host
            .open_ports
            .iter()
            .find(|port| Some(port.key()) == key)?;
        Some((&stored.host, port))
    })
}

fn closed_port(case: &Case<'_>) -> Option<String> {
    let (_, port) = ports(case).max_by_key(|(_, port)| port.open_ms.max(port.closed_ms))?;
    is_closed(case, port.open_ms, port.closed_ms).then(|| {
        let day = date(port.closed_ms);
        let transport = port.transport.as_str();
        format!(
            "The scan of {day} found {transport}/{} closed or blocked.",
            port.number
        )
    })
}

/// Where the first result is no longer stored, the scan must be later than the finding.
fn is_closed(case: &Case<'_>, found_ms: u64, closed_ms: u64) -> bool {
    closed_ms
        > if found_ms == 0 {
            case.former.since_ms
        } else {
            found_ms
        }
}

fn is_forwarded(case: &Case<'_>) -> bool {
    let mut forwarded = case
        .hosts()
        .into_iter()
        .flat_map(|stored| &stored.forwarded);
    forwarded.any(|address| Some(*address) == case.destination())
}

/// Whether the rule still sees the connection.
fn is_listed(case: &Case<'_>, row: &Row) -> bool {
    let Some(evidence) = case.evidence() else {
        return false;
    };

    let mut direct = row
        .peers
        .iter()
        .filter(|peer| peer.conversation.is_none() && peer.protocol == evidence.transport);
    direct.any(|peer| {
        peer.name.parse().ok() == case.destination() && is_recent(case.input, peer.last_seen_ms)
    })
}

fn latest_peer<'a>(case: &'a Case<'_>) -> Option<&'a Peer> {
    let peers = case
        .hosts()
        .into_iter()
        .flat_map(|stored| &stored.host.peers);
    let named = peers.filter(|peer| Some(peer.address) == case.destination());
    named.max_by_key(|peer| peer.last_seen_ms)
}

/// The reason, if the tool that saw the connection has since watched one of these hosts.
fn no_connection(case: &Case<'_>, watched: &[&StoredHost]) -> Option<String> {
    let peer = latest_peer(case);
    let seen_ms = peer.map_or(case.former.since_ms, |peer| peer.last_seen_ms);
    let displaced = case
        .hosts()
        .into_iter()
        .map(|stored| stored.host.displaced_peer_ms);
    let since_ms = displaced.fold(seen_ms, u64::max);
    let seen_by = peer.and_then(|peer| peer.source);
    let sources = Source::OF_CONNECTIONS.into_iter();
    sources
        .filter(|source| seen_by.is_none_or(|own| own == *source))
        .find_map(|source| {
            let periods = watched
                .iter()
                .map(|stored| connection_period(stored, source));
            watched_without(periods, source, since_ms)
        })
}

/// When a tool has seen all connections of a host. Zeek's notices do not show those.
fn connection_period(stored: &StoredHost, source: Source) -> Option<(u64, u64)> {
    if source == Source::Zeek {
        return stored.host.logged_ms;
    }
    stored.host.watched.0.get(&source).copied()
}

/// The latest time at which the alert may have occurred.
fn last_alert_ms(case: &Case<'_>, kind: AlertKind) -> u64 {
    let times = case.hosts().into_iter().map(|stored| {
        let mut alerts = stored.host.alerts.iter();
        let same = alerts.find(|alert| alert.is(kind) && alert.id == case.subject);
        same.map_or(stored.host.displaced_alert_ms, |alert| alert.last_seen_ms)
    });
    times.fold(case.former.since_ms, u64::max)
}

/// The reason, if 30 days of one of the periods are after `since_ms`.
fn watched_without(
    periods: impl Iterator<Item = Option<(u64, u64)>>,
    source: Source,
    since_ms: u64,
) -> Option<String> {
    let mut later = periods
        .flatten()
        .map(|(start_ms, end_ms)| (start_ms.max(since_ms), end_ms));
    let (start_ms, end_ms) =
        later.find(|(start_ms, end_ms)| end_ms.saturating_sub(*start_ms) >= UNUSED_MS)?;
    let name = source.as_str();
    let start = date(start_ms);
    let end = date(end_ms);
    Some(format!(
        "The imports of `{name}` cover it from {start} to {end}, and none has this."
    ))
}

const NO_SCAN: &str = "no later scan of it has found the port closed";
const NOT_WATCHED: &str = "the stored imports do not cover 30 days of it without this";
