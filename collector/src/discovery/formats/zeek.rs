//! The entries of Zeek's conn.log and notice.log. Those of its other logs are named and refused.

use std::net::{IpAddr, SocketAddr};

use collector_api::fact::unicast_mac;
use findings::host::{Port, Sighting, Source, Transport};

use super::sink::{Format, Row, Sink};
use super::values::{Fields, both_ends, end_of, optional_address};
use super::zeek_alerts;
use crate::discovery::account::Omission;

/// Whether a JSON object is from any log of Zeek.
pub(super) fn is_entry(field: Fields<'_>) -> bool {
    let has = |name| field(name).is_some();
    has("id.orig_h") || (has("ts") && (has("note") || has("_path") || other_log(field).is_some()))
}

pub(super) fn read(field: Fields<'_>, sink: &mut Sink<'_>) {
    sink.recognise(Format::Zeek);
    let row = read_entry(field, sink);
    sink.push(row);
}

fn read_entry(field: Fields<'_>, sink: &mut Sink<'_>) -> Row {
    let note = field("note");
    if note.is_none() && field("conn_state").is_none() {
        if let Some(name) = other_log(field) {
            return Err(Omission::OtherLog(name));
        }
        if field("proto").is_none() || field("_path").is_some_and(|path| !path.starts_with("conn"))
        {
            return Err(Omission::Refused(
                "it is from another log of Zeek, or lacks `proto`: import conn.log or notice.log",
            ));
        }
    }
    let time_ms = sink.time_ms(
        &field("ts")
            .or_else(|| field("@timestamp"))
            .unwrap_or_default(),
    )?;
    match note {
        Some(note) => read_notice(field, &note, time_ms),
        None => read_connection(field, time_ms).ok_or(Omission::Refused(
            "it lacks a valid address, port or protocol",
        )),
    }
}

