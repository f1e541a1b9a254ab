//! Which product a clause is about. Publishers list each text for all products of an advisory.

use std::collections::{BTreeMap, BTreeSet};

use super::claim::{terms, versions};
use crate::entry::Entry;
use crate::limits::COMPARED_MAX;
use crate::name::split;
use crate::text::has_digit;
use crate::version::{Range, Version, Versions};

/// Whom a clause names, the most relevant last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    OtherProduct,
    Unnamed,
    ThisProduct,
}

/// The names of an advisory's products, as sets of terms.
pub(super) struct Names {
    own: BTreeSet<String>,
    /// Each with the positions of its remediations.
    others: Vec<(BTreeSet<String>, BTreeSet<usize>)>,
    /// The versions at which the ranges of the others end, if it has no range itself.
    other_ends: Vec<Version>,
}

impl Names {
    pub(super) fn new(own: &str, entries: &[Entry]) -> Self {
        let mut others = BTreeMap::<&str, BTreeSet<usize>>::new();
        for entry in entries.iter().filter(|entry| entry.subject.name != own) {
            others
                .entry(&entry.subject.name)
                .or_default()
                .extend(&entry.remediations);
        }
        let others = others.into_iter().take(COMPARED_MAX);
        let is_unbounded = entries
            .iter()
            .filter(|entry| entry.subject.name == own)
            .all(|entry| matches!(*entry.versions, Versions::All));
        let ranges = entries.iter().filter_map(|entry| match &*entry.versions {
            Versions::Some(range) => is_unbounded.then_some(range),
            Versions::All | Versions::Unreadable => None,
        });
        Self {
            other_ends: ranges
                .flat_map(Range::ends)
                .take(COMPARED_MAX)
                .cloned()
                .collect(),
            own: keys(own),
            others: others
                .map(|(name, positions)| (keys(name), positions))
                .collect(),
        }
    }

    /// Compares with the other products for which the remediation at this position is listed.
    pub(super) fn scope(&self, remediation: usize, clause: &[String]) -> Scope {
        let is_named = |term: &String| clause.contains(term);
        let is_whole = !self.own.is_empty() && self.own.iter().all(is_named);
        let is_shared = self
            .others
            .iter()
            .any(|(_, listed)| listed.contains(&remediation));
        let mut scope = Scope::Unnamed;
        for (other, _) in self
            .others
            .iter()
            .filter(|(_, listed)| listed.contains(&remediation))
        {
            let has_own = self.own.difference(other).any(is_named);
            let has_other = other.difference(&self.own).any(is_named);
            // "Lumera and Lumera Pro" names both.
            let is_repeated = |key| clause.iter().filter(|term| *term == key).count() > 1;
            if has_own || (has_other && is_whole && self.own.iter().all(is_repeated)) {
                scope = Scope::ThisProduct;
            } else if has_other {
                return Scope::OtherProduct;
            }
        }
        let is_other_end = |version: Version| self.other_ends.iter().any(|end| version.is(end));
        if scope == Scope::Unnamed
            && is_shared
            && !is_whole
            && versions(clause)
                .filter_map(Version::parse)
                .any(is_other_end)
        {
            return Scope::OtherProduct;
        }
        scope
    }
}

/// The terms that can distinguish a product.
fn keys(name: &str) -> BTreeSet<String> {
    let is_key = |term: &String| {
        !term.contains('.')
            && (has_digit(term) || (term.len() > 1 && split(term).iter().any(|part| part.is_key())))
    };
    terms(name).into_iter().filter(is_key).collect()
}
