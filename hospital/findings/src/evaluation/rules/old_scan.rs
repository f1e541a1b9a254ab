//! The devices of a segment of which no scan was imported for its period.

use std::collections::HashMap;

use common::time::date;
use segments::Rules;

use super::evidence::detection;
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::host::Source;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut scans = HashMap::new();
    let overdue = Member::all(input)
        .into_iter()
        .filter_map(|Member { row, rules, .. }| {
            let name = &rules.name;
            let scanned_ms = *scans
                .entry(name)
                .or_insert_with(|| scanned_ms(input, rules));
            let why = match scanned_ms {
                _ if is_current(input, rules, scanned_ms) => return None,
                0 => format!("no scan of {name} is stored"),
                _ => format!("the last scan of {name} is of {}", date(scanned_ms)),
            };
            Some(Detection {
                subject: name.clone(),
                ..detection(row, Severity::Medium, (TITLE, REMEDY), why)
            })
        });
    overdue.collect()
}

/// When nmap last found a host of a segment, or 0.
pub(in crate::evaluation) fn scanned_ms(input: &Input<'_>, rules: &Rules) -> u64 {
    let hosts = input.hosts.within(&rules.networks);
    let scans = hosts.filter_map(|(_, stored)| stored.host.watched.0.get(&Source::Nmap));
    scans.map(|(_, end_ms)| *end_ms).max().unwrap_or(0)
}

pub(in crate::evaluation) fn is_current(input: &Input<'_>, rules: &Rules, scanned_ms: u64) -> bool {
    scanned_ms != 0 && input.now_ms.saturating_sub(scanned_ms) <= rules.document.value.scan_every_ms
}

const TITLE: &str = "a segment's scan is overdue";
const REMEDY: &str = "Scan its networks with nmap as far as the vendors permit, and send the XML \
    with `ward discovery import`. `ward segment edit --scan-every` sets the period.";
