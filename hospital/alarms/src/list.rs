//! The alarms of one device, the latest first.

use std::collections::HashSet;

use collector_api::alarm::AlarmRule;
use collector_api::v1::Alarm;
use common::time::DAY_MS;
use findings::Severity;
use findings::limits::ALARM_OPEN_MS;

/// The alarms that are kept of one device.
const ALARMS_MAX: usize = 32;

/// Alarms of one rule and severity on one day; further ones are not raised.
const DAILY_ALARMS_MAX: usize = 4;

/// Adds an alarm, unless it repeats one of its day. Returns what is to be reported: the alarm, and
/// one of unusual volume that has become high by it.
pub fn add(alarms: &mut Vec<Alarm>, mut new: Alarm) -> Vec<Alarm> {
    if is_repeated(alarms, &new) {
        return Vec::new();
    }
    let day = new.day();
    let high = Severity::High.as_str();
    let mut raised = Vec::new();
    for other in alarms.iter_mut().filter(|it| it.day() == day) {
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

/// Those that findings need: of each rule, severity and recent day the first.
#[must_use]
pub fn open(alarms: &[Alarm], now_ms: u64) -> Vec<Alarm> {
    let mut groups = HashSet::new();
    let oldest_first = alarms.iter().rev();
    let recent = oldest_first.filter(|it| now_ms < it.day() * DAY_MS + ALARM_OPEN_MS);
    let first = recent.filter(|&it| groups.insert((&it.rule, &it.severity, it.day())));
    let mut open: Vec<_> = first.cloned().collect();
    open.reverse();
    open
}

/// Volume counts once a day, since an outage raises all measures of all services together.
fn is_repeated(alarms: &[Alarm], new: &Alarm) -> bool {
    let earlier = alarms.iter();
    let mut earlier = earlier.filter(|it| it.day() == new.day() && it.rule == new.rule);
    let alike = earlier.clone().filter(|it| it.severity == new.severity);
    let is_same = |it: &Alarm| it.service == new.service && it.subject == new.subject;
    alike.count() >= DAILY_ALARMS_MAX
        || earlier.any(|it| new.is(AlarmRule::UnusualVolume) || is_same(it))
}
