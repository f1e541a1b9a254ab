//! Writes a person's decision about a finding to the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::v1::{DecisionInForce, Finding, Occurrence};
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use common::time::{DAY_MS, timestamp};
use jiff::tz::TimeZone;
use kms_client::Client;
use serde::{Deserialize, Serialize};

use crate::decision::{Decision, Outcome, Target, UNCLEAR_SYSTEM, UNNAMED_MODEL, Who};
use crate::documents::write;
use inventory::documents::check_length;
use inventory::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX};

#[derive(Debug, Clone)]
pub struct Choice {
    pub outcome: Outcome,
    /// When an acceptance ends; see [`end_of_acceptance`].
    pub until_ms: u64,
    /// Who is responsible; if empty, the operator.
    pub owner: String,
    pub reason: String,
    pub scope: Scope,
}

/// The devices of a decision. Each is bound to the software version that it has now, except
/// by the answer "another product".
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// An acceptance: the open devices, or else the accepted ones. An answer to a question: all
    /// devices of the models and versions that have no answer yet, later ones too. A withdrawal:
    /// all that have a decision.
    Finding,
    /// As [`Scope::Finding`], for the devices of these models and versions.
    Models(Vec<ModelVersion>),
    /// Those of [`Scope::Finding`] and, now and later, all of their class: of their model, or
    /// without one, with their fingerprint.
    Class,
    Devices(Vec<String>),
}

/// What some devices of a finding have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct ModelVersion {
    pub vendor: String,
    pub model: String,
    pub version: String,
}

impl ModelVersion {
    #[must_use]
    pub fn of(on: &Occurrence) -> Self {
        Self {
            vendor: on.vendor.clone(),
            model: on.model.clone(),
            version: on.version.clone(),
        }
    }
}

/// A decision that is stored.
#[derive(Debug, Clone, Serialize)]
pub struct Decided {
    /// Such as `F-31`.
    pub finding: String,
    pub outcome: Outcome,
    /// When an acceptance ends, or 0.
    pub until_ms: u64,
    pub owner: String,
    /// The devices that it applies to now.
    pub devices: Vec<String>,
    /// Whether it applies to later devices too.
    pub applies_to_later_devices: bool,
    pub documents: Vec<String>,
    /// The decisions of other people that were in force on these devices.
    pub replaced: Vec<DecisionInForce>,
}

/// Stores a decision about `finding`, which must have its occurrences. The collector applies it at
/// its next refresh.
///
/// # Errors
///
/// `INVALID_ARGUMENT` when it does not fit the finding, and for an acceptance under a wrong clock;
/// `DENIED`; `APPROVAL_REQUIRED`, after which the same choice is repeated.
pub async fn decide(client: &Client, finding: &Finding, choice: &Choice) -> Result<Decided, Error> {
    if choice.outcome == Outcome::Accepted {
        inventory::edit::check_clock(client).await?;
    }
    check(finding, choice, sys::clock::wall_ms())?;
    let chosen = select(finding, choice)?;
    let owner = match choice.owner.trim() {
        "" => client.id().id().to_owned(),
        owner => owner.to_owned(),
    };
    let mut by_rule = BTreeMap::<_, BTreeSet<_>>::new();
    for occurrence in &chosen {
        let member = target(finding, choice, occurrence);
        let rule = rule(finding, choice, occurrence);
        by_rule.entry(rule).or_default().insert(member);
    }
    let mut members = by_rule.values().flatten();
    let applies_to_later_devices = members.any(|it| !matches!(it.who, Who::Devices(_)));
    let mut documents = Vec::new();
    for (rule, members) in by_rule {
        let members = Vec::from_iter(members);
        let document = |members: &[Target]| Decision {
            owner: owner.clone(),
            rule: rule.to_owned(),
            targets: joined(members),
            ..document(finding, choice)
        };
        documents.extend(write(client, DocumentKind::Decision, &members, document).await?);
    }
    Ok(Decided {
        finding: finding.id(),
        outcome: choice.outcome,
        until_ms: choice.until_ms,
        owner,
        devices: chosen.iter().map(|it| it.device_id.clone()).collect(),
        applies_to_later_devices,
        documents,
        replaced: decisions_of_others(&chosen, client.id().id()),
    })
}

fn decisions_of_others(on: &[&Occurrence], own_id: &str) -> Vec<DecisionInForce> {
    let all = on.iter().filter_map(|it| it.decision.as_ref());
    let others = all.filter(|decision| decision.author != own_id);
    let by_name = BTreeMap::from_iter(others.map(|decision| (&decision.name, decision)));
    by_name.into_values().cloned().collect()
}

