//! How bad a finding is, from the vulnerabilities that concern its devices.

use std::cmp::Ordering;
use std::collections::HashSet;

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{Finding, FindingVulnerability, Occurrence};

use super::rule::Rule;
use crate::severity::{Rating, Severity};

/// What findings of advisories are ordered by, in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub(super) struct Scores {
    pub(super) known_exploited: bool,
    pub(super) epss: Option<f64>,
    severity: Option<Severity>,
    pub(super) cvss: Option<f64>,
}

impl Scores {
    /// The highest of each score.
    pub(super) fn of<'a>(all: impl IntoIterator<Item = &'a FindingVulnerability>) -> Self {
        let higher = |one: Option<f64>, other| if other > one { other } else { one };
        all.into_iter().fold(Self::default(), |most, next| Self {
            known_exploited: most.known_exploited || next.known_exploited,
            epss: higher(most.epss, next.epss),
            severity: most.severity.max(Some(Severity::of_cvss(next.cvss))),
            cvss: higher(most.cvss, next.cvss),
        })
    }

    pub(super) fn of_finding(finding: &Finding) -> Self {
        Self::of(finding.vulnerabilities())
    }

    /// The worse one first.
    pub(super) fn worst_first(&self, other: &Self) -> Ordering {
        other.partial_cmp(self).unwrap_or(Ordering::Equal)
    }

    /// That of the worst vulnerability.
    pub(super) fn severity(self) -> Severity {
        self.severity.unwrap_or(Severity::Unrated)
    }

    fn worst(self) -> Rating {
        if self.known_exploited {
            Rating::Exploited
        } else {
            Rating::Of(self.severity())
        }
    }
}

/// Sets `worst`; with an advisory also the order of vulnerabilities, the severity and the title.
pub(super) fn rate(finding: &mut Finding) {
    if Rule::is_question(finding) && finding.advisory.is_none() {
        finding.worst = Rating::Undecided.to_string();
        return;
    }

    let scores = Scores::of_finding(finding);
    let Some(advisory) = &mut finding.advisory else {
        sort_worst_first(&mut finding.scanned_vulnerabilities);
        finding.worst = if scores.known_exploited || finding.exploited_family.is_some() {
            Rating::Exploited.to_string()
        } else {
            finding.severity.clone()
        };
        return;
    };
    sort_worst_first(&mut advisory.vulnerabilities);
    finding.severity = scores.severity().as_str().to_owned();
    if finding.rule == QUESTION {
        finding.worst = Rating::Undecided.to_string();
        return;
    }
    finding.worst = scores.worst().to_string();
    finding.title = match advisory.vulnerabilities.first() {
        Some(worst) if worst.id != advisory.id => format!("{} ({})", worst.id, advisory.subject()),
        Some(_) | None => advisory.subject().to_owned(),
    };
}

fn sort_worst_first(vulnerabilities: &mut [FindingVulnerability]) {
    vulnerabilities.sort_by(|one, other| {
        let by_scores = Scores::of([one]).worst_first(&Scores::of([other]));
        by_scores.then_with(|| one.id.cmp(&other.id))
    });
}

/// Rates a finding by the vulnerabilities of some of its devices.
pub(super) fn rate_for<'a>(
    finding: &mut Finding,
    occurrences: impl Iterator<Item = &'a Occurrence>,
) {
    let vulnerabilities = match &mut finding.advisory {
        Some(advisory) => &mut advisory.vulnerabilities,
        None if finding.scanned_vulnerabilities.is_empty() => return,
        None => &mut finding.scanned_vulnerabilities,
    };

    let ids: HashSet<_> = occurrences.flat_map(|it| &it.vulnerability_ids).collect();
    vulnerabilities.retain(|it| ids.contains(&it.id));
    rate(finding);
}

/// The rating by those vulnerabilities that concern one device.
#[must_use]
pub fn worst_on(finding: &Finding, occurrence: &Occurrence) -> Rating {
    let all = finding.vulnerabilities().iter();
    let has_all = all.len() == 0 || all.len() == occurrence.vulnerability_ids.len();
    if has_all || finding.rule == QUESTION {
        return Rating::named(&finding.worst);
    }

    let scores = Scores::of(all.filter(|it| occurrence.vulnerability_ids.contains(&it.id)));
    if finding.rule == ADVISORY || scores.known_exploited {
        scores.worst()
    } else {
        Rating::named(&finding.severity)
    }
}
