//! What edges report of the answers in one conversation, merged across their restarts (ADR 0071).

use collector_api::v1::{AnswerAges, Answers};

use crate::limits::{CLOCK_TOLERANCE_MS, COUNT_MAX};

/// Takes what an edge has seen since its start; `time_of` makes a time of an age.
pub(crate) fn update(stored: &mut Answers, seen: AnswerAges, time_of: impl Fn(u64) -> Option<u64>) {
    for (time_ms, age_ms) in [
        (&mut stored.sent_ms, seen.sent_age_ms),
        (&mut stored.received_ms, seen.received_age_ms),
        (&mut stored.accepted_ms, seen.accepted_age_ms),
        (&mut stored.delivered_ms, seen.delivered_age_ms),
        (&mut stored.unaccepted_ms, seen.unaccepted_age_ms),
        (&mut stored.opened_ms, seen.opened_age_ms),
        (&mut stored.rejected_ms, seen.rejected_age_ms),
    ] {
        *time_ms = age_ms.and_then(&time_of).unwrap_or(*time_ms);
    }
    if seen.rejected_age_ms.is_some() {
        stored.rejection = seen.rejection;
    }
    // An edge that has seen no answer since its start does not know that the rejections have ended.
    let needed_age_ms = if stored.delivered_ms == 0 {
        seen.accepted_age_ms
    } else {
        seen.delivered_age_ms
    };
    if needed_age_ms.or(seen.rejected_age_ms).is_some() {
        stored.rejecting = seen.rejecting;
        stored.rejects_only_probes = seen.rejects_only_probes;
    }
    if seen.usual_pause_ms != 0 {
        stored.usual_pause_ms = seen.usual_pause_ms.min(COUNT_MAX);
    }
    // Nor does it know of a request that was never answered.
    if stored.delivered_ms != 0 && seen.delivered_age_ms.or(seen.waiting_age_ms).is_none() {
        stored.unaccepted_ms = stored.unaccepted_ms.max(stored.waiting_since_ms);
    }
    stored.closed = seen.closed;
    stored.waiting_since_ms = seen.waiting_age_ms.and_then(&time_of).unwrap_or(0);
    stored.cluster_route = seen.cluster_route;
}

/// Takes rejections from an event log, which may be older or newer than the last update.
pub(crate) fn add_rejections(stored: &mut Answers, rejection: &str, count: u64, time_ms: u64) {
    stored.rejections = stored.rejections.saturating_add(count).min(COUNT_MAX);
    if time_ms > stored.rejected_ms + CLOCK_TOLERANCE_MS {
        (stored.rejected_ms, stored.rejection) = (time_ms, rejection.to_owned());
        stored.rejecting |= time_ms > stored.accepted_ms;
        stored.rejects_only_probes = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_acceptance_ends_a_rejection_and_a_late_record_does_not_renew_it() {
        let mut stored = Answers::default();
        let time_of = |age_ms| Some(90_000 - age_ms);
        add_rejections(&mut stored, "HL7 AR", 2, 10_000);
        let mut after_restart = AnswerAges::default();
        update(&mut stored, after_restart.clone(), time_of);
        assert!(stored.rejecting);
        after_restart.accepted_age_ms = Some(0);
        update(&mut stored, after_restart, time_of);
        add_rejections(&mut stored, "HL7 AR", 3, 20_000);
        assert_eq!((stored.rejecting, stored.rejections), (false, 5));
    }

    #[test]
    fn a_probe_after_a_restart_does_not_answer_a_waiting_delivery() {
        let waiting = Answers {
            delivered_ms: 10_000,
            waiting_since_ms: 20_000,
            ..Answers::default()
        };
        let unaccepted_ms = [None, Some(0)].map(|delivered_age_ms| {
            let seen = AnswerAges {
                accepted_age_ms: Some(0),
                delivered_age_ms,
                ..AnswerAges::default()
            };
            let mut stored = waiting.clone();
            update(&mut stored, seen, |age_ms| Some(90_000 - age_ms));
            stored.unaccepted_ms
        });
        assert_eq!(unaccepted_ms, [20_000, 0]);
    }
}
