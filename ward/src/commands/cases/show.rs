//! `ward case show`.

use cases::{Action, Check, Overview, Step, Titled};
use clap::Args;
use common::reason::Reason as KmsReason;
use common::text::first_of;
use serde::Serialize;

use super::list::Summary;
use super::phrases::{escaped_lines, label, pending};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::text::Table;
use crate::time::{shown, with_shown_times};

#[derive(Args, Debug)]
pub(crate) struct ShowArguments {
    /// Such as 2027-003.
    case: String,
    /// Show one step, with the result of each device.
    #[arg(long, value_name = "ID")]
    step: Option<String>,
}

pub(super) async fn run(global: &GlobalOptions, arguments: ShowArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let format = global.format();
    let overview = match Box::pin(Overview::load(&client, &arguments.case)).await {
        Err(error) if error.reason() == KmsReason::Denied && arguments.step.is_none() => {
            let all = cases::list(&client).await?;
            let Some(case) = all.into_iter().find(|it| it.id == arguments.case) else {
                let sentence = "there is no such case; `ward case list` shows their ids";
                return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
            };
            return print(format, &Summary(Titled { case, title: None }));
        }
        loaded => loaded?,
    };
    let Some(id) = arguments.step else {
        return print(format, &WholeCase(overview));
    };
    let Some(step) = overview.steps.iter().find(|step| step.id == id) else {
        let ids: Vec<_> = overview.steps.iter().map(|it| it.id.as_str()).collect();
        let sentence = format!("the case has no such step; it has {}", ids.join(", "));
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let label = label(&overview.case);
    print(format, &OneStep { step, label })
}

#[derive(Serialize)]
struct OneStep<'a> {
    #[serde(flatten)]
    step: &'a Step,
    #[serde(skip)]
    label: String,
}

impl Output for OneStep<'_> {
    fn text(&self) -> String {
        let Self { step, label } = self;
        let mut lines = vec![format!(
            "{label}, {} is {}: {}",
            step.id,
            step.state.as_str(),
            step.text
        )];
        lines.extend(step.due_ms.map(|ms| format!("Due: {}", shown(ms))));
        if step.devices.is_empty() {
            lines.extend(step.detail.lines().map(|line| format!("  {line}")));
            return escaped_lines(&lines);
        }
        let mut table = Table::new(&["DEVICE", "STATE", "DETAIL"]);
        for row in &step.devices {
            let state = row.verdict.state.as_str();
            let detail = &row.verdict.detail;
            table.row([
                row.device.clone(),
                state.to_owned(),
                with_shown_times(detail),
            ]);
        }
        escaped_lines(&lines) + &table.text()
    }
}

#[derive(Serialize)]
struct WholeCase(Overview);

impl Output for WholeCase {
    fn text(&self) -> String {
        let Overview {
            case,
            steps,
            now_ms,
            ..
        } = &self.0;
        let mut table = Table::new(&["PHASE", "STEP", "STATE", "DETAIL"]);
        // Open deadlines and follow-ups are sentences below the table.
        for step in steps
            .iter()
            .filter(|it| it.due_ms.is_none() || it.state.is_settled())
        {
            let detail = match (step.detail.as_str(), step.role.as_str()) {
                ("", "") => step.text.clone(),
                ("", role) => format!("{role}: {}", step.text),
                (detail, _) => with_shown_times(detail),
            };
            let phase = step.phase.as_str();
            let state = step.state.as_str();
            table.row([phase.to_owned(), step.id.clone(), state.to_owned(), detail]);
        }
        let mut end: Vec<_> = case
            .warnings
            .iter()
            .map(|it| format!("Warning: {it}"))
            .collect();
        end.extend(cases::plan::example_note(&case.plan).map(str::to_owned));
        end.push(format!("Next: {}", self.next_command()));
        let mut deadlines = pending(case, steps, *now_ms);
        deadlines.extend(case.awareness_note(shown));
        let mut parts = vec![
            escaped_lines(&self.heading()),
            escaped_lines(&self.lapses()),
            table.text(),
            escaped_lines(&deadlines),
            self.team(),
            escaped_lines(&self.notes()),
            escaped_lines(&end),
        ];
        parts.retain(|part| !part.is_empty());
        parts.join("\n")
    }
}

