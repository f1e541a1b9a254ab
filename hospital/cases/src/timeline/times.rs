//! How long it took to detect, contain and return. A time without evidence is `None`. No I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use common::time::rounded;
use kms_client::model::{ContainLevel, Containment};
use serde::Serialize;

use super::History;
use crate::case::Case;
use crate::checks::returned_by;
use crate::entry::Action;
use crate::plan::LEAD;

/// The first two durations run from the first evidence, the others from the opening of the case.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Times {
    /// Until the first finding of the case, or else the first alarm.
    pub to_detect_ms: Option<u64>,
    pub to_open_ms: Option<u64>,
    pub to_lead_ms: Option<u64>,
    /// Until the last device had an order that became complete; negative before the opening.
    pub to_order_ms: Option<i64>,
    /// Until `ward case contain` saw that. The cluster stores no time of completion.
    pub to_contain_ms: Option<i64>,
    /// Until the last device has returned, even if it was still watched.
    pub to_recover_ms: Option<i64>,
    pub to_close_ms: Option<u64>,
    pub devices: BTreeMap<String, Progress>,
}

/// What the entries and its orders show of a device. The level `observe` counts only in a drill.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Progress {
    /// When the first order that became complete was given, by any command.
    pub ordered_ms: Option<u64>,
    /// When `ward case contain` first saw an order complete.
    pub contained_ms: Option<u64>,
    /// Its first release after its last order, unless that was another case's staged return.
    pub returned_ms: Option<u64>,
    /// From when until when it had an order without interruption, the oldest first.
    pub periods_ms: Vec<(u64, Option<u64>)>,
}

/// The earliest times that the collector has, before the case was opened.
#[derive(Default)]
pub(super) struct Detection {
    /// Of what an alarm reports.
    pub(super) evidence_ms: Option<u64>,
    pub(super) alarm_ms: Option<u64>,
    pub(super) finding_ms: Option<u64>,
}

impl Times {
    /// The label of `to_recover_ms`. Only the check `watch` shows whether a device has recovered.
    pub const TO_RETURN: &str = "to return";

    pub(super) fn of(case: &Case, histories: &[History]) -> Self {
        let mut devices = progress(case);
        for (id, history) in histories {
            devices
                .entry(id.clone())
                .or_default()
                .add_orders(case, history);
        }
        let since_opening = |time_ms: u64| time_ms.checked_sub(case.opened_ms);
        let last = |time_of: fn(&Progress) -> Option<u64>| {
            let times: Option<Vec<u64>> = devices.values().map(time_of).collect();
            let last_ms = times?.into_iter().max()?;
            i64::try_from(i128::from(last_ms) - i128::from(case.opened_ms)).ok()
        };
        let lead = case
            .entries_of(Action::Took)
            .find(|it| it.body.subject == LEAD);
        Self {
            to_detect_ms: None,
            to_open_ms: None,
            to_lead_ms: lead.and_then(|entry| since_opening(entry.written_ms)),
            to_order_ms: last(|device| device.ordered_ms.or(device.contained_ms)),
            to_contain_ms: last(|device| device.contained_ms),
            to_recover_ms: last(|device| device.returned_ms),
            to_close_ms: since_opening(case.closed_ms).filter(|_| case.is_closed()),
            devices,
        }
    }

    pub(super) fn add_detection(&mut self, case: &Case, detection: &Detection) {
        let first_seen_ms = Some(case.first_seen_ms).filter(|time_ms| *time_ms != 0);
        let Some(first_ms) = first_seen_ms.into_iter().chain(detection.evidence_ms).min() else {
            return;
        };
        self.to_open_ms = case.opened_ms.checked_sub(first_ms);
        // A finding that is its own first evidence does not show how long the cause was there.
        let detected_ms = detection.finding_ms.or(detection.alarm_ms);
        self.to_detect_ms = detected_ms
            .filter(|ms| *ms > first_ms)
            .map(|ms| ms - first_ms);
    }

