//! What the entries of one product mean for each other.

use std::collections::HashMap;
use std::sync::Arc;

use super::{Entry, Status};
use crate::limits::SIBLINGS_MAX;
use crate::version::{Position, Range, Version, Versions};

/// A `fixed` version ends the affected ones before it. A single version within another entry's
/// interval leaves nothing open that the interval does not.
pub(crate) fn link_siblings(entries: &mut [Entry]) {
    let mut groups: HashMap<String, Vec<usize>> = HashMap::new();
    for (at, entry) in entries.iter().enumerate() {
        groups
            .entry(entry.subject.name.clone())
            .or_default()
            .push(at);
    }
    for group in groups.values().filter(|it| it.len() <= SIBLINGS_MAX) {
        let pairs = group
            .iter()
            .flat_map(|one| group.iter().map(move |other| (*one, *other)));
        for (one, other) in pairs {
            if let Ok([entry, sibling]) = entries.get_disjoint_mut([one, other])
                && matches!(entry.status, Status::Affected | Status::Fixed)
                && entry.subject.remarks == sibling.subject.remarks
            {
                link(entry, sibling);
            }
        }
    }
}

fn link(entry: &mut Entry, sibling: &Entry) {
    let is_shared = |it| sibling.vulnerabilities.binary_search(it).is_ok();
    let Versions::Some(theirs) = &*sibling.versions else {
        return;
    };
    if !entry.vulnerabilities.iter().all(is_shared) {
        return;
    }
    // With several vulnerabilities, each entry may be about another one, whatever the file lists.
    if sibling.status == Status::Affected && entry.vulnerabilities.len() == 1 {
        entry
            .fixes
            .train_ends
            .extend(theirs.ends().take(1).cloned());
    }
    if theirs.is_train || !theirs.has_interval() {
        sibling
            .fixes
            .fixed
            .iter()
            .for_each(|fix| entry.fixes.add_fixed(fix));
    }
    match (sibling.status, &*entry.versions) {
        (Status::Fixed, _) => theirs
            .listed
            .iter()
            .for_each(|it| entry.fixes.add_fixed(it)),
        (Status::Affected, Versions::Some(own))
            if entry.status == Status::Affected && is_within(own, theirs) =>
        {
            let complete = Versions::Some(own.clone()).with(|range| range.is_complete = true);
            entry.versions = Arc::new(complete);
        }
        (Status::Affected | Status::UnderInvestigation | Status::NotAffected, _) => {}
    }
}

fn is_within(own: &Range, theirs: &Range) -> bool {
    let is_inside = |it: &Version| matches!(theirs.position(it), Some((Position::Inside, _)));
    theirs.has_interval()
        && !own.has_interval()
        && !own.is_complete
        && own.listed.iter().all(is_inside)
}
