//! Finds the decision that applies to a finding on a device.

use std::collections::{HashMap, HashSet};

use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::v1::{DecisionInForce, Finding, Occurrence};
use inventory::software_version::normal_version;

use crate::decision::{Decision, Outcome, Who};
use inventory::documents::Named;

/// All decisions, by what they apply to.
#[derive(Debug, Default)]
pub struct Decisions {
    /// The oldest first.
    all: Vec<Named<Decision>>,
    /// By rule and subject: the position of the latest decision for each target.
    latest: HashMap<String, HashMap<String, HashMap<Key, usize>>>,
}

type Key = (Member, Binding);

/// What must stay the same for a decision to apply.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Binding {
    /// In its normal form.
    Version(String),
    MatchDigest(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Member {
    Device(String),
    Class(String),
    Model(String, String),
}

impl Decisions {
    /// `all` has the oldest first.
    #[must_use]
    pub fn new(all: Vec<Named<Decision>>) -> Self {
        let mut latest = HashMap::<_, HashMap<_, HashMap<_, _>>>::new();
        for (position, named) in all.iter().enumerate() {
            let decision = &named.stored.value;
            let subjects = latest.entry(decision.rule.clone()).or_default();
            let targets = subjects.entry(decision.subject.clone()).or_default();
            for target in &decision.targets {
                let members = match &target.who {
                    Who::Devices(ids) => ids.iter().cloned().map(Member::Device).collect(),
                    Who::Class(fingerprint) => vec![Member::Class(fingerprint.clone())],
                    Who::Model { vendor, model } => vec![Member::model(vendor, model)],
                };
                let binding = match &target.match_digest {
                    Some(digest) => Binding::MatchDigest(digest.clone()),
                    None => Binding::Version(normal_version(&target.version)),
                };
                for member in members {
                    targets.insert((member, binding.clone()), position);
                }
            }
        }
        Self { all, latest }
    }

    /// The names of those that apply to a device of `findings`, which must have their occurrences.
    #[must_use]
    pub fn names_in_force(&self, findings: &[Finding]) -> HashSet<String> {
        let mut names = HashSet::new();
        for finding in findings {
            let occurrences = finding.occurrences.iter();
            for on in occurrences.filter(|it| !it.is(FindingState::Resolved)) {
                names.extend(on.decision.iter().map(|it| it.name.clone()));

                // An occurrence shows only its acceptance if it also has the answer `affected`.
                if finding.rule == ADVISORY
                    && let Some(answer) = self.latest(QUESTION, finding.decision_subject(), on)
                    && Outcome::Affected.is_of(&answer)
                {
                    names.insert(answer.name);
                }
            }
        }
        names
    }

    /// Returns the latest decision of a person, such as "risk accepted" or "not affected", about
    /// one security finding on one device. `rule` and `subject` identify the finding, and `on`
    /// describes the device. An acceptance is returned even if it has expired.
    ///
    /// `None` means that there is no decision, that the latest one was withdrawn, or that it would
    /// hide a vulnerability which it does not name. An older decision does not apply instead.
    #[must_use]
    pub fn latest(&self, rule: &str, subject: &str, on: &Occurrence) -> Option<DecisionInForce> {
        let targets = self.latest.get(rule)?.get(subject)?;

        // A decision holds for one software version. Only "the advisory means another product"
        // holds for a digest of the advisory and the model's names instead.
        let bindings = [
            Binding::Version(normal_version(&on.version)),
            Binding::MatchDigest(on.match_digest.clone()),
        ];
        // A greater position in `self.all` is a later decision.
        let latest_position = |member: Member| {
            let keys = bindings
                .iter()
                .map(|binding| (member.clone(), binding.clone()));
            keys.filter_map(|key| targets.get(&key).copied()).max()
        };

        // A decision from before the enrollment was about another device with the same id.
        let for_device = latest_position(Member::Device(on.device_id.clone()))
            .filter(|position| self.all[*position].stored.written_ms >= on.enrolled_ms);
        let for_class = latest_position(match &*on.model {
            "" => Member::Class(on.fingerprint.clone()),
            model => Member::model(&on.vendor, model),
        });

        // The later of the two counts, except that "this device is affected" outlasts "its model is
        // not affected": the author of the second was shown only the devices still in question.
        let has_outcome = |position: Option<usize>, outcome| {
            position.is_some_and(|position| self.all[position].stored.value.outcome == outcome)
        };
        let device_overrules_class = has_outcome(for_device, Outcome::Affected)
            && has_outcome(for_class, Outcome::NotAffected);
        let chosen = if device_overrules_class {
            for_device
        } else {
            for_device.max(for_class)
        };

        let Named { name, stored } = &self.all[chosen?];
        let decision = &stored.value;
        let applies = match decision.outcome {
            Outcome::Withdrawn => false,
            // A further vulnerability changes the digest to which "another product" is bound.
            Outcome::Affected | Outcome::AnotherProduct => true,
            Outcome::Accepted | Outcome::NotAffected => {
                let mut current_ids = on.vulnerability_ids.iter();
                current_ids.all(|id| decision.vulnerabilities.contains(id))
            }
        };

        applies.then(|| DecisionInForce {
            name: name.clone(),
            outcome: decision.outcome.as_str().to_owned(),
            until_ms: decision.until_ms(),
            owner: decision.owner.clone(),
            reason: decision.reason.clone(),
            author: stored.author.clone(),
            written_ms: stored.written_ms,
            is_for_class: chosen != for_device,
        })
    }
}

impl Member {
    fn model(vendor: &str, model: &str) -> Self {
        Self::Model(vendor.trim().to_lowercase(), model.trim().to_lowercase())
    }
}
