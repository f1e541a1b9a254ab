//! `ward finding list`.

use std::collections::HashSet;
use std::time::Duration;

use clap::{Args, ValueEnum};
use collector_api::finding::FindingState;
use collector_api::v1::{Finding, FindingTotals, ListFindingsRequest};
use common::text::{counted, grouped};
use findings::Findings;
use findings::limits::REMINDER_DAYS;
use kms_client::Client;
use kms_client::model::Device;
use serde::Serialize;
use strum::IntoEnumIterator;

use super::values::{FindingView, day, others, shortened};
use crate::duration::span;
use crate::error::{Failure, Reason};
use crate::known_device::known;
use crate::listing::{count_line, is_in_location};
use crate::output::{Format, Output, print};
use crate::text::Table;

/// Which findings.
#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// Only those of this device.
    #[arg(long, value_name = "ID")]
    device: Option<String>,
    /// Only those of a device whose location has this part, such as ICU-2. The count of devices
    /// includes those elsewhere.
    #[arg(long, value_name = "TEXT")]
    location: Option<String>,
    /// Only those of this rule, such as advisory; may be repeated.
    #[arg(long, value_name = "RULE", value_delimiter = ',')]
    rule: Vec<String>,
    /// Those with devices in this state; may be repeated [default: open].
    #[arg(long, value_name = "STATE", value_delimiter = ',', group = "states")]
    state: Vec<State>,
    /// Those in any state.
    #[arg(long, group = "states")]
    all: bool,
    /// Those with an acceptance that ends within this time, such as 7d; the earliest first.
    #[arg(long, value_name = "DURATION", value_parser = span, group = "states")]
    ending: Option<Duration>,
    /// With --output json, also list the devices of each finding.
    #[arg(long)]
    with_devices: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum State {
    Open,
    Accepted,
    #[value(alias = "not_affected")]
    NotAffected,
    Resolved,
}

impl From<State> for FindingState {
    fn from(state: State) -> Self {
        match state {
            State::Open => Self::Open,
            State::Accepted => Self::Accepted,
            State::NotAffected => Self::NotAffected,
            State::Resolved => Self::Resolved,
        }
    }
}

/// Prints the findings, and returns the collector's warnings.
pub(super) async fn run(
    client: &Client,
    collector: &Findings,
    format: Format,
    arguments: &ListArguments,
) -> Result<Vec<String>, Failure> {
    // A mistyped id must not look like a device without findings.
    if let Some(id) = arguments.device.as_ref().filter(|id| !id.starts_with('?')) {
        known(client, id, client.describe_device(id)).await?;
    }
    let states = arguments.states();
    let request = ListFindingsRequest {
        number: 0,
        device_id: arguments.device.clone().unwrap_or_default(),
        rules: arguments.rule.clone(),
        states: states.iter().map(ToString::to_string).collect(),
        with_occurrences: arguments.with_devices || arguments.location.is_some(),
        refresh: true,
    };
    let mut answer = collector.collector.list_findings(request).await?;
    if let Some(part) = &arguments.location {
        let there = devices_in(client, part).await?;
        answer.findings.retain_mut(|finding| {
            let is_there = finding
                .occurrences
                .iter()
                .any(|it| there.contains(&it.device_id));
            finding.occurrences.retain(|_| arguments.with_devices);
            is_there
        });
    }
    if let Some(within) = arguments.ending {
        let end_ms = answer
            .now_ms
            .saturating_add(within.as_secs().saturating_mul(1_000));
        answer.findings.retain(|it| it.accepted_until_ms <= end_ms);
        answer.findings.sort_by_key(|it| it.accepted_until_ms);
    }
    let list = FindingList {
        findings: answer.findings.into_iter().map(FindingView::from).collect(),
        totals: answer.totals.unwrap_or_default(),
        is_only_open: states == [FindingState::Open],
    };
    print(format, &list)?;
    if format == Format::Json {
        answer.warnings.extend(list.totals.stale_sources);
    }
    Ok(answer.warnings)
}

/// The ids of the devices at a location. A mistyped one must not look like one without findings.
async fn devices_in(client: &Client, part: &str) -> Result<HashSet<String>, Failure> {
    let is_there = |device: &Device| {
        let inventory = device.inventory.as_ref();
        inventory.is_some_and(|inventory| is_in_location(&inventory.location, part))
    };
    let devices = client.list_devices().await?.into_iter();
    let ids: HashSet<_> = devices.filter(is_there).map(|device| device.id).collect();
    if ids.is_empty() {
        let sentence = "no device has this location: see `ward device list --declared`";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(ids)
}

impl ListArguments {
    fn states(&self) -> Vec<FindingState> {
        match (&*self.state, self.ending, self.all) {
            ([], Some(_), _) => vec![FindingState::Accepted],
            ([], None, true) => FindingState::iter().collect(),
            ([], None, false) => vec![FindingState::Open],
            (states, ..) => states.iter().map(|it| FindingState::from(*it)).collect(),
        }
    }
}

#[derive(Serialize)]
#[serde(transparent)]
struct FindingList {
    findings: Vec<FindingView>,
    #[serde(skip)]
    totals: FindingTotals,
    #[serde(skip)]
    is_only_open: bool,
}

impl Output for FindingList {
    fn text(&self) -> String {
        if self.findings.is_empty() {
            let open = if self.is_only_open { "open " } else { "" };
            return format!("No {open}findings in what Ward has seen.\n{}", self.notes());
        }
        let mut heading = vec!["ID", "WORST", "FINDING", "DEVICES", "WHY"];
        if !self.is_only_open {
            heading.insert(4, "STATE");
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
        None if is_of_support => format!("{why}; found {}", day(finding.since_ms)),
        None => format!("{why}, since {}", day(finding.since_ms)),
    }
}

const TITLE_CHARS_MAX: usize = 56;
const WHY_CHARS_MAX: usize = 100;
