//! The sentences and tables of the report of a case. No I/O.

use std::collections::BTreeMap;

use cases::limits::DEVICES_NAMED_MAX;
use cases::timeline::Progress;
use cases::{Action, DeviceVerdict, Phase, State, Step};
use common::local_time::{LOCAL_ZONE, formatted, local, with_local_times};
use common::text::{counted, first_of};
use sys::terminal::visible_value;

use super::Report;
use crate::document::{Block, Column, Document, Section, Table, Text, Tone};

impl Report {
    /// `organization` may be empty. Times are in the zone of this machine.
    #[must_use]
    pub fn document(&self, organization: &str) -> Document {
        let case = &self.overview.case;
        let kind = if case.is_drill { "Drill" } else { "Incident" };
        let title = format!("{kind} report {}", visible_value(&case.id));
        let subtitle = match organization {
            "" => case.title.clone(),
            _ => format!("{organization}: {}", case.title),
        };
        Document {
            full_title: title.clone(),
            subtitle: visible_value(&subtitle).into_owned(),
            summary: self.summary(),
            sections: vec![
                self.lapses(),
                self.times(),
                self.devices(),
                super::patients::section(case, local),
                self.findings(),
                self.team(),
                self.steps(),
                self.root_cause(),
                self.deadlines(),
                self.due("Follow-ups", Phase::FollowUp),
                self.gaps(),
                self.lines(),
            ],
            footer: format!("{title}, made by Ward at {}", local(self.overview.now_ms)),
            title,
        }
    }

    fn summary(&self) -> Text {
        let case = &self.overview.case;
        let mut state = if case.is_closed() {
            format!("The case was closed at {}.", local(case.closed_ms))
        } else {
            let steps = counted(self.overview.unsettled().count() as u64, "step");
            format!("The case is open, with {steps} left.")
        };
        if !case.lapses.is_empty() {
            let lapses = counted(case.lapses.len() as u64, "lapse");
            state += &format!(" It had {lapses}.");
        }
        if case.is_drill {
            let drill = "This is a drill. Its orders only observe, and its deadlines end with it. ";
            state.insert_str(0, drill);
        }
        let mut rest = format!(
            "It was opened by {} at {}, and has {} and {}.",
            visible_value(&case.opened_by),
            local(case.opened_ms),
            counted(case.devices.len() as u64, "device"),
            counted(case.findings.len() as u64, "finding"),
        );
        if !self.timeline.gaps.is_empty() {
            rest += &format!(
                " Its timeline has {}.",
                counted(self.timeline.gaps.len() as u64, "gap")
            );
        }
        Text::new(state, rest)
    }

    fn lapses(&self) -> Section {
        let lapses = &self.overview.case.lapses;
        if lapses.is_empty() {
            return section("Lapses", Block::Paragraph(cell("None is known.")));
        }
        let rows = lapses.iter().map(|lapse| {
            let what = cell(&lapse.text).with_tone(Tone::Bad);
            vec![cell(&local(lapse.time_ms)), cell(&lapse.device), what]
        });
        let columns = [("Time", 24), ("Device", 16), ("What went wrong", 60)];
        table("Lapses", &columns, rows)
    }

    fn times(&self) -> Section {
        let case = &self.overview.case;
        let first_seen = Some(case.first_seen_ms).filter(|time_ms| *time_ms != 0);
        let mut fields = vec![
            (
                "first seen",
                first_seen.map_or_else(|| "unknown".to_owned(), local),
            ),
            ("aware since", local(case.aware_ms)),
        ];
        fields.extend(self.timeline.times.labelled());
        section("Times", Block::Fields(fields))
    }

    fn devices(&self) -> Section {
        let rows = self.timeline.times.devices.iter().map(|(id, progress)| {
            let known = self.overview.models.get(id).cloned().unwrap_or_default();
            let [model, criticality] =
                known.map(|text| cell(if text.is_empty() { "unknown" } else { &text }));
            let complete = match (progress.contained_ms, progress.ordered_ms) {
                (Some(time_ms), _) => local(time_ms),
                (None, Some(_)) => "yes, at an unrecorded time".to_owned(),
                (None, None) => "not recorded".to_owned(),
            };
            vec![
                cell(id),
                model,
                criticality,
                periods(progress),
                cell(&complete),
            ]
        });
        let columns = [
            ("Device", 15),
            ("Model", 20),
            ("Criticality", 14),
            ("Contained", 30),
            ("Order complete", 21),
        ];
        table("Devices", &columns, rows)
    }

