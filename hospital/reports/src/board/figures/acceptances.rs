//! The decisions of a month, and the acceptances that are in force.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use collector_api::finding::FindingState;
use collector_api::v1::Finding;
use common::confirmed_time::TOLERANCE_MS;
use common::time::DAY_MS;
use findings::{Decision, Outcome};
use inventory::Stored;
use serde::Serialize;

use super::weaknesses::Weakness;
use crate::board::sources::Sources;
use crate::limits::ENDING_DAYS;

#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct DecisionCounts {
    pub(crate) accepted: u64,
    pub(crate) affected: u64,
    pub(crate) not_affected: u64,
    pub(crate) withdrawn: u64,
    /// Those of any outcome that are dated in the future, so that their month is not known.
    pub(crate) month_unknown: u64,
}

/// One acceptance, with the devices that it applies to today.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Acceptance {
    /// Of one that is not in force: only rule, title and advisory.
    #[serde(flatten)]
    pub(crate) weakness: Weakness,
    pub(crate) owner: String,
    pub(crate) reason: String,
    pub(crate) decided_ms: u64,
    pub(crate) until_ms: u64,
    pub(crate) is_in_force: bool,
    /// Whether it is in force and ends within 30 days.
    pub(crate) is_ending: bool,
}

impl DecisionCounts {
    pub(super) fn new(sources: &Sources<'_>) -> Self {
        let mut counts = Self::default();
        for (stored, _) in dated_within(sources, &sources.month.range_ms()) {
            *match stored.value.outcome {
                Outcome::Accepted => &mut counts.accepted,
                Outcome::Affected => &mut counts.affected,
                Outcome::NotAffected | Outcome::AnotherProduct => &mut counts.not_affected,
                Outcome::Withdrawn => &mut counts.withdrawn,
            } += 1;
        }
        let future_ms = sources.findings.now_ms.saturating_add(TOLERANCE_MS);
        let future_ms = future_ms.max(sources.month.range_ms().end);
        counts.month_unknown = dated_within(sources, &(future_ms..u64::MAX)).len() as u64;
        counts
    }
}

impl Acceptance {
    pub(super) fn list(sources: &Sources<'_>) -> Vec<Self> {
        let findings = &sources.findings.findings;
        let now_ms = sources.findings.now_ms;
        let in_force = findings.iter().flat_map(|it| Self::in_force(it, now_ms));
        let mut all: Vec<_> = in_force.collect();
        all.sort_by_key(|it| it.until_ms);
        let occurrences = findings.iter().flat_map(|it| &it.occurrences);
        let accepted = occurrences.filter(|it| it.is(FindingState::Accepted));
        let applied = accepted.filter_map(|it| Some(&*it.decision.as_ref()?.name));
        let applied: BTreeSet<_> = applied.collect();
        for (stored, names) in dated_within(sources, &sources.month.range_ms()) {
            if stored.value.outcome == Outcome::Accepted && names.is_disjoint(&applied) {
                all.push(Self::ended(stored));
            }
        }
        all
    }

    fn in_force(finding: &Finding, now_ms: u64) -> Vec<Self> {
        let mut groups = BTreeMap::new();
        for on in &finding.occurrences {
            if let Some(it) = on
                .decision
                .as_ref()
                .filter(|_| on.is(FindingState::Accepted))
            {
                let key = (it.until_ms, &it.owner, &it.reason);
                groups.entry(key).or_insert((it, Vec::new())).1.push(on);
            }
        }
        let acceptances = groups.into_values().map(|(decision, on)| Self {
            weakness: Weakness::new(finding, &on, now_ms),
            owner: decision.owner.clone(),
            reason: decision.reason.clone(),
            decided_ms: decision.written_ms,
            until_ms: decision.until_ms,
            is_in_force: true,
            is_ending: decision.until_ms / DAY_MS <= now_ms / DAY_MS + ENDING_DAYS,
        });
        acceptances.collect()
    }

    fn ended(stored: &Stored<Decision>) -> Self {
        let decision = &stored.value;
        let is_advisory = decision.rule.starts_with(collector_api::finding::ADVISORY);
        let advisory = is_advisory.then(|| decision.subject.clone());
        Self {
            weakness: Weakness {
                rule: decision.rule.clone(),
                title: decision.title.clone(),
                advisory: advisory.unwrap_or_default(),
                ..Weakness::default()
            },
            owner: decision.owner.clone(),
            reason: decision.reason.clone(),
            decided_ms: stored.written_ms,
            until_ms: decision.until_ms(),
            is_in_force: false,
            is_ending: false,
        }
    }
}

/// Each decision of a period once, with the names of its documents: a large one has several.
fn dated_within<'a>(
    sources: &'a Sources<'_>,
    range_ms: &Range<u64>,
) -> Vec<(&'a Stored<Decision>, BTreeSet<&'a str>)> {
    let mut distinct = BTreeMap::new();
    for named in &sources.decisions {
        let stored = &named.stored;
        let it = &named.stored.value;
        if range_ms.contains(&stored.written_ms) {
            let what = (it.outcome.as_str(), &it.title, &it.subject);
            let entry = distinct.entry((what, &it.until, &it.owner, &it.reason));
            let (_, names) = entry.or_insert((stored, BTreeSet::new()));
            names.insert(&*named.name);
        }
    }
    distinct.into_values().collect()
}
