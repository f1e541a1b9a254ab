//! Counts findings and the devices that have them.

use std::collections::HashSet;

use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::v1::{Finding, FindingTotals, Occurrence};

use super::detection::Input;
use super::rating::worst_on;
use super::register::Register;
use super::rule::Rule;
use super::{product, sources, support};
use crate::severity::{Rating, Severity};

/// The totals of the register after an evaluation of `input`.
pub fn count(register: &Register, input: &Input<'_>) -> FindingTotals {
    let devices = |is_counted: &dyn Fn(&Finding, &Occurrence) -> bool| -> HashSet<&str> {
        let entries = register.entries.values();
        let all = entries.flat_map(|entry| entry.occurrences.values().map(move |it| (entry, it)));
        let all = all.filter(|(entry, it)| it.enrolled_ms != 0 && is_counted(&entry.finding, it));
        all.map(|(_, it)| &*it.device_id).collect()
    };
    let open = |is_counted: fn(Rating) -> bool| {
        devices(&|finding, on| on.is(FindingState::Open) && is_counted(worst_on(finding, on)))
    };
    let affected = devices(&|finding, on| {
        finding.rule == ADVISORY && (on.is(FindingState::Open) || on.is(FindingState::Accepted))
    });
    let undecided = devices(&|finding, on| {
        let may_be_affected = [QUESTION, Rule::UnnamedModel.as_str()].contains(&&*finding.rule);
        may_be_affected && on.is(FindingState::Open)
    });
    let urgent = open(|it| it >= Rating::Of(Severity::High));
    let unrated = open(|it| it == Rating::Of(Severity::Unrated));
    let mut totals = FindingTotals {
        time_ms: input.now_ms,
        devices: input.devices().count() as u64,
        unmatched_devices: input
            .devices()
            .filter(|row| !product::is_named(row))
            .count() as u64,
        open_devices: open(|it| it != Rating::Undecided).len() as u64,
        urgent_devices: urgent.len() as u64,
        unrated_devices: unrated.difference(&urgent).count() as u64,
        exploited_devices: open(|it| it == Rating::Exploited).len() as u64,
        affected_devices: affected.len() as u64,
        question_devices: undecided.difference(&affected).count() as u64,
        accepted_devices: devices(&|_, it| it.is(FindingState::Accepted)).len() as u64,
        advisories: input
            .catalog
            .advisories()
            .iter()
            .filter(|it| !it.withdrawn)
            .count() as u64,
        unknown_system_devices: Some(support::unknown_systems(input).len() as u64),
        unchecked_system_devices: Some(support::unchecked_systems(input) as u64),
        undecided_devices: Some(undecided.len() as u64),
        missing_sources: sources::missing(input),
        stale_sources: sources::stale(input),
        ..FindingTotals::default()
    };
    for entry in register.entries.values() {
        let open = entry
            .occurrences
            .values()
            .filter(|it| it.is(FindingState::Open));
        if let Some(worst) = open.map(|it| worst_on(&entry.finding, it)).max() {
            *totals.open_findings.entry(worst.to_string()).or_default() += 1;
        }
        totals.ending_findings +=
            u64::from(entry.occurrences.values().any(|it| it.reminded_days != 0));
    }
    totals
}
