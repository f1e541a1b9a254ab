//! The order of findings, and of their devices.

use std::cmp::Reverse;

use collector_api::finding::{QUESTION, state};
use collector_api::v1::{Finding, Occurrence};
use inventory::criticality_rank;

use super::rating::Scores;
use super::rule::Severity;

/// A finding, and the rank of its most critical device.
pub(super) type Ranked = (Finding, u64);

/// Orders by state, and questions after the others. Advisories are ordered by known exploitation,
/// EPSS, CVSS and criticality. Other findings have only a severity: each stands before the first
/// advisory from which on none is more severe or likely to be exploited.
pub(super) fn worst_first(findings: Vec<Ranked>) -> Vec<Finding> {
    let group = |it: &Finding| (state_rank(&it.state), it.rule == QUESTION);
    let scored = findings
        .into_iter()
        .map(|(it, rank)| (Scores::of_finding(&it), rank, it));
    let (mut advisories, others): (Vec<_>, Vec<_>) = scored.partition(|it| it.2.advisory.is_some());
    let tie = |rank, it: &Finding| (rank, Reverse(it.open_devices), it.number);
    advisories.sort_by(|one, other| {
        let by_scores = one.0.worst_first(&other.0);
        by_scores.then_with(|| tie(one.1, &one.2).cmp(&tie(other.1, &other.2)))
    });
    // From the last advisory to the first: the highest level so far in its group.
    let mut highest = std::collections::HashMap::new();
    let advisories = advisories
        .into_iter()
        .enumerate()
        .rev()
        .map(|(at, (scores, _, it))| {
            let highest = highest.entry(group(&it)).or_default();
            *highest = level(&it, scores).max(*highest);
            ((group(&it), Reverse(*highest), Some(at), tie(0, &it)), it)
        });
    let others = others.into_iter().map(|(scores, rank, it)| {
        (
            (
                group(&it),
                Reverse(level(&it, scores)),
                None,
                tie(rank, &it),
            ),
            it,
        )
    });
    let mut all: Vec<_> = advisories.chain(others).collect();
    all.sort_by_key(|(key, _)| *key);
    all.into_iter().map(|(_, finding)| finding).collect()
}

/// Orders by state and criticality, and otherwise not at all.
pub(super) fn device_key(device: &Occurrence) -> (usize, u64) {
    (
        state_rank(&device.state),
        criticality_rank(&device.criticality),
    )
}

fn state_rank(name: &str) -> usize {
    let found = state::ALL.iter().position(|it| *it == name);
    found.unwrap_or(state::ALL.len())
}

fn level(finding: &Finding, scores: Scores) -> u8 {
    if scores.known_exploited || scores.epss >= Some(EPSS_LIKELY) {
        u8::MAX
    } else {
        Severity::named(&finding.severity) as u8
    }
}

/// An advisory with this score stands before every finding of another rule.
const EPSS_LIKELY: f64 = 0.1;
