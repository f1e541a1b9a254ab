//! A device that has always sent, and does not.

use common::time::date;
use inventory::{MOST_CRITICAL, State};

use super::evidence::{detection, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    // An outage of its gateway, or a restart of the collector, does not resolve it.
    let silent = observed(input).filter(|(row, seen)| {
        seen.reported_silent_since_ms != 0
            && ![State::Absent, State::Contained].contains(&row.state)
    });
    let detections = silent.map(|(row, seen)| {
        let severity = if row.criticality == MOST_CRITICAL {
            Severity::High
        } else {
            Severity::Medium
        };
        let why = format!("it last sent on {}", date(seen.reported_silent_since_ms));
        Detection {
            since_ms: seen.reported_silent_since_ms,
            ..detection(row, severity, (TITLE, REMEDY), why)
        }
    });
    detections.collect()
}

const TITLE: &str = "a device is silent";
const REMEDY: &str = "Run `ward device diagnose DEVICE`, and have its power and cable checked. If \
    it is away on purpose, record that with `ward device absence` or `ward device retire`.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn a_silent_device_counts_unless_it_is_absent() {
        let silent = |state, criticality: &str| {
            let mut row = device("ct-1", |it| it.reported_silent_since_ms = day(99));
            (row.state, row.criticality) = (state, criticality.to_owned());
            [row]
        };
        let found = "ct-1  medium: a device is silent: it last sent on 1970-04-10";
        check(Rule::Silent, silent(State::Silent, ""), &[found]);
        check(
            Rule::Silent,
            silent(State::Active, MOST_CRITICAL),
            &[&found.replace("medium", "high")],
        );
        check(Rule::Silent, silent(State::Absent, ""), &[]);
        check(Rule::Silent, [device("ct-1", |_| {})], &[]);
    }
}
