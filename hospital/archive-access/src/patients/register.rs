//! Decides which identifiers are of one patient.
//!
//! Lists that share an identifier are of one patient, unless each has a number of one authority
//! that the other lacks: a placeholder, such as an insurance number of zeros, joins nobody.

use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use common::local_time::formatted;
use spreadsheet::write::{BYTE_ORDER_MARK, table};
use sys::terminal::visible_value;

use super::Count;
use super::extract::{Identifier, Message};
use crate::readable::TIME_IN_INDEX;

#[derive(Default)]
pub(super) struct Register {
    /// By the identifiers that were listed together, and the device.
    entries: BTreeMap<(BTreeSet<Identifier>, String), Entry>,
    identifiers: usize,
}

#[derive(Clone, Copy)]
struct Entry {
    first_ms: u64,
    last_ms: u64,
    messages: u64,
    /// The index of its patient, once the entries are grouped.
    owner: usize,
}

impl Register {
    pub(super) fn add(&mut self, message: Message, device: &str, ms: u64) -> Result<(), Error> {
        let lists = message.into_iter().filter(|list| !list.is_empty());
        for list in BTreeSet::from_iter(lists.map(BTreeSet::from_iter)) {
            let length = list.len();
            let entry = self
                .entries
                .entry((list, device.to_owned()))
                .or_insert_with(|| {
                    self.identifiers += length;
                    Entry::EMPTY
                });
            entry.add(Entry {
                first_ms: ms,
                last_ms: ms,
                messages: 1,
                owner: 0,
            });
            if self.identifiers > IDENTIFIERS_MAX {
                return Err(Error::invalid(
                    "there are too many identifiers: name fewer devices, or a shorter period",
                ));
            }
        }
        Ok(())
    }

    /// Returns the number of patients, and writes into `count` what that assumes.
    pub(super) fn group(&mut self, count: &mut Count) -> u64 {
        let mut entries = Vec::from_iter(self.entries.iter_mut().map(|(key, it)| (&key.0, it)));
        // The longest lists come first, since they join the shorter ones.
        entries.sort_by_key(|(list, _)| std::cmp::Reverse(list.len()));
        let mut authorities = BTreeMap::<&str, BTreeSet<&str>>::new();
        for id in entries
            .iter()
            .flat_map(|entry| entry.0)
            .filter(|id| !id.authority.is_empty())
        {
            authorities
                .entry(id.number.as_str())
                .or_default()
                .insert(id.authority.as_str());
        }
        let mut patients = Vec::<BTreeSet<Key<'_>>>::new();
        let mut owners = BTreeMap::<Key<'_>, usize>::new();
        let mut matched = BTreeSet::new();
        for (list, entry) in entries {
            let mut keys = BTreeSet::new();
            for id in list {
                let mut authority = id.authority.as_str();
                let number = id.number.as_str();
                let known = authorities.get(number).filter(|it| it.len() == 1);
                if let ("", Some(only)) = (authority, known.and_then(|it| it.first())) {
                    authority = *only;
                    matched.insert(number);
                }
                keys.insert((authority, number));
            }
            let candidates =
                BTreeSet::from_iter(keys.iter().filter_map(|it| owners.get(it).copied()));
            let found = candidates
                .into_iter()
                .find(|at| !contradicts(&keys, &patients[*at]));
            entry.owner = found.unwrap_or(patients.len());
            patients.extend(found.is_none().then(BTreeSet::new));
            owners.extend(keys.iter().map(|key| (*key, entry.owner)));
            patients[entry.owner].extend(keys);
        }
        let mut numbers = BTreeSet::<&str>::new();
        for keys in &patients {
            count.patients_sharing_a_number +=
                u64::from(keys.iter().any(|it| numbers.contains(it.1)));
            numbers.extend(keys.iter().map(|key| key.1));
        }
        count.numbers_matched_without_authority = matched.len() as u64;
        patients.len() as u64
    }

    pub(super) fn csv(&self) -> String {
        let mut rows = BTreeMap::<_, (Entry, BTreeSet<&str>)>::new();
        for ((list, device), entry) in &self.entries {
            for id in list {
                let row = rows
                    .entry((entry.owner, id))
                    .or_insert((Entry::EMPTY, BTreeSet::new()));
                row.0.add(*entry);
                row.1.insert(device.as_str());
            }
        }
        let rows = rows.into_iter().map(|((owner, id), (entry, devices))| {
            vec![
                (owner + 1).to_string(),
                visible_value(&id.number).into_owned(),
                visible_value(&id.authority).into_owned(),
                Vec::from_iter(devices).join(" "),
                formatted(entry.first_ms, TIME_IN_INDEX),
                formatted(entry.last_ms, TIME_IN_INDEX),
                entry.messages.to_string(),
            ]
        });
        let text = HEADING.to_owned() + &table(rows);
        if text.is_ascii() {
            text
        } else {
            BYTE_ORDER_MARK.to_owned() + &text
        }
    }
}

impl Entry {
    const EMPTY: Self = Self {
        first_ms: u64::MAX,
        last_ms: 0,
        messages: 0,
        owner: 0,
    };

    fn add(&mut self, other: Self) {
        self.first_ms = self.first_ms.min(other.first_ms);
        self.last_ms = self.last_ms.max(other.last_ms);
        self.messages += other.messages;
    }
}

/// An authority and a number.
type Key<'a> = (&'a str, &'a str);

/// Whether each of the two has a number of one authority that the other lacks.
fn contradicts<'a>(one: &BTreeSet<Key<'a>>, other: &BTreeSet<Key<'a>>) -> bool {
    let authorities: BTreeSet<_> = one.difference(other).map(|key| key.0).collect();
    other
        .difference(one)
        .any(|key| authorities.contains(&key.0))
}

const HEADING: &str = "patient,identifier,authority,devices,first,last,messages\n";

/// Each is held in memory for each list and device that has it, with up to 2 KB.
const IDENTIFIERS_MAX: usize = 500_000;