/// The end of an acceptance that lasts this long. Whole days end with the local day, so that the
/// same words mean the same when they are repeated after an approval.
#[must_use]
pub fn end_of_acceptance(now_ms: u64, period: Duration) -> u64 {
    let period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX);
    let end_ms = now_ms.saturating_add(period_ms);
    let day = timestamp(end_ms).filter(|_| period_ms >= DAY_MS);
    let day = day.map(|it| it.to_zoned_datetime(TimeZone::try_system().unwrap_or(TimeZone::UTC)));
    let last_second = day.and_then(|day| {
        day.end_of_day()
            .ok()?
            .timestamp()
            .as_second()
            .try_into()
            .ok()
    });
    last_second.map_or(end_ms, |second: u64| second * 1_000)
}

pub(crate) fn check(finding: &Finding, choice: &Choice, now_ms: u64) -> Result<(), Error> {
    check_length("reason", &choice.reason, TEXT_BYTES_MAX)?;
    check_length("owner", &choice.owner, NAME_BYTES_MAX)?;
    let is_acceptance = choice.outcome == Outcome::Accepted;
    let is_another_product = choice.outcome == Outcome::AnotherProduct;
    let is_answer = !is_acceptance && choice.outcome != Outcome::Withdrawn;
    let lacks_digest =
        |on: &Occurrence| !on.is(FindingState::Resolved) && on.match_digest.is_empty();
    let problem = if choice.reason.trim().is_empty() {
        "a decision needs a reason"
    } else if is_acceptance && (choice.until_ms <= now_ms || timestamp(choice.until_ms).is_none()) {
        "an acceptance needs an end in the future, such as 90d"
    } else if is_answer && finding.rule == UNCLEAR_SYSTEM {
        "to answer this question, declare edition and release with `ward model edit MODEL \
         --operating-system NAME`, or with `ward device edit`"
    } else if is_answer && finding.rule == UNNAMED_MODEL {
        "to answer this question, declare the product's name with `ward model edit MODEL \
         --other-names NAME`, or with `ward device edit`"
    } else if choice.outcome == Outcome::Affected && finding.rule != QUESTION {
        "this finding is no question; only a question can be answered with `affected`"
    } else if is_another_product && finding.rule != QUESTION {
        "this finding is no question; only a question can be answered with `another-product`"
    } else if is_another_product && finding.occurrences.iter().any(lacks_digest) {
        "this question is from an older collector; upgrade it, or answer with `not-affected`"
    } else if choice.outcome == Outcome::NotAffected
        && finding.advisory.is_none()
        && finding.scanner().is_none()
    {
        "this finding is not about an advisory; remove its cause, or accept it until a date"
    } else {
        return Ok(());
    };
    Err(Error::new(Reason::InvalidArgument, problem))
}

pub(crate) fn select<'a>(
    finding: &'a Finding,
    choice: &Choice,
) -> Result<Vec<&'a Occurrence>, Error> {
    let id = finding.id();
    let is_withdrawal = choice.outcome == Outcome::Withdrawn && choice.scope != Scope::Class;
    let lacks = if is_withdrawal {
        "has no decision"
    } else {
        "is not detected"
    };

    let mut candidates = Vec::from_iter(&finding.occurrences);
    candidates.retain(|it| !it.is(FindingState::Resolved));
    candidates.retain(|it| !is_withdrawal || it.decision.is_some());
    if let Scope::Devices(ids) = &choice.scope {
        let known: BTreeSet<&str> = candidates.iter().map(|it| it.device_id.as_str()).collect();
        if let Some(device) = ids.iter().find(|it| !known.contains(it.as_str())) {
            return Err(Error::invalid(format!(
                "{id} {lacks} on {device:?}; `ward finding show {id}` lists its devices"
            )));
        }
        let named: BTreeSet<&str> = ids.iter().map(String::as_str).collect();
        candidates.retain(|it| named.contains(it.device_id.as_str()));
    } else {
        if let Scope::Models(models) = &choice.scope {
            candidates.retain(|it| models.contains(&ModelVersion::of(it)));
        }
        narrow(&mut candidates, finding, choice.outcome);
    }

    let is_standing = |on: &&Occurrence| on.decision.iter().any(|it| it.is_standing);
    if candidates.is_empty() {
        Err(Error::invalid(format!(
            "{id} {lacks} on any device; nothing was decided"
        )))
    } else if choice.outcome == Outcome::Withdrawn && candidates.iter().all(is_standing) {
        Err(Error::invalid(format!(
            "{id} has only a standing answer; withdraw that, which `ward finding standing list` \
             shows"
        )))
    } else {
        Ok(candidates)
    }
}

/// Leaves the devices that a decision is about if it names none.
fn narrow(candidates: &mut Vec<&Occurrence>, finding: &Finding, outcome: Outcome) {
    let has = |state| candidates.iter().any(|it| it.is(state));
    let has_open = has(FindingState::Open);
    let has_accepted = has(FindingState::Accepted);

    match outcome {
        Outcome::Accepted if has_open => candidates.retain(|it| it.is(FindingState::Open)),
        Outcome::Accepted => candidates.retain(|it| it.is(FindingState::Accepted)),
        // The answer `affected` is withdrawn only where there is nothing else to withdraw.
        Outcome::Withdrawn if has_accepted || has(FindingState::NotAffected) => {
            candidates.retain(|it| !it.is(FindingState::Open) || it.decision.is_none());
        }
        Outcome::Withdrawn => {}
        // An answer for the rest of a question leaves those for its other models.
        Outcome::Affected | Outcome::NotAffected | Outcome::AnotherProduct => {
            if finding.rule == QUESTION && (has_open || has_accepted) {
                candidates.retain(|it| !it.is(FindingState::NotAffected));
            }
        }
    }
}

