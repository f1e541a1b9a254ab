//! The state of a finding on one device, and what the history says when it changes.

use collector_api::finding::{ChangeKind, FindingState};
use collector_api::v1::{DecisionInForce, Occurrence};
use common::time::{DAY_MS, date_and_minute};

use crate::decision::Outcome;
use crate::limits::REMINDER_DAYS;
use inventory::software_version::same_version;

/// The kind of a change, and its sentence.
pub(super) type Step = (ChangeKind, String);

/// A detection on a device, with the latest decisions about it.
pub(super) struct Detected {
    /// Without state and decision; `since_ms` is the rule's, or 0.
    pub(super) occurrence: Occurrence,
    pub(super) decision: Option<DecisionInForce>,
    pub(super) answer: Option<DecisionInForce>,
}

/// Computes the new record (the "occurrence") of a security finding that is present on one device,
/// and the lines to add to its history. `former` is the stored record, or `None` at the first
/// detection.
///
/// The new state follows from people's decisions: accepted, not affected, or else open. This
/// function never resolves a finding.
pub(super) fn advance(
    former: Option<&Occurrence>,
    detected: Detected,
    now_ms: u64,
) -> (Occurrence, Vec<Step>) {
    // A risk is accepted only until a date. Without a valid decision, a person's answer to "does
    // this advisory affect the device?" is used, if there is one.
    let has_expired = |decision: &DecisionInForce| {
        Outcome::Accepted.is_of(decision) && decision.until_ms <= now_ms
    };
    let expired_acceptance = detected.decision.clone().filter(has_expired);
    let valid_decision = detected.decision.filter(|decision| !has_expired(decision));

    let mut occurrence = detected.occurrence;
    occurrence.decision = valid_decision.or(detected.answer);
    occurrence.state = state_of(occurrence.decision.as_ref()).to_string();
    occurrence.reminded_days = reminder_days(&occurrence, now_ms);

    // The finding begins again if it was resolved, or if another device was enrolled under this id.
    let continued = former
        .filter(|former| !former.is(FindingState::Resolved))
        .filter(|former| former.enrolled_ms == occurrence.enrolled_ms);
    let Some(continued) = continued else {
        // The detection's start time counts only if it is known (not 0), is in the past, and does
        // not precede the last change of the former record.
        let earliest_start_ms = former.map_or(1, |former| former.changed_ms);
        if !(earliest_start_ms..now_ms).contains(&occurrence.since_ms) {
            occurrence.since_ms = now_ms;
        }
        occurrence.changed_ms = now_ms;

        let why = &occurrence.why;
        let opening = match former {
            None => (ChangeKind::Opened, format!("Found: {why}.")),
            Some(_) => (ChangeKind::Reopened, format!("Found again: {why}.")),
        };
        let history = [opening].into_iter().chain(decided(&occurrence)).collect();
        return (occurrence, history);
    };

    occurrence.since_ms = continued.since_ms;
    occurrence.changed_ms = if continued.state == occurrence.state {
        continued.changed_ms
    } else {
        now_ms
    };

    // At most one line is about decisions: one has ended, one is new, or one expires soon.
    let decision_line = if occurrence.is(FindingState::Open) {
        let was_decided = !continued.is(FindingState::Open);
        was_decided.then(|| reopened(continued, &occurrence, expired_acceptance))
    } else if continued.decision != occurrence.decision {
        decided(&occurrence)
    } else {
        reminder(continued, &occurrence)
    };

    let history = decision_line
        .into_iter()
        .chain(patch_changed(continued, &occurrence))
        .chain(evidence_changed(continued, &occurrence))
        .collect();
    (occurrence, history)
}

/// The occurrence after evidence has shown that it has ended.
pub(super) fn resolve(former: &Occurrence, now_ms: u64) -> Occurrence {
    Occurrence {
        state: FindingState::Resolved.to_string(),
        changed_ms: now_ms,
        decision: None,
        reminded_days: 0,
        missing_evidence: String::new(),
        ..former.clone()
    }
}

fn state_of(decision: Option<&DecisionInForce>) -> FindingState {
    match decision {
        Some(it) if Outcome::Accepted.is_of(it) => FindingState::Accepted,
        Some(it) if Outcome::NotAffected.is_of(it) => FindingState::NotAffected,
        Some(it) if Outcome::AnotherProduct.is_of(it) => FindingState::NotAffected,
        Some(_) | None => FindingState::Open,
    }
}