fn other_log(field: Fields<'_>) -> Option<&'static str> {
    let path = field("_path");
    let found = OTHER_LOGS.iter().find(|(name, columns)| match &path {
        Some(path) => path == name,
        None => columns.iter().any(|column| field(column).is_some()),
    });
    found.map(|(name, _)| *name)
}

/// A notice about the sensor itself has no address.
fn read_notice(field: Fields<'_>, note: &str, time_ms: u64) -> Row {
    let address = |name| optional_address(field(name));
    let ends = [
        address("id.orig_h")?.or(address("src")?),
        address("id.resp_h")?.or(address("dst")?),
    ];
    let alert =
        zeek_alerts::notice(note).ok_or(Omission::Refused("`note` is no type of notice"))?;
    Ok(both_ends(Source::Zeek, &alert, ends, time_ms))
}

/// The responder counts as seen if it has accepted a TCP connection or answered a service without
/// encryption.
fn read_connection(field: Fields<'_>, start_ms: u64) -> Option<Vec<Sighting>> {
    let address = |name| field(name)?.parse::<IpAddr>().ok();
    let mac = |name| unicast_mac(&field(name)?);
    let duration_ms = field("duration").and_then(|it| seconds_to_ms(&it));
    let time_ms = start_ms.saturating_add(duration_ms.unwrap_or(0));
    let mut originator = address("id.orig_h")?;
    let mut responder = SocketAddr::new(address("id.resp_h")?, field("id.resp_p")?.parse().ok()?);
    let mut macs = [mac("orig_l2_addr"), mac("resp_l2_addr")];
    // Of a connection that is older than the sensor, Zeek may have seen the server first.
    if field("conn_state").as_deref() == Some("OTH")
        && let Some(port @ 1..32768) = field("id.orig_p").and_then(|it| it.parse::<u16>().ok())
        && responder.port() >= 32768
    {
        (originator, responder) = (responder.ip(), SocketAddr::new(originator, port));
        macs.reverse();
    }
    let [client_mac, server_mac] = macs;
    let protocol = field("proto")?.to_ascii_lowercase();
    let transport = Transport::parse(&protocol);
    if transport.is_none() && !["icmp", "icmp6", "unknown_transport"].contains(&&*protocol) {
        return None;
    }
    let is_answered = field("conn_state").is_some_and(|state| ESTABLISHED.contains(&&*state));
    let is_accepted = is_answered && transport == Some(Transport::Tcp);
    // A scan makes connections too, and sends nothing on them.
    let is_zero = |name| field(name).as_deref() == Some("0");
    let has_data = !(is_zero("orig_bytes") && is_zero("resp_bytes"));
    let services = match field("service").filter(|it| it != "-") {
        // Zeek does not recognise Telnet.
        None if is_accepted && has_data && responder.port() == 23 => Some("telnet".to_owned()),
        services => services.filter(|_| is_answered),
    };
    let alert = services.and_then(|it| zeek_alerts::clear_text(&it));
    let alerts = |peer, is_source| {
        alert
            .iter()
            .map(move |it| end_of(it, Some(peer), is_source))
    };
    // UDP often needs no answer. A connection may last beyond the time at which it was answered.
    let is_unanswered = protocol == "tcp" && field("conn_state").as_deref() == Some("S0");
    let end = |address| Sighting {
        answered_ms: if is_answered { start_ms } else { 0 },
        unanswered_ms: if is_unanswered { start_ms } else { 0 },
        sees_both_directions: true,
        ..Sighting::new(Source::Zeek, address, time_ms)
    };
    let from = Sighting {
        mac: client_mac,
        peer: transport.map(|transport| (transport, responder)),
        alerts: alerts(responder.ip(), true).collect(),
        is_logged: true,
        ..end(originator)
    };
    let is_seen = is_accepted || alert.is_some();
    let to = transport.map(|transport| Sighting {
        client: Some((transport, SocketAddr::new(originator, responder.port()))),
        is_only_target: !is_seen,
        mac: server_mac.filter(|_| is_seen),
        open_ports: Vec::from_iter(is_accepted.then(|| Port::new(transport, responder.port()))),
        alerts: alerts(originator, false).collect(),
        has_data,
        data_ms: if has_payload(field, transport) {
            time_ms
        } else {
            0
        },
        is_logged: is_seen,
        ..end(responder.ip())
    });
    Some([from].into_iter().chain(to).collect())
}

/// Zeek counts TCP's bytes by sequence numbers, so a reset alone may seem to have some.
fn has_payload(field: Fields<'_>, transport: Transport) -> bool {
    let state = field("conn_state").unwrap_or_default();
    let counts = ["orig_bytes", "resp_bytes"].map(|name| field(name)?.parse::<u64>().ok());

    // It logs no counts for a single datagram.
    if counts == [None, None] {
        return transport == Transport::Udp || ESTABLISHED.contains(&&*state);
    }

    let is_refused = transport == Transport::Tcp && state == "REJ";
    !is_refused && counts.into_iter().flatten().any(|bytes| bytes > 0)
}

fn seconds_to_ms(text: &str) -> Option<u64> {
    let seconds = std::time::Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
    seconds.as_millis().try_into().ok()
}

/// Common logs, each with columns that the later ones lack.
const OTHER_LOGS: [(&str, &[&str]); 21] = [
    ("dns", &["trans_id", "query"]),
    ("smtp", &["helo", "mailfrom"]),
    ("sip", &["call_id"]),
    ("http", &["trans_depth", "method", "uri"]),
    ("ssh", &["auth_attempts", "auth_success"]),
    ("kerberos", &["request_type"]),
    ("ssl", &["established", "server_name", "cipher"]),
    ("ftp", &["reply_code"]),
    ("files", &["seen_bytes", "fuid"]),
    ("x509", &["certificate.serial"]),
    ("dhcp", &["msg_types", "assigned_addr"]),
    ("ntp", &["stratum"]),
    ("snmp", &["get_requests"]),
    ("syslog", &["facility"]),
    ("rdp", &["security_protocol"]),
    ("dpd", &["failure_reason"]),
    ("weird", &["notice"]),
    ("software", &["software_type"]),
    ("known_services", &["port_num"]),
    ("capture_loss", &["percent_lost"]),
    ("stats", &["pkts_proc"]),
];

/// The values of `conn_state` for a connection that was established.
pub(super) const ESTABLISHED: [&str; 6] = ["S1", "SF", "S2", "S3", "RSTO", "RSTR"];
