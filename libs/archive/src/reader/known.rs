//! What a gateway remembers of its archive, so that it notices an older copy or a lost file.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use common::known_store::{Found, Known, KnownStore, StoreKind};

use super::holds::order_counts;
use super::ledger::LEDGER;
use super::location::{has_segment, segments_in};

/// The archive in `dir` of the gateway that has its identity in `identity_dir`.
#[doc(hidden)]
#[must_use]
pub fn known_archive(identity_dir: &Path, dir: &Path) -> KnownStore {
    KnownStore {
        kind: StoreKind::Archive,
        home: identity_dir.to_owned(),
        dir: dir.to_owned(),
        survey,
        has_traces: false,
    }
}

fn survey(dir: &Path, known: &Known) -> io::Result<Found> {
    let known_segment = known.counts.get(SEGMENTS).copied().unwrap_or(0);
    let newest = newest_segment(dir, known_segment)?;
    let has_ledger = dir.join(LEDGER).try_exists()?;

    let mut counts = BTreeMap::from([
        (SEGMENTS.to_owned(), newest),
        ("the ledger".to_owned(), u64::from(has_ledger)),
    ]);
    // Holds that cannot be read prevent every deletion by themselves.
    if let Some(orders) = order_counts(dir) {
        // By device, so that an order for one does not make up for the lost hold of another.
        for (device, count) in orders {
            counts.insert(format!("legal holds of {device}"), count);
        }
        for name in known.counts.keys() {
            counts.entry(name.clone()).or_default();
        }
    }

    Ok(Found {
        has_data: newest > 0 || has_ledger,
        ids: Vec::new(),
        counts,
    })
}

/// Retention never deletes the newest segment. The search begins at the known one, since a folder
/// of many years is too large to be listed every second.
fn newest_segment(dir: &Path, known: u64) -> io::Result<u64> {
    if !has_segment(dir, known)? {
        return Ok(segments_in(dir)?.pop().unwrap_or(0));
    }

    let mut newest = known;
    while has_segment(dir, newest + 1)? {
        newest += 1;
    }
    Ok(newest)
}

const SEGMENTS: &str = "segments";