/// Withdrawing the answer `affected` returns the device to its question.
fn rule<'a>(finding: &'a Finding, choice: &Choice, on: &Occurrence) -> &'a str {
    let is_affected = on.decision.iter().any(|it| Outcome::Affected.is_of(it));
    let is_answered = finding.rule == ADVISORY && is_affected;
    if is_answered && choice.outcome == Outcome::Withdrawn {
        QUESTION
    } else {
        &finding.rule
    }
}

/// The answer "another product" is given and withdrawn for all versions.
pub(crate) fn target(finding: &Finding, choice: &Choice, on: &Occurrence) -> Target {
    let is_for_all_versions = match choice.outcome {
        Outcome::AnotherProduct => true,
        Outcome::Withdrawn => on
            .decision
            .iter()
            .any(|it| Outcome::AnotherProduct.is_of(it)),
        Outcome::Accepted | Outcome::Affected | Outcome::NotAffected => false,
    };
    let version = if is_for_all_versions { "" } else { &on.version };
    Target {
        version: version.to_owned(),
        match_digest: is_for_all_versions.then(|| on.match_digest.clone()),
        who: who(finding, choice, on),
    }
}

fn who(finding: &Finding, choice: &Choice, on: &Occurrence) -> Who {
    let is_for_class = match (&choice.scope, choice.outcome) {
        (Scope::Devices(_), _) | (Scope::Finding | Scope::Models(_), Outcome::Accepted) => false,
        // Devices without a version may have any, so an answer about one says nothing of the next.
        (scope, Outcome::Affected | Outcome::NotAffected) => {
            !on.version.is_empty() && (*scope == Scope::Class || finding.rule == QUESTION)
        }
        (Scope::Finding | Scope::Models(_), Outcome::Withdrawn) => {
            on.decision.iter().any(|it| it.is_for_class)
        }
        (Scope::Class, Outcome::Accepted | Outcome::Withdrawn) | (_, Outcome::AnotherProduct) => {
            true
        }
    };
    if is_for_class {
        class_of(on)
    } else {
        Who::Devices(vec![on.device_id.clone()])
    }
}

/// Its model, or else its fingerprint, or else the device alone.
pub(crate) fn class_of(on: &Occurrence) -> Who {
    if !on.model.is_empty() {
        let vendor = on.vendor.clone();
        let model = on.model.clone();
        Who::Model { vendor, model }
    } else if !on.fingerprint.is_empty() {
        Who::Class(on.fingerprint.clone())
    } else {
        Who::Devices(vec![on.device_id.clone()])
    }
}

/// Joins the single devices of one version, which are next to each other.
fn joined(members: &[Target]) -> Vec<Target> {
    let mut targets = Vec::<Target>::new();
    for member in members {
        let last = targets.last_mut().filter(|last| {
            last.version == member.version && last.match_digest == member.match_digest
        });
        match (last.map(|it| &mut it.who), &member.who) {
            (Some(Who::Devices(all)), Who::Devices(more)) => all.extend_from_slice(more),
            _ => targets.push(member.clone()),
        }
    }
    targets
}

fn document(finding: &Finding, choice: &Choice) -> Decision {
    let until = timestamp(choice.until_ms).filter(|_| choice.outcome == Outcome::Accepted);
    let known = finding.vulnerabilities().iter();
    let known: BTreeSet<_> = known.map(|it| it.id.clone()).collect();
    Decision {
        outcome: choice.outcome,
        title: finding.title.clone(),
        until: until.map(|it| it.to_string()).unwrap_or_default(),
        owner: String::new(),
        reason: choice.reason.trim().to_owned(),
        rule: String::new(),
        subject: finding.decision_subject().to_owned(),
        vulnerabilities: known.into_iter().collect(),
        targets: Vec::new(),
        product: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_about_the_inventory_names_the_option_that_answers_it() {
        for (rule, option) in [
            (UNCLEAR_SYSTEM, "--operating-system"),
            (UNNAMED_MODEL, "--other-names"),
        ] {
            let finding = Finding {
                rule: rule.to_owned(),
                ..Finding::default()
            };
            for outcome in [
                Outcome::Affected,
                Outcome::NotAffected,
                Outcome::AnotherProduct,
            ] {
                let choice = Choice {
                    outcome,
                    until_ms: 0,
                    owner: String::new(),
                    reason: "letter".to_owned(),
                    scope: Scope::Finding,
                };
                let error = check(&finding, &choice, 0).unwrap_err();
                assert!(error.message().contains(option), "{error}");
            }
        }
    }
}
