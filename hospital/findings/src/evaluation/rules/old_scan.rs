//! The devices of a segment of which no scan was imported for its period.

use std::collections::HashMap;

use common::time::date;
use segments::Rules;

use super::evidence::detection;
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    // Only devices count: the segment's router answers also a scan that its firewall stops.
    let members = Member::all(input);
    let mut scans = HashMap::<&str, u64>::new();
    for member in &members {
        if let Some(stored) = input.hosts.by_address.get(&member.address) {
            let latest_ms = scans.entry(member.rules.name.as_str()).or_default();
            *latest_ms = stored.host.scanned_ms().max(*latest_ms);
        }
    }

    let due = members.iter().filter(|it| !it.row.is_excluded_from_scans());
    let overdue = due.filter_map(|&Member { row, rules, .. }| {
        let name = &rules.name;
        let scanned_ms = scans.get(name.as_str()).copied().unwrap_or(0);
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

/// When a scan last reached any host of a segment, or 0.
pub(in crate::evaluation) fn scanned_ms(input: &Input<'_>, rules: &Rules) -> u64 {
    let hosts = input.hosts.within(&rules.networks);
    let scans = hosts.map(|(_, stored)| stored.host.scanned_ms());
    scans.max().unwrap_or(0)
}

pub(in crate::evaluation) fn is_current(input: &Input<'_>, rules: &Rules, scanned_ms: u64) -> bool {
    scanned_ms != 0 && input.now_ms.saturating_sub(scanned_ms) <= rules.document.value.scan_every_ms
}

const TITLE: &str = "a segment's scan is overdue";
const REMEDY: &str = "Scan its devices, without those of `ward discovery exclusions`, and send the \
    report with `ward discovery import`. `ward segment edit --scan-every` sets the period.";
