//! Finds the decision that applies to a finding on a device.

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};

use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::v1::{DecisionInForce, Finding, Occurrence};
use inventory::software_version::normal_version;

use crate::decision::{Decision, Outcome, STANDING, StandingProduct, Who};
use inventory::documents::Named;

/// All decisions, by what they apply to.
#[derive(Debug, Default)]
pub struct Decisions {
    /// The oldest first.
    all: Vec<Named<Decision>>,
    /// By rule and subject: the position of the latest decision for each target.
    latest: HashMap<String, HashMap<String, HashMap<Key, usize>>>,
    /// By CVE number: the subjects of the decisions that name it.
    subjects_by_cve: HashMap<String, HashSet<String>>,
}

/// The decision that counts for a device, among those about one subject.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Chosen {
    /// In [`Decisions::all`]; a greater one is a later decision.
    position: usize,
    is_for_class: bool,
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
        let mut subjects_by_cve = HashMap::<_, HashSet<_>>::new();
        for (position, named) in all.iter().enumerate() {
            let decision = &named.stored.value;
            for id in decision.vulnerabilities.iter().filter(|id| is_cve(id)) {
                let subjects = subjects_by_cve.entry(id.clone()).or_default();
                subjects.insert(decision.subject.clone());
            }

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
        Self {
            all,
            latest,
            subjects_by_cve,
        }
    }

    /// The names of those that apply to a device of `findings`, which must have their occurrences.
    #[must_use]
    pub fn names_in_force(&self, findings: &[Finding]) -> HashSet<String> {
        let mut names = HashSet::new();

        // A standing answer also waits for later advisories.
        let standing = self
            .latest
            .get(STANDING)
            .into_iter()
            .flat_map(HashMap::values);
        for named in standing.flat_map(HashMap::values).map(|at| &self.all[*at]) {
            names.insert(named.name.clone());
        }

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
    ///
    /// Until somebody decides about this subject, the decisions about the same CVEs in other
    /// advisories count. A standing answer counts last, and only for a question.
    #[must_use]
    pub fn latest(&self, rule: &str, subject: &str, on: &Occurrence) -> Option<DecisionInForce> {
        let decided = match self.choose(rule, subject, on) {
            Some(own) => Some(own).filter(|own| self.applies(*own, on)),
            None => self.by_cves(rule, on),
        };
        let standing = || {
            let all = self.standing(on).filter(|_| rule == QUESTION)?;
            all.into_iter().max()
        };

        let chosen = decided.or_else(standing)?;
        let Named { name, stored } = &self.all[chosen.position];
        let decision = &stored.value;
        Some(DecisionInForce {
            name: name.clone(),
            outcome: decision.outcome.as_str().to_owned(),
            until_ms: decision.until_ms(),
            owner: decision.owner.clone(),
            reason: decision.reason.clone(),
            author: stored.author.clone(),
            written_ms: stored.written_ms,
            is_for_class: chosen.is_for_class,
            is_standing: decision.rule == STANDING,
        })
    }

    /// The advisories of which somebody has ever answered that they affect a device.
    pub(crate) fn answered_as_affecting(&self) -> HashSet<&str> {
        let all = self.all.iter().map(|named| &named.stored.value);
        all.filter(|decision| decision.outcome == Outcome::Affected)
            .map(|decision| &*decision.subject)
            .collect()
    }

    fn decision(&self, chosen: Chosen) -> &Decision {
        &self.all[chosen.position].stored.value
    }

    fn choose(&self, rule: &str, subject: &str, on: &Occurrence) -> Option<Chosen> {
        // A decision holds for one software version. Only "the advisory means another product"
        // holds for a digest of the advisory and the model's names instead.
        let digests = [&on.match_digest, &on.released_match_digest].into_iter();
        let digests = digests.filter(|digest| !digest.is_empty()).cloned();
        let bindings = digests
            .map(Binding::MatchDigest)
            .chain([Binding::Version(normal_version(&on.version))]);

        let targets = self.latest.get(rule)?.get(subject)?;
        self.choose_among(targets, &Vec::from_iter(bindings), on)
    }

    fn choose_among(
        &self,
        targets: &HashMap<Key, usize>,
        bindings: &[Binding],
        on: &Occurrence,
    ) -> Option<Chosen> {
        let latest = |member: Member, is_for_class| {
            let keys = bindings.iter().map(|it| (member.clone(), it.clone()));
            let position = keys.filter_map(|key| targets.get(&key).copied()).max()?;
            Some(Chosen {
                position,
                is_for_class,
            })
        };

        // A decision from before the enrollment was about another device with the same id.
        let for_device = latest(Member::Device(on.device_id.clone()), false)
            .filter(|it| self.all[it.position].stored.written_ms >= on.enrolled_ms);
        let class = match &*on.model {
            "" => Member::Class(on.fingerprint.clone()),
            model => Member::model(&on.vendor, model),
        };
        let for_class = latest(class, true);

        // The later of the two counts, except that "this device is affected" outlasts "its model is
        // not affected": the author of the second was shown only the devices still in question.
        let has_outcome = |chosen: Option<Chosen>, outcome| {
            chosen.is_some_and(|chosen| self.decision(chosen).outcome == outcome)
        };
        if has_outcome(for_device, Outcome::Affected)
            && has_outcome(for_class, Outcome::NotAffected)
        {
            return for_device;
        }
        let both = for_class.into_iter().chain(for_device);
        both.max_by_key(|chosen| chosen.position)
    }

    fn applies(&self, chosen: Chosen, on: &Occurrence) -> bool {
        let decision = self.decision(chosen);
        match decision.outcome {
            Outcome::Withdrawn => false,
            // A further vulnerability changes the digest to which "another product" is bound.
            Outcome::Affected | Outcome::AnotherProduct => true,
            Outcome::Accepted | Outcome::NotAffected => {
                let named = LazyCell::new(|| HashSet::<_>::from_iter(&decision.vulnerabilities));
                on.vulnerability_ids.iter().all(|id| named.contains(id))
            }
        }
    }

    /// What people have decided about this device, version and CVEs under other advisories. One
    /// answer "affected" is enough. Anything else must cover every CVE, and ends with the first.
    fn by_cves(&self, rule: &str, on: &Occurrence) -> Option<Chosen> {
        let of_cve = |id: &String| {
            let subjects = self.subjects_by_cve.get(id)?.iter();
            let all = subjects.filter_map(|subject| self.choose(rule, subject, on));
            all.filter(|it| self.decision(*it).vulnerabilities.contains(id))
                .max()
        };
        let each = Vec::from_iter(on.vulnerability_ids.iter().map(of_cve));
        let outcome = |chosen: &Chosen| self.decision(*chosen).outcome;

        let mut decided = each.iter().flatten().copied();
        if let Some(affected) = decided.find(|it| outcome(it) == Outcome::Affected) {
            return Some(affected);
        }

        let hides = |it: &Chosen| matches!(outcome(it), Outcome::Accepted | Outcome::NotAffected);
        let all: Option<Vec<Chosen>> = each.into_iter().map(|it| it.filter(hides)).collect();
        let end = |chosen: &Chosen| {
            let is_permanent = outcome(chosen) != Outcome::Accepted;
            (is_permanent, self.decision(*chosen).until_ms())
        };
        all?.into_iter().min_by_key(end)
    }

    /// The standing answers about the products that raise a question, if each has one.
    fn standing(&self, on: &Occurrence) -> Option<Vec<Chosen>> {
        let by_product = self.latest.get(STANDING)?;
        let any_version = [Binding::MatchDigest(String::new())];
        let of_product = |listed| {
            let targets = by_product.get(&StandingProduct::of(listed).id())?;
            let chosen = self.choose_among(targets, &any_version, on)?;
            self.applies(chosen, on).then_some(chosen)
        };
        on.products.iter().map(of_product).collect()
    }
}

/// Other ids are unique only within their advisory.
pub(crate) fn is_cve(id: &str) -> bool {
    id.starts_with("CVE-")
}

impl Member {
    fn model(vendor: &str, model: &str) -> Self {
        Self::Model(vendor.trim().to_lowercase(), model.trim().to_lowercase())
    }
}
