//! Indicators of compromise: what a file says of a value, and the index of all feeds.

mod index;
mod observable;

use std::sync::Arc;

pub use self::index::{Indicators, Listing};
pub use self::observable::Observable;

/// The indicators of a STIX or MISP file.
#[derive(Debug, Default)]
pub struct IndicatorFile {
    /// The latest change of any of them, or 0.
    pub updated_ms: u64,
    /// An indicator with several values is here once for each.
    pub values: Vec<(Observable, Arc<Indicator>)>,
}

/// One version of a STIX indicator or a MISP attribute. Its texts are cleaned and bounded.
#[derive(Debug, Default)]
pub struct Indicator {
    /// Empty if the file has none.
    pub id: String,
    pub title: String,
    pub(crate) modified_ms: u64,
    /// The latest of its own dates, or 0.
    pub(crate) dated_ms: u64,
    pub(crate) valid_from_ms: u64,
    pub(crate) valid_until_ms: Option<u64>,
    /// `Revoked` or `NotForDetection`, if its publisher says so.
    pub(crate) withdrawal: Option<IndicatorState>,
}

/// Of several indicators with one value, the one with the first of these states counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndicatorState {
    Active,
    NotYetValid,
    Expired,
    /// MISP's `to_ids` is off, or STIX calls it `benign`.
    NotForDetection,
    /// Also a deleted attribute, and a value that a later version of its indicator lacks.
    Revoked,
    NotUsable,
}

impl IndicatorState {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::NotYetValid => "not_yet_valid",
            Self::Expired => "expired",
            Self::NotForDetection => "not_for_detection",
            Self::Revoked => "revoked",
            Self::NotUsable => "not_usable",
        }
    }

    /// Whether its publisher says that a match means nothing.
    #[must_use]
    pub fn is_withdrawn(self) -> bool {
        matches!(self, Self::NotForDetection | Self::Revoked)
    }
}
