//! The section of a case's report about the patients concerned.

use cases::Case;
use cases::patients::{RecordedCount, counts};
use sys::terminal::visible_value;

use crate::document::{Block, Section, Text, Tone};

/// Every count, the latest first: they may be of different periods. `shown` writes a time.
pub(super) fn section(case: &Case, shown: impl Fn(u64) -> String) -> Section {
    let mut blocks = Vec::from_iter(counts(case).flat_map(|count| blocks_of(&count, &shown)));
    if blocks.is_empty() {
        blocks.push(Block::Paragraph(Text::plain(format!(
            "Their number is unknown: no count is recorded. \"ward archive patients --case {}\" \
             records one.",
            visible_value(&case.id)
        ))));
    }

    Section {
        title: "Patients concerned".to_owned(),
        period: String::new(),
        blocks,
    }
}

fn blocks_of(count: &RecordedCount<'_>, shown: &impl Fn(u64) -> String) -> [Block; 2] {
    let entry = count.entry;
    let from = match count.period_ms.start {
        0 => "the beginning of the archive".to_owned(),
        from_ms => shown(from_ms),
    };
    let origin = format!(
        "Counted by {} at {}, in the messages from {from} to {}:",
        visible_value(&entry.author),
        shown(entry.written_ms),
        shown(count.period_ms.end)
    );

    let lines = entry.body.text.lines();
    let mut lines = Vec::from_iter(lines.map(|line| Text::plain(visible_value(line))));
    if count.is_outdated {
        let warning = "This count is out of date: the devices of the case have changed since.";
        lines.insert(0, Text::new(warning, "").with_tone(Tone::Bad));
    }
    [Block::Paragraph(Text::plain(origin)), Block::Bullets(lines)]
}
