//! The worst open findings in plain language, and the state of patches.

use collector_api::scan::SCAN_VULNERABILITY;
use common::text::series;
use findings::{Rating, Severity, plain};

use super::phrases::{
    EXPLOITED, LESSER, SERIOUS, UNRATED, count, devices, excerpt, number, sentence, short_day,
    today,
};
use crate::board::figures::{PatchCounts, Report, Weakness};
use crate::document::{Block, Column, Section, Table, Text, Tone};
use crate::limits::{NAME_CHARS_MAX, TEXT_CHARS_MAX};

pub(super) fn section(report: &Report) -> Section {
    let now = &report.today;
    let mut blocks = Vec::new();
    if now.worst.is_empty() {
        blocks.push(Block::Paragraph(Text::plain(
            "No weakness is known to be open.",
        )));
    } else {
        let columns = vec![
            Column::new("Devices", 27),
            Column::new("Weakness", 42),
            Column::new("Update", 18),
            Column::new("Found on", 13),
        ];
        let rows = now.worst.iter().map(|it| row(report, it)).collect();
        blocks.push(Block::Table(Table { columns, rows }));
        let shown = match now.open_findings - now.worst.len() as u64 {
            0 => String::new(),
            more => format!(
                "{} open. ",
                count(more, "more weakness is", "more weaknesses are")
            ),
        };
        let note = "A device can be in several rows. References are for the technical staff.";
        blocks.push(Block::Paragraph(Text::plain(shown + note)));
    }
    if now.patches.devices > 0 {
        let rest = format!(
            "A manufacturer's warning applies to {}, accepted risks included. The update is {}.",
            devices(now.patches.devices),
            series(&patch_parts(&now.patches), "and")
        );
        blocks.push(Block::Paragraph(Text::new("Updates.", rest)));
    }
    Section {
        title: "The most urgent open weaknesses".to_owned(),
        period: today(report.created_ms),
        blocks,
    }
}

fn row(report: &Report, it: &Weakness) -> Vec<Text> {
    let (rating, tone) = rating(it);
    let update = match patch_parts(&it.patches).as_slice() {
        [] => "Other measures are needed.".to_owned(),
        parts => sentence(&parts.join("; ")),
    };
    vec![
        which_devices(it),
        Text::new(rating, describe(it)).with_tone(tone),
        Text::plain(update),
        Text::plain(short_day(&report.zone, it.since_ms)),
    ]
}

pub(super) fn rating(it: &Weakness) -> (&'static str, Tone) {
    match Rating::named(&it.worst) {
        Rating::Exploited => EXPLOITED,
        Rating::Of(Severity::Critical | Severity::High) => SERIOUS,
        Rating::Of(Severity::Unrated) => UNRATED,
        Rating::Of(Severity::Medium | Severity::Low) => LESSER,
        Rating::Undecided => ("Not clear whether a warning applies", Tone::Text),
    }
}

pub(super) fn which_devices(it: &Weakness) -> Text {
    let strong = match it.critical_devices {
        0 => devices(it.devices),
        all if all == it.devices => count(all, "life-support device", "life-support devices"),
        some => format!("{} ({} life-support)", devices(it.devices), number(some)),
    };
    let rest = match it.models.as_slice() {
        [] => String::new(),
        [only] => excerpt(only, NAME_CHARS_MAX),
        [first, others @ ..] => format!(
            "{} and {}",
            excerpt(first, NAME_CHARS_MAX),
            count(others.len() as u64, "other model", "other models")
        ),
    };
    Text::new(strong, rest)
}

/// What it is, and the names under which staff find it.
fn describe(it: &Weakness) -> String {
    let what = if it.advisory.is_empty() {
        [plain_title(it), it.exploitation.clone()]
            .join(" ")
            .trim_end()
            .to_owned()
    } else {
        it.consequences.clone()
    };
    format!("{what} {}", reference(it))
}

/// Of a finding that has no advisory.
pub(super) fn plain_title(it: &Weakness) -> String {
    // Only the title tells one outdated system from another.
    let of_rule = plain::of_rule(&it.rule).filter(|_| it.exploitation.is_empty());
    let text = match of_rule {
        Some(clause) if it.rule == SCAN_VULNERABILITY => format!("{clause}: {}", it.title),
        Some(clause) => clause.to_owned(),
        None => it.title.clone(),
    };
    sentence(&excerpt(&text, TEXT_CHARS_MAX))
}

pub(super) fn reference(it: &Weakness) -> String {
    let names = [&it.finding, &it.advisory].into_iter();
    let names = names.filter(|it| !it.is_empty());
    let names: Vec<_> = names.map(|it| excerpt(it, NAME_CHARS_MAX)).collect();
    if names.is_empty() {
        String::new()
    } else {
        format!("(Ref.\u{a0}{})", names.join(", "))
    }
}

fn patch_parts(it: &PatchCounts) -> Vec<String> {
    let parts = [
        (it.available, "available but not scheduled"),
        (it.overdue, "overdue"),
        (it.planned, "scheduled"),
        (it.forbidden, "forbidden by the manufacturer"),
        (it.mitigated, "replaced by other measures"),
        (it.none, "not known to exist"),
    ];
    let parts = parts.into_iter().filter(|(value, _)| *value > 0);
    let part = |(value, state): (u64, &str)| format!("{state} for {}", devices(value));
    parts.map(part).collect()
}
