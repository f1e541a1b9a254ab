//! `ward case open`, and the commands that add an entry to a case.

use std::time::Duration;

use cases::Case;
use cases::change::{Change, Opening};
use clap::{Args, Subcommand};
use collector_api::finding::parse_number;
use common::text::counted;
use serde::Serialize;

use super::phrases::{escaped_lines, label};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note};
use crate::time::{Period, TypedTime, formatted, local};

/// What a case is about.
#[derive(Args, Debug)]
pub(crate) struct Scope {
    /// Add a finding with its devices, such as F-88; can be repeated.
    #[arg(long, value_name = "FINDING", value_parser = finding_number, value_delimiter = ',')]
    finding: Vec<u64>,
    /// Add a device; can be repeated.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    device: Vec<String>,
    /// When the hospital became aware of it; deadlines run from then [default: the opening].
    #[arg(long, value_name = "TIME")]
    aware: Option<TypedTime>,
}

#[derive(Args, Debug)]
pub(crate) struct OpenArguments {
    /// What has happened, in a few words. Name no patient.
    title: String,
    #[command(flatten)]
    scope: Scope,
    /// Practise: its orders only observe, and cut nothing off.
    #[arg(long)]
    drill: bool,
}

#[derive(Args, Debug)]
pub(crate) struct EditArguments {
    /// Such as 2027-003.
    case: String,
    /// The new title.
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    #[command(flatten)]
    scope: Scope,
    /// Remove a device that is not concerned; can be repeated.
    #[arg(long, value_name = "ID", value_delimiter = ',', requires = "reason")]
    without_device: Vec<String>,
    /// Why it is not concerned.
    #[arg(long, value_name = "TEXT", requires = "without_device")]
    reason: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ChangeVerb {
    /// Change the title, the time of awareness, the findings or the devices of a case.
    Edit(Box<EditArguments>),
    /// Take a role of the plan, such as lead.
    Take {
        /// Such as 2027-003.
        case: String,
        /// Such as lead.
        role: String,
        /// Who has taken it, if not you.
        #[arg(long = "for", value_name = "NAME")]
        holder: Option<String>,
    },
    /// Write down what was seen, decided or done.
    Note {
        /// Such as 2027-003.
        case: String,
        /// It cannot be changed afterwards. Name no patient.
        text: String,
    },
    /// Answer a step, a deadline or a follow-up.
    Done {
        /// Such as 2027-003.
        case: String,
        /// Its id, as `ward case show` prints it.
        step: String,
        /// What was done, or found.
        #[arg(required_unless_present = "reason")]
        answer: Option<String>,
        /// The same as ANSWER.
        #[arg(long, value_name = "TEXT", conflicts_with = "answer")]
        reason: Option<String>,
    },
    /// Record why steps or deadlines do not apply.
    Skip {
        /// Such as 2027-003.
        case: String,
        /// Their ids, as `ward case show` prints them.
        #[arg(value_name = "STEP", required = true)]
        steps: Vec<String>,
        /// Why; the report has it.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Only for this device; can be repeated [default: all that the case has now].
        #[arg(long, value_name = "ID", value_delimiter = ',')]
        device: Vec<String>,
    },
    /// Take back the answers and skips of a step.
    Undo {
        /// Such as 2027-003.
        case: String,
        /// Its id, as `ward case show` prints it.
        step: String,
    },
    /// Add something to do later; it stays open when the case is closed.
    FollowUp {
        /// Such as 2027-003.
        case: String,
        /// What is to be done.
        text: String,
        /// Who does it.
        #[arg(long, value_name = "NAME")]
        owner: String,
        /// By when: a day such as 2027-03-31, or a period such as 30d.
        #[arg(long, value_name = "DATE")]
        due: String,
    },
    /// Open a closed case again.
    Reopen {
        /// Such as 2027-003.
        case: String,
        /// What has turned out since it was closed.
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
}

/// The case in JSON, and what has changed in text.
#[derive(Serialize)]
struct Changed {
    #[serde(flatten)]
    case: Case,
    #[serde(skip)]
    lines: Vec<String>,
}

impl Output for Changed {
    fn text(&self) -> String {
        escaped_lines(&self.lines)
    }
}

pub(super) async fn open(global: &GlobalOptions, arguments: OpenArguments) -> Result<(), Failure> {
    let opening = Opening {
        title: arguments.title,
        aware_ms: aware_ms(&arguments.scope)?,
        findings: arguments.scope.finding,
        devices: arguments.scope.device,
        is_drill: arguments.drill,
    };
    let case = Box::pin(cases::change::open(&client(global)?, opening)).await?;
    let mut line = format!(
        "{}: {}",
        label(&case),
        counted(case.devices.len() as u64, "device")
    );
    if formatted(case.first_seen_ms, "%F") == formatted(case.opened_ms, "%F") {
        line += &formatted(case.first_seen_ms, ", first seen %H:%M");
    } else if case.first_seen_ms != 0 {
        line += &formatted(case.first_seen_ms, ", first seen %F %H:%M");
    }
    let mut calls = Vec::new();
    for role in &case.plan.roles {
        if let Some(person) = role.people.first() {
            calls.push(format!("{} {}", role.name, person.phone));
        }
    }
    if !calls.is_empty() {
        line += &format!(". Call: {}", calls.join("; "));
    }
    let next = format!(
        "Next: `ward case take {0} lead`, then `ward case show {0}`",
        case.id
    );
    let note = cases::plan::example_note(&case.plan);
    finish(global, case, vec![line])?;
    note.into_iter().for_each(print_note);
    print_note(next);
    Ok(())
}

pub(super) async fn run(global: &GlobalOptions, verb: ChangeVerb) -> Result<(), Failure> {
    let (id, changes) = changes(verb)?;
    let client = client(global)?;
    let mut latest: Option<Case> = None;
    let mut lines = Vec::new();
    for change in &changes {
        match Box::pin(cases::change::apply(&client, &id, change)).await {
            Ok(mut case) => {
                for warning in latest.take().into_iter().flat_map(|former| former.warnings) {
                    if !case.warnings.contains(&warning) {
                        case.warnings.push(warning);
                    }
                }
                lines.push(format!("{}: {}", label(&case), outcome(&case, change)));
                latest = Some(case);
            }
            Err(error) => {
                if let Some(case) = latest {
                    finish(global, case, lines)?;
                }
                return Err(error.into());
            }
        }
    }
    let Some(case) = latest else {
        let sentence =
            "name what to change: --title, --aware, --finding, --device or --without-device";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage());
    };
    finish(global, case, lines)
}

fn finish(global: &GlobalOptions, case: Case, lines: Vec<String>) -> Result<(), Failure> {
    let changed = Changed { case, lines };
    print(global.format(), &changed)?;
    for warning in &changed.case.warnings {
        print_note(format_args!("warning: {warning}"));
    }
    Ok(())
}

/// The id of the case, and what to change in it.
fn changes(verb: ChangeVerb) -> Result<(String, Vec<Change>), Failure> {
    Ok(match verb {
        ChangeVerb::Edit(edit) => (edit.case.clone(), edits(*edit)?),
        ChangeVerb::Take { case, role, holder } => (case, vec![Change::Take { role, holder }]),
        ChangeVerb::Note { case, text } => (case, vec![Change::Note { text }]),
        ChangeVerb::Done {
            case,
            step,
            answer,
            reason,
        } => {
            let answer = answer.or(reason).unwrap_or_default();
            (case, vec![Change::Done { step, answer }])
        }
        ChangeVerb::Skip {
            case,
            steps,
            reason,
            device,
        } => {
            let skip = |step| Change::Skip {
                step,
                reason: reason.clone(),
                devices: device.clone(),
            };
            (case, steps.into_iter().map(skip).collect())
        }
        ChangeVerb::Undo { case, step } => (case, vec![Change::Undo { step }]),
        ChangeVerb::FollowUp {
            case,
            text,
            owner,
            due,
        } => {
            let due_ms = due_ms(&due)?;
            (
                case,
                vec![Change::FollowUp {
                    text,
                    owner,
                    due_ms,
                }],
            )
        }
        ChangeVerb::Reopen { case, reason } => (case, vec![Change::Reopen { reason }]),
    })
}

fn edits(edit: EditArguments) -> Result<Vec<Change>, Failure> {
    let mut changes = Vec::from_iter(edit.title.map(|title| Change::Rename { title }));
    changes.extend(aware_ms(&edit.scope)?.map(|time_ms| Change::Aware { time_ms }));
    if let Some(reason) = edit.reason {
        let devices = edit.without_device;
        changes.push(Change::Remove { devices, reason });
    }
    let findings = edit.scope.finding;
    let devices = edit.scope.device;
    if !(findings.is_empty() && devices.is_empty()) {
        changes.push(Change::Add { findings, devices });
    }
    Ok(changes)
}

fn outcome(case: &Case, change: &Change) -> String {
    let devices = counted(case.devices.len() as u64, "device");
    match change {
        Change::Rename { .. } => format!("its title is {}", case.title),
        Change::Aware { time_ms } => format!("deadlines run from {}", local(*time_ms)),
        Change::Add { .. } => format!("{devices}; only `ward case contain` orders anything"),
        Change::Remove { .. } => format!("{devices} left"),
        Change::Take { role, .. } => {
            let holder = case.roles.get(role).map_or("", String::as_str);
            format!("{role} is {holder}")
        }
        Change::Note { .. } => "noted".to_owned(),
        Change::Done { step, .. } => format!("{step} is done"),
        Change::Skip { step, devices, .. } if devices.is_empty() => format!("{step} is skipped"),
        Change::Skip { step, devices, .. } => {
            format!("{step} is skipped for {}", devices.join(", "))
        }
        Change::Undo { step } => format!("the answers and skips of {step} are taken back"),
        Change::FollowUp { due_ms, .. } => {
            let added = case.follow_ups.iter().rfind(|it| it.due_ms == *due_ms);
            let id = added.map_or("", |it| it.id.as_str());
            format!("{id} is due by {}", local(*due_ms))
        }
        Change::Reopen { .. } => "open again".to_owned(),
    }
}

fn aware_ms(scope: &Scope) -> Result<Option<u64>, Failure> {
    Ok(Period::new(scope.aware.as_ref(), None, sys::clock::wall_ms())?.from_ms)
}

fn due_ms(typed: &str) -> Result<u64, Failure> {
    let now_ms = sys::clock::wall_ms();
    if let Some(period) = common::duration::read(typed, "hdy", Duration::MAX) {
        return Ok(findings::end_of_acceptance(now_ms, period));
    }
    let advice = "write --due as a day such as 2027-03-31, or a period such as 30d";
    let time = typed.parse::<TypedTime>();
    let time = time.map_err(|_| Failure::new(Reason::INVALID_ARGUMENT, advice))?;
    let end_ms = Period::new(None, Some(&time), now_ms)?.to_ms.unwrap_or(0);
    // The last second of a day is shown as that day, and its end as the next.
    let is_midnight = formatted(end_ms, "%H%M%S") == "000000";
    Ok(end_ms.saturating_sub(if is_midnight { 1_000 } else { 0 }))
}

fn finding_number(text: &str) -> Result<u64, &'static str> {
    parse_number(text).ok_or("write it as `ward finding list` does, such as F-31")
}
