//! Finds the few entries and advisories that can be about a device.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use crate::device::Device;
use crate::model::Advisory;
use crate::name::{Term, Vendor, stems};

/// Advisories are numbered by their position in the list that the index is made of.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// Each vendor name once, with its advisories.
    vendors: Vec<(Vendor, Vec<usize>)>,
    /// The entries that have a key with this stem.
    stems: HashMap<u64, Vec<Posting>>,
}

/// Positions of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Posting {
    advisory: usize,
    entry: usize,
    vendor: usize,
}

/// For each advisory with the device's vendor or one of its stems: what they share.
pub(super) type Hits = BTreeMap<usize, Hit>;

/// What one advisory shares with a device.
#[derive(Default)]
pub(super) struct Hit {
    /// One of its vendors is related to the device's.
    pub(super) has_vendor: bool,
    /// The entries that share a stem, and whether their vendor is related.
    pub(super) entries: Vec<(usize, bool)>,
}

impl Index {
    pub(super) fn new(advisories: &[Arc<Advisory>]) -> Self {
        let mut index = Self::default();
        let mut known: HashMap<&Vendor, usize> = HashMap::new();
        for (advisory, listed) in advisories.iter().enumerate() {
            for (entry, subject) in listed
                .content
                .entries
                .iter()
                .map(|it| &it.subject)
                .enumerate()
            {
                let vendor = *known.entry(&subject.vendor).or_insert(index.vendors.len());
                if vendor == index.vendors.len() {
                    index.vendors.push((subject.vendor.clone(), Vec::new()));
                }
                let own = &mut index.vendors[vendor].1;
                own.extend((own.last() != Some(&advisory)).then_some(advisory));
                let posting = Posting {
                    advisory,
                    entry,
                    vendor,
                };
                for stem in subject
                    .names
                    .iter()
                    .flat_map(|it| stems(&it.terms, Term::is_key))
                {
                    let postings = index.stems.entry(stem).or_default();
                    postings.extend((postings.last() != Some(&posting)).then_some(posting));
                }
            }
        }
        index
    }

    pub(super) fn search(&self, device: &Device) -> Hits {
        let vendors = self.vendors.iter();
        let is_related: Vec<bool> = vendors
            .map(|(it, _)| it.is_related(&device.vendor))
            .collect();
        let mut hits = Hits::new();
        let related = self.vendors.iter().zip(&is_related).filter(|(_, it)| **it);
        for advisory in related.flat_map(|((_, advisories), _)| advisories) {
            hits.entry(*advisory).or_default().has_vendor = true;
        }
        let stems = stems(device.model.own_terms(), |_| true);
        let postings = stems
            .iter()
            .filter_map(|stem| self.stems.get(stem))
            .flatten();
        let mut postings: Vec<&Posting> = postings.collect();
        postings.sort_unstable();
        postings.dedup();
        for Posting {
            advisory,
            entry,
            vendor,
        } in postings
        {
            hits.entry(*advisory)
                .or_default()
                .entries
                .push((*entry, is_related[*vendor]));
        }
        hits
    }
}
