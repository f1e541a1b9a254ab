//! The results of scanners that have a CVE of an advisory. Both are then one finding.

use std::collections::HashSet;

use advisories::{Assessment, Verdict};
use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{Evidence, FindingAdvisory, Occurrence};
use common::text::first_of;
use inventory::Row;

use super::scanner_result::Reported;
use crate::decision::Outcome;
use crate::evaluation::detection::Input;
use crate::evaluation::product;
use crate::severity::Severity;

pub(super) struct Confirmations<'a, 'b>(Vec<&'b Reported<'a>>);

impl<'a, 'b> Confirmations<'a, 'b> {
    /// Without the results that contradict a person's answer "not affected". Those stay findings of
    /// their own, since that answer would hide them.
    pub(super) fn of(
        input: &Input<'_>,
        row: &Row,
        (assessment, advisory): (&Assessment, &FindingAdvisory),
        reported: &'b [Reported<'a>],
    ) -> Self {
        let ids = || advisory.vulnerabilities.iter().map(|listed| &listed.id);
        let mut all = Vec::from_iter(reported.iter().filter(|it| it.has_any(ids())));
        if all.is_empty() {
            return Self(all);
        }

        let on = Occurrence {
            vulnerability_ids: ids().cloned().collect(),
            ..product::occurrence(row)
        };
        let denial = |rule| {
            let decision = input.decisions.latest(rule, advisory.subject(), &on);
            decision.filter(|it| Outcome::NotAffected.is_of(it))
        };

        if assessment.verdict == Verdict::Ask && denial(QUESTION).is_some() {
            all.clear();
        }
        // An answer that is later than the import was given in view of the result.
        if let Some(denial) = denial(ADVISORY) {
            all.retain(|reported| reported.stored_ms() <= denial.written_ms);
        }
        Self(all)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// For the end of the advisory's evidence.
    pub(super) fn clause(&self) -> String {
        if self.is_empty() {
            return String::new();
        }
        let clauses = Vec::from_iter(self.0.iter().map(|reported| reported.clause()));
        format!("; {}", first_of(&clauses, CHECKS_SHOWN))
    }

    /// `advised_ids` are the CVEs of all advisories about the device. A check with others is a
    /// finding of its own too, and may have its severity from those.
    pub(super) fn evidence(&self, advised_ids: &HashSet<String>) -> Option<Evidence> {
        let merged = self.0.iter().filter(|it| it.has_only(advised_ids));
        let severity = merged.map(|reported| reported.severity()).max();

        let checks = self.0.iter().map(|reported| reported.subject.to_owned());
        (!self.is_empty()).then(|| Evidence {
            scanner_checks: checks.collect(),
            scanner_severity: severity.map_or("", Severity::as_str).to_owned(),
            ..Evidence::default()
        })
    }
}

/// Whether a scanner reports a CVE of a stored finding on a device.
pub(in crate::evaluation) fn has_any(input: &Input<'_>, row: &Row, on: &Occurrence) -> bool {
    let all = Reported::all(input, row);
    all.iter().any(|it| it.has_any(on.vulnerability_ids.iter()))
}

const CHECKS_SHOWN: usize = 3;
