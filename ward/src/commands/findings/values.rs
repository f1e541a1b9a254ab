//! How findings are typed and shown, in all their commands.

use std::str::FromStr;

use clap::Args;
use collector_api::finding::{QUESTION, parse_number};
use collector_api::v1::{Assignment, DecisionInForce, Finding};
use serde::Serialize;

use crate::screen;
use crate::time::formatted;

/// Which finding.
#[derive(Args, Debug)]
pub(crate) struct FindingNumber {
    /// Such as F-31.
    #[arg(value_name = "FINDING", value_parser = number)]
    pub(super) number: u64,
}

/// One finding, or several with commas between them.
#[derive(Clone, Debug)]
pub(super) struct FindingNumbers(pub(super) Vec<u64>);

impl FromStr for FindingNumbers {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text.split(',').map(|item| number(item.trim()));
        numbers.collect::<Result<_, _>>().map(Self)
    }
}

/// A finding in JSON: the contract's fields, and the id that people type.
#[derive(Serialize)]
pub(super) struct FindingView {
    pub(super) id: String,
    #[serde(flatten)]
    pub(super) finding: Finding,
}

impl From<Finding> for FindingView {
    fn from(finding: Finding) -> Self {
        let id = finding.id();
        Self { id, finding }
    }
}

pub(super) fn number(text: &str) -> Result<u64, &'static str> {
    parse_number(text).ok_or("write it as `ward finding list` does, such as F-31")
}

/// What follows a title on a screen, since that names only the worst vulnerability.
pub(super) fn others(finding: &Finding) -> String {
    let advisory = finding.advisory.as_ref();
    let count = advisory.map_or(0, |it| it.vulnerabilities.len());
    if count < 2 || finding.rule == QUESTION {
        return String::new();
    }
    screen::choose(format!(" and {} more", count - 1), String::new())
}

/// The local day of a time.
pub(super) fn day(ms: u64) -> String {
    formatted(ms, "%Y-%m-%d")
}

/// A text that fits a column in a pipe; on a screen the table breaks it.
pub(super) fn shortened(text: &str, chars_max: usize) -> String {
    if text.chars().count() > chars_max && screen::get().is_none() {
        text.chars().take(chars_max - 1).chain(['…']).collect()
    } else {
        text.to_owned()
    }
}

/// Such as `ana, due 2027-03-31`.
pub(super) fn assignment_text(assignment: &Assignment) -> String {
    let assignee = match &*assignment.assignee {
        "" => "nobody",
        name => name,
    };
    match &*assignment.due {
        "" => assignee.to_owned(),
        due => format!("{assignee}, due {due}"),
    }
}

pub(super) fn decision_text(decision: &DecisionInForce) -> String {
    let outcome = if decision.is_standing {
        "not ours".to_owned()
    } else {
        decision.outcome.replace('_', " ")
    };
    let until = (decision.until_ms != 0).then(|| format!(" until {}", day(decision.until_ms)));
    let until = until.unwrap_or_default();
    let when = day(decision.written_ms);
    format!(
        "{outcome}{until}, by {} on {when}, owner {}: {}",
        decision.author, decision.owner, decision.reason
    )
}
