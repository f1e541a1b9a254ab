//! How a list says that a device supports life.

use super::names::{YES, normal, rank, terms};
use crate::field::{MOST_CRITICAL, standard_criticality};

/// Whether a cell or the name of a column is like `High Risk (Life Support)`, and not negated.
pub(super) fn is_most_critical(text: &str) -> bool {
    let terms = terms(text);
    let mut phrases = terms.windows(1).chain(terms.windows(2));
    phrases.any(|phrase| standard_criticality(&phrase.concat()) == MOST_CRITICAL)
        && !terms.iter().any(|term| rank(NEGATIONS, term).is_some())
}

/// Whether a cell of a column such as `Life Support` affirms it.
pub(super) fn is_affirmed(cell: &str) -> bool {
    rank(YES, &normal(cell)).is_some() || is_most_critical(cell)
}

const NEGATIONS: &str = "no non not n false without nicht nein kein keine ohne";
