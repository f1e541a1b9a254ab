//! The phrases that the commands for cases share.

use cases::{Case, Step};
use common::time::age;
use sys::terminal::visible_value;

/// How every answer names a case.
pub(super) fn label(case: &Case) -> String {
    let mark = if case.is_drill { " (DRILL)" } else { "" };
    format!("case {}{mark}", case.id)
}

/// Such as `due in 21 h`.
pub(super) fn due(due_ms: u64, now_ms: u64) -> String {
    if due_ms < now_ms {
        return format!("OVERDUE by {}", age(due_ms, now_ms));
    }
    format!("due in {}", age(now_ms, due_ms))
}

/// A sentence for each open deadline and follow-up, the most urgent first.
pub(super) fn pending(case: &Case, steps: &[Step], now_ms: u64) -> Vec<String> {
    let is_over = case.is_drill && case.is_closed();
    let mut sentences = Vec::new();
    for step in steps.iter().filter(|step| !step.state.is_settled()) {
        if let Some(due_ms) = step.due_ms
            && !(is_over && step.phase == cases::Phase::Notify)
        {
            let names = match step.role.trim_end() {
                "" => step.id.clone(),
                role => format!("{}, {role}", step.id),
            };
            let sentence = format!("{} is {} ({names})", step.text, due(due_ms, now_ms));
            sentences.push((due_ms, sentence));
        }
    }
    sentences.sort();
    sentences.into_iter().map(|(_, text)| text).collect()
}

/// One line for each, whatever people wrote into them.
pub(super) fn escaped_lines(lines: &[String]) -> String {
    lines
        .iter()
        .map(|line| visible_value(line).into_owned() + "\n")
        .collect()
}

#[cfg(test)]
mod tests {
    use common::time::HOUR_MS;

    use super::*;

    #[test]
    fn a_missed_deadline_is_overdue() {
        assert_eq!(due(22 * HOUR_MS, HOUR_MS), "due in 21 h");
        assert_eq!(due(HOUR_MS, 4 * HOUR_MS), "OVERDUE by 3 h");
    }
}