    /// Each time with its label, for people.
    #[must_use]
    pub fn labelled(&self) -> Vec<(&'static str, String)> {
        let shown = |duration_ms: Option<u64>, start: &str, otherwise: &str| match duration_ms {
            Some(ms) => format!("{} after {start}", rounded(Duration::from_millis(ms))),
            None => otherwise.to_owned(),
        };
        let missing = if self.to_close_ms.is_some() {
            "not recorded"
        } else {
            "not yet recorded"
        };
        let partly = |time_of: fn(&Progress) -> Option<u64>| match self
            .devices
            .values()
            .filter_map(time_of)
            .count()
        {
            0 => missing.to_owned(),
            count => format!("recorded for {count} of {} devices", self.devices.len()),
        };
        let contained = match (
            self.to_order_ms.map(relative),
            self.to_contain_ms.map(relative),
        ) {
            (Some(given), Some(seen)) if given == seen => seen,
            (Some(given), Some(seen)) => format!("ordered {given}; seen complete {seen}"),
            (Some(given), None) => format!("ordered {given}; complete at an unrecorded time"),
            (None, _) => partly(|device| device.ordered_ms.or(device.contained_ms)),
        };
        let returned = self.to_recover_ms.map(relative);
        let returned = returned.unwrap_or_else(|| partly(|device| device.returned_ms));
        let evidence = "the first evidence";
        let opening = "the opening";
        vec![
            ("to detect", shown(self.to_detect_ms, evidence, "unknown")),
            ("to open", shown(self.to_open_ms, evidence, "unknown")),
            ("to a lead", shown(self.to_lead_ms, opening, missing)),
            ("to contain", contained),
            (Self::TO_RETURN, returned),
            ("to close", shown(self.to_close_ms, opening, "not yet")),
        ]
    }
}

impl Progress {
    /// Counts the orders that name the case, and all that were in force while it was open.
    fn add_orders(&mut self, case: &Case, history: &[Containment]) {
        let is_containing = |order: &Containment| {
            order.level > ContainLevel::Observe
                || (case.is_drill && order.level == ContainLevel::Observe)
        };
        for (at, order) in history.iter().enumerate() {
            let next = history.get(at + 1);
            let was_in_force = (!case.is_closed() || order.ordered_ms <= case.closed_ms)
                && next.is_none_or(|next| next.ordered_ms >= case.opened_ms);
            if !(is_containing(order) && (was_in_force || order.case_id == case.id)) {
                continue;
            }
            let end = history[at..].iter().find(|it| !is_containing(it));
            let end_ms = end.map(|it| it.ordered_ms);
            if self.periods_ms.last().is_none_or(|last| last.1 != end_ms) {
                self.periods_ms.push((order.ordered_ms, end_ms));
            }
            self.ordered_ms = self
                .ordered_ms
                .or(order.settled.then_some(order.ordered_ms));
            // After a revocation the id is that of another device.
            let ended_ms = history[at..]
                .windows(2)
                .take_while(|pair| pair[0].level != ContainLevel::Revoke)
                .find(|pair| !is_containing(&pair[1]))
                .filter(|pair| returned_by(case, &pair[0], &pair[1]).is_none())
                .map(|pair| pair[1].ordered_ms);
            let recorded_ms = self.returned_ms.filter(|ms| *ms >= order.ordered_ms);
            self.returned_ms = recorded_ms.into_iter().chain(ended_ms).min();
        }
    }
}

fn relative(ms: i64) -> String {
    let side = if ms < 0 { "before" } else { "after" };
    let duration = rounded(Duration::from_millis(ms.unsigned_abs()));
    format!("{duration} {side} the opening")
}

