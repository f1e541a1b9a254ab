//! The alarms that the collector has raised. Those of a rule on one UTC day are one finding, so an
//! acceptance hides none of a later day.

use collector_api::alarm::AlarmRule;
use collector_api::v1::Alarm;
use common::time::{DAY_MS, date};

use super::evidence::{detection, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::limits::ALARM_OPEN_MS;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>, rule: AlarmRule) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    for (row, seen) in observed(input) {
        // The oldest first: of equal ones the first counts, so that its evidence stays.
        for alarm in seen.alarms.iter().rev().filter(|it| it.is(rule)) {
            if input.now_ms >= alarm.day() * DAY_MS + ALARM_OPEN_MS {
                continue;
            }
            let severity = Severity::named(&alarm.severity);
            let day = date(alarm.time_ms);
            let (title, remedy) = match rule {
                AlarmRule::UnexpectedMessage if severity == Severity::High => {
                    ("unexpected queries", MESSAGE_REMEDY)
                }
                AlarmRule::UnexpectedMessage => ("unexpected messages", MESSAGE_REMEDY),
                AlarmRule::ChangedIdentity => ("a changed identity", IDENTITY_REMEDY),
                AlarmRule::UnusualVolume => ("unusual volume", VOLUME_REMEDY),
            };
            let title = format!("{title} on {day}");
            detections.push(Detection {
                subject: alarm_subject(alarm),
                since_ms: alarm.time_ms,
                ..detection(row, severity, (&title, remedy), alarm.sentence.clone())
            });
        }
    }
    detections
}

/// The subject of an alarm's finding. Queries have their own, which an acceptance of other messages
/// does not hide.
#[must_use]
pub fn alarm_subject(alarm: &Alarm) -> String {
    let day = date(alarm.time_ms);
    let is_high = Severity::named(&alarm.severity) == Severity::High;
    if is_high && alarm.is(AlarmRule::UnexpectedMessage) {
        return format!("{day}/query");
    }
    day
}

const MESSAGE_REMEDY: &str = "Ask whether the device's settings or software were changed; `ward \
    archive list` shows what has passed. If the message is needed, allow it in the route and \
    accept the finding. Otherwise consider `ward device contain`.";
const IDENTITY_REMEDY: &str = "Check that the device was repaired or replaced, and that nothing \
    else uses its cable or address. After a planned absence, a change raises no alarm.";
const VOLUME_REMEDY: &str = "Ask whether an outage, an export or more work explains it; `ward \
    archive list` shows what has passed. If so, accept the finding. Otherwise consider `ward \
    device contain`.";

#[cfg(test)]
mod tests {
    use common::time::DAY_MS;

    use super::super::testing::*;
    use crate::evaluation::testing::{Site, assert_resolved, assert_unresolved};

    fn alarmed(id: &str, rule: Rule, severity: &str, [time_ms, seen_ms]: [u64; 2]) -> Row {
        device(id, |seen| {
            seen.last_seen_ms = seen_ms;
            seen.alarms.push(v1::Alarm {
                rule: rule.as_str().to_owned(),
                severity: severity.to_owned(),
                time_ms,
                sentence: "why".to_owned(),
                ..v1::Alarm::default()
            });
        })
    }

    #[test]
    fn an_alarm_is_a_finding_of_its_rule_and_day_for_a_week() {
        let rule = Rule::UnexpectedMessage;
        let row = |severity, number| [alarmed("ct-1", rule, severity, [day(number), 0])];
        let found = "ct-1 1970-04-04/query high: unexpected queries on 1970-04-04: why";
        check(rule, row("high", TODAY - 7), &[found]);
        check(rule, row("high", TODAY - 8), &[]);
        check(Rule::UnusualVolume, row("high", TODAY), &[]);
    }

    #[test]
    fn four_hundred_devices_on_one_day_are_one_finding() {
        let mut site = Site::default();
        let now_ms = site.now_ms();
        let row = |number| {
            let id = format!("pump-{number}");
            alarmed(&id, Rule::UnusualVolume, "low", [now_ms; 2])
        };
        site.snapshot.rows = (0..400).map(row).collect();
        site.evaluate();
        let entries = site.register.entries.values();
        let sizes: Vec<_> = entries.map(|it| it.occurrences.len()).collect();
        assert_eq!(sizes, [400]);
    }

    #[test]
    fn it_is_resolved_after_a_week_only_if_the_device_was_seen_since() {
        let mut site = Site::default();
        let time_ms = site.now_ms();
        let row = |seen_ms| alarmed("ct-1", Rule::ChangedIdentity, "medium", [time_ms, seen_ms]);
        assert!(site.history_of(row(time_ms)).contains("opened"));
        site.elapsed_ms += 8 * DAY_MS;
        assert_unresolved(&site.history_of(row(time_ms)));
        assert_resolved(&site.history_of(row(time_ms + 2 * DAY_MS)), "A week");
    }
}