    fn findings(&self) -> Section {
        let rows = self.overview.case.findings.iter().map(|finding| {
            let number = format!("F-{}", finding.number);
            let since = Some(finding.since_ms).filter(|time_ms| *time_ms != 0);
            vec![
                cell(&number),
                cell(&finding.title),
                cell(&since.map(local).unwrap_or_default()),
            ]
        });
        table(
            "Findings",
            &[("Finding", 12), ("What", 56), ("Since", 32)],
            rows,
        )
    }

    fn team(&self) -> Section {
        let case = &self.overview.case;
        let rows = case.plan.roles.iter().map(|role| {
            let holder = case.roles.get(&role.name).map_or("nobody", String::as_str);
            vec![cell(&role.name), cell(holder), cell(&role.duty)]
        });
        table(
            "Team",
            &[("Role", 20), ("Taken by", 24), ("Duty", 56)],
            rows,
        )
    }

    fn steps(&self) -> Section {
        let steps = self.overview.steps.iter();
        let rows = steps
            .filter(|step| step.phase.precedes_closing())
            .map(|step| {
                let state = outcome(step.state.as_str(), step.state == State::Failed);
                vec![
                    cell(step.phase.as_str()),
                    cell(&step.text),
                    state,
                    evidence(step),
                ]
            });
        let columns = [
            ("Phase", 12),
            ("Step", 35),
            ("State", 11),
            ("Evidence or answer", 42),
        ];
        table("Steps", &columns, rows)
    }

    fn root_cause(&self) -> Section {
        let text = match self.overview.case.answers("root-cause").next() {
            Some(answer) if answer.is(Action::Done) => answer.body.text.clone(),
            Some(skip) => format!("None was named: {}", skip.body.text),
            None => "None is named yet.".to_owned(),
        };
        section("Root cause", Block::Paragraph(cell(&text)))
    }

    fn deadlines(&self) -> Section {
        let mut deadlines = self.due("Deadlines", Phase::Notify);
        let note = self.overview.case.awareness_note(local);
        deadlines
            .blocks
            .extend(note.map(|it| Block::Paragraph(cell(&it))));
        deadlines
    }

    fn due(&self, title: &str, phase: Phase) -> Section {
        let steps = self.overview.steps.iter();
        let rows = steps.filter(|step| step.phase == phase).map(|step| {
            let due = step.due_ms.map_or_else(|| "unknown".to_owned(), local);
            let what = cell(&step.text);
            let who = cell(&step.role);
            vec![
                what,
                who,
                cell(&due),
                self.punctuality(step),
                cell(&step.detail),
            ]
        });
        let columns = [
            ("What", 30),
            ("Who", 14),
            ("Due", 14),
            ("State", 14),
            ("Answer", 28),
        ];
        table(title, &columns, rows)
    }

    /// Ward knows when an answer was recorded, and not when the work was done.
    fn punctuality(&self, step: &Step) -> Text {
        let case = &self.overview.case;
        match (case.answers(&step.id).next(), step.due_ms) {
            (Some(answer), Some(due_ms)) if answer.is(Action::Done) => {
                let is_late = case.lateness(&step.id, due_ms).is_some();
                Text {
                    rest: format!("answered {}", local(answer.written_ms)),
                    ..outcome(if is_late { "missed" } else { "met" }, is_late)
                }
            }
            (None, Some(due_ms)) => {
                // The notifications of a drill end with it.
                let has_ended = step.phase == Phase::Notify && case.is_drill && case.is_closed();
                let end_ms = if has_ended {
                    case.closed_ms
                } else {
                    self.overview.now_ms
                };
                outcome(
                    if end_ms > due_ms { "missed" } else { "open" },
                    end_ms > due_ms,
                )
            }
            (Some(_) | None, _) => outcome(step.state.as_str(), false),
        }
    }

    fn gaps(&self) -> Section {
        let gaps = self
            .timeline
            .gaps
            .iter()
            .chain(&self.overview.case.warnings);
        let gaps: Vec<_> = gaps.map(|gap| cell(gap)).collect();
        let block = if gaps.is_empty() {
            Block::Paragraph(cell(
                "All nodes and the collector were read; none reports a loss.",
            ))
        } else {
            Block::Bullets(gaps)
        };
        section("Gaps and warnings", block)
    }

