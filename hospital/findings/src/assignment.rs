//! Who works on a finding, and by when (ADR 0119). An assignment hides nothing.
//!
//! Each finding has one document, which is replaced only by somebody who has read its revision.

use std::collections::HashMap;

use collector_api::finding::{ADVISORY, FindingState};
use collector_api::v1::{Assignment, Finding};
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::day::parse_day;
use inventory::documents::{Named, check_length, load};
use inventory::edit::put;
use inventory::limits::NAME_BYTES_MAX;
use kms_client::Client;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// The body of a document of the kind `assignment`.
#[derive(Debug, Serialize, Deserialize)]
struct Document {
    rule: String,
    subject: String,
    assignee: String,
    due: String,
}

/// All assignments, by the names of their documents.
#[derive(Debug, Default)]
pub struct Assignments(HashMap<String, Assignment>);

/// What a person changes. `None` changes nothing, and the empty text empties.
#[derive(Debug, Clone, Deserialize)]
pub struct Change {
    pub assignee: Option<String>,
    /// As it was typed.
    pub due: Option<String>,
}

/// Selects findings by their work. One must pass all that is set.
#[derive(Debug, Clone, Default)]
pub struct WorkFilter {
    /// In any case; the empty text selects those that nobody has.
    pub assignee: Option<String>,
    /// Open, and due before this day, which is `YYYY-MM-DD`.
    pub due_before: Option<String>,
    /// Opened on a device at or after this time.
    pub opened_since_ms: Option<u64>,
}

impl Assignments {
    /// Reads all of them, and counts those that this version cannot read.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn load(client: &Client) -> Result<(Self, usize), Error> {
        let (documents, unreadable) = match load::<Document>(client, DocumentKind::Assignment).await
        {
            // The nodes of earlier versions do not know this kind.
            Err(error) if error.reason() == Reason::InvalidArgument => (Vec::new(), 0),
            read => read?,
        };

        let all = documents.into_iter().map(|Named { name, stored }| {
            let assignment = Assignment {
                assignee: stored.value.assignee,
                due: stored.value.due,
                author: stored.author,
                written_ms: stored.written_ms,
                revision: stored.revision,
            };
            (name, assignment)
        });
        Ok((Self(all.collect()), unreadable))
    }

    /// Gives each finding its assignment.
    pub fn add_to(&self, findings: &mut [Finding]) {
        if self.0.is_empty() {
            return;
        }
        for finding in findings {
            let own = self.0.get(&name(&finding.rule, &finding.subject)).cloned();
            finding.assignment = own.or_else(|| self.of_records(finding));
        }
    }

    /// An advisory takes over the findings of its CVE records, and so their work.
    fn of_records(&self, finding: &Finding) -> Option<Assignment> {
        let advisory = finding.advisory.as_ref();
        let cves = &advisory
            .filter(|_| finding.rule == ADVISORY)?
            .vulnerabilities;
        let all = cves
            .iter()
            .filter_map(|it| self.0.get(&name(ADVISORY, &it.id)));
        let latest = all.max_by_key(|assignment| assignment.written_ms)?;
        Some(Assignment {
            revision: 0,
            ..latest.clone()
        })
    }
}

/// Changes the assignment that `finding` has, and returns the new one.
///
/// # Errors
///
/// `CONFLICT` when somebody has changed it since `finding` was read; `INVALID_ARGUMENT` for a day
/// that cannot be read, and for a resolved finding; `DENIED`; `APPROVAL_REQUIRED`.
pub async fn assign(
    client: &Client,
    finding: &Finding,
    change: &Change,
) -> Result<Assignment, Error> {
    if finding.state() == Some(FindingState::Resolved) {
        let id = finding.id();
        return Err(Error::invalid(format!(
            "{id} is resolved; it needs no work"
        )));
    }

    let before = finding.assignment.clone().unwrap_or_default();
    let document = Document {
        rule: finding.rule.clone(),
        subject: finding.subject.clone(),
        assignee: match &change.assignee {
            Some(typed) => Vec::from_iter(typed.split_whitespace()).join(" "),
            None => before.assignee,
        },
        due: match change.due.as_deref().map(str::trim) {
            Some("") => String::new(),
            Some(typed) => parse_day(typed, None)?,
            None => before.due,
        },
    };
    check_length("assignee", &document.assignee, NAME_BYTES_MAX)?;

    let name = name(&finding.rule, &finding.subject);
    let stored = put(
        client,
        DocumentKind::Assignment,
        &name,
        &document,
        before.revision,
    )
    .await;
    Ok(Assignment {
        revision: stored.map_err(explained)?,
        assignee: document.assignee,
        due: document.due,
        author: client.id().id().to_owned(),
        written_ms: sys::clock::wall_ms(),
    })
}

