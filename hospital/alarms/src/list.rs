//! The alarms of one device, the latest first.

use std::collections::HashMap;

use collector_api::alarm::AlarmRule;
use collector_api::v1::Alarm;
use common::time::DAY_MS;
use findings::Severity;
use findings::limits::ALARM_OPEN_MS;

/// The alarms that are kept of one device.
const ALARMS_MAX: usize = 32;

/// Alarms of one rule and severity on one day and under one order; further ones are repetitions.
const DAILY_ALARMS_MAX: usize = 4;

/// Adds an alarm, unless it repeats one of its day. Returns what is to be reported: the alarm, and
/// one of unusual volume that has become high by it.
///
/// `ordered_ms` is when the device was last contained or released. People have acted on the alarms
/// before that, so what recurs after it is a new alarm.
pub fn add(alarms: &mut Vec<Alarm>, mut new: Alarm, ordered_ms: u64) -> Vec<Alarm> {
    if let Some(position) = repeated(alarms, &new, ordered_ms) {
        let former = &mut alarms[position];
        former.repeated_ms = former.repeated_ms.max(new.time_ms);
        return Vec::new();
    }

    let day = new.day();
    let rule = new.rule.clone();
    let high = Severity::High.as_str();
    let mut raised = Vec::new();
    for other in alarms
        .iter_mut()
        .filter(|it| it.day() == day && it.rule != rule)
    {
        if new.is(AlarmRule::UnusualVolume) {
            high.clone_into(&mut new.severity);
        } else if other.is(AlarmRule::UnusualVolume) && other.severity != high {
            high.clone_into(&mut other.severity);
            raised.push(other.clone());
        }
    }
    raised.insert(0, new.clone());
    let position = alarms.partition_point(|it| it.time_ms > new.time_ms);
    // Most devices with an alarm have only one.
    alarms.reserve_exact(1);
    alarms.insert(position, new);
    alarms.truncate(ALARMS_MAX);
    raised
}

/// Those that findings need: of each rule, severity and recent day the first, which has the others
/// as its repetitions.
#[must_use]
pub fn open(alarms: &[Alarm], now_ms: u64) -> Vec<Alarm> {
    let oldest_first = alarms.iter().rev();
    let recent = oldest_first.filter(|it| now_ms < it.day() * DAY_MS + ALARM_OPEN_MS);

    let mut positions = HashMap::new();
    let mut open = Vec::<Alarm>::new();
    for alarm in recent {
        let group = (&alarm.rule, &alarm.severity, alarm.day());
        let position = *positions.entry(group).or_insert(open.len());
        match open.get_mut(position) {
            Some(first) => first.repeated_ms = first.repeated_ms.max(alarm.latest_ms()),
            None => open.push(alarm.clone()),
        }
    }

    open.reverse();
    open
}

/// The position of the alarm that `new` repeats.
fn repeated(alarms: &[Alarm], new: &Alarm, ordered_ms: u64) -> Option<usize> {
    let period = |alarm: &Alarm| (alarm.day(), alarm.time_ms > ordered_ms);

    let mut alike = Vec::new();
    for (position, other) in alarms.iter().enumerate() {
        if other.rule != new.rule || period(other) != period(new) {
            continue;
        }
        // Volume counts once, since an outage raises all measures of all services together.
        let is_same = other.service == new.service && other.subject == new.subject;
        if is_same || new.is(AlarmRule::UnusualVolume) {
            return Some(position);
        }
        if other.severity == new.severity {
            alike.push(position);
        }
    }

    alike.get(DAILY_ALARMS_MAX - 1).copied()
}
