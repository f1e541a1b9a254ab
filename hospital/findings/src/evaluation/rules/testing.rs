//! Rows for the tests of rules. Times are days since 1970, and today is day 100.

use collector_api::alert::AlertKind;
pub(super) use collector_api::v1;
pub(super) use inventory::{Peer, Row, Snapshot, State};

use common::time::DAY_MS;

pub(super) use crate::evaluation::detection::Controls;
use crate::evaluation::detection::Input;
pub(super) use crate::evaluation::rule::Rule;
pub(super) use crate::evaluation::testing::{device, direct};

pub(super) const TODAY: u64 = 100;

pub(super) fn day(number: u64) -> u64 {
    number * DAY_MS
}

/// Each detection as `row subject severity: title: why`.
pub(super) fn detect_in(rule: Rule, snapshot: &Snapshot) -> Vec<String> {
    detect_with(rule, snapshot, &Controls::default())
}

/// Without advisories, decisions, hosts or sessions.
pub(super) fn input<'a>(snapshot: &'a Snapshot, controls: &'a Controls) -> Input<'a> {
    Input {
        snapshot,
        catalog: Box::leak(Box::default()),
        identities: Box::leak(Box::default()),
        decisions: Box::leak(Box::default()),
        refused: &[],
        is_refused_current: true,
        disks: Box::leak(Box::default()),
        hosts: Box::leak(Box::default()),
        sessions: Box::leak(Box::default()),
        controls,
        now_ms: day(TODAY),
    }
}

pub(super) fn detect_with(rule: Rule, snapshot: &Snapshot, controls: &Controls) -> Vec<String> {
    let input = input(snapshot, controls);
    let lines = super::detect(rule, &input).into_iter().map(|found| {
        assert!(found.remedy.ends_with('.'), "{}", found.remedy);
        let id = &found.row.id;
        let severity = found.severity.as_str();
        format!(
            "{id} {} {severity}: {}: {}",
            found.subject, found.title, found.why
        )
    });
    lines.collect()
}

#[track_caller]
pub(super) fn check(rule: Rule, rows: impl Into<Vec<Row>>, expected: &[&str]) {
    let mut snapshot = Snapshot {
        rows: rows.into(),
        ..Snapshot::default()
    };
    assert_eq!(detect_in(rule, &snapshot), expected);
    for row in &mut snapshot.rows {
        row.state = State::Retired;
    }
    assert_eq!(detect_in(rule, &snapshot), [""; 0], "on retired devices");
}

/// `ct-1`, which talks to `pacs` without TLS until today, unless that is changed.
pub(in crate::evaluation) fn talking(change: impl FnOnce(&mut v1::Conversation)) -> Row {
    let mut conversation = v1::Conversation {
        id: Some(v1::ConversationId::default()),
        last_seen_ms: day(TODAY),
        device_tls: "none".to_owned(),
        server_tls: "none".to_owned(),
        server: "10.8.0.1:104".to_owned(),
        ..v1::Conversation::default()
    };
    change(&mut conversation);
    let mut row = device("ct-1", |_| {});
    row.peers.push(Peer {
        name: "pacs".to_owned(),
        protocol: conversation.id.clone().unwrap().protocol,
        last_seen_ms: conversation.last_seen_ms,
        conversation: Some(conversation),
        ..Peer::default()
    });
    row
}

/// `ct-1`, of whose address other tools have reported this.
pub(super) fn imported(report: impl FnOnce(&mut v1::Host)) -> Row {
    let mut row = device("ct-1", |_| {});
    row.hosts.push(v1::Host::default());
    report(&mut row.hosts[0]);
    row
}

/// The same with one alert of this kind, and one of another.
pub(super) fn alerted(kind: AlertKind, id: &str, change: impl FnOnce(&mut v1::HostAlert)) -> Row {
    let mut alert = v1::HostAlert {
        kind: kind.to_string(),
        id: id.to_owned(),
        severity: "high".to_owned(),
        ..v1::HostAlert::default()
    };
    change(&mut alert);
    imported(|host| host.alerts = vec![v1::HostAlert::default(), alert])
}

pub(super) fn scanned(number: u32, service: &str, used_day: u64) -> v1::ScannedPort {
    v1::ScannedPort {
        transport: "tcp".to_owned(),
        number,
        service: service.to_owned(),
        used_ms: day(used_day),
    }
}
