//! The sections that describe the month: where the devices stood, and the trend.

use common::text::series;

use super::chart;
use super::phrases::{EXPLOITED, LESSER, SERIOUS, UNRATED, count, day, number};
use crate::board::figures::{Exposure, Report};
use crate::document::{Block, Column, Section, Table, Text, Tone};

pub(super) fn groups(report: &Report) -> Option<Section> {
    let it = report.exposure.as_ref().filter(|it| it.devices > 0)?;
    let row = |value, (group, tone): (&str, Tone), meaning: &str| {
        let strong = |text| Text::new(text, "").with_tone(tone);
        let value = strong(number(value));
        let group = strong(group.to_owned());
        vec![value, group, Text::plain(meaning)]
    };
    let mut rows = vec![
        row(it.exploited, EXPLOITED, EXPLOITED_MEANS),
        row(it.other_serious, SERIOUS, SERIOUS_MEANS),
        row(it.lesser, LESSER, LESSER_MEANS),
        row(it.none_open, ("None open", Tone::Text), NONE_MEANS),
        row(
            it.devices,
            ("All devices in service", Tone::Text),
            ALL_MEANS,
        ),
    ];
    if it.unrated > 0 {
        rows.insert(2, row(it.unrated, UNRATED, UNRATED_MEANS));
    }
    let columns = vec![
        Column {
            is_number: true,
            ..Column::new("Devices", 10)
        },
        Column::new("Worst open weakness", 27),
        Column::new("What that means", 63),
    ];
    Some(Section {
        title: "Where the devices stand".to_owned(),
        period: format!("on {}", day(it.time_ms)),
        blocks: vec![
            Block::Table(Table { columns, rows }),
            Block::Paragraph(Text::plain(overlap(it))),
        ],
    })
}

fn overlap(it: &Exposure) -> String {
    let parts = [
        (it.accepted, "had an accepted risk"),
        (it.undecided, "awaited clarification of a warning"),
        (it.unmatched, "had no recorded model"),
    ];
    let parts = parts.into_iter().filter(|(value, _)| *value > 0);
    let parts: Vec<_> = parts
        .map(|(value, text)| count(value, text, text))
        .collect();
    let open = "A weakness is open until it is fixed, or until a named person accepts its risk for \
                a limited time.";
    if parts.is_empty() {
        open.to_owned()
    } else {
        format!(
            "{open} Of the devices in the table, {}.",
            series(&parts, "and")
        )
    }
}

pub(super) fn trend(report: &Report) -> Option<Section> {
    let first = report.trend.first().filter(|_| report.trend.len() > 1)?;
    let note = "The number rises when new warnings are published or more devices are identified. \
                It falls when devices are updated or retired, and also when a risk is accepted.";
    Some(Section {
        title: "Devices with a serious open weakness, month by month".to_owned(),
        period: format!("since {}", first.month.format("%B %Y")),
        blocks: vec![
            Block::Drawing(chart::draw(report)),
            Block::Paragraph(Text::plain(note)),
        ],
    })
}

const EXPLOITED_MEANS: &str = "The US cyber security agency lists the weakness as used in real \
                               attacks, in any industry. Or it lists such weaknesses of the \
                               device's operating system, which no longer gets updates.";
const SERIOUS_MEANS: &str = "Rated high or critical: an attacker could do major damage, such as \
                             stopping the device or reading its data. Attacks are not ruled out.";
const UNRATED_MEANS: &str = "The warning has no score, so the weakness may be serious.";
const LESSER_MEANS: &str = "Rated medium or low: harder to use, or with less effect.";
const NONE_MEANS: &str = "Not proof of safety: includes accepted risks and unchecked devices.";
const ALL_MEANS: &str = "Each device is counted once.";
