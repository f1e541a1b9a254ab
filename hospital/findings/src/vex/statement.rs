//! What a document says of one vulnerability: section 3.2.3 of CSAF 2.0.

use std::collections::HashMap;

use collector_api::finding::{FindingState, QUESTION, UNRATED};
use collector_api::v1::{Finding, FindingVulnerability, Occurrence};
use serde_json::{Value, json};

use super::mitigation::{NotMitigated, mitigation};
use super::subject::{Subject, time};
use crate::patch::PatchState;

/// One vulnerability with all findings that have it. CSAF allows a CVE once in a document.
pub(super) struct Statement<'a> {
    vulnerability: &'a FindingVulnerability,
    sources: Vec<(&'a Finding, &'a Occurrence)>,
    /// The worst of the sources.
    pub(super) status: Status,
    /// With `Affected`: what Ward does, or why it does not mitigate it.
    pub(super) mitigation: Option<Result<String, NotMitigated>>,
}

/// The worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Status {
    Affected,
    UnderInvestigation,
    NotAffected,
}

pub(super) const PRODUCT: &str = "device";

impl<'a> Statement<'a> {
    /// All of a device, in the order of its findings.
    pub(super) fn all(subject: &'a Subject) -> Vec<Self> {
        let mut all = Vec::<Self>::new();
        let mut positions = HashMap::new();
        for (finding, on) in &subject.findings {
            let listed = finding.vulnerabilities().iter();
            for vulnerability in listed.filter(|it| on.vulnerability_ids.contains(&it.id)) {
                // Other ids mean something only within their advisory.
                let id = &*vulnerability.id;
                let key = (id, (!is_cve(id)).then(|| finding.decision_subject()));
                let position = *positions.entry(key).or_insert(all.len());
                if position == all.len() {
                    all.push(Self {
                        vulnerability,
                        sources: Vec::new(),
                        status: Status::NotAffected,
                        mitigation: None,
                    });
                }
                all[position].add(subject, vulnerability, (finding, on));
            }
        }
        all
    }

    /// It has no `cwe` and no `scores`: these must agree with MITRE's names and with the vector,
    /// which an advisory does not guarantee. Its first note has both.
    pub(super) fn to_json(&self) -> Value {
        let vulnerability = self.vulnerability;
        let mut value = json!({
            "notes": self.notes(),
            "product_status": {self.status.as_str(): [PRODUCT]},
        });
        if is_cve(&vulnerability.id) {
            value["cve"] = json!(vulnerability.id)
        } else {
            let system = self.sources[0].0.decision_subject();
            value["ids"] = json!([{"system_name": system, "text": vulnerability.id}]);
        }
        if !vulnerability.title.is_empty() {
            value["title"] = json!(vulnerability.title);
        }
        let advisories = self.sources.iter().filter_map(|it| it.0.advisory.as_ref());
        let references = advisories.filter(|it| is_plain_url(&it.url));
        let references = references.map(|it| json!({"summary": it.id, "url": it.url}));
        for (name, items) in [
            ("references", references.collect()),
            ("remediations", self.remediations()),
            ("threats", self.threats()),
        ] {
            if !items.is_empty() {
                value[name] = Value::Array(items);
            }
        }
        value
    }

    /// Where advisories disagree, the worse status and the weaker claim count.
    fn add(
        &mut self,
        subject: &Subject,
        vulnerability: &FindingVulnerability,
        source: (&'a Finding, &'a Occurrence),
    ) {
        self.sources.push(source);
        self.status = self.status.min(Status::of(source));
        let is_excluded = self.mitigation.as_ref().is_some_and(Result::is_err);
        if Status::of(source) == Status::Affected && !is_excluded {
            self.mitigation = Some(mitigation(subject, vulnerability));
        }
    }

    fn notes(&self) -> Vec<Value> {
        let it = self.vulnerability;
        let score = it
            .cvss
            .map_or(UNRATED.to_owned(), |score| format!("CVSS {score:.1}"));
        let mut facts = vec![&*it.id, &it.title, &it.cwe, &score, &it.cvss_vector];
        facts.retain(|it| !it.is_empty());
        let mut notes = vec![note("description", "Vulnerability", &facts.join("; "))];
        for (finding, on) in &self.sources {
            let advisory = finding.decision_subject();
            let entry = &on.entry;
            let why = &on.why;
            let text = format!("{advisory} has the entry \"{entry}\": {why}.");
            notes.push(note("details", &format!("Finding {}", finding.id()), &text));
            if let Some(it) = on
                .decision
                .as_ref()
                .filter(|_| on.is(FindingState::Accepted))
            {
                let text = format!(
                    "{} has accepted the risk of {advisory} until {}. Owner: {}. Reason: {}",
                    it.author,
                    time(it.until_ms),
                    it.owner,
                    it.reason
                );
                notes.push(note("details", "Risk accepted", &text));
            }
        }
        if let Some(Err(reason)) = &self.mitigation {
            let text = format!("Ward does not mitigate this: {reason}.");
            notes.push(note("details", "Not mitigated by Ward", &text));
        }
        notes
    }

