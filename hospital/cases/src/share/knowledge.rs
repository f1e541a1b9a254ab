//! The file of a hospital's classes, and of its answers to the questions of advisories.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use collector_api::finding::{FindingState, QUESTION};
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use findings::Outcome;
use inventory::MOST_CRITICAL;
use serde::{Deserialize, Serialize};

use super::guard::Guard;
use super::site::Site;

pub const FILE_BYTES_MAX: usize = 4 << 20;

/// Readers ignore fields that they lack.
#[derive(Debug, Serialize, Deserialize)]
pub struct Knowledge {
    format: String,
    pub classes: Vec<SharedClass>,
    pub answers: Vec<SharedAnswer>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SharedClass {
    pub fingerprint: String,
    pub name: String,
    pub vendor: String,
    pub kind: String,
    pub criticality: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SharedAnswer {
    pub advisory: String,
    /// That of the advisory's publisher.
    pub namespace: String,
    pub vulnerabilities: BTreeSet<String>,
    pub vendor: String,
    pub model: String,
    /// Only for devices without a model.
    pub fingerprint: String,
    pub version: String,
    pub is_affected: bool,
}

/// Equal for answers to one question.
pub(super) type Key = [String; 6];

impl Knowledge {
    /// What may leave; the guard's notes name the rest.
    pub fn of(site: &Site, guard: &mut Guard) -> Self {
        let mut classes = Vec::new();
        for (fingerprint, stored) in &site.declared.classes {
            let class = &stored.value;
            if !is_general(site, guard, fingerprint) {
                continue;
            }
            let name = guard.text("name of a class", &class.name);
            let vendor = guard.text("vendor", &class.vendor).unwrap_or_default();
            let kind = guard.text("kind", &class.kind).unwrap_or_default();
            let criticality = CRITICALITIES
                .into_iter()
                .find(|it| class.criticality == *it);
            classes.extend(name.map(|name| SharedClass {
                fingerprint: fingerprint.clone(),
                name,
                vendor,
                kind,
                criticality: criticality.unwrap_or_default().to_owned(),
            }));
        }
        let questions = questions(site).into_values();
        let answers = questions.filter_map(|devices| answer(site, guard, &devices));
        Self {
            format: FORMAT.to_owned(),
            classes,
            answers: answers.collect(),
        }
    }

    /// # Errors
    ///
    /// `INVALID_ARGUMENT`; its message may quote the file.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let invalid = |why: &str| {
            Error::invalid(format!(
                "this is no valid file of `ward class export`: {why:.200}"
            ))
        };
        if bytes.len() > FILE_BYTES_MAX {
            return Err(invalid("it has more than 4 MiB"));
        }
        let file: Self = serde_json::from_slice(bytes).map_err(|it| invalid(&it.to_string()))?;
        if file.format != FORMAT {
            return Err(invalid("it has another format; a later Ward may read it"));
        }
        let mut fingerprints = HashSet::new();
        let mut keys = HashSet::new();
        for (number, class) in (1..).zip(&file.classes) {
            let texts = [&class.name, &class.vendor, &class.kind];
            let is_bad = |text: &String| text.len() > 256 || text.contains(char::is_control);
            let problem = if class.name.trim().is_empty() || class.fingerprint.is_empty() {
                "has no name or no fingerprint"
            } else if texts.into_iter().any(is_bad) {
                "has a text of more than 256 bytes, or with a control character"
            } else if !CRITICALITIES.contains(&class.criticality.as_str()) {
                "has an unknown criticality"
            } else if !fingerprints.insert(class.fingerprint.clone()) {
                "has the fingerprint of an earlier one"
            } else {
                continue;
            };
            return Err(invalid(&format!("class {number} {problem}")));
        }
        for (number, answer) in (1..).zip(&file.answers) {
            if answer.version.trim().is_empty() || !keys.insert(answer.key()) {
                let why = format!("answer {number} has no version, or repeats an earlier question");
                return Err(invalid(&why));
            }
        }
        Ok(file)
    }
}

