//! The revoked and replaced identities that were used recently, as rows for their rule.
//!
//! Nodes forget their refusals when they restart. So the stored findings count too: their evidence
//! has the day of the latest call.

use std::collections::BTreeMap;

use collector_api::finding::FindingState;
use common::confirmed_time::ClockReading;
use common::time::{DAY_MS, date};
use inventory::{Row, State};
use kms_client::client::RefusedIdentity;

use super::register::Register;
use super::rule::Rule;

/// An identity whose former key was used.
pub struct Refused {
    /// Like that of an unknown host; its id is the identity, such as `operator:eve`.
    pub(super) row: Row,
    pub(super) why: String,
    /// The start of the day of its latest call.
    pub(super) day_ms: u64,
}

/// Joins what nodes have `reported` with what is stored. An identity has one evidence a day.
pub fn recent(
    reported: &[RefusedIdentity],
    register: &Register,
    clock: &ClockReading,
) -> Vec<Refused> {
    let today = clock.now_ms / DAY_MS;
    let entries = register
        .entries
        .values()
        .filter(|it| Rule::of(&it.finding) == Some(Rule::RefusedIdentity));
    let stored = entries.flat_map(|it| it.occurrences.values());
    let stored = stored.filter(|it| !it.is(FindingState::Resolved));
    let stored = stored.filter_map(|occurrence| {
        let day = occurrence.evidence.as_ref()?.day_ms? / DAY_MS;
        Some((&occurrence.device_id, day, occurrence.why.clone()))
    });
    let stored = stored.filter(|(_, day, _)| {
        // A day in the future is from a wrong clock: its week begins with the clock's last jump.
        let start_ms = if *day > today {
            clock.since_ms
        } else {
            day * DAY_MS
        };
        !clock.has_passed(start_ms, (OPEN_DAYS + 1) * DAY_MS - 1)
    });

    let mut latest: BTreeMap<_, _> = stored.map(|(id, day, why)| (id, (day, why))).collect();
    for call in reported {
        let time_ms = clock.now_ms.saturating_sub(call.age_ms);
        let day = time_ms / DAY_MS;
        let known = latest.get(&call.identity);
        let is_known = known.is_some_and(|(known, _)| (day..=today).contains(known));
        if today - day <= OPEN_DAYS && !is_known {
            latest.insert(&call.identity, (day, describe(call, time_ms)));
        }
    }

    let refused = latest.into_iter().map(|(id, (day, why))| Refused {
        row: Row {
            id: id.clone(),
            state: State::Unknown,
            ..Row::default()
        },
        why,
        day_ms: day * DAY_MS,
    });
    refused.collect()
}

fn describe(call: &RefusedIdentity, time_ms: u64) -> String {
    let source = match call.address.as_str() {
        "" => "at the collector".to_owned(),
        address => format!("from {address}"),
    };
    format!(
        "its {} key was used {source} on {}",
        call.cause,
        date(time_ms)
    )
}

const OPEN_DAYS: u64 = 7;

#[cfg(test)]
mod tests {
    use collector_api::v1::{Evidence, Occurrence};

    use super::*;

    #[test]
    fn a_call_counts_for_a_week_also_when_the_nodes_have_forgotten_it() {
        let call = |days| RefusedIdentity {
            identity: "operator:eve".into(),
            cause: "revoked".into(),
            address: "192.0.2.7".into(),
            age_ms: days * DAY_MS,
        };
        let on = |day: u64, calls: &[RefusedIdentity], register: &Register| {
            Vec::from_iter(
                recent(calls, register, &ClockReading::at(day * DAY_MS))
                    .into_iter()
                    .map(|it| it.why),
            )
        };
        let why = "its revoked key was used from 192.0.2.7 on 1970-04-11";
        let mut register = Register::default();
        assert_eq!(on(101, &[call(3), call(1), call(2)], &register), [why]);
        assert!(on(101, &[call(8)], &register).is_empty());
        let entry = register.entries.entry(1).or_default();
        entry.finding.rule = Rule::RefusedIdentity.as_str().into();
        let stored = Occurrence {
            device_id: "operator:eve".into(),
            why: why.into(),
            evidence: Some(Box::new(Evidence::of_day(100 * DAY_MS))),
            ..Occurrence::default()
        };
        entry.occurrences.insert(stored.device_id.clone(), stored);
        assert_eq!(on(107, &[], &register), [why]);
        assert!(on(108, &[], &register).is_empty());
        assert_eq!(on(102, &[call(0)], &register), [why.replace("-11", "-13")]);
        for (jump_to, days_later, expected) in [(500, 0, 1), (500, 8, 0), (50, 0, 1), (50, 8, 0)] {
            let mut clock = ClockReading::at(100 * DAY_MS + 1);
            clock.jump(jump_to * DAY_MS);
            clock.now_ms += days_later * DAY_MS;
            let open = recent(&[], &register, &clock).len();
            assert_eq!(open, expected, "{jump_to} {days_later}");
        }
    }
}
