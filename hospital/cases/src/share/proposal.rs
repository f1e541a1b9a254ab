//! Another hospital's classes and answers, as proposals for this hospital's devices.

use std::collections::{HashMap, HashSet};

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use findings::{Choice, Outcome, Scope};
use inventory::phrases::make;
use inventory::{Class, MOST_CRITICAL, Row};
use kms_client::Client;
use segments::care::{self, Warnings};
use serde::Serialize;

use super::digest::sha256;
use super::knowledge::{Knowledge, SharedAnswer, SharedClass, questions};
use super::site::Site;

#[derive(Serialize)]
pub struct Proposal<'a> {
    /// Its position in the file, so it stays the same when others are accepted.
    pub number: usize,
    /// What the file proposes, for people.
    pub proposed: String,
    pub devices: Vec<&'a str>,
    /// What this hospital has decided, or empty. Such a proposal cannot be accepted.
    pub own: String,
    /// Why it is accepted only by its number, or empty.
    pub caution: &'static str,
    #[serde(skip)]
    change: Change<'a>,
}

enum Change<'a> {
    Class(&'a SharedClass),
    Answer(Outcome, Vec<(&'a Finding, &'a Occurrence)>),
}

/// Those that concern a device of the hospital. Answers come first, because a class may change the
/// model that a question is about.
#[must_use]
pub fn proposals<'a>(site: &'a Site, file: &'a Knowledge) -> Vec<Proposal<'a>> {
    let mut questions = questions(site);
    let mut proposals = Vec::new();
    for (number, answer) in (1..).zip(&file.answers) {
        let devices = questions.remove(&answer.key()).unwrap_or_default();
        proposals.push(of_answer(number, answer, devices));
    }
    let mut rows = HashMap::<&str, Vec<&Row>>::new();
    for row in site.snapshot.rows.iter().filter(|row| row.is_in_service()) {
        rows.entry(row.fingerprint()).or_default().push(row);
    }
    let all = site.findings.iter().flat_map(|it| &it.occurrences);
    let open = all.filter(|on| !on.is(FindingState::Resolved));
    let with_findings: HashSet<&String> = open.map(|on| &on.fingerprint).collect();
    for (number, class) in (file.answers.len() + 1..).zip(&file.classes) {
        let rows = rows.remove(class.fingerprint.as_str()).unwrap_or_default();
        let has_findings = with_findings.contains(&class.fingerprint);
        proposals.push(of_class(number, class, &rows, has_findings));
    }
    proposals.retain(|proposal| !proposal.devices.is_empty());
    proposals
}

fn of_answer<'a>(
    number: usize,
    answer: &SharedAnswer,
    mut devices: Vec<(&'a Finding, &'a Occurrence)>,
) -> Proposal<'a> {
    let (outcome, verb, caution) = if answer.is_affected {
        (Outcome::Affected, "affects", "")
    } else {
        (
            Outcome::NotAffected,
            "does not affect",
            "it closes a question",
        )
    };
    // "Not affected" says nothing about a vulnerability that its author did not know.
    let is_known = |id: &String| answer.vulnerabilities.contains(id);
    devices.retain(|(_, on)| answer.is_affected || on.vulnerability_ids.iter().all(is_known));
    let own = devices.iter().find_map(|(_, on)| on.decision.as_ref());
    let own = own.map(|decision| decision.outcome.replace('_', " "));
    let advisory = &answer.advisory;
    let product = make(&answer.vendor, &answer.model);
    Proposal {
        number,
        proposed: format!("{advisory} {verb} {product} {}", answer.version),
        devices: devices
            .iter()
            .map(|&(_, on)| on.device_id.as_str())
            .collect(),
        own: own.unwrap_or_default(),
        caution,
        change: Change::Answer(outcome, devices),
    }
}

fn of_class<'a>(
    number: usize,
    class: &'a SharedClass,
    rows: &[&'a Row],
    has_findings: bool,
) -> Proposal<'a> {
    let devices: Vec<&str> = rows.iter().map(|&row| row.id.as_str()).collect();
    let caution = if !["", MOST_CRITICAL].contains(&class.criticality.as_str()) {
        "orders for many devices would no longer leave them out"
    } else if rows.iter().any(|row| !row.fingerprint_warning.is_empty()) {
        "other models may have this fingerprint"
    } else if has_findings {
        "another model may end their findings or questions"
    } else {
        ""
    };
    let described = |texts: [&String; 4]| {
        let texts = texts.into_iter().filter(|text| !text.is_empty());
        texts.cloned().collect::<Vec<_>>().join(", ")
    };
    let own = rows.iter().find_map(|row| row.class.as_ref());
    let own = own.map(|it| described([&it.name, &it.vendor, &it.kind, &it.criticality]));
    let proposed = described([&class.name, &class.vendor, &class.kind, &class.criticality]);
    Proposal {
        number,
        proposed: format!("{} is {proposed}", class.fingerprint),
        devices,
        own: own.unwrap_or_default(),
        caution,
        change: Change::Class(class),
    }
}

impl Proposal<'_> {
    /// Makes it the hospital's own. An answer is for the listed devices, not for later ones.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if the hospital has decided; `CONFLICT` if it names the class meanwhile.
    pub async fn accept(
        &self,
        client: &Client,
        site: &Site,
        file: &[u8],
    ) -> Result<Warnings, Error> {
        if !self.own.is_empty() {
            return Err(Error::invalid(
                "an import never replaces what this hospital has decided",
            ));
        }
        match &self.change {
            Change::Class(shared) => {
                let class = Class {
                    name: shared.name.clone(),
                    vendor: shared.vendor.clone(),
                    kind: shared.kind.clone(),
                    criticality: shared.criticality.clone(),
                    ..Class::default()
                };
                let stored =
                    care::set_class(client, &site.snapshot, &shared.fingerprint, &class, 0);
                return Ok(stored.await?.1);
            }
            Change::Answer(outcome, devices) => {
                let reason = format!("imported from the file with the SHA-256 {}", sha256(file));
                for group in devices.chunk_by(|one, next| one.0.number == next.0.number) {
                    let ids = group.iter().map(|(_, on)| on.device_id.clone());
                    let choice = Choice {
                        outcome: *outcome,
                        until_ms: 0,
                        owner: String::new(),
                        reason: reason.clone(),
                        scope: Scope::Devices(ids.collect()),
                    };
                    findings::decide(client, group[0].0, &choice).await?;
                }
            }
        }
        Ok(Warnings::default())
    }
}