impl SharedAnswer {
    /// The question about a device, with `is_affected` still false.
    fn about(finding: &Finding, on: &Occurrence) -> Option<Self> {
        let advisory = finding.advisory.as_ref()?;
        let fingerprint = if on.model.is_empty() {
            on.fingerprint.as_str()
        } else {
            ""
        };
        Some(Self {
            advisory: advisory.id.clone(),
            namespace: advisory.namespace.clone(),
            vulnerabilities: on.vulnerability_ids.iter().cloned().collect(),
            vendor: on.vendor.clone(),
            model: on.model.clone(),
            fingerprint: fingerprint.to_owned(),
            version: on.version.clone(),
            is_affected: false,
        })
    }

    pub(super) fn key(&self) -> Key {
        let advisory = &self.advisory;
        let namespace = &self.namespace;
        let parts = [
            advisory,
            namespace,
            &self.vendor,
            &self.model,
            &self.fingerprint,
            &self.version,
        ];
        parts.map(|part| part.trim().to_lowercase())
    }
}

/// The devices of each open or answered question. Those without one certain version are left out,
/// because an answer about them says nothing about others.
pub(super) fn questions(site: &Site) -> BTreeMap<Key, Vec<(&Finding, &Occurrence)>> {
    let mut questions = BTreeMap::<Key, Vec<_>>::new();
    for finding in &site.findings {
        for on in &finding.occurrences {
            let is_question = finding.rule == QUESTION || is_affected(on) == Some(true);
            let is_known = !on.version.is_empty()
                && on.stated_version.is_empty()
                && !(on.model.is_empty() && on.fingerprint.is_empty());
            let counts = is_question && is_known && !on.is(FindingState::Resolved);
            if let Some(question) = SharedAnswer::about(finding, on).filter(|_| counts) {
                questions
                    .entry(question.key())
                    .or_default()
                    .push((finding, on));
            }
        }
    }
    questions
}

fn is_affected(on: &Occurrence) -> Option<bool> {
    let outcome = on.decision.as_ref()?.outcome.as_str();
    let is_affected = outcome == Outcome::Affected.as_str();
    let clearing = [Outcome::NotAffected, Outcome::AnotherProduct].map(Outcome::as_str);
    (is_affected || clearing.contains(&outcome)).then_some(is_affected)
}

/// An answer leaves only if it is the same for all devices of the model and version.
fn answer(
    site: &Site,
    guard: &mut Guard,
    devices: &[(&Finding, &Occurrence)],
) -> Option<SharedAnswer> {
    let answered = devices.iter().find_map(|(_, on)| is_affected(on))?;
    let (finding, first) = *devices.first()?;
    let question = SharedAnswer::about(finding, first)?;
    if devices
        .iter()
        .any(|(_, on)| is_affected(on) != Some(answered))
    {
        let id = finding.id();
        guard.notes.insert(format!(
            "left out: the answer to {id}: it is not the same for all devices of that version"
        ));
        return None;
    }
    if question.model.is_empty() && !is_general(site, guard, &question.fingerprint) {
        return None;
    }
    let vendor = guard.text("vendor", &question.vendor);
    let model = guard.text("model", &question.model);
    let version = guard.text("software version", &question.version);
    Some(SharedAnswer {
        vendor: vendor?,
        model: model?,
        version: version?,
        is_affected: answered,
        ..question
    })
}

/// A fingerprint is the unsalted hash of names that a device states. A hospital can configure some
/// of them, and whoever guesses them can confirm the guess.
fn is_general(site: &Site, guard: &mut Guard, fingerprint: &str) -> bool {
    let mut observed = site.snapshot.rows.iter().flat_map(|row| &row.observed);
    let why = match observed.find(|it| it.fingerprint == fingerprint) {
        None => "no device has it now, so its names cannot be checked",
        Some(device) => {
            let mut facts = device.fingerprint_facts.iter();
            if !facts.any(|fact| guard.has_hospital_data(&fact.value)) {
                return true;
            }
            "it is made of a name or an address of this hospital"
        }
    };
    guard
        .notes
        .insert(format!("left out: the fingerprint {fingerprint}: {why}"));
    false
}

const FORMAT: &str = "ward-classes-1";
const CRITICALITIES: [&str; 4] = ["", MOST_CRITICAL, "diagnostic", "administrative"];
