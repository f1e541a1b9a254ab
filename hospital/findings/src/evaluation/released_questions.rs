//! The questions that 0.4.0 and earlier have stored: one for each model and version (ADR 0119).
//!
//! One retains its number and its devices while a decision about them is in force. The others
//! become the advisory's one question, which gets the number of the first.

use std::collections::{BTreeMap, HashSet};

use collector_api::finding::{FindingState, QUESTION};
use collector_api::v1::Occurrence;

use super::detection::{Detection, Detections, Input};
use super::register::{Entry, Register};
use crate::decision::Outcome;

/// Moves detections to the subjects of such questions. `detected` is by rule and subject.
pub(super) fn retain_numbers<'a>(
    register: &Register,
    input: &Input<'a>,
    detected: &mut BTreeMap<(String, String), Detections<'a>>,
) {
    let key = |subject: &str| (QUESTION.to_owned(), subject.to_owned());
    let entries = register.entries.values();
    let (released, current): (Vec<&Entry>, Vec<&Entry>) = entries
        .filter(|entry| entry.finding.rule == QUESTION)
        .partition(|entry| entry.finding.subject != entry.finding.decision_subject());

    for entry in &released {
        let advisory = entry.finding.decision_subject();
        let Some(all) = detected.get_mut(&key(advisory)) else {
            continue;
        };

        let mut decided = Detections::from_iter(all.extract_if(.., |id, detection| {
            let former = entry.occurrences.get(*id);
            former.is_some_and(|former| is_still_decided(input, advisory, detection, former))
        }));
        for detection in decided.values_mut() {
            detection.subject.clone_from(&entry.finding.subject);
        }
        if !decided.is_empty() {
            detected.insert(key(&entry.finding.subject), decided);
        }
    }

    let mut numbered = HashSet::<&str>::from_iter(current.iter().map(|it| &*it.finding.subject));
    for entry in released {
        let advisory = entry.finding.decision_subject();
        let has_own_device = |all: &Detections<'_>| {
            let mut own = entry.occurrences.values();
            own.any(|on| !on.is(FindingState::Resolved) && all.contains_key(&*on.device_id))
        };

        // These detections retain their subject, which so replaces the stored one.
        if !detected.contains_key(&key(&entry.finding.subject))
            && detected.get(&key(advisory)).is_some_and(has_own_device)
            && numbered.insert(advisory)
            && let Some(undecided) = detected.remove(&key(advisory))
        {
            detected.insert(key(&entry.finding.subject), undecided);
        }
    }
}

fn is_still_decided(
    input: &Input<'_>,
    advisory: &str,
    detection: &Detection<'_>,
    former: &Occurrence,
) -> bool {
    if former.decision.is_none() {
        return false;
    }

    let occurrence = detection.bound_occurrence(Some(former));
    let decision = input.decisions.latest(QUESTION, advisory, &occurrence);
    decision.is_some_and(|it| !Outcome::Accepted.is_of(&it) || it.until_ms > input.now_ms)
}
