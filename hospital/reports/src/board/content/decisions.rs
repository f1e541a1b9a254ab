//! What staff decided in the month, and the risks that are accepted.

use common::text::series;

use super::phrases::{count, excerpt, number, short_day, today};
use super::weaknesses::{plain_title, rating, reference, which_devices};
use crate::board::figures::{Acceptance, DecisionCounts, Report};
use crate::document::{Block, Column, Section, Table, Text, Tone};
use crate::limits::{ACCEPTANCE_ROWS_MAX, NAME_CHARS_MAX, TEXT_CHARS_MAX};

pub(super) fn section(report: &Report) -> Section {
    let month = report.month.format("%B %Y");
    let in_force = report.acceptances.iter().filter(|it| it.is_in_force);
    let in_force = match in_force.count() as u64 {
        0 => "No acceptance is in force today.".to_owned(),
        all => format!(
            "{} in force today; when one ends, its weakness counts as open again.",
            count(all, "acceptance is", "acceptances are")
        ),
    };
    let text = format!("In {month}, staff {}. {in_force}", made(&report.decisions));
    let mut blocks = vec![Block::Paragraph(Text::plain(text))];
    if report.decisions.month_unknown > 0 {
        let text = format!(
            "Not counted: {} dated in the future. A clock was wrong, so the month is not known.",
            count(report.decisions.month_unknown, "decision", "decisions")
        );
        blocks.push(Block::Paragraph(Text::plain(text)));
    }
    let shown = report.acceptances.iter().take(ACCEPTANCE_ROWS_MAX);
    let rows: Vec<_> = shown.map(|it| row(report, it)).collect();
    let more = (report.acceptances.len() - rows.len()) as u64;
    if !rows.is_empty() {
        let columns = vec![
            Column::new("Devices", 27),
            Column::new("Weakness, and why its risk is accepted", 42),
            Column::new("Responsible", 18),
            Column::new("Ends", 13),
        ];
        blocks.push(Block::Table(Table { columns, rows }));
    }
    if more > 0 {
        let text = format!(
            "The table omits {} that end later or have ended. The technical staff have the list.",
            number(more)
        );
        blocks.push(Block::Paragraph(Text::plain(text)));
    }
    Section {
        title: "Decisions and accepted risks".to_owned(),
        period: today(report.created_ms),
        blocks,
    }
}

fn made(it: &DecisionCounts) -> String {
    let parts = [
        (it.accepted, "accepted", "risk", "risks"),
        (
            it.affected,
            "found that",
            "warning applies",
            "warnings apply",
        ),
        (
            it.not_affected,
            "gave",
            "answer that rules a warning out",
            "answers that rule warnings out",
        ),
        (
            it.withdrawn,
            "withdrew",
            "earlier decision",
            "earlier decisions",
        ),
    ];
    let parts = parts.into_iter().filter(|(value, ..)| *value > 0);
    let parts =
        parts.map(|(value, verb, one, other)| format!("{verb} {}", count(value, one, other)));
    match Vec::from_iter(parts).as_slice() {
        [] => "recorded no decision".to_owned(),
        parts => series(parts, "and"),
    }
}

fn row(report: &Report, it: &Acceptance) -> Vec<Text> {
    let weakness = &it.weakness;
    let (rating, tone) = if it.is_in_force {
        rating(weakness)
    } else {
        ("", Tone::Text)
    };
    let what = weakness.advisory.is_empty().then(|| plain_title(weakness));
    let devices = if it.is_in_force {
        which_devices(weakness)
    } else {
        Text::new("None today", "")
    };
    let [until, decided] = [it.until_ms, it.decided_ms].map(|ms| short_day(&report.zone, ms));
    let owner = excerpt(&it.owner, NAME_CHARS_MAX);
    let reason = format!(
        "Accepted on {decided}: “{}”",
        excerpt(&it.reason, TEXT_CHARS_MAX)
    );
    let parts = what.into_iter().chain([reason, reference(weakness)]);
    let why = Text::new(rating, Vec::from_iter(parts).join(" ")).with_tone(tone);
    let end = match (it.is_in_force, it.is_ending) {
        (false, _) => Text::new("Ended", ""),
        (true, true) => Text::new(until, "soon").with_tone(Tone::Warn),
        (true, false) => Text::new(until, ""),
    };
    vec![devices, why, Text::plain(owner), end]
}