/// The last reminder that is due, or 0.
fn reminder_days(occurrence: &Occurrence, now_ms: u64) -> u32 {
    let accepted = occurrence
        .decision
        .as_ref()
        .filter(|it| Outcome::Accepted.is_of(it));
    let left_ms = accepted.map_or(u64::MAX, |it| it.until_ms.saturating_sub(now_ms));
    let due = REMINDER_DAYS
        .into_iter()
        .filter(|days| left_ms <= u64::from(*days) * DAY_MS);
    due.min().unwrap_or(0)
}

fn decided(occurrence: &Occurrence) -> Option<Step> {
    let decision = occurrence.decision.as_ref()?;
    let DecisionInForce {
        author,
        owner,
        reason,
        ..
    } = decision;
    let until = date_and_minute(decision.until_ms);
    match occurrence.state()? {
        FindingState::Accepted => {
            let text = format!("Accepted until {until} by {author}, owner {owner}: {reason}");
            Some((ChangeKind::Accepted, text))
        }
        FindingState::NotAffected if decision.is_standing => Some((
            ChangeKind::NotAffected,
            format!("Not our product, says a standing answer of {author}: {reason}"),
        )),
        FindingState::NotAffected if Outcome::AnotherProduct.is_of(decision) => Some((
            ChangeKind::NotAffected,
            format!("Another product, says {author}: {reason}"),
        )),
        FindingState::NotAffected => Some((
            ChangeKind::NotAffected,
            format!("Not affected, says {author}: {reason}"),
        )),
        FindingState::Open | FindingState::Resolved => None,
    }
}

fn reopened(former: &Occurrence, occurrence: &Occurrence, ended: Option<DecisionInForce>) -> Step {
    let mut ids = occurrence.vulnerability_ids.iter();
    let mut decisions = former.decision.iter();
    let was_another_product =
        decisions.any(|it| Outcome::AnotherProduct.is_of(it) && !it.is_standing);
    let text = if was_another_product && former.match_digest != occurrence.match_digest {
        "The advisory or a name of the model has changed since the answer.".to_owned()
    } else if !same_version(&former.version, &occurrence.version) {
        let before = &former.version;
        let after = &occurrence.version;
        format!("The version has changed from \"{before}\" to \"{after}\" since the decision.")
    } else if let Some(id) = ids.find(|id| !former.vulnerability_ids.contains(id)) {
        format!("The advisory has added {id} since the decision.")
    } else if let Some(ended) = ended {
        let text = format!(
            "The acceptance of {} has ended on {}.",
            ended.owner,
            date_and_minute(ended.until_ms)
        );
        return (ChangeKind::Expired, text);
    } else if occurrence
        .evidence
        .iter()
        .any(|it| !it.scanner_checks.is_empty())
    {
        "The decision was withdrawn, or the scanner's check has gained a CVE since.".to_owned()
    } else {
        "The decision was withdrawn, or no longer names this device.".to_owned()
    };
    (ChangeKind::Reopened, text)
}

fn reminder(former: &Occurrence, occurrence: &Occurrence) -> Option<Step> {
    let decision = occurrence.decision.as_ref()?;
    let owner = &decision.owner;
    let until = date_and_minute(decision.until_ms);
    let is_due = occurrence.reminded_days != 0 && occurrence.reminded_days != former.reminded_days;
    is_due.then(|| {
        (
            ChangeKind::Ending,
            format!("The acceptance of {owner} ends on {until}."),
        )
    })
}

fn evidence_changed(former: &Occurrence, occurrence: &Occurrence) -> Option<Step> {
    if former.missing_evidence == occurrence.missing_evidence {
        return None;
    }
    let text = match &*occurrence.missing_evidence {
        "" => format!("Detected again: {}.", occurrence.why),
        missing => format!("No recent evidence, and not known to have ended: {missing}."),
    };
    Some((ChangeKind::Updated, text))
}

fn patch_changed(former: &Occurrence, occurrence: &Occurrence) -> Option<Step> {
    let patch = occurrence
        .patch
        .as_ref()
        .filter(|_| occurrence.patch != former.patch)?;
    // An installation repeats the state with its work order; its author did not choose that state.
    if let Some(before) = &former.patch
        && (&before.state, &before.due, &before.note) == (&patch.state, &patch.due, &patch.note)
        && before.work_order != patch.work_order
        && !patch.work_order.is_empty()
    {
        let text = format!("Work order: {}, says {}", patch.work_order, patch.author);
        return Some((ChangeKind::Updated, text));
    }
    let mut text = format!("Patch: {}", patch.state);
    for (before, part) in [
        (" for ", &patch.due),
        (", says ", &patch.author),
        (": ", &patch.note),
    ] {
        if !part.is_empty() {
            text.extend([before, part]);
        }
    }
    Some((ChangeKind::Updated, text))
}
