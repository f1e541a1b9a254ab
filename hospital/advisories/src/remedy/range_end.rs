//! The fix that only a range names, as "before 4.4.1" does.

use crate::entry::{Entry, Status};
use crate::version::{Position, Version, Versions};

/// The versions with which the affected ranges of a product end, and which are in none of them.
/// If the device's version is known, that is only the nearest.
pub(super) fn first_unaffected<'a>(
    entries: &'a [Entry],
    name: &str,
    own: Option<&Version>,
) -> Vec<&'a Version> {
    // A phrase of the description may be another name for any listed product.
    let is_named = |entry: &&Entry| entry.subject.name == name;
    let is_phrase = entries
        .iter()
        .filter(is_named)
        .all(|it| it.subject.is_phrase);
    let of_product = entries
        .iter()
        .filter(|entry| is_named(entry) || (is_phrase && !entry.subject.is_phrase));

    let mut ranges = Vec::new();
    for entry in of_product.filter(|entry| entry.status <= Status::UnderInvestigation) {
        match &*entry.versions {
            Versions::All => return Vec::new(),
            Versions::Some(range) => ranges.push(range),
            Versions::Unreadable => {}
        }
    }

    let is_in_no_range = |end: &&Version| {
        let mut positions = ranges.iter().filter_map(|range| range.position(end));
        positions.all(|(position, _)| position < Position::Unclear)
    };
    let ends = ranges.iter().flat_map(|range| range.first_after());
    let mut ends: Vec<&Version> = ends.take(ENDS_MAX).filter(is_in_no_range).collect();
    ends.dedup_by(|later, first| later.is(first));

    let Some(own) = own else {
        return ends;
    };
    let later = ends
        .into_iter()
        .filter(|end| end.reaches(own) && !end.is(own));
    Vec::from_iter(later.reduce(|one, other| if other.reaches(one) { one } else { other }))
}

/// A sentence that advises them.
pub(super) fn advice(ends: &[&Version]) -> String {
    let named = Vec::from_iter(ends.iter().map(ToString::to_string)).join(" or ");
    format!("Update to {named}, with which the advisory's affected versions end.")
}

/// Each is compared with all ranges.
const ENDS_MAX: usize = 32;
