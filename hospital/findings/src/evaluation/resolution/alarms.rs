//! What ends the finding of an alarm. Its subject begins with its day.

use common::status::Status;
use common::time::{DAY_MS, is_future, parse_rfc3339};
use inventory::Row;

use super::case::Case;
use crate::limits::ALARM_OPEN_MS;

pub(super) fn has_ended(case: &Case<'_>, row: &Row) -> Status {
    let day = case.subject.split('/').next().unwrap_or_default();
    let day_ms = parse_rfc3339(&format!("{day}T00:00:00Z"));
    let (Some(day_ms), Some(seen)) = (day_ms, &row.observed) else {
        return Status::unknown("the collector has no reports of the device");
    };
    let now_ms = case.input.now_ms;
    if is_future(day_ms, now_ms) && !seen.alarms.is_empty() {
        return Status::observed_now("A clock was ahead; the alarm is now that of an earlier day.");
    }
    if now_ms < day_ms + ALARM_OPEN_MS {
        return Status::unknown("later alarms of the device have displaced this one");
    }
    if seen.last_seen_ms < day_ms + DAY_MS {
        return Status::unknown("the device has had no traffic since that day");
    }
    Status::observed_now("A week has passed; later alarms are findings of their own days.")
}
