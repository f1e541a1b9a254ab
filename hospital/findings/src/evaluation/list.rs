//! Answers ListFindings from the register.

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, ListFindingsRequest, Occurrence};
use inventory::MOST_CRITICAL;

use super::order::{self, Ranked};
use super::rating;
use super::register::{Entry, Register};

/// The findings that a request selects, the worst first.
pub fn list(register: &Register, request: &ListFindingsRequest) -> Vec<Finding> {
    let entries = register.entries.values().filter(|entry| {
        [0, entry.finding.number].contains(&request.number)
            && (request.rules.is_empty() || request.rules.contains(&entry.finding.rule))
    });
    order::worst_first(
        entries
            .filter_map(|entry| summarise(entry, request))
            .collect(),
    )
}

/// The finding as it is on the selected devices; `None` without any.
fn summarise(entry: &Entry, request: &ListFindingsRequest) -> Option<Ranked> {
    let mut occurrences: Vec<_> = match &*request.device_id {
        "" => entry.occurrences.values().collect(),
        id => entry.occurrences.get(id).into_iter().collect(),
    };
    occurrences.retain(|it| request.states.is_empty() || request.states.contains(&it.state));
    occurrences.sort_by_key(|it| order::occurrence_key(it));
    let first: &Occurrence = occurrences.first()?;
    let in_state = |state| occurrences.iter().filter(move |it| it.is(state));
    let like_first = || occurrences.iter().filter(|it| it.state == first.state);
    let ends =
        in_state(FindingState::Accepted).filter_map(|it| Some(it.decision.as_ref()?.until_ms));
    let most_critical = in_state(FindingState::Open).filter(|it| it.criticality == MOST_CRITICAL);
    let mut finding = Finding {
        state: first.state.clone(),
        why: first.why.clone(),
        open_devices: in_state(FindingState::Open).count() as u64,
        accepted_devices: in_state(FindingState::Accepted).count() as u64,
        open_life_support_devices: most_critical.count() as u64,
        since_ms: like_first().map(|it| it.since_ms).min().unwrap_or(0),
        opened_ms: in_state(FindingState::Open)
            .map(|it| it.changed_ms)
            .max()
            .unwrap_or(0),
        accepted_until_ms: ends.min().unwrap_or(0),
        ..entry.finding.clone()
    };
    if like_first().all(|occurrence| !occurrence.missing_evidence.is_empty()) {
        finding.why += " (no recent evidence)";
    }
    if request.with_occurrences {
        finding.occurrences = occurrences.iter().copied().cloned().collect();
    }
    // Whoever reads the devices needs the vulnerabilities of all of them.
    if !first.is(FindingState::Resolved) {
        let rated = occurrences.iter().copied();
        let is_rated = |it: &&Occurrence| request.with_occurrences || it.state == first.state;
        rating::rate_for(&mut finding, rated.filter(is_rated));
    }
    Some((finding, order::occurrence_key(first).1))
}