    /// The category `mitigation` is used only for what Ward does.
    fn remediations(&self) -> Vec<Value> {
        let affected = self.sources.iter();
        let affected = affected.filter(|it| Status::of(**it) == Status::Affected);
        let mut all: Vec<_> = affected
            .map(|(finding, on)| patch(finding, on, self.vulnerability))
            .collect();
        if let Some(Ok(text)) = &self.mitigation {
            let more = "The notes of this document have the policy in force and the evidence.";
            all.push(about_product("mitigation", &format!("{text} {more}")));
        }
        all
    }

    fn threats(&self) -> Vec<Value> {
        let answers = self.sources.iter().filter_map(|it| it.1.decision.as_ref());
        let answers = answers.filter(|_| self.status == Status::NotAffected);
        let impacts = answers.map(|answer| {
            let author = &answer.author;
            let when = time(answer.written_ms);
            let reason = &answer.reason;
            let text = format!("Not affected, by the answer of {author} at {when}: {reason}");
            about_product("impact", &text)
        });
        let exploited = "CISA's catalog of known exploited vulnerabilities lists it.";
        let exploited = (self.vulnerability.known_exploited)
            .then(|| about_product("exploit_status", exploited));
        impacts.chain(exploited).collect()
    }
}

impl Status {
    fn of((finding, on): (&Finding, &Occurrence)) -> Self {
        if on.is(FindingState::NotAffected) && on.decision.is_some() {
            Self::NotAffected
        } else if finding.rule == QUESTION {
            Self::UnderInvestigation
        } else {
            Self::Affected
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Affected => "known_affected",
            Self::UnderInvestigation => "under_investigation",
            Self::NotAffected => "known_not_affected",
        }
    }
}

pub(super) fn note(category: &str, title: &str, text: &str) -> Value {
    json!({"category": category, "title": title, "text": text})
}

fn patch(finding: &Finding, on: &Occurrence, vulnerability: &FindingVulnerability) -> Value {
    let status = on.patch.clone().unwrap_or_default();
    let is_unfixed = on.unfixed_vulnerability_ids.contains(&vulnerability.id);
    let (category, summary) = match PatchState::of(&status) {
        PatchState::Available | PatchState::Planned if is_unfixed => {
            ("none_available", "No fix is known for this one.")
        }
        PatchState::Available => ("vendor_fix", "A fix is available, and is not installed."),
        PatchState::Planned => ("vendor_fix", "The installation of a fix is planned."),
        PatchState::Forbidden => ("no_fix_planned", "The vendor forbids the fix."),
        PatchState::Mitigated => ("workaround", "A measure outside of Ward reduces the risk."),
        PatchState::None => ("none_available", "No fix is known."),
    };
    let mut text = summary.to_owned();
    for (label, value) in [
        ("Due", &*status.due),
        ("Work order", &status.work_order),
        ("Note", &status.note),
        ("Recorded by", &status.author),
        (finding.decision_subject(), finding.remedy_on(on)),
    ] {
        if !value.is_empty() {
            text += &format!(" {label}: {}.", value.trim_end_matches('.'));
        }
    }
    about_product(category, &text)
}

/// A remediation or a threat.
fn about_product(category: &str, details: &str) -> Value {
    json!({"category": category, "details": details, "product_ids": [PRODUCT]})
}

fn is_cve(id: &str) -> bool {
    let parts = id.strip_prefix("CVE-").and_then(|it| it.split_once('-'));
    parts.is_some_and(|(year, number)| {
        let mut digits = year.bytes().chain(number.bytes());
        year.len() == 4 && number.len() >= 4 && digits.all(|it| it.is_ascii_digit())
    })
}

/// Whether it is a web address of characters that every validator accepts in a URI.
pub(super) fn is_plain_url(text: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-._~:/?=&+,;".contains(it);
    let rest = text
        .strip_prefix("https://")
        .or(text.strip_prefix("http://"));
    rest.is_some_and(|it| !it.is_empty() && it.chars().all(is_allowed))
}
