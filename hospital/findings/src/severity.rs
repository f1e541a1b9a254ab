//! How bad a finding or an alert is.

use std::fmt;

use collector_api::finding::UNRATED;
use collector_api::scan::severity;
use serde::{Deserialize, Serialize};

/// The qualitative ratings of CVSS, the lowest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Low,
    Medium,
    /// It has no score, and may be anything.
    Unrated,
    High,
    Critical,
}

/// What `Finding::worst` says, the least urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rating {
    /// That of a question.
    Undecided,
    Of(Severity),
    /// A vulnerability is known to be exploited.
    Exploited,
}

impl Severity {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::Unrated => UNRATED,
            Self::High => "high",
            Self::Critical => "critical",
        }
    }

    /// Reads a name; an unknown one is medium.
    pub fn named(name: &str) -> Self {
        let mut all = [Self::Low, Self::Unrated, Self::High, Self::Critical].into_iter();
        all.find(|it| it.as_str() == name).unwrap_or(Self::Medium)
    }

    /// Reads the number in a scanner's report.
    pub fn of_level(level: u32) -> Option<Self> {
        match level {
            severity::LOW => Some(Self::Low),
            severity::MEDIUM => Some(Self::Medium),
            severity::HIGH => Some(Self::High),
            severity::CRITICAL => Some(Self::Critical),
            _ => None,
        }
    }

    pub(crate) fn of_cvss(score: Option<f64>) -> Self {
        match score {
            Some(9.0..) => Self::Critical,
            Some(7.0..) => Self::High,
            Some(4.0..) => Self::Medium,
            Some(_) => Self::Low,
            None => Self::Unrated,
        }
    }
}

impl Rating {
    /// The most urgent first.
    pub const ALL: [Self; 7] = [
        Self::Exploited,
        Self::Of(Severity::Critical),
        Self::Of(Severity::High),
        Self::Of(Severity::Unrated),
        Self::Of(Severity::Medium),
        Self::Of(Severity::Low),
        Self::Undecided,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Undecided => "ask",
            Self::Of(severity) => severity.as_str(),
            Self::Exploited => "KEV",
        }
    }

    /// Reads a name; an unknown one is undecided.
    #[must_use]
    pub fn named(name: &str) -> Self {
        let found = Self::ALL.into_iter().find(|it| it.as_str() == name);
        found.unwrap_or(Self::Undecided)
    }
}

impl fmt::Display for Rating {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratings_have_their_released_names_and_order() {
        let names = ["KEV", "critical", "high", "unrated", "medium", "low", "ask"];
        assert_eq!(names.map(Rating::named), Rating::ALL);
        assert_eq!(Rating::ALL.map(Rating::as_str), names);
        assert!(Rating::ALL.is_sorted_by(|one, other| one > other));
    }
}
