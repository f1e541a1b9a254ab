//! The OCSF attributes of a change of a finding: a Vulnerability Finding if it has an advisory,
//! otherwise a Detection Finding.

use collector_api::finding::{ChangeKind, FindingState, QUESTION};
use collector_api::v1;
use serde_json::{Value, json};

use super::budget::Budget;
use super::summary::vulnerabilities;

/// The `class_uid`, the `activity_id`, and the attributes of that class.
pub(super) fn class(change: &v1::FindingChange, budget: &Budget) -> (u32, u32, Value) {
    let (no_finding, no_occurrence) = Default::default();
    let finding = change.finding.as_ref().unwrap_or(&no_finding);
    let occurrence = change.occurrence.as_ref().unwrap_or(&no_occurrence);
    let (activity, activity_name) = match change.kind() {
        Some(ChangeKind::Opened) => (1, "Create"),
        Some(ChangeKind::Resolved | ChangeKind::NotAffected) => (3, "Close"),
        Some(
            ChangeKind::Reopened
            | ChangeKind::Accepted
            | ChangeKind::Ending
            | ChangeKind::Expired
            | ChangeKind::Updated,
        )
        | None => (2, "Update"),
    };
    let (status, status_name) = match occurrence.state() {
        Some(FindingState::Open) => (1, "New"),
        Some(FindingState::Accepted | FindingState::NotAffected) => (3, "Suppressed"),
        Some(FindingState::Resolved) => (4, "Resolved"),
        None => (0, "Unknown"),
    };
    let mut attributes = json!({
        "activity_name": activity_name,
        "status_id": status,
        "status": status_name,
        "finding_info": {
            // Each device of a finding has a state of its own.
            "uid": format!("{}/{}", finding.id(), occurrence.device_id),
            "title": finding.title,
            "types": [finding.rule],
            "first_seen_time": Some(occurrence.since_ms).filter(|ms| *ms != 0),
        },
    });
    let advisory = finding.advisory.as_ref().filter(|it| !it.id.is_empty());
    let all = vulnerabilities(finding, occurrence);
    if advisory.is_none() && all.is_empty() {
        attributes["remediation"] = json!({ "desc": finding.remedy_on(occurrence) });
        return (DETECTION_FINDING, activity, attributes);
    }
    let shown = budget.vulnerabilities(&all).iter().copied();
    let mut shown: Vec<Value> = shown.map(vulnerability).collect();
    if shown.is_empty() {
        let (id, title) =
            advisory.map_or((&finding.subject, &finding.title), |it| (&it.id, &it.title));
        shown.push(json!({ "advisory": { "uid": id, "title": title } }));
    }
    // The remedy is that of all of them.
    shown[0]["remediation"] = json!({ "desc": finding.remedy_on(occurrence) });
    attributes["vulnerabilities"] = shown.into();
    if let Some(advisory) = advisory {
        attributes["finding_info"]["desc"] = json!(advisory.title);
        attributes["finding_info"]["src_url"] = json!(advisory.url);
    }
    attributes["confidence_id"] = json!(if finding.rule == QUESTION { LOW } else { HIGH });
    (VULNERABILITY_FINDING, activity, attributes)
}

/// The schema permits only one of `cve`, `cwe` and `advisory`.
fn vulnerability(vulnerability: &v1::FindingVulnerability) -> Value {
    let mut shown = json!({
        "title": vulnerability.title,
        "is_exploit_available": vulnerability.known_exploited.then_some(true),
    });
    let cwes = json!([{ "uid": vulnerability.cwe }]);
    if !vulnerability.id.starts_with("CVE-") {
        shown["advisory"] = json!({ "uid": vulnerability.id, "related_cwes": cwes });
        return shown;
    }
    let vector = &vulnerability.cvss_vector;
    let version = match vector.strip_prefix("CVSS:") {
        Some(rest) => rest.get(..3).unwrap_or("unknown"),
        None if vector.is_empty() => "unknown",
        None => "2.0",
    };
    let cvss =
        |score| json!([{ "version": version, "base_score": score, "vector_string": vector }]);
    shown["cve"] = json!({
        "uid": vulnerability.id,
        "cvss": vulnerability.cvss.filter(|score| score.is_finite()).map(cvss),
        "epss": { "score": vulnerability.epss.map(|score| score.to_string()) },
        "related_cwes": cwes,
    });
    shown
}

const VULNERABILITY_FINDING: u32 = 2002;
/// Activity 1 is Create.
pub(super) const DETECTION_FINDING: u32 = 2004;

/// Values of `confidence_id`.
const LOW: u32 = 1;
const HIGH: u32 = 3;
