//! What `ward route import` prints: a line for each row that is not unchanged, and a summary.

use std::collections::BTreeSet;

use common::text::{counted, grouped};
use route_changes::import::{Comparison, LEFT_OUT, Plan, PlannedRow};
use route_changes::rollout::Rollout;
use routes::Service;
use routes::fields::{self, Difference};
use serde::Serialize;
use spreadsheet::{Account, Sheet};
use sys::terminal::visible_value;

use crate::output::Output;
use crate::table_file::account_text;

/// The result of an import, or of its dry run.
#[derive(Serialize)]
pub(super) struct ImportView<'a> {
    rows: Vec<RowView<'a>>,
    /// Errors that belong to no row.
    other_errors: &'a [String],
    new_services: Vec<&'a Service>,
    new_devices: &'a [String],
    /// Null if nothing was stored: after a dry run, or with errors.
    rollout: Option<&'a Rollout>,
    account: Account,
}

#[derive(Serialize)]
struct RowView<'a> {
    line: usize,
    result: &'static str,
    device: &'a str,
    service: &'a str,
    differences: &'a [Difference],
    errors: &'a [String],
    #[serde(skip)]
    row: &'a PlannedRow,
}

impl<'a> ImportView<'a> {
    pub(super) fn new(
        sheet: &Sheet,
        plan: &'a Plan,
        new_devices: &'a [String],
        rollout: Option<&'a Rollout>,
    ) -> Self {
        Self {
            rows: plan.rows.iter().map(RowView::new).collect(),
            other_errors: &plan.other_errors,
            new_services: plan.services.values().map(|(_, it)| it).collect(),
            new_devices,
            rollout,
            account: plan.account(sheet),
        }
    }

    fn summary(&self) -> String {
        let counts = RESULTS.into_iter().filter_map(|result| {
            let count = self.rows.iter().filter(|row| row.result == result).count();
            (count > 0 || !["repeated", "left out"].contains(&result))
                .then(|| format!("{} {result}", grouped(count as u64)))
        });
        let rows = counted(self.rows.len() as u64, "row");
        let mut text = format!("{rows}: {}", counts.collect::<Vec<_>>().join(", "));
        if !self.new_devices.is_empty() {
            let devices = counted(self.new_devices.len() as u64, "device");
            text += &match self.rollout {
                Some(_) => format!("; {devices} enrolled"),
                None => format!("; {devices} to enrol"),
            };
        }
        text + "\n"
    }
}

impl Output for ImportView<'_> {
    fn text(&self) -> String {
        let mut lines = Vec::new();
        for service in &self.new_services {
            let name = &service.name;
            let protocol = &service.protocol;
            let upstream = &service.upstream;
            lines.push(format!("new service {name}: {protocol} at {upstream}"));
        }
        // Errors come last, where a terminal still shows them.
        for result in RESULTS {
            let rows = self.rows.iter().filter(|row| row.result == result);
            lines.extend(rows.flat_map(RowView::lines));
        }
        lines.extend(self.other_errors.iter().map(|it| format!("wrong: {it}")));
        let lines = lines
            .iter()
            .map(|line| format!("{}\n", visible_value(line)));
        let rollout = self.rollout.map(Rollout::text).unwrap_or_default();
        let listed = self
            .rows
            .iter()
            .filter(|row| ["repeated", "left out", "wrong"].contains(&row.result));
        let listed: BTreeSet<_> = listed.map(|row| row.line).collect();
        let account = account_text(&self.account, |line| listed.contains(&line));
        lines.chain([self.summary(), rollout, account]).collect()
    }
}

impl<'a> RowView<'a> {
    fn new(row: &'a PlannedRow) -> Self {
        let (result, differences) = match &row.comparison {
            _ if !row.errors.is_empty() => ("wrong", &[][..]),
            Comparison::New => ("new", &[][..]),
            Comparison::Differs(differences) => ("differs", &**differences),
            Comparison::Unchanged => ("unchanged", &[][..]),
            Comparison::Repeats(_) => ("repeated", &[][..]),
            Comparison::LeftOut => ("left out", &[][..]),
        };
        Self {
            line: row.line,
            result,
            device: &row.route.device,
            service: &row.route.service,
            differences,
            errors: &row.errors,
            row,
        }
    }

    fn lines(&self) -> Vec<String> {
        let details = match &self.row.comparison {
            _ if !self.errors.is_empty() => self.errors.to_vec(),
            Comparison::New => vec![fields::summary(&self.row.route)],
            Comparison::Differs(differences) => vec![fields::joined(differences)],
            Comparison::Unchanged => Vec::new(),
            Comparison::Repeats(line) => vec![format!("the same as line {line}")],
            Comparison::LeftOut => vec![LEFT_OUT.to_owned()],
        };
        let name = match (self.device, self.service) {
            ("", _) => String::new(),
            (device, "") => format!("{device}: "),
            (device, service) => format!("{device} → {service}: "),
        };
        let position = format!("line {}:", self.line);
        let line = |detail| format!("{position:<10} {:<8} {name}{detail}", self.result);
        details.iter().map(line).collect()
    }
}

const RESULTS: [&str; 6] = [
    "new",
    "differs",
    "unchanged",
    "repeated",
    "left out",
    "wrong",
];