fn progress(case: &Case) -> BTreeMap<String, Progress> {
    let ids = case.devices.keys();
    let mut devices: BTreeMap<_, _> = ids.map(|id| (id.clone(), Progress::default())).collect();
    for entry in &case.entries {
        let is_order = case.is_drill || entry.body.subject != "observe";
        for id in &entry.body.devices {
            let Some(device) = devices.get_mut(id) else {
                continue;
            };
            if entry.is(Action::Contained) && is_order {
                device.contained_ms.get_or_insert(entry.written_ms);
                device.returned_ms = None;
            } else if entry.is(Action::Released) {
                device.returned_ms.get_or_insert(entry.written_ms);
            }
        }
    }
    devices
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of, with_devices, write};

    fn order(case: &mut Case, after_ms: u64, action: Action, level: &str, devices: &[&str]) {
        let body = with_devices(action.body(level, ""), devices);
        write(case, OPENED_MS + after_ms, body);
    }

    #[test]
    fn a_time_needs_every_device() {
        let mut case = case_of(&["a", "b"]);
        assert_eq!(Times::of(&case, &[]).labelled()[3].1, "not yet recorded");
        order(&mut case, 1_000, Action::Contained, "isolate", &["a"]);
        order(&mut case, 2_000, Action::Contained, "observe", &["b"]);
        assert_eq!(
            Times::of(&case, &[]).labelled()[3].1,
            "recorded for 1 of 2 devices"
        );
        order(&mut case, 3_000, Action::Contained, "isolate", &["a", "b"]);
        order(&mut case, 4_000, Action::Released, "observe", &["a", "b"]);
        order(&mut case, 5_000, Action::Released, "none", &["a", "b"]);
        let times = Times::of(&case, &[]);
        assert_eq!(
            (times.to_contain_ms, times.to_recover_ms),
            (Some(3_000), Some(4_000))
        );
        assert_eq!(times.labelled()[4].0, "to return");
        order(&mut case, 6_000, Action::Contained, "isolate", &["a"]);
        assert_eq!(Times::of(&case, &[]).to_recover_ms, None);
        assert_eq!(Times::of(&case_of(&[]), &[]).to_contain_ms, None);
    }

    /// Each order is its seconds after the opening, level, case, and whether it became complete.
    fn check(orders: &[(i64, ContainLevel, &str, bool)], expected: [&str; 2]) {
        let history = orders
            .iter()
            .map(|&(seconds, level, id, settled)| Containment {
                level,
                ordered_ms: OPENED_MS.saturating_add_signed(seconds * 1_000),
                case_id: id.to_owned(),
                settled,
                ..Containment::default()
            });
        let histories = [("a".to_owned(), history.collect())];
        let labelled = Times::of(&case_of(&["a"]), &histories).labelled();
        assert_eq!([labelled[3].1.as_str(), labelled[4].1.as_str()], expected);
    }

    #[test]
    fn orders_of_other_commands_count_if_they_became_complete() {
        let isolated = |seconds, id| (seconds, ContainLevel::Isolate, id, true);
        let released = |seconds| (seconds, ContainLevel::None, "", true);
        let early = "ordered 9 s before the opening; complete at an unrecorded time";
        let missing = "not yet recorded";
        check(
            &[isolated(-9, ""), released(5)],
            [early, "5 s after the opening"],
        );
        check(
            &[isolated(-9, "2027-003"), released(-2)],
            [early, "2 s before the opening"],
        );
        check(&[isolated(-9, "2026-001"), released(-2)], [missing; 2]);
        check(
            &[isolated(-9, ""), released(5), isolated(7, "")],
            [early, missing],
        );
        let watched = (5, ContainLevel::Observe, "2027-002", true);
        check(&[isolated(-9, "2027-002"), watched], [early, missing]);
        check(&[(1, ContainLevel::Isolate, "", false)], [missing; 2]);
        check(&[(1, ContainLevel::Observe, "", true)], [missing; 2]);
        check(
            &[(-9, ContainLevel::Revoke, "", true), released(5)],
            [early, missing],
        );
    }

    #[test]
    fn an_interruption_makes_two_periods() {
        let cut = ContainLevel::Isolate;
        let free = ContainLevel::None;
        let levels = [cut, cut, free, cut].into_iter().zip(OPENED_MS..);
        let history = levels.map(|(level, ordered_ms)| Containment {
            level,
            ordered_ms,
            ..Containment::default()
        });
        let times = Times::of(&case_of(&["a"]), &[("a".to_owned(), history.collect())]);
        let expected = [(OPENED_MS, Some(OPENED_MS + 2)), (OPENED_MS + 3, None)];
        assert_eq!(times.devices["a"].periods_ms, expected);
    }

    #[test]
    fn the_time_to_detect_needs_evidence_before_the_finding() {
        let mut case = case_of(&["a"]);
        case.first_seen_ms = OPENED_MS - 5_000;
        for (evidence_ms, expected) in [
            (None, (None, Some(5_000))),
            (Some(OPENED_MS - 8_000), (Some(3_000), Some(8_000))),
        ] {
            let detection = Detection {
                evidence_ms,
                alarm_ms: None,
                finding_ms: Some(case.first_seen_ms),
            };
            let mut times = Times::of(&case, &[]);
            times.add_detection(&case, &detection);
            assert_eq!((times.to_detect_ms, times.to_open_ms), expected);
        }
    }
}
