//! What several rules read of a row, and how they word it.

use collector_api::alert::AlertKind;
use collector_api::v1::{self, Evidence};
use inventory::{Peer, Row};

use crate::evaluation::detection::{Detection, Input};
use crate::limits::UNUSED_MS;
use crate::severity::Severity;

/// What a rule says of one row, before it has a subject of its own and a time.
pub(super) fn detection<'a>(
    row: &'a Row,
    severity: Severity,
    (title, remedy): (&str, &str),
    why: String,
) -> Detection<'a> {
    Detection {
        row,
        subject: String::new(),
        title: title.to_owned(),
        severity,
        why,
        evidence: None,
        remedy: remedy.to_owned(),
        since_ms: 0,
        advisory: None,
        exploited_family: None,
        scanned: None,
    }
}

/// Whether something that last happened at this time is still in use.
pub(in crate::evaluation) fn is_recent(input: &Input<'_>, time_ms: u64) -> bool {
    time_ms != 0 && input.now_ms.saturating_sub(time_ms) < UNUSED_MS
}

/// A row's recent peers. Their order does not change with traffic, so neither does the evidence.
pub(super) fn recent_peers<'a>(input: &Input<'_>, row: &'a Row) -> Vec<&'a Peer> {
    let peers = row.peers.iter();
    let mut peers: Vec<_> = peers
        .filter(|it| is_recent(input, it.last_seen_ms))
        .collect();
    peers.sort_by_key(|it| (it.first_seen_ms, &it.name, &it.protocol));
    peers
}

/// The recent conversations of all devices in service.
pub(super) fn conversations<'a>(
    input: &Input<'a>,
) -> Vec<(&'a Row, &'a Peer, &'a v1::Conversation)> {
    let all = input.devices().flat_map(|row| {
        let peers = recent_peers(input, row).into_iter();
        peers.filter_map(move |peer| Some((row, peer, peer.conversation.as_ref()?)))
    });
    all.collect()
}

/// The devices in service that gateways have reported.
pub(super) fn observed<'a>(
    input: &Input<'a>,
) -> impl Iterator<Item = (&'a Row, &'a v1::ObservedDevice)> + use<'a> {
    input
        .devices()
        .filter_map(|row| Some((row, row.observed.as_ref()?)))
}

/// The hosts that are certainly a device in service.
pub(super) fn hosts<'a>(
    input: &Input<'a>,
) -> impl Iterator<Item = (&'a Row, &'a v1::Host)> + use<'a> {
    input
        .devices()
        .flat_map(|row| row.hosts.iter().map(move |host| (row, host)))
}

/// The alerts of one kind on devices in service, each with its id as the subject.
pub(super) fn of_alerts<'a>(
    input: &Input<'a>,
    (kind, remedy): (AlertKind, &str),
    title_and_why: impl Fn(&v1::HostAlert) -> (String, String),
) -> Vec<Detection<'a>> {
    let alerts = hosts(input).flat_map(|(row, host)| host.alerts.iter().map(move |it| (row, it)));
    let detections = alerts.filter(|(_, it)| it.is(kind)).map(|(row, alert)| {
        let (title, why) = title_and_why(alert);
        Detection {
            subject: alert.id.clone(),
            since_ms: alert.first_seen_ms,
            evidence: (kind == AlertKind::Vulnerability).then(|| open_port(&alert.port)),
            ..detection(row, Severity::named(&alert.severity), (&title, remedy), why)
        }
    });
    detections.collect()
}

/// The first traffic of an alert, such as `Zeek saw it in traffic from 10.7.0.9 (CVE-2019-0708)`.
pub(super) fn traffic(tool: &str, alert: &v1::HostAlert) -> String {
    let peer = match (&*alert.peer, alert.is_source) {
        ("", _) => String::new(),
        (peer, true) => format!(" in traffic to {peer}"),
        (peer, false) => format!(" in traffic from {peer}"),
    };
    let cves = if alert.cves.is_empty() {
        String::new()
    } else {
        format!(" ({})", alert.cves.join(", "))
    };
    format!("{tool} saw it{peer}{cves}")
}

/// Such as `to pacs`, or `from pacs` if the server connects.
pub(in crate::evaluation) fn direction(peer: &Peer) -> String {
    let preposition = if is_reverse(peer) { "from" } else { "to" };
    format!("{preposition} {}", peer.name)
}

/// Whether the server connects to the device.
pub(in crate::evaluation) fn is_reverse(peer: &Peer) -> bool {
    let conversation = peer.conversation.as_ref();
    let id = conversation.and_then(|conversation| conversation.id.as_ref());
    id.is_some_and(|id| id.reverse)
}

/// The evidence of a port as the collector's contract names it, such as `tcp/23`. An empty name
/// stands for the whole host.
pub(super) fn open_port(name: &str) -> Evidence {
    let (transport, number) = name.split_once('/').unwrap_or_default();
    Evidence::of_open_port(transport, number.parse().unwrap_or(0))
}

/// The evidence of a peer past Ward.
pub(in crate::evaluation) fn direct_connection(peer: &Peer) -> Evidence {
    match peer.device_port {
        Some(port) => Evidence::of_client(&peer.protocol, &peer.name, port),
        None => Evidence::of_connection(&peer.protocol, &peer.name),
    }
}

/// The port of a peer past Ward.
pub(super) fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':')?.1.parse().ok()
}
