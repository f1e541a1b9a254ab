//! The figures of one pair, and medians over rounds as a table.

use std::fmt::Write as _;

use super::counts::Counts;
use crate::statistics::median;

/// The figures of one pair in one round.
#[derive(Clone, Copy, Default)]
pub struct Figures {
    /// One stream, Gbit/s.
    pub bulk_gbit: f64,
    /// CPU seconds of both halves for a GB of it.
    pub cpu_seconds_per_gb: f64,
    /// One request at a time, microseconds.
    pub latency_p50_us: f64,
    /// One request at a time, microseconds.
    pub latency_p99_us: f64,
    /// Over 64 persistent connections.
    pub requests_per_second: f64,
    /// Connect, request, answer, close.
    pub flows_per_second: f64,
    /// CPU of both halves for each of those, microseconds.
    pub cpu_per_flow_us: f64,
    /// Memory of both halves for each idle flow, KiB.
    pub idle_flow_kib: f64,
    /// Many devices connect at once: how many are served within a minute.
    pub storm_served: f64,
    /// Seconds until the last of them is.
    pub storm_seconds: f64,
    /// Messages and answers a second of python-hl7, on one connection.
    pub hl7_per_second: f64,
    /// Images a second of DCMTK's storescu, in one association.
    pub images_per_second: f64,
    /// What both halves do for an HL7 message and its answer.
    pub message: Option<Counts>,
    /// What both halves do for a MiB.
    pub mebibyte: Option<Counts>,
}

type Row = (&'static str, fn(&Figures) -> f64);

const ROWS: [Row; 16] = [
    ("bulk, one stream, Gbit/s", |f| f.bulk_gbit),
    ("CPU-seconds per GB, both halves", |f| f.cpu_seconds_per_gb),
    ("request latency p50, us", |f| f.latency_p50_us),
    ("request latency p99, us", |f| f.latency_p99_us),
    ("requests/s, 64 kept connections", |f| f.requests_per_second),
    ("new flows/s", |f| f.flows_per_second),
    ("CPU per new flow, us", |f| f.cpu_per_flow_us),
    ("memory per idle flow, KiB", |f| f.idle_flow_kib),
    ("storm of devices: served in a minute", |f| f.storm_served),
    ("storm of devices: s until the last is", |f| f.storm_seconds),
    ("python-hl7, messages/s", |f| f.hl7_per_second),
    ("storescu, images/s", |f| f.images_per_second),
    ("system calls per HL7 message", |f| calls(f.message)),
    ("allocations per HL7 message", |f| allocations(f.message)),
    ("system calls per MiB", |f| calls(f.mebibyte)),
    ("allocations per MiB", |f| allocations(f.mebibyte)),
];

fn calls(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.calls)
}

fn allocations(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.allocations)
}

/// A table in Markdown: medians over each pair's rounds.
pub fn markdown(columns: &[(&str, Vec<Figures>)]) -> String {
    let mut text = String::from("| |");
    for (name, _) in columns {
        write!(text, " {name} |").expect("a string grows");
    }
    text.push_str("\n|---|");
    text.push_str(&"---|".repeat(columns.len()));
    for (label, figure) in ROWS {
        write!(text, "\n| {label} |").expect("a string grows");
        for (_, rounds) in columns {
            let figure = median(rounds.iter().map(figure));
            let figure = match figure.is_nan() {
                true => "–".to_owned(),
                false => format!("{figure:.2}"),
            };
            write!(text, " {figure} |").expect("a string grows");
        }
    }
    text.push('\n');
    text
}
