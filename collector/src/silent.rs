//! Finds devices that sent regularly and have stopped.
//!
//! A device's habit is its longest pause in the four weeks before its last activity, so nights and
//! weekends count for those that always pause then, in any time zone.

use collector_api::event::EventKind;
use collector_api::refusal::RefusalReason;
use collector_api::v1::Refused;
use common::time::{HOUR_MS, is_future};

use crate::cluster::view::{Absences, ClusterView};
use crate::model::{ActiveHours, Changes, Device, Observations, duration_text, own_event};

pub(crate) struct Check<'a> {
    pub(crate) observations: &'a Observations,
    pub(crate) view: &'a ClusterView,
    pub(crate) absences: &'a Absences,
    pub(crate) now_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AbsencesNeeded {
    /// No device pauses for longer than usual.
    No,
    /// One is silent or absent, which a changed plan may end.
    Recent,
    /// One is about to be reported.
    Current,
}

impl Check<'_> {
    /// The devices that have become silent or are no longer, with their events.
    pub(crate) fn run(&self) -> (Changes, AbsencesNeeded) {
        let mut changes = Changes::to(self.observations);
        let mut needed = AbsencesNeeded::No;
        for (id, device) in &self.observations.devices {
            let was_silent = device.silent_since_ms != 0;
            let has_sent = was_silent && device.last_seen_ms > device.silent_since_ms;
            let is_late = !has_sent && (was_silent || self.is_late(id, device, 0));
            let is_silent = is_late && !self.is_excused(id, device, was_silent);
            if is_late {
                needed = needed.max(if is_silent && !was_silent {
                    AbsencesNeeded::Current
                } else {
                    AbsencesNeeded::Recent
                });
            }
            if is_silent == was_silent {
                continue;
            }
            if is_silent {
                let pause = duration_text(self.now_ms.saturating_sub(device.last_seen_ms));
                let message =
                    format!("{id} has sent nothing for {pause}, longer than it usually pauses.");
                changes.push_event(own_event(EventKind::Silent, id, self.now_ms, message));
            } else if has_sent {
                let pause = duration_text(device.last_seen_ms - device.silent_since_ms);
                let message = format!("{id} sends again, after {pause}.");
                changes.push_event(own_event(
                    EventKind::ActiveAgain,
                    id,
                    device.last_seen_ms,
                    message,
                ));
            }
            let (id, mut device) = changes.take_device(self.observations, id);
            device.silent_since_ms = if is_silent { device.last_seen_ms } else { 0 };
            changes.put_device(id, device);
        }
        (changes, needed)
    }

    /// Whether it pauses for longer than usual. The time until `from_ms` does not count, nor that
    /// before its release or before the end of an outage of its edge or of the collector.
    fn is_late(&self, id: &str, device: &Device, from_ms: u64) -> bool {
        let Some(edge) = self
            .observations
            .reporters
            .get(edge_of(self.view, id, device))
        else {
            return false;
        };
        let ordered_ms = self.view.devices.get(id).map_or(0, |it| it.ordered_ms);
        let events_ms = [
            device.last_seen_ms,
            last_attempt_ms(device),
            edge.resumed_ms,
            ordered_ms,
        ];
        let past_ms = events_ms
            .into_iter()
            .filter(|ms| !is_future(*ms, self.now_ms));
        let from_ms = past_ms.fold(from_ms, u64::max);
        // Only until the edge's last complete report is anything known.
        let pause_ms = edge.caught_up_ms.saturating_sub(from_ms);
        edge.is_caught_up(self.now_ms)
            && is_expected(self.view, id)
            && pause_ms > SLACK_HOURS * HOUR_MS
            && tolerated_hours(&device.active_hours).is_some_and(|it| pause_ms > it * HOUR_MS)
    }

    /// Whether a late device is not to be reported. After an absence, its pause starts anew.
    fn is_excused(&self, id: &str, device: &Device, was_silent: bool) -> bool {
        let periods = self.absences.get(id).into_iter().flatten();
        let begun = periods.filter(|period| period.start <= self.now_ms);
        let end_ms = begun.map(|period| period.end).max().unwrap_or(0);
        if was_silent {
            end_ms > self.now_ms || !is_expected(self.view, id)
        } else {
            !self.is_late(id, device, end_ms)
        }
    }
}

/// Since when a device is shown as silent; 0 if it is not.
pub(crate) fn since_ms(
    observations: &Observations,
    view: &ClusterView,
    (id, device): (&str, &Device),
    now_ms: u64,
) -> u64 {
    let is_silent = device.silent_since_ms != 0
        && device.silent_since_ms >= device.last_seen_ms
        && is_expected(view, id)
        && (observations.reporters.get(edge_of(view, id, device)))
            .is_some_and(|it| it.is_caught_up(now_ms));
    if is_silent { device.silent_since_ms } else { 0 }
}

/// The edge that last reported it, unless it is assigned to another edge or group by now.
fn edge_of<'a>(view: &'a ClusterView, id: &str, device: &'a Device) -> &'a str {
    let assigned = view.devices.get(id).map(|it| &it.gateway);
    let groups = &view.routes.groups;
    let other = assigned.filter(|name| !name.is_empty() && !groups.serves(&device.gateway, name));
    let edge = other.and_then(|name| groups.edges_named(name).first().copied());
    edge.unwrap_or(&device.gateway)
}

/// When a connection was last refused that the device itself had opened; 0 for never.
fn last_attempt_ms(device: &Device) -> u64 {
    const BY_OTHERS: [RefusalReason; 5] = [
        RefusalReason::SourceNotPermitted,
        RefusalReason::ServerSourceNotPermitted,
        RefusalReason::NoProxyHeader,
        RefusalReason::EdgeUnreachable,
        RefusalReason::DeviceUnreachable,
    ];
    let is_own = |it: &Refused| !BY_OTHERS.iter().any(|reason| it.is(*reason));
    let last = device.last_refusal.as_deref();
    last.filter(|it| it.refused.as_ref().is_some_and(is_own))
        .map_or(0, |it| it.time_ms)
}

fn is_expected(view: &ClusterView, id: &str) -> bool {
    let device = view.devices.get(id);
    device.is_some_and(|device| !device.is_revoked && !device.is_contained)
}

/// The longest pause that is not reported; `None` for a device without a known habit.
fn tolerated_hours(active: &ActiveHours) -> Option<u64> {
    let mut hours = active.iter();
    let first = hours.next()?;
    let mut last = first;
    let mut longest = 0;
    let mut second = 0;
    for hour in hours {
        let pause = hour - last - 1;
        second = second.max(pause.min(longest));
        longest = longest.max(pause);
        last = hour;
    }
    let span = last - first;
    let usual = if span - longest >= 2 * WEEK_HOURS + 24 {
        // A weekly pause has occurred twice, so a single longer one was a fault or a repair.
        second
    } else if span
        >= if longest == 0 {
            24
        } else {
            WEEK_HOURS.max(3 * longest)
        }
    {
        longest
    } else {
        return None;
    };
    Some(usual + usual / 4 + SLACK_HOURS)
}

const WEEK_HOURS: u64 = 7 * 24;
/// Between two active hours in a row, a device may pause for almost two.
const SLACK_HOURS: u64 = 2;
