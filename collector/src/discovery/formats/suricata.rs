//! The alerts in Suricata's eve.json. Only the fields that are named here are read: the others
//! have payloads, URLs and user names.

use collector_api::alert::AlertKind;
use findings::Severity;
use findings::host::{Alert, Source};

use super::sink::{Format, Row, Sink};
use super::values::{Fields, both_ends, cves, optional_address, printable};
use crate::discovery::account::Omission;

pub(super) fn is_event(field: Fields<'_>) -> bool {
    field("event_type").is_some() && (time(field).is_some() || field("alert").is_some())
}

pub(super) fn read(field: Fields<'_>, sink: &mut Sink<'_>) {
    sink.recognise(Format::Suricata);
    let row = read_event(field, sink);
    sink.push(row);
}

fn read_event(field: Fields<'_>, sink: &mut Sink<'_>) -> Row {
    let time_ms = sink.time_ms(&time(field).unwrap_or_default())?;
    // They are absent if the packet could not be decoded.
    let ends = [
        optional_address(field("src_ip"))?,
        optional_address(field("dest_ip"))?,
    ];
    if field("event_type").as_deref() != Some("alert") {
        for address in ends.into_iter().flatten() {
            sink.mark_watched(Source::Suricata, address, time_ms);
        }
        return Err(Omission::Skipped("the event is no alert"));
    }
    let number = |name| field(name)?.parse::<u64>().ok();
    let text = |name| field(name).unwrap_or_default();
    let id =
        number("alert.signature_id").ok_or(Omission::Refused("the alert has no signature_id"))?;
    let id = format!("{}:{id}", number("alert.gid").unwrap_or(1));
    let rating = text("alert.metadata.signature_severity").to_ascii_lowercase();
    let severity = match number("alert.severity") {
        Some(1) if rating.contains("critical") => Severity::Critical,
        Some(1) => Severity::High,
        Some(2) | None => Severity::Medium,
        Some(_) => Severity::Low,
    };
    let signature = text("alert.signature");
    let alert = Alert {
        title: printable(&signature),
        cves: cves(&format!("{} {signature}", text("alert.metadata.cve"))),
        ..Alert::new(AlertKind::Signature, &id, severity)
    };
    Ok(both_ends(Source::Suricata, &alert, ends, time_ms))
}

fn time(field: Fields<'_>) -> Option<String> {
    field("timestamp").or_else(|| field("@timestamp"))
}
