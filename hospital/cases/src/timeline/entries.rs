//! The entries of a case as lines of its timeline.

use common::local_time::local;

use super::{Line, Source};
use crate::case::Case;
use crate::entry::{Action, Entry};

/// A line for each finding and each device, and one if it is about the whole case.
pub(super) fn lines(case: &Case, entry: &Entry) -> Vec<Line> {
    let line = |device: &str, text: String| Line {
        time_ms: entry.written_ms,
        source: Source::Case,
        who: entry.author.clone(),
        device: device.to_owned(),
        text,
    };
    let body = &entry.body;
    let mut what = describe(entry);
    let mut lines = Vec::new();
    if let Some(former_ms) = case.former_aware_ms.get(&entry.number) {
        what = format!("{what}; it was {}", local(*former_ms));
    }
    if !body.text.is_empty() {
        let separator = if entry.is(Action::Contained) {
            " "
        } else {
            ": "
        };
        what = format!("{what}{separator}{}", body.text);
    }
    let names_nothing = body.devices.is_empty() && body.findings.is_empty();
    // Lapses have lines at their own times.
    if entry.is(Action::Opened) || (names_nothing && !entry.is(Action::Lapsed)) {
        lines.push(line("", what.clone()));
    }
    for finding in &body.findings {
        let text = format!("added F-{}: {}", finding.number, finding.title);
        lines.push(line("", text));
    }
    if entry.is(Action::Opened) {
        what = ADDED.to_owned();
    }
    lines.extend(body.devices.iter().map(|id| line(id, what.clone())));
    lines
}

fn describe(entry: &Entry) -> String {
    let body = &entry.body;
    let subject = &entry.body.subject;
    match entry.action() {
        Some(Action::Opened) if body.is_drill => "opened the drill".to_owned(),
        Some(Action::Opened) => "opened the case".to_owned(),
        Some(Action::Added) => ADDED.to_owned(),
        Some(Action::Removed) => "removed from the case".to_owned(),
        Some(Action::Renamed) => "changed the title".to_owned(),
        Some(Action::Aware) => format!("set the time of awareness to {}", local(body.time_ms)),
        Some(Action::Took) if body.owner.is_empty() => format!("took the role {subject}"),
        Some(Action::Took) => format!("assigned the role {subject} to {}", body.owner),
        Some(Action::Noted) => "noted".to_owned(),
        Some(Action::Done) => format!("answered {subject}"),
        Some(Action::Skipped) => format!("skipped {subject}"),
        Some(Action::Undone) => format!("took back the answer to {subject}"),
        Some(Action::FollowUp) => format!("assigned {subject} to {}", body.owner),
        Some(Action::Contained) => format!("the order {subject} is complete"),
        Some(Action::Restarted) => "contained again; no-traffic counts from now".to_owned(),
        Some(Action::Lapsed) => "stored lapses".to_owned(),
        Some(Action::Released) if subject == "none" => "released".to_owned(),
        Some(Action::Released) => format!("released to the level {subject}"),
        Some(Action::FirmwareChecked) => format!("checked the firmware image {subject}"),
        Some(Action::FirmwareRefused) => format!("checked the file {subject}, which was refused"),
        Some(Action::Reported) => format!("signed a report with the SHA-256 {subject}"),
        Some(Action::Shared) => format!("shared {subject}"),
        Some(Action::Closed) => "closed the case".to_owned(),
        Some(Action::Reopened) => "reopened the case".to_owned(),
        None => format!("{} {subject}", body.action),
    }
}

const ADDED: &str = "added to the case";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of, with_devices, write};

    #[test]
    fn an_entry_about_a_device_is_one_line_of_that_device() {
        let mut case = case_of(&["a", "b"]);
        let body = with_devices(Action::Removed.body("", "a spare"), &["b"]);
        write(&mut case, OPENED_MS, body);
        let all = lines(&case, &case.entries[1]);
        let shown = all.iter().map(|it| format!("{}: {}", it.device, it.text));
        assert_eq!(Vec::from_iter(shown), ["b: removed from the case: a spare"]);
    }

    #[test]
    fn an_order_names_the_statement_that_it_rests_on() {
        let mut case = case_of(&["a"]);
        let body = Action::Contained.body("isolate", "by statement of alice");
        write(&mut case, OPENED_MS, with_devices(body, &["a"]));
        let text = lines(&case, &case.entries[1]).remove(0).text;
        assert_eq!(text, "the order isolate is complete by statement of alice");
    }

    #[test]
    fn a_new_time_of_awareness_names_the_former() {
        let mut case = case_of(&[]);
        let mut body = Action::Aware.body("", "");
        body.time_ms = OPENED_MS + 3_600_000;
        write(&mut case, body.time_ms, body);
        let text = lines(&case, &case.entries[1]).remove(0).text;
        assert!(text.ends_with(&format!("it was {}", local(OPENED_MS))));
    }
}
