//! The makers of an inventory, and whether a text names one. It selects CVE records, so it is fast
//! and takes too many rather than too few.

use std::collections::{BTreeSet, HashSet};

use super::vendor::{RUN_MAX, Vendor, significant};
use crate::text::{fold, plain, tokens};

/// Some makers, with their former names and their brands.
#[derive(Debug, Default)]
pub struct Makers {
    names: BTreeSet<String>,
    spellings: HashSet<String>,
}

/// Whether products of one may be listed under the other, as those of CareFusion are under BD.
/// True if one of them is not stated.
#[must_use]
pub fn may_be_same_maker(one: &str, other: &str) -> bool {
    if one == other {
        return true;
    }

    let one = Vendor::parse(one);
    let other = Vendor::parse(other);
    one.is_empty() || other.is_empty() || one.is_related(&other)
}

/// A maker's name without case, punctuation and terms such as "Inc.".
#[must_use]
pub fn maker_key(name: &str) -> String {
    significant(&fold(name)).concat()
}

impl Makers {
    pub fn new<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let mut makers = Self::default();
        for name in BTreeSet::from_iter(names) {
            let vendor = Vendor::parse(name);
            if !vendor.is_empty() {
                makers.names.insert(vendor.name());
                makers.spellings.extend(vendor.spellings());
            }
        }
        makers
    }

    /// In lower case, without punctuation.
    #[must_use]
    pub fn names(&self) -> &BTreeSet<String> {
        &self.names
    }

    pub(crate) fn is_in_name(&self, name: &str) -> bool {
        let terms = significant(&fold(name));
        let mut runs = (1..=RUN_MAX).flat_map(|count| terms.windows(count));
        runs.any(|run| self.spellings.contains(&run.concat()))
    }

    /// Only terms with a capital count, since some companies are called "Given" or "Change".
    pub(crate) fn is_in_prose(&self, text: &str) -> bool {
        let text = plain(text);
        let proper = tokens(&text).filter(|token| token.contains(char::is_uppercase));
        self.is_in_name(&proper.collect::<Vec<_>>().join(" "))
    }
}
