//! The Common Event Format: seven fields of a header, then pairs of key and value.
//!
//! A detail such as `known_exploited` has the key `wardKnownExploited`.

use super::budget::Budget;
use super::summary::{Summary, plain};
use crate::siem::record::{Record, Severity};

pub(super) fn render(record: &Record, summary: &Summary, budget: &Budget) -> String {
    let severity = match record.severity() {
        _ if record.is_unrated() => "Unknown",
        Severity::Informational => "1",
        Severity::Low => "3",
        Severity::Medium => "5",
        Severity::High => "8",
        Severity::Critical => "10",
    };
    let code = header(&budget.text(&summary.code));
    let version = common::version::VERSION;
    let stream = record.stream;
    let number = record.number;
    // The standard demands a name without the particulars that other fields have.
    let mut line = format!(
        "CEF:0|Ward|Ward|{version}|{code}|{}|{severity}|cs1Label=stream cs1={stream} \
         cn1Label=number cn1={number} cs2Label=uid cs2={} rt={}",
        code.replace('_', " "),
        record.uid(),
        record.time_ms,
    );
    let mut add = |key: &str, text: &str| {
        if !text.is_empty() {
            line += &format!(" {key}={}", value(&budget.text(text)));
        }
    };
    add("deviceExternalId", &summary.reporter);
    add("shost", &summary.device_id);
    if let Some(source) = summary.source {
        let key = if source.is_ipv4() { "src" } else { "c6a2" };
        add(key, &source.to_string());
    }
    add("smac", &summary.source_mac);
    if let Some(port) = summary.source_port {
        add("spt", &port.to_string());
    }
    if let Some(call) = &summary.call {
        add("suser", &call.principal);
        add("act", &summary.code);
        add("outcome", &call.outcome);
        add("wardResource", &call.resource);
    }
    for (name, detail) in budget.details(&summary.details) {
        add(&key(name), &plain(detail));
    }
    add("msg", &summary.message);
    if budget.is_truncated() {
        add("wardTruncated", "true");
    }
    line
}

/// A `=` is permitted here, but some parsers would take it for the first pair.
fn header(text: &str) -> String {
    let text = text.replace('\\', r"\\").replace('|', r"\|");
    text.replace(['\t', '\n', '\r', '='], " ")
}

fn value(text: &str) -> String {
    let text = text.replace('\\', r"\\").replace('=', r"\=");
    let text = text.replace('\n', r"\n").replace('\r', r"\r");
    text.replace('\t', " ")
}

fn key(name: &str) -> String {
    let mut key = "ward".to_owned();
    for part in name.split('_') {
        let mut letters = part.chars();
        key.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        key.extend(letters);
    }
    key
}
