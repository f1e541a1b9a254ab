//! Finds the few entries and advisories that can be about a device.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use crate::assess::{Hit, Relation};
use crate::device::Device;
use crate::model::Advisory;
use crate::name::{Name, Vendor};

/// Advisories are numbered by their position in the list that the index is made of.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// Each vendor name once, with its advisories.
    vendors: Vec<(Vendor, Vec<usize>)>,
    /// The entries that have a key with this stem.
    stems: HashMap<u64, Vec<Posting>>,
    /// The advisories whose proper names have this word, ascending.
    tokens: HashMap<String, Vec<usize>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Posting {
    advisory: usize,
    entry: usize,
    vendor: usize,
}

/// For each advisory with the device's vendor or one of its stems: what they share.
pub(super) type Hits = BTreeMap<usize, Hit>;

impl Index {
    pub(super) fn new(advisories: &[Arc<Advisory>]) -> Self {
        let mut index = Self::default();
        let mut known: HashMap<&Vendor, usize> = HashMap::new();
        for (advisory, listed) in advisories.iter().enumerate() {
            index.add_tokens(advisory, listed);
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
                    .chain(&subject.exceptions)
                    .flat_map(Name::stems)
                {
                    let postings = index.stems.entry(stem).or_default();
                    postings.extend((postings.last() != Some(&posting)).then_some(posting));
                }
            }
        }
        index
    }

    fn add_tokens(&mut self, position: usize, advisory: &Advisory) {
        let mentions = advisory.content.mentions.all.iter();
        for term in mentions
            .flat_map(|mention| &mention.name.terms)
            .filter(|term| term.has_letters(2))
        {
            let known = self.tokens.entry(term.text.clone()).or_default();
            known.extend((known.last() != Some(&position)).then_some(position));
        }
    }

    /// The advisories whose text has the device's brand, or without a vendor, a word of its model.
    fn mentioning(&self, device: &Device) -> Vec<usize> {
        let with = |token: &str| self.tokens.get(token).map_or(&[][..], Vec::as_slice);
        let Some(first) = device.vendor.brand().next() else {
            let tokens = device
                .model
                .own_terms()
                .iter()
                .filter(|term| term.is_proper(3));
            return tokens.flat_map(|term| with(&term.text)).copied().collect();
        };
        let has_all = |at: &usize| {
            device
                .vendor
                .brand()
                .all(|token| with(token).binary_search(at).is_ok())
        };
        with(first).iter().copied().filter(has_all).collect()
    }

    pub(super) fn search(&self, device: &Device) -> Hits {
        let vendors = self.vendors.iter();
        let is_related: Vec<bool> = vendors
            .map(|(it, _)| it.is_related(&device.vendor))
            .collect();
        let mut hits = Hits::new();
        for advisory in self.mentioning(device) {
            hits.entry(advisory).or_default().relation = Relation::Mentioned;
        }
        let related = self.vendors.iter().zip(&is_related).filter(|(_, it)| **it);
        for ((vendor, advisories), _) in related {
            let is_of_trade = !vendor.may_be_other_trade_than(&device.vendor);
            for advisory in advisories {
                let hit = hits.entry(*advisory).or_default();
                hit.relation = Relation::Same;
                hit.has_vendor_of_trade |= is_of_trade;
            }
        }
        let postings = device
            .model
            .stems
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
