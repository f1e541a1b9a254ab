//! Zeek's conn.log, as JSON lines or with tabs and a `#fields` line.

use std::net::{IpAddr, SocketAddr};

use serde_json::{Map, Value};

use super::values::{Problems, unicast_mac};
use crate::model::{Sighting, Source, Transport};

pub(super) fn read(content: &[u8], found: &mut dyn FnMut(Sighting), problems: &mut Problems) {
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
                .and_then(|object: Map<_, _>| {
                    read_connection(&|name| object.get(name).map(text), found)
                }),
            false => {
                let cells: Vec<_> = line.split('\t').collect();
                let cell = |name: &str| cells.get(columns.iter().position(|it| it == name)?);
                read_connection(&|name| cell(name).map(|cell| (*cell).to_owned()), found)
            }
        };
        if read.is_none() {
            problems.unreadable(format!("line {} has no time, addresses and port", at + 1));
        }
    }
}

/// Finds the originator, and the responder if it has accepted a TCP connection.
fn read_connection(
    field: &dyn Fn(&str) -> Option<String>,
    found: &mut dyn FnMut(Sighting),
) -> Option<()> {
    let address = |name| field(name)?.parse::<IpAddr>().ok();
    let mac = |name| unicast_mac(&field(name)?);
    let duration_ms = field("duration").and_then(|it| seconds_to_ms(&it));
    let time_ms = time_ms(&field("ts")?)?.saturating_add(duration_ms.unwrap_or(0));
    let responder = SocketAddr::new(address("id.resp_h")?, field("id.resp_p")?.parse().ok()?);
    let transport = Transport::parse(&field("proto")?);
    found(Sighting {
        mac: mac("orig_l2_addr"),
        peer: transport.map(|transport| (transport, responder)),
        ..Sighting::new(Source::Zeek, address("id.orig_h")?, time_ms)
    });
    let is_accepted = field("conn_state").is_some_and(|state| ESTABLISHED.contains(&&*state));
    if is_accepted && transport == Some(Transport::Tcp) {
        found(Sighting {
            mac: mac("resp_l2_addr"),
            open_ports: vec![(Transport::Tcp, responder.port())],
            ..Sighting::new(Source::Zeek, responder.ip(), time_ms)
        });
    }
    Some(())
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Zeek writes seconds since 1970, or ISO 8601 if it is set to.
fn time_ms(text: &str) -> Option<u64> {
    let iso = || {
        text.parse::<jiff::Timestamp>()
            .ok()?
            .as_millisecond()
            .try_into()
            .ok()
    };
    seconds_to_ms(text).or_else(iso)
}

fn seconds_to_ms(text: &str) -> Option<u64> {
    let seconds = std::time::Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
    seconds.as_millis().try_into().ok()
}

/// Parsed, a line takes many times its size.
const LINE_BYTES_MAX: usize = 64 << 10;

/// The values of `conn_state` for a connection that was established.
const ESTABLISHED: [&str; 6] = ["S1", "SF", "S2", "S3", "RSTO", "RSTR"];
