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

    /// The latest decision for this device and its version, also one that has ended. `None` if it
    /// was withdrawn, or was made before a vulnerability of the device was known.
    #[must_use]
    pub fn latest(&self, rule: &str, subject: &str, on: &Occurrence) -> Option<DecisionInForce> {
        let targets = self.latest.get(rule)?.get(subject)?;
        let bindings = [
            Binding::Version(normal_version(&on.version)),
            Binding::MatchDigest(on.match_digest.clone()),
        ];
        let find = |member: Member| {
            let keys = bindings.iter().map(|it| (member.clone(), it.clone()));
            keys.filter_map(|key| targets.get(&key).copied()).max()
        };
        let own = find(Member::Device(on.device_id.clone()));
        let own = own.filter(|at| self.all[*at].stored.written_ms >= on.enrolled_ms);
        let class = find(match &*on.model {
            "" => Member::Class(on.fingerprint.clone()),
            model => Member::model(&on.vendor, model),
        });
        // Whoever answers for the remaining devices of a question does not see this one.
        let has = |at: Option<usize>, outcome| {
            at.is_some_and(|at| self.all[at].stored.value.outcome == outcome)
        };
        let is_overruled = has(own, Outcome::Affected) && has(class, Outcome::NotAffected);
        let latest = if is_overruled { own } else { own.max(class) };
        let Named { name, stored } = &self.all[latest?];
        let decision = &stored.value;
        let mut ids = on.vulnerability_ids.iter();
        let applies = match decision.outcome {
            Outcome::Withdrawn => false,
            // A further vulnerability changes the digest to which "another product" is bound.
            Outcome::Affected | Outcome::AnotherProduct => true,
            Outcome::Accepted | Outcome::NotAffected => {
                ids.all(|id| decision.vulnerabilities.contains(id))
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
            is_for_class: latest != own,
        })
    }
}

impl Member {
    fn model(vendor: &str, model: &str) -> Self {
        Self::Model(vendor.trim().to_lowercase(), model.trim().to_lowercase())
    }
}
