//! The trend as stacked bars from zero, with their numbers in rows below them.

use super::phrases::{EXPLOITED, SERIOUS, number};
use crate::board::figures::{Exposure, Report, TrendPoint};
use crate::document::{Drawing, Label, Shape, Tone};

pub(super) fn draw(report: &Report) -> Drawing {
    let points = &report.trend;
    let known = points.iter().filter_map(|it| it.exposure);
    let most = known.map(|it| it.serious()).max().unwrap_or(0).max(1);
    let pitch = ((WIDTH - LEFT) / points.len() as f32).min(PITCH_MAX);
    let mut shapes = legend();
    for (index, point) in points.iter().enumerate() {
        let x = LEFT + pitch * (index as f32 + 0.5);
        let is_partial = point.month == report.month && !report.is_past();
        let detail = if is_partial {
            "so far".to_owned()
        } else {
            point.month.format("%Y")
        };
        shapes.push(centred(x, BASE + 11.0, point.month.format("%b"), true));
        shapes.push(centred(x, BASE + 20.0, detail, false));
        let Some(exposure) = &point.exposure else {
            shapes.push(centred(x, BASE - 4.0, "no data".to_owned(), false));
            continue;
        };
        shapes.extend(bar(exposure, x, pitch * 0.62, BAR_HEIGHT_MAX / most as f32));
        let values = row_values(exposure).into_iter().enumerate();
        shapes.extend(values.map(|(row, it)| centred(x, row_y(row), number(it), false)));
    }
    let axis = [LEFT, BASE, pitch * points.len() as f32, 0.6];
    shapes.push(Shape::rect(axis, Tone::Muted));
    Drawing {
        width: WIDTH,
        height: row_y(ROWS.len() - 1) + 4.0,
        description: Vec::from_iter(points.iter().map(describe)).join(" "),
        shapes,
    }
}

/// The rows below the bars, with the colour of their part of a bar.
const ROWS: [(&str, Option<Tone>); 4] = [
    (SERIOUS.0, Some(Tone::Amber)),
    (EXPLOITED.0, Some(Tone::Bad)),
    ("Devices with an accepted risk", None),
    ("All devices in service", None),
];

fn row_values(it: &Exposure) -> [u64; ROWS.len()] {
    [it.other_serious, it.exploited, it.accepted, it.devices]
}

fn row_y(row: usize) -> f32 {
    // The rows that are no part of the bars stand apart.
    BASE + 34.0 + 11.5 * row as f32 + if ROWS[row].1.is_none() { 5.0 } else { 0.0 }
}

fn legend() -> Vec<Shape> {
    let mut shapes = Vec::new();
    for (row, (text, tone)) in ROWS.into_iter().enumerate() {
        let y = row_y(row);
        shapes.extend(tone.map(|it| Shape::rect([0.0, y - 7.0, 8.0, 8.0], it)));
        shapes.push(Shape::Label(Label {
            x: if tone.is_some() { 12.0 } else { 0.0 },
            y,
            text: text.to_owned(),
            size: SIZE,
            ..Label::default()
        }));
    }
    shapes
}

fn bar(it: &Exposure, x: f32, width: f32, height_of_one: f32) -> [Shape; 3] {
    // One device among thousands can still be seen.
    let height = |value: u64| (value as f32 * height_of_one).max(value.min(1) as f32);
    let part = |height, tone| Shape::rect([x - width / 2.0, BASE - height, width, height], tone);
    let whole = height(it.serious());
    [
        part(whole, Tone::Amber),
        part(height(it.exploited), Tone::Bad),
        centred(x, BASE - whole - 3.5, number(it.serious()), true),
    ]
}

fn centred(x: f32, y: f32, text: String, is_bold: bool) -> Shape {
    Shape::Label(Label {
        x,
        y,
        text,
        size: SIZE,
        is_bold,
        is_centred: true,
        tone: Tone::Text,
    })
}

fn describe(point: &TrendPoint) -> String {
    let month = point.month.format("%B %Y");
    let Some(it) = point.exposure else {
        return format!("{month}: no data.");
    };
    format!(
        "{month}: {} of {} devices, {} of them used by attackers; {} with an accepted risk.",
        it.serious(),
        it.devices,
        it.exploited,
        it.accepted
    )
}

/// In points, as are the following.
const WIDTH: f32 = 499.0;
const LEFT: f32 = 120.0;
const PITCH_MAX: f32 = 76.0;
const BAR_HEIGHT_MAX: f32 = 58.0;
const BASE: f32 = BAR_HEIGHT_MAX + 13.0;
const SIZE: f32 = 8.3;
