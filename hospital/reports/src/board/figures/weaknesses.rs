//! A finding on some of its devices, and how far their patches are.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use findings::evaluation::Rule;
use findings::patch::PatchState;
use findings::{Rating, plain};
use inventory::{MOST_CRITICAL, phrases};
use serde::Serialize;

use crate::board::month::date;

/// A finding on its open devices, or on those of one acceptance.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Weakness {
    /// Such as `F-31`.
    pub(crate) finding: String,
    pub(crate) rule: String,
    pub(crate) title: String,
    /// The advisory's id, or empty.
    pub(crate) advisory: String,
    /// `KEV`, `ask`, or the severity.
    pub(crate) worst: String,
    /// Of the worst vulnerability, or empty.
    pub(crate) cvss_vector: String,
    /// Who could do what with the advisory's vulnerabilities.
    #[serde(skip)]
    pub(crate) consequences: String,
    /// What attackers have used of an outdated system's family; a sentence, or empty.
    #[serde(skip)]
    pub(crate) exploitation: String,
    pub(crate) devices: u64,
    /// Those of them that support life.
    pub(crate) critical_devices: u64,
    /// Vendor and model, the most frequent first.
    pub(crate) models: Vec<String>,
    pub(crate) since_ms: u64,
    pub(crate) patches: PatchCounts,
}

/// Devices by the state of their patches. One with several is counted in the first that applies.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct PatchCounts {
    /// The sum of the others.
    pub(crate) devices: u64,
    /// Planned for a day that has passed.
    pub(crate) overdue: u64,
    pub(crate) available: u64,
    pub(crate) none: u64,
    pub(crate) forbidden: u64,
    pub(crate) planned: u64,
    pub(crate) mitigated: u64,
}

impl Weakness {
    /// The findings with open devices, without questions, in the collector's order.
    pub(super) fn list_open(findings: &[Finding], now_ms: u64) -> Vec<Self> {
        let open = |finding: &Finding| {
            let all = finding.occurrences.iter();
            let open: Vec<_> = all.filter(|it| it.is(FindingState::Open)).collect();
            let is_question = Rule::is_question(finding);
            (!is_question && !open.is_empty()).then(|| Self::new(finding, &open, now_ms))
        };
        findings.iter().filter_map(open).collect()
    }

    pub(crate) fn is_exploited(&self) -> bool {
        Rating::named(&self.worst) == Rating::Exploited
    }

    pub(super) fn new(finding: &Finding, on: &[&Occurrence], now_ms: u64) -> Self {
        // Lists spell the vendor of one model in several ways.
        let mut counts = BTreeMap::new();
        for it in on.iter().filter(|it| !it.model.is_empty()) {
            let name = phrases::make(&it.vendor, &it.model).trim().to_owned();
            let key = it.model.to_lowercase();
            counts.entry(key).or_insert((name, 0_usize)).1 += 1;
        }
        let mut models = Vec::from_iter(counts.into_values());
        models.sort_by_key(|(_, count)| Reverse(*count));
        let advisory = finding.advisory.as_ref();
        let vulnerabilities = advisory.map_or(&[][..], |it| &it.vulnerabilities);
        let worst = vulnerabilities.first();
        let critical = on.iter().filter(|it| it.criticality == MOST_CRITICAL);
        Self {
            finding: finding.id(),
            rule: finding.rule.clone(),
            title: finding.title.clone(),
            advisory: advisory.map(|it| it.id.clone()).unwrap_or_default(),
            worst: finding.worst.clone(),
            cvss_vector: worst.map(|it| it.cvss_vector.clone()).unwrap_or_default(),
            consequences: plain::consequences(vulnerabilities),
            exploitation: finding
                .exploited_family
                .iter()
                .map(plain::exploitation)
                .collect(),
            devices: on.len() as u64,
            critical_devices: critical.count() as u64,
            models: models.into_iter().map(|(model, _)| model).collect(),
            since_ms: on.iter().map(|it| it.since_ms).min().unwrap_or(0),
            patches: PatchCounts::new(on.iter().copied(), now_ms),
        }
    }
}

impl PatchCounts {
    pub(super) fn new<'a>(on: impl Iterator<Item = &'a Occurrence>, now_ms: u64) -> Self {
        let today = date(now_ms).to_string();
        let mut by_device = BTreeMap::new();
        for (id, patch) in on.filter_map(|it| Some((&it.device_id, it.patch.as_ref()?))) {
            let is_overdue = !patch.due.is_empty() && patch.due < today;
            let progress = match PatchState::of(patch) {
                PatchState::Planned if is_overdue => Progress::Overdue,
                PatchState::Available => Progress::Available,
                PatchState::None => Progress::None,
                PatchState::Forbidden => Progress::Forbidden,
                PatchState::Planned => Progress::Planned,
                PatchState::Mitigated => Progress::Mitigated,
            };
            let least = by_device.entry(id).or_insert(progress);
            *least = progress.min(*least);
        }
        let count = |progress| by_device.values().filter(|it| **it == progress).count() as u64;
        Self {
            devices: by_device.len() as u64,
            overdue: count(Progress::Overdue),
            available: count(Progress::Available),
            none: count(Progress::None),
            forbidden: count(Progress::Forbidden),
            planned: count(Progress::Planned),
            mitigated: count(Progress::Mitigated),
        }
    }
}

/// A device counts under the first of these that one of its patches has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Overdue,
    Available,
    None,
    Forbidden,
    Planned,
    Mitigated,
}
