//! `ward finding list` and `export`.

use clap::Args;
use collector_api::finding::FindingState;
use collector_api::v1::{Finding, FindingTotals};
use common::text::{counted, grouped};
use findings::Findings;
use findings::limits::REMINDER_DAYS;
use inventory::Declared;
use kms_client::Client;
use serde::Serialize;

use super::filter::Filter;
use super::values::{FindingView, assignment_text, day, others, shortened};
use crate::error::Failure;
use crate::listing::count_line;
use crate::notices::print_plain;
use crate::output::{Format, Output, print};
use crate::screen;
use crate::table_file::WriteArguments;
use crate::text::Table;

/// Which findings.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    #[command(flatten)]
    filter: Filter,
    /// With --output json, also list the devices of each finding.
    #[arg(long)]
    with_devices: bool,
}

/// Which findings, and where to.
#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    write: WriteArguments,
}

/// Prints the findings, and returns the collector's warnings.
pub(super) async fn run(
    client: &Client,
    collector: &Findings,
    format: Format,
    arguments: &ListArguments,
) -> Result<Vec<String>, Failure> {
    let filter = &arguments.filter;
    let mut answer = filter
        .select(client, collector, arguments.with_devices)
        .await?;

    // A pipe has the released columns, unless an option asks for what this one shows.
    let is_any_assigned = answer.findings.iter().any(|it| it.assignment.is_some());
    let list = FindingList {
        findings: answer.findings.into_iter().map(FindingView::from).collect(),
        totals: answer.totals.unwrap_or_default(),
        is_only_open: filter.states() == [FindingState::Open],
        has_assignees: filter.is_of_work() || screen::choose(is_any_assigned, false),
    };
    print(format, &list)?;
    if format == Format::Json {
        answer.warnings.extend(list.totals.stale_sources);
    }
    Ok(answer.warnings)
}

pub(super) async fn export(client: &Client, arguments: &ExportArguments) -> Result<(), Failure> {
    let filter = &arguments.filter;
    let collector = Findings::connect(client).await?;
    let mut answer = filter.select(client, &collector, true).await?;
    if let Some(there) = filter.devices_at_location(client).await? {
        for finding in &mut answer.findings {
            finding
                .occurrences
                .retain(|on| there.contains(&on.device_id));
        }
    }

    let declared = Box::pin(Declared::load(client)).await?;
    answer.warnings.iter().for_each(print_plain);
    (arguments.write).print(&findings::export::csv(&answer.findings, &declared))
}

#[derive(Serialize)]
#[serde(transparent)]
struct FindingList {
    findings: Vec<FindingView>,
    #[serde(skip)]
    totals: FindingTotals,
    #[serde(skip)]
    is_only_open: bool,
    #[serde(skip)]
    has_assignees: bool,
}

impl Output for FindingList {
    fn text(&self) -> String {
        if self.findings.is_empty() {
            let open = if self.is_only_open { "open " } else { "" };
            let such = if self.has_assignees { "such " } else { "" };
            return format!(
                "No {such}{open}findings in what Ward has seen.\n{}",
                self.notes()
            );
        }
        let mut heading = vec!["ID", "WORST", "FINDING", "DEVICES", "WHY"];
        if !self.is_only_open {
            heading.insert(4, "STATE");
        }
        if self.has_assignees {
            heading.insert(heading.len() - 1, "ASSIGNEE");
        }
        let mut table = Table::new(&heading);
        for FindingView { id, finding } in &self.findings {
            let title = shortened(&finding.title, TITLE_CHARS_MAX) + &others(finding);
            let devices = match finding.open_devices + finding.accepted_devices {
                0 => "-".to_owned(),
                count => grouped(count),
            };
            let mut cells = vec![id.clone(), finding.worst.clone(), title, devices];
            cells.extend((!self.is_only_open).then(|| state_text(finding)));
            if self.has_assignees {
                cells.push(finding.assignment.iter().map(assignment_text).collect());
            }
            table.row(cells.into_iter().chain([why(finding)]));
        }
        let count = self.findings.len();
        table.text() + &count_line(count, count, "finding") + &self.notes()
    }
}

impl FindingList {
    /// What the list does not show.
    fn notes(&self) -> String {
        let totals = &self.totals;
        let mut notes = String::new();
        if totals.ending_findings > 0 && self.is_only_open {
            let count = counted(totals.ending_findings, "finding");
            let days = REMINDER_DAYS[0];
            notes += &format!(
                "The acceptance of {count} ends within {days} days: ward finding list --ending \
                 {days}d\n"
            );
        }
        if totals.advisories == 0 {
            notes += "No advisories are matched yet: ward advisory add FOLDER\n";
        } else if totals.unmatched_devices > 0 {
            let count = counted(totals.unmatched_devices, "device");
            notes += &format!(
                "Advisories may miss {count} without a model: ward device edit ID --vendor … \
                 --model …\n"
            );
        }
        for sentence in totals.stale_sources.iter().chain(&totals.missing_sources) {
            notes.extend([sentence, "\n"]);
        }
        notes
    }
}

fn state_text(finding: &Finding) -> String {
    let until = day(finding.accepted_until_ms);
    match (finding.open_devices, finding.accepted_devices) {
        (_, 0) => finding.state.replace('_', " "),
        (0, _) => format!("accepted until {until}"),
        (open, accepted) => format!("{open} open, {accepted} accepted until {until}"),
    }
}

fn why(finding: &Finding) -> String {
    let why = shortened(&finding.why, WHY_CHARS_MAX);
    // After an end of support, "since" would read as a second end.
    let is_of_support = matches!(
        &*finding.rule,
        "end-of-support" | "support-ending" | "unclear-system"
    );
    match finding.advisory {
        Some(_) => why,
        None if finding.scanner().is_some() => why,
        None if is_of_support => format!("{why}; found {}", day(finding.since_ms)),
        None => format!("{why}, since {}", day(finding.since_ms)),
    }
}

const TITLE_CHARS_MAX: usize = 56;
const WHY_CHARS_MAX: usize = 100;