    fn lines(&self) -> Section {
        let rows = self.timeline.lines.iter().map(|line| {
            let time = Text::plain(local(line.time_ms));
            let source = Text::plain(line.source.as_str());
            vec![
                time,
                source,
                cell(&line.who),
                cell(&line.device),
                cell(&line.text),
            ]
        });
        let columns = [
            ("Time", 24),
            ("Source", 8),
            ("Who", 14),
            ("Device", 13),
            ("What", 41),
        ];
        let from_ms = self.timeline.from_ms;
        let zone = LOCAL_ZONE
            .iana_name()
            .map_or_else(|| formatted(from_ms, "%Z"), str::to_owned);
        Section {
            period: format!("from {}; time zone {zone}", local(from_ms)),
            ..table("Timeline", &columns, rows)
        }
    }
}

/// Without the cluster's history of orders, the entries show one period.
fn periods(progress: &Progress) -> Text {
    let mut all = progress.periods_ms.clone();
    if all.is_empty() {
        all.extend(progress.contained_ms.map(|time_ms| (time_ms, None)));
    }
    let Some(last) = all.last_mut() else {
        return cell("no order is recorded");
    };
    // The return of a drill comes before the end of its order.
    let start_ms = last.0;
    last.1 = progress.returned_ms.filter(|ms| *ms >= start_ms).or(last.1);
    let lines = all.into_iter().map(|(from_ms, until_ms)| match until_ms {
        Some(until_ms) => format!("from {}\nuntil {}", local(from_ms), local(until_ms)),
        None => format!("since {}", local(from_ms)),
    });
    cell(&lines.collect::<Vec<_>>().join("\n"))
}

/// A line for the devices that share a verdict, the worst first.
fn evidence(step: &Step) -> Text {
    if step.devices.is_empty() {
        return cell(&step.detail);
    }

    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for DeviceVerdict { device, verdict } in &step.devices {
        let key = (verdict.state, !verdict.is_stated, &verdict.detail);
        groups.entry(key).or_default().push(device.clone());
    }

    let mut lines = Vec::new();
    for ((state, _, detail), devices) in groups.iter().take(DEVICES_NAMED_MAX) {
        let mut names = first_of(devices, DEVICES_NAMED_MAX);
        if *state != step.state {
            names += &format!(" ({})", state.as_str());
        }
        lines.push(format!("{names}: {detail}"));
    }

    let mut left_out = BTreeMap::<State, u64>::new();
    for ((state, ..), devices) in groups.iter().skip(DEVICES_NAMED_MAX) {
        *left_out.entry(*state).or_default() += devices.len() as u64;
    }
    for (state, count) in left_out {
        let devices = counted(count, "more device");
        lines.push(format!("{devices}: {}", state.as_str()));
    }
    cell(&lines.join("\n"))
}

fn section(title: &str, block: Block) -> Section {
    Section {
        title: title.to_owned(),
        period: String::new(),
        blocks: vec![block],
    }
}

/// A column is its title and its width in percent.
fn table(
    title: &str,
    columns: &[(&'static str, u8)],
    rows: impl Iterator<Item = Vec<Text>>,
) -> Section {
    let rows: Vec<_> = rows.collect();
    if rows.is_empty() {
        return section(title, Block::Paragraph(cell("None.")));
    }
    let columns = columns
        .iter()
        .map(|&(title, percent)| Column::new(title, percent));
    let columns = columns.collect();
    section(title, Block::Table(Table { columns, rows }))
}

fn outcome(text: &str, is_bad: bool) -> Text {
    Text::new(text, "").with_tone(if is_bad { Tone::Bad } else { Tone::Text })
}

/// What a person or a device wrote. Its lines stay, and other control characters are escaped.
/// Stored sentences have their times in UTC; they get the report's zone.
fn cell(text: &str) -> Text {
    let text = &with_local_times(text);
    if !text.contains('\n') {
        return Text::plain(visible_value(text));
    }
    Text::plain(
        text.lines()
            .map(visible_value)
            .collect::<Vec<_>>()
            .join("\n"),
    )
}
