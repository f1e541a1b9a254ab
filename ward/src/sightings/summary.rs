//! What `ward discovery import` prints of a file, or of one part of a long log.

use collector_api::outcome::REFUSED;
use collector_api::v1::{ImportAccount, ImportRows, ImportSightingsResponse};
use common::text::{counted, first_of, grouped};
use serde::Serialize;

use super::report_summary;
use crate::output::Output;

#[derive(Serialize)]
pub(crate) struct Summary<'a> {
    pub(crate) file: String,
    #[serde(flatten)]
    pub(crate) answer: &'a ImportSightingsResponse,
    #[serde(skip)]
    pub(crate) is_one_of_several: bool,
}

impl Output for Summary<'_> {
    fn text(&self) -> String {
        let mut lines = vec![headline(self.answer)];
        if self.is_one_of_several {
            lines[0].insert_str(0, &format!("{}: ", self.file));
        }
        // An older collector sends no account. Otherwise that has the refused lines.
        let account = self.answer.account.as_ref();
        let warnings = match account {
            Some(_) => general_warnings(self.answer),
            None => self.answer.warnings.clone(),
        };
        lines.extend(warnings.iter().map(|warning| format!("  {warning}")));
        lines.extend(self.answer.scan.iter().flat_map(report_summary::results));
        if let Some(account) = account {
            lines.extend(account.assumed.iter().map(|assumed| {
                let notes = assumed.notes.iter().flat_map(|note| ["; ", note]);
                format!(
                    "Assumed: character set {}{}.",
                    assumed.charset,
                    notes.collect::<String>()
                )
            }));
            lines.extend(match self.answer.scan {
                Some(_) => report_summary::omitted(&account.rows),
                None => omitted(&account.rows),
            });
            lines.push(counts(account));
        }
        lines.join("\n") + "\n"
    }
}

/// The warnings that are not about single rows.
pub(super) fn general_warnings(answer: &ImportSightingsResponse) -> Vec<String> {
    (0..)
        .zip(&answer.warnings)
        .filter(|(position, _)| !answer.row_warnings.contains(position))
        .map(|(_, warning)| warning.clone())
        .collect()
}

pub(crate) fn counts(account: &ImportAccount) -> String {
    let noun = if account.read == 1 { "row" } else { "rows" };
    format!(
        "{} {noun} read: {} taken, {} skipped, {} refused",
        account.read, account.taken, account.skipped, account.refused
    )
}

fn headline(answer: &ImportSightingsResponse) -> String {
    let hosts = counted(answer.hosts, "host");
    let new = grouped(answer.new_hosts);
    let mut text = format!("{}: {hosts}, {new} new", answer.format);
    if let Some(it) = &answer.imported {
        let findings = counted(it.findings, "finding");
        let devices = counted(it.devices, "device");
        text += &format!("; {findings} on {devices}");
        if it.unmatched_entries > 0 {
            let [unmatched, all] = [it.unmatched_entries, it.entries].map(grouped);
            text += &format!("; entries that match no device: {unmatched} of {all}");
        }
    }
    if answer.unreadable > 0 {
        text += &format!("; {} unreadable", grouped(answer.unreadable));
    }
    text
}

/// A line for each reason.
fn omitted(rows: &[ImportRows]) -> Vec<String> {
    let mut rows: Vec<_> = rows.iter().collect();
    rows.sort_by_key(|row| (row.outcome == REFUSED, &row.reason));
    let reasons = rows.chunk_by(|one, next| one.reason == next.reason);
    let lines = reasons.map(|rows| {
        let runs = rows.chunk_by(|one, next| next.line <= one.last_line + 1);
        let runs: Vec<_> = runs.map(line_range).collect();
        let label = if rows[0].outcome == REFUSED {
            "Refused"
        } else {
            "Skipped"
        };
        let is_one = rows.iter().all(|row| row.last_line == rows[0].line);
        let noun = if is_one { "line" } else { "lines" };
        let count = match rows.iter().map(|row| row.count).sum::<u64>() {
            1 => String::new(),
            count => format!(" ({count} rows)"),
        };
        format!(
            "{label} {noun} {}{count}: {}",
            first_of(&runs, RANGES_SHOWN),
            rows[0].reason
        )
    });
    lines.collect()
}

fn line_range(run: &[&ImportRows]) -> String {
    let first = run[0].line;
    let last = run[run.len() - 1].last_line;
    if first == last {
        first.to_string()
    } else {
        format!("{first}-{last}")
    }
}

const RANGES_SHOWN: usize = 50;
