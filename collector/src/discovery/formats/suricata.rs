//! The alerts in Suricata's eve.json. Only the fields that are declared here are read: the others
//! have payloads, URLs and user names.

use std::net::IpAddr;

use collector_api::alert;
use serde::Deserialize;

use super::values::{Found, Problems, both_ends, cves, iso_time_ms, printable};
use crate::model::{Alert, Sighting, Source};

#[derive(Deserialize)]
struct Kind {
    event_type: String,
}

#[derive(Deserialize)]
struct Event {
    timestamp: String,
    /// Absent if the packet could not be decoded.
    src_ip: Option<IpAddr>,
    dest_ip: Option<IpAddr>,
    alert: Signature,
}

/// What the author of a rule has written.
#[derive(Deserialize)]
struct Signature {
    gid: Option<u32>,
    signature_id: u64,
    #[serde(default)]
    signature: String,
    /// 1 is the highest.
    severity: Option<u8>,
    #[serde(default)]
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    cve: Vec<String>,
    signature_severity: Vec<String>,
}

pub(super) fn read(content: &[u8], found: Found<'_>, problems: &mut Problems) {
    for (line, number) in content.split(|byte| *byte == b'\n').zip(1_u64..) {
        if line.len() > LINE_BYTES_MAX {
            problems.unreadable(format!("line {number} has more than 1 MiB"));
            continue;
        }
        match serde_json::from_slice::<Kind>(line) {
            Ok(kind) if kind.event_type != "alert" => {}
            Ok(_) => match sightings(line) {
                Some(sightings) => found(sightings),
                None => problems.unreadable(format!(
                    "the alert in line {number} has no valid time, addresses and signature"
                )),
            },
            Err(_) if line.trim_ascii().is_empty() => {}
            Err(_) => problems.unreadable(format!("line {number} is incomplete or no event")),
        }
    }
}

fn sightings(line: &[u8]) -> Option<Vec<Sighting>> {
    let event: Event = serde_json::from_slice(line).ok()?;
    let rule = &event.alert;
    let id = format!("{}:{}", rule.gid.unwrap_or(1), rule.signature_id);
    let alert = Alert {
        title: printable(&rule.signature),
        cves: cves(&format!(
            "{} {}",
            rule.metadata.cve.join(" "),
            rule.signature
        )),
        ..Alert::new(alert::SIGNATURE, &id, severity(rule))
    };
    let (ends, time_ms) = (
        [event.src_ip, event.dest_ip],
        iso_time_ms(&event.timestamp)?,
    );
    Some(both_ends(Source::Suricata, &alert, ends, time_ms))
}

fn severity(rule: &Signature) -> &'static str {
    let mut ratings = rule.metadata.signature_severity.iter();
    match rule.severity {
        Some(1) if ratings.any(|it| it.eq_ignore_ascii_case("critical")) => "critical",
        Some(1) => "high",
        Some(2) | None => "medium",
        Some(_) => "low",
    }
}

/// An alert with its packet, payload and HTTP bodies.
const LINE_BYTES_MAX: usize = 1 << 20;
