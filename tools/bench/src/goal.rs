//! Goals, which are ratios to a peer in the same run, and numbers as the tables print them.

use std::fmt;

/// A bound for a figure or a ratio.
#[derive(Clone, Copy, Debug)]
pub(super) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl Goal {
    /// The best of some figures; not a number where none was measured.
    pub(super) fn best(self, figures: impl Iterator<Item = f64>) -> f64 {
        match self {
            Self::AtLeast(_) => figures.fold(f64::NAN, f64::max),
            Self::AtMost(_) => figures.fold(f64::NAN, f64::min),
        }
    }

    /// Whether a value meets it.
    pub(super) fn verdict(self, value: f64) -> &'static str {
        match self {
            _ if value.is_nan() => "not measured",
            Self::AtLeast(bound) if value >= bound => "met",
            Self::AtMost(bound) if value <= bound => "met",
            Self::AtLeast(_) | Self::AtMost(_) => "missed",
        }
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtLeast(bound) => write!(out, "≥ {bound}"),
            Self::AtMost(bound) => write!(out, "≤ {bound}"),
        }
    }
}

/// A figure with at least three digits; a dash where it was not measured.
pub(super) fn cell(value: f64) -> String {
    match value.abs() {
        size if size.is_nan() => "–".to_owned(),
        100.0.. => format!("{value:.0}"),
        10.0.. => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

/// A line of a table in Markdown.
pub(super) fn line(cells: impl IntoIterator<Item = impl Into<String>>) -> String {
    let cells: Vec<String> = cells.into_iter().map(Into::into).collect();
    format!("| {} |\n", cells.join(" | "))
}

/// The first two lines of a table in Markdown; all columns but the first are aligned right.
pub(super) fn heading(names: &[&str]) -> String {
    let rule = "---:|".repeat(names.len().saturating_sub(1));
    format!("{}|---|{rule}\n", line(names.iter().copied()))
}