impl WholeCase {
    fn heading(&self) -> Vec<String> {
        let case = &self.0.case;
        let mut times = format!("Opened {} by {}", shown(case.opened_ms), case.opened_by);
        if case.aware_ms != case.opened_ms {
            times += &format!("; aware since {}", shown(case.aware_ms));
        }
        if case.is_closed() {
            times += &format!("; closed {}", shown(case.closed_ms));
        }
        let mut lines = vec![format!("{}: {}", label(case), case.title), times];
        for finding in &case.findings {
            lines.push(format!("Finding: F-{} {}", finding.number, finding.title));
        }
        if !case.devices.is_empty() {
            let devices = Vec::from_iter(case.devices.keys());
            lines.push(format!("Devices: {}", first_of(&devices, 20)));
        }
        lines
    }

    fn lapses(&self) -> Vec<String> {
        let lapses = &self.0.case.lapses;
        let first = lapses.iter().take(LAPSES_SHOWN);
        let mut lines: Vec<_> = first.map(|it| with_shown_times(&it.sentence())).collect();
        if lapses.len() > LAPSES_SHOWN {
            lines.push(format!(
                "`ward case timeline` has all {} lapses.",
                lapses.len()
            ));
        }
        lines
    }

    /// The roles of today's plan, and those that only the case's plan has.
    fn team(&self) -> String {
        let Overview { case, team, .. } = &self.0;
        let former = case.plan.roles.iter();
        let former = former.filter(|role| team.iter().all(|it| it.name != role.name));
        let mut table = Table::new(&["ROLE", "TAKEN BY", "CALL"]);
        for role in team.iter().chain(former) {
            let people = role.people.iter();
            let calls: Vec<_> = people
                .map(|it| format!("{} {}", it.name, it.phone))
                .collect();
            let holder = case.roles.get(&role.name).map_or("nobody", String::as_str);
            table.row([role.name.clone(), holder.to_owned(), calls.join("; ")]);
        }
        table.text()
    }

    fn notes(&self) -> Vec<String> {
        let notes: Vec<_> = self.0.case.entries_of(Action::Noted).collect();
        let (earlier, latest) = notes.split_at(notes.len().saturating_sub(NOTES_SHOWN));
        let mut lines = Vec::new();
        if !earlier.is_empty() {
            lines.push(format!(
                "`ward case timeline` has all {} notes.",
                notes.len()
            ));
        }
        for note in latest {
            lines.push(format!(
                "Note of {}, {}:",
                note.author,
                shown(note.written_ms)
            ));
            // The mark shows that no line of a note is Ward's.
            lines.extend(note.body.text.lines().map(|line| format!("> {line}")));
        }
        lines
    }

    fn next_command(&self) -> String {
        let case = &self.0.case;
        let id = &case.id;
        if case.is_closed() {
            return format!("`ward case report {id} --out report.pdf`");
        }
        if !case.roles.contains_key(cases::plan::LEAD) {
            return format!("`ward case take {id} lead`");
        }
        let Some(step) = self.0.unsettled().next() else {
            return format!("`ward case close {id}`");
        };
        let name = &step.id;
        let level = if case.is_drill { "observe" } else { "isolate" };
        let is_due = |action| case.entries_of(action).next().is_none();
        let command = match name.parse::<Check>() {
            Ok(_) if case.devices.is_empty() => format!("edit {id} --device ID"),
            Ok(Check::Order) if is_due(Action::Contained) => {
                format!("contain {id} --level {level}")
            }
            Ok(Check::Watch) if is_due(Action::Released) => format!("release {id}"),
            Ok(_) => format!("show {id} --step {name}"),
            Err(_) if step.is_check => format!("follow-up {id} TEXT --owner NAME --due DATE"),
            Err(_) => format!("done {id} {name} ANSWER"),
        };
        format!("`ward case {command}`, or `ward case skip {id} {name} --reason TEXT`")
    }
}

const NOTES_SHOWN: usize = 5;
const LAPSES_SHOWN: usize = 20;
