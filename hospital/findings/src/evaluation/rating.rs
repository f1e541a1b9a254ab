//! How bad a finding is, from the vulnerabilities that concern its devices.

use std::cmp::Ordering;
use std::collections::HashSet;

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{Evidence, Finding, FindingVulnerability, Occurrence};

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
    let is_of_scanner = finding.advisory.is_none();
    let vulnerabilities = match &mut finding.advisory {
        Some(advisory) => &mut advisory.vulnerabilities,
        None if finding.scanned_vulnerabilities.is_empty() => return,
        None => &mut finding.scanned_vulnerabilities,
    };

    let occurrences = Vec::from_iter(occurrences);
    let ids: HashSet<_> = occurrences
        .iter()
        .flat_map(|it| &it.vulnerability_ids)
        .collect();
    let has_whole_check =
        is_of_scanner && occurrences.iter().any(|it| it.vulnerability_ids.is_empty());
    vulnerabilities.retain(|it| has_whole_check || ids.contains(&it.id));
    rate(finding);
    raise(
        finding,
        occurrences.iter().filter_map(|it| it.evidence.as_deref()),
    );
}

/// Rates the finding of an advisory no lower than the scanners that have found it too.
pub(super) fn raise<'a>(finding: &mut Finding, evidence: impl Iterator<Item = &'a Evidence>) {
    let Some(severity) = evidence.filter_map(scanner_severity).max() else {
        return;
    };
    let own = Severity::named(&finding.severity);
    finding.severity = own.max(severity).as_str().to_owned();
    finding.worst = Rating::named(&finding.worst)
        .max(Rating::Of(severity))
        .to_string();
}

fn scanner_severity(evidence: &Evidence) -> Option<Severity> {
    let name = &evidence.scanner_severity;
    (!name.is_empty()).then(|| Severity::named(name))
}

/// The rating by those vulnerabilities that concern one device.
#[must_use]
pub fn worst_on(finding: &Finding, occurrence: &Occurrence) -> Rating {
    let all = finding.vulnerabilities();
    let ids = &occurrence.vulnerability_ids;
    if all.is_empty() || ids.is_empty() || finding.rule == QUESTION {
        return Rating::named(&finding.worst);
    }

    let is_own = |it: &&FindingVulnerability| ids.len() == all.len() || ids.contains(&it.id);
    let scores = Scores::of(all.iter().filter(is_own));
    if finding.rule != ADVISORY && !scores.known_exploited {
        return Rating::named(&finding.severity);
    }

    let by_scanners = occurrence.evidence.as_deref().and_then(scanner_severity);
    scores
        .worst()
        .max(by_scanners.map_or(Rating::Undecided, Rating::Of))
}
