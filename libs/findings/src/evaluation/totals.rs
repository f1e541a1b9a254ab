//! Counts findings and the devices that have them.

use std::collections::HashSet;

use collector_api::finding::{ADVISORY, QUESTION, UNRATED, state};
use collector_api::v1::{Finding, FindingTotals, Occurrence};

use super::rating::{self, KEV, UNDECIDED};
use super::register::Register;
use super::rule::{Input, Severity};
use super::{product, sources};

/// Every value of `Finding::worst`, the most urgent first.
pub const WORST: [&str; 7] = [KEV, "critical", "high", UNRATED, "medium", "low", UNDECIDED];

/// The totals of the register after an evaluation of `input`.
pub fn count(register: &Register, input: &Input<'_>) -> FindingTotals {
    let devices = |is_counted: &dyn Fn(&Finding, &Occurrence) -> bool| -> HashSet<&str> {
        let entries = register.entries.values();
        let all = entries.flat_map(|entry| entry.occurrences.values().map(move |it| (entry, it)));
        let all = all.filter(|(entry, it)| it.enrolled_ms != 0 && is_counted(&entry.finding, it));
        all.map(|(_, it)| &*it.device_id).collect()
    };
    let open = |worst: &[&str]| {
        let is_counted = |finding: &Finding, it: &Occurrence| {
            it.state == state::OPEN && worst.contains(&rating::worst_on(finding, it))
        };
        devices(&is_counted)
    };
    let affected = devices(&|finding, it| {
        finding.rule == ADVISORY && [state::OPEN, state::ACCEPTED].contains(&&*it.state)
    });
    let undecided = devices(&|finding, it| finding.rule == QUESTION && it.state == state::OPEN);
    let urgent = [KEV, Severity::Critical.as_str(), Severity::High.as_str()];
    let mut totals = FindingTotals {
        time_ms: input.now_ms,
        devices: input.devices().count() as u64,
        unmatched_devices: input
            .devices()
            .filter(|row| !product::is_named(row))
            .count() as u64,
        open_devices: open(&WORST[..WORST.len() - 1]).len() as u64,
        urgent_devices: open(&urgent).len() as u64,
        unrated_devices: open(&[UNRATED]).difference(&open(&urgent)).count() as u64,
        exploited_devices: open(&[KEV]).len() as u64,
        affected_devices: affected.len() as u64,
        question_devices: undecided.difference(&affected).count() as u64,
        accepted_devices: devices(&|_, it| it.state == state::ACCEPTED).len() as u64,
        advisories: input
            .catalog
            .advisories()
            .iter()
            .filter(|it| !it.withdrawn)
            .count() as u64,
        missing_sources: sources::missing(input),
        stale_sources: sources::stale(input),
        ..FindingTotals::default()
    };
    for entry in register.entries.values() {
        let open = entry
            .occurrences
            .values()
            .filter(|it| it.state == state::OPEN);
        let ratings: HashSet<_> = open
            .map(|it| rating::worst_on(&entry.finding, it))
            .collect();
        if let Some(worst) = WORST.into_iter().find(|it| ratings.contains(it)) {
            *totals.open_findings.entry(worst.to_owned()).or_default() += 1;
        }
        totals.ending_findings +=
            u64::from(entry.occurrences.values().any(|it| it.reminded_days != 0));
    }
    totals
}
