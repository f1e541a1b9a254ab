//! Zeek's conn.log and notice.log, as JSON lines or with tabs and a `#fields` line.

use std::net::{IpAddr, SocketAddr};

use serde_json::{Map, Value};

use super::values::{Found, Problems, both_ends, end_of, iso_time_ms, unicast_mac};
use super::zeek_alerts;
use crate::model::{Port, Sighting, Source, Transport};

/// The value of a field of one line.
type Fields<'a> = &'a dyn Fn(&str) -> Option<String>;

pub(super) fn read(content: &[u8], found: Found<'_>, problems: &mut Problems) {
    let mut columns: Vec<String> = Vec::new();
    for (at, line) in content.split(|byte| *byte == b'\n').enumerate() {
        if line.len() > LINE_BYTES_MAX {
            problems.unreadable(format!("line {} has more than 64 KiB", at + 1));
            continue;
        }
        let line = String::from_utf8_lossy(line.trim_ascii());
        if let Some(names) = line.strip_prefix("#fields\t") {
            columns = names.split('\t').map(str::to_owned).collect();
        }
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let read = match line.starts_with('{') {
            true => serde_json::from_str(&line)
                .ok()
                .and_then(|object: Map<_, _>| read_line(&|name| object.get(name).map(text))),
            false => {
                let cells: Vec<_> = line.split('\t').collect();
                let cell = |name: &str| cells.get(columns.iter().position(|it| it == name)?);
                read_line(&|name| cell(name).map(|cell| (*cell).to_owned()))
            }
        };
        match read {
            Some(sightings) => found(sightings),
            None => problems.unreadable(format!("line {} has no time, addresses and port", at + 1)),
        }
    }
}

fn read_line(field: Fields<'_>) -> Option<Vec<Sighting>> {
    match field("note") {
        Some(note) => read_notice(field, &note),
        None => read_connection(field),
    }
}

/// A notice about the sensor itself has no address.
fn read_notice(field: Fields<'_>, note: &str) -> Option<Vec<Sighting>> {
    let address = |names: [&str; 2]| {
        names
            .iter()
            .find_map(|it| field(it)?.parse::<IpAddr>().ok())
    };
    let ends = [["id.orig_h", "src"], ["id.resp_h", "dst"]].map(address);
    let (alert, time_ms) = (zeek_alerts::notice(note)?, time_ms(&field("ts")?)?);
    Some(both_ends(Source::Zeek, &alert, ends, time_ms))
}

/// Finds the originator, and the responder if it has accepted a TCP connection or answered a
/// service without encryption.
fn read_connection(field: Fields<'_>) -> Option<Vec<Sighting>> {
    let address = |name| field(name)?.parse::<IpAddr>().ok();
    let mac = |name| unicast_mac(&field(name)?);
    let duration_ms = field("duration").and_then(|it| seconds_to_ms(&it));
    let time_ms = time_ms(&field("ts")?)?.saturating_add(duration_ms.unwrap_or(0));
    let originator = address("id.orig_h")?;
    let responder = SocketAddr::new(address("id.resp_h")?, field("id.resp_p")?.parse().ok()?);
    let transport = Transport::parse(&field("proto")?);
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
    let from = Sighting {
        mac: mac("orig_l2_addr"),
        peer: transport.map(|transport| (transport, responder)),
        alerts: alerts(responder.ip(), true).collect(),
        is_logged: true,
        ..Sighting::new(Source::Zeek, originator, time_ms)
    };
    let to = (is_accepted || alert.is_some()).then(|| Sighting {
        mac: mac("resp_l2_addr"),
        open_ports: Vec::from_iter(
            is_accepted.then(|| Port::new(Transport::Tcp, responder.port())),
        ),
        alerts: alerts(originator, false).collect(),
        has_data,
        is_logged: true,
        ..Sighting::new(Source::Zeek, responder.ip(), time_ms)
    });
    Some([from].into_iter().chain(to).collect())
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Zeek writes seconds since 1970, or ISO 8601 if it is set to.
fn time_ms(text: &str) -> Option<u64> {
    seconds_to_ms(text).or_else(|| iso_time_ms(text))
}

fn seconds_to_ms(text: &str) -> Option<u64> {
    let seconds = std::time::Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
    seconds.as_millis().try_into().ok()
}

/// Parsed, a line takes many times its size.
const LINE_BYTES_MAX: usize = 64 << 10;

/// The values of `conn_state` for a connection that was established.
const ESTABLISHED: [&str; 6] = ["S1", "SF", "S2", "S3", "RSTO", "RSTR"];