fn explained(error: Error) -> Error {
    if error.reason() == Reason::Conflict {
        error.reworded(
            "somebody has assigned it meanwhile, so nothing was changed; look at it again",
        )
    } else if error.reason() == Reason::InvalidArgument {
        error.reworded("a node does not know assignments yet; upgrade all nodes")
    } else {
        error
    }
}

impl WorkFilter {
    #[must_use]
    pub fn passes(&self, finding: &Finding) -> bool {
        let assignment = finding.assignment.as_ref();
        let assignee = assignment.map_or("", |it| &it.assignee);
        let due = assignment.map_or("", |it| &it.due);

        let is_assignee = |name: &String| name.trim().to_lowercase() == assignee.to_lowercase();
        let is_due =
            |day: &String| finding.open_devices > 0 && !due.is_empty() && due < day.as_str();
        self.assignee.as_ref().is_none_or(is_assignee)
            && self.due_before.as_ref().is_none_or(is_due)
            && (self.opened_since_ms).is_none_or(|ms| finding.opened_ms >= ms.max(1))
    }
}

fn name(rule: &str, subject: &str) -> String {
    let sum = digest(&SHA256, format!("{rule}\n{subject}").as_bytes());
    hex::encode(&sum.as_ref()[..NAME_BYTES])
}

const NAME_BYTES: usize = 16;

#[cfg(test)]
mod tests {
    use collector_api::v1::{FindingAdvisory, FindingVulnerability};

    use super::*;

    fn assigned(assignee: &str, due: &str) -> Assignment {
        Assignment {
            assignee: assignee.to_owned(),
            due: due.to_owned(),
            revision: 7,
            ..Assignment::default()
        }
    }

    #[test]
    fn an_advisory_has_the_assignment_of_its_record_until_it_gets_its_own() {
        let vulnerability = FindingVulnerability {
            id: "CVE-2026-1".to_owned(),
            ..FindingVulnerability::default()
        };
        let mut findings = [Finding {
            rule: ADVISORY.to_owned(),
            subject: "LUM-1".to_owned(),
            advisory: Some(FindingAdvisory {
                vulnerabilities: vec![vulnerability],
                ..FindingAdvisory::default()
            }),
            ..Finding::default()
        }];

        let mut all = Assignments::default();
        for (subject, assignee, revision) in [("CVE-2026-1", "ana", 0), ("LUM-1", "", 7)] {
            all.0
                .insert(name(ADVISORY, subject), assigned(assignee, ""));
            all.add_to(&mut findings);
            let found = findings[0].assignment.as_ref().unwrap();
            assert_eq!((&*found.assignee, found.revision), (assignee, revision));
        }
    }

    #[test]
    fn only_an_open_finding_whose_day_has_passed_is_overdue() {
        let filter = WorkFilter {
            due_before: Some("2027-03-04".to_owned()),
            ..WorkFilter::default()
        };
        for (due, open_devices, is_overdue) in [
            ("2027-03-03", 1, true),
            ("2027-03-03", 0, false),
            ("2027-03-04", 1, false),
            ("", 1, false),
        ] {
            let finding = Finding {
                open_devices,
                assignment: Some(assigned("ana", due)),
                ..Finding::default()
            };
            assert_eq!(filter.passes(&finding), is_overdue, "{due}");
        }
    }
}
