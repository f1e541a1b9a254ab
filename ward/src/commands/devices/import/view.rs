//! How the result of an import is printed.

use std::collections::BTreeMap;

use common::text::first_of;
use inventory::import::{Change, ListedValue, Mapping, MatchedBy, Outcome, Plan, PlannedRow};
use serde::Serialize;
use spreadsheet::Account;
use sys::terminal::visible_value;

use crate::output::Output;
use crate::table_file::account_text;
use crate::text::Table;

/// A plan, carried out or not.
#[derive(Serialize)]
pub(super) struct ImportView<'a> {
    dry_run: bool,
    /// Whether new devices are enrolled.
    enroll: bool,
    /// The field of each column.
    mapping: BTreeMap<&'a str, String>,
    counts: BTreeMap<&'static str, usize>,
    #[serde(flatten)]
    plan: &'a Plan,
    account: Account,
    unknown_values: Vec<ListedValue>,
}

impl<'a> ImportView<'a> {
    pub(super) fn new(
        plan: &'a Plan,
        mapping: &'a Mapping,
        account: Account,
        unknown_values: Vec<ListedValue>,
        dry_run: bool,
        enroll: bool,
    ) -> Self {
        let columns = mapping.columns().iter();
        let counts = OUTCOMES.map(|(outcome, label)| (label, plan.with(outcome).count()));
        Self {
            dry_run,
            enroll,
            mapping: columns.map(|it| (&*it.0, it.1.to_string())).collect(),
            counts: counts.into(),
            plan,
            account,
            unknown_values,
        }
    }

    fn ending(&self) -> String {
        let count = |outcome| self.plan.with(outcome).count();
        let enrolled = if self.enroll { count(Outcome::New) } else { 0 };
        match (enrolled, count(Outcome::Differs)) {
            (0, 0) if count(Outcome::Failed) > 0 => "No row was imported whole.".to_owned(),
            (0, 0) => "Nothing was changed.".to_owned(),
            _ if self.dry_run => "Nothing was changed.".to_owned(),
            (enrolled, updated) => format!("Enrolled {enrolled}, updated {updated}."),
        }
    }
}

impl Output for ImportView<'_> {
    fn text(&self) -> String {
        let mut table = Table::new(&["LINE", "DEVICE", "RESULT", "DETAIL"]);
        let mut is_empty = true;
        for (outcome, label) in OUTCOMES {
            for row in self.plan.with(outcome) {
                let detail = detail(row);
                if outcome == Outcome::New || !detail.is_empty() {
                    table.row([
                        row.line.to_string(),
                        row.device.clone(),
                        label.into(),
                        detail,
                    ]);
                    is_empty = false;
                }
            }
        }
        let mut text = if is_empty {
            String::new()
        } else {
            table.text()
        };
        if let others @ [_, ..] = &self.plan.not_in_file[..] {
            text += &format!("Not in the file: {}.\n", first_of(others, 5));
        }
        let summary = self.plan.summary();
        text + &format!("{}. {}\n", visible_value(&summary), self.ending())
            + &account_text(&self.account, |_| false)
    }
}

fn detail(row: &PlannedRow) -> String {
    if !row.problem.is_empty() {
        // The account lists it.
        return String::new();
    }
    let change = |Change {
                      field,
                      before,
                      after,
                  }: &Change| {
        if before.is_empty() {
            format!("{} {after}", field.as_str())
        } else {
            format!("{} {before} → {after}", field.as_str())
        }
    };
    let observed = |it: &Change| format!("observed {} is {}", it.field.as_str(), it.before);
    let by_mac =
        (row.matched_by == MatchedBy::ObservedMac).then(|| "matched by its observed MAC".into());
    let left_out = row
        .left_out
        .iter()
        .map(|cell| format!("{} left out", cell.field.as_str()));
    let parts = by_mac.into_iter().chain(row.changes.iter().map(change));
    let parts: Vec<_> = parts
        .chain(row.not_as_observed.iter().map(observed))
        .chain(left_out)
        .collect();
    parts.join("; ")
}

/// What needs a person comes last, next to the summary.
const OUTCOMES: [(Outcome, &str); 6] = [
    (Outcome::Match, "match"),
    (Outcome::Skipped, "skipped"),
    (Outcome::New, "new"),
    (Outcome::Differs, "differs"),
    (Outcome::Unreadable, "unreadable"),
    (Outcome::Failed, "failed"),
];
