//! Counts what a query selects, by device.

use std::collections::{BTreeMap, HashMap};

use common::error::Result;
use envelope::segment::{Gap, UNKNOWN_OFFSET};

use super::Archive;
use super::gaps::Gaps;
use super::list::SeriesObjects;
use super::location::unless_damaged;
use super::query::Query;
use super::segment_walk::Depth;

/// The number, size and period of a device's objects or omissions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tally {
    /// The number of objects or omissions.
    pub count: u64,
    /// Their plaintext bytes, as far as these are known.
    pub bytes: u64,
    /// Their earliest time, in milliseconds since 1970-01-01 UTC.
    pub from_ms: u64,
    /// Their latest time, inclusive.
    pub to_ms: u64,
}

impl Archive {
    /// Counts the objects that [`query`](Self::query) lists, by device. For small messages this is
    /// faster than the list. Damage is skipped; the list reports it.
    ///
    /// # Errors
    ///
    /// `STORAGE` when the folder cannot be read; `UNAVAILABLE` when a store does not answer.
    pub fn tally(&self, query: &Query) -> Result<BTreeMap<String, Tally>> {
        let mut tallies = Tallies::default();
        for mut objects in SeriesObjects::all(self, Depth::Outline, query)? {
            objects.omit_key_versions();
            loop {
                let next = objects.next_where(|run, record| {
                    let bytes = record.plaintext_bytes as u64;
                    tallies.add(&run.shared.device, Tally::one(bytes, record.fields.at_ms));
                    false
                });
                let Some(next) = unless_damaged(next)? else {
                    continue;
                };
                let Some(object) = next else {
                    break;
                };
                tallies.add(&object.device, Tally::one(object.bytes, object.time_ms()));
            }
        }
        Ok(tallies.0.into_iter().collect())
    }

    /// Counts, by device, those of [`gaps_in`](Self::gaps_in) that exist because the device is set
    /// to archive no payloads. Damage is skipped.
    ///
    /// # Errors
    ///
    /// As for [`tally`](Self::tally).
    pub fn omissions(&self, query: &Query) -> Result<BTreeMap<String, Tally>> {
        let mut tallies = Tallies::default();
        for listed in Gaps::new(self, query, query.device.as_deref())? {
            if let Some(info) = unless_damaged(listed)?
                && info.gap.is_omission()
            {
                tallies.add(&info.gap.device, Tally::of_gap(&info.gap));
            }
        }
        Ok(tallies.0.into_iter().collect())
    }
}

impl Tally {
    fn one(bytes: u64, at_ms: u64) -> Self {
        Self {
            count: 1,
            bytes,
            from_ms: at_ms,
            to_ms: at_ms,
        }
    }

    fn of_gap(gap: &Gap) -> Self {
        let known = gap.ranges.iter().filter(|it| it.to != UNKNOWN_OFFSET);
        let lengths = known.map(|range| range.to - range.from);
        Self {
            count: 1,
            bytes: lengths.fold(0, u64::saturating_add),
            from_ms: gap.from_ms,
            to_ms: gap.to_ms,
        }
    }
}

#[derive(Default)]
struct Tallies(HashMap<String, Tally>);

impl Tallies {
    fn add(&mut self, device: &str, more: Tally) {
        let Some(tally) = self.0.get_mut(device) else {
            self.0.insert(device.to_owned(), more);
            return;
        };

        tally.count += more.count;
        tally.bytes = tally.bytes.saturating_add(more.bytes);
        tally.from_ms = tally.from_ms.min(more.from_ms);
        tally.to_ms = tally.to_ms.max(more.to_ms);
    }
}
