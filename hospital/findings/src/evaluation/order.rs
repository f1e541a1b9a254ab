//! The order of findings, and of their devices.

use std::cmp::Reverse;
use std::collections::HashMap;

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use inventory::criticality_rank;

use super::rating::Scores;
use super::rule::Rule;
use crate::severity::Severity;

/// A finding, and the rank of its most critical device.
pub(super) type Ranked = (Finding, u64);

/// Orders by state, and questions after the others. Advisories are ordered by known exploitation,
/// EPSS, CVSS and criticality. Other findings have only a severity: each stands before the first
/// advisory from which on none is more severe or likely to be exploited.
pub(super) fn worst_first(findings: Vec<Ranked>) -> Vec<Finding> {
    let group = |it: &Finding| (state_rank(it.state()), Rule::is_question(it));
    let tie = |rank, it: &Finding| (rank, Reverse(it.open_devices), it.number);
    let mut advisories = Vec::new();
    let mut all = Vec::new();
    for (finding, rank) in findings {
        let scores = Scores::of_finding(&finding);
        if finding.advisory.is_some() {
            advisories.push((scores, tie(rank, &finding), finding));
        } else {
            let level = Reverse(level(&finding, scores));
            all.push(((group(&finding), level, None, tie(rank, &finding)), finding));
        }
    }
    advisories.sort_by(|one, other| one.0.worst_first(&other.0).then(one.1.cmp(&other.1)));
    // From the last advisory to the first: the highest level so far in its group.
    let mut highest = HashMap::new();
    for (at, (scores, tie, finding)) in advisories.into_iter().enumerate().rev() {
        let highest = highest.entry(group(&finding)).or_default();
        *highest = level(&finding, scores).max(*highest);
        all.push(((group(&finding), Reverse(*highest), Some(at), tie), finding));
    }
    all.sort_by_key(|(key, _)| *key);
    all.into_iter().map(|(_, finding)| finding).collect()
}

/// Orders by state and criticality, and otherwise not at all.
pub(super) fn occurrence_key(occurrence: &Occurrence) -> (usize, u64) {
    (
        state_rank(occurrence.state()),
        criticality_rank(&occurrence.criticality),
    )
}

/// A state of a newer version is the last.
fn state_rank(state: Option<FindingState>) -> usize {
    state.map_or(usize::MAX, |it| it as usize)
}

fn level(finding: &Finding, scores: Scores) -> u8 {
    if scores.known_exploited || scores.epss >= Some(EPSS_LIKELY) {
        u8::MAX
    } else if finding.exploited_family.is_some() {
        // Which of these vulnerabilities the release has is not known.
        u8::MAX - 1
    } else {
        Severity::named(&finding.severity) as u8
    }
}

/// An advisory with this score stands before every finding of another rule.
const EPSS_LIKELY: f64 = 0.1;
