//! Counts the data keys of side-cars by the key versions that they are wrapped under.

use std::collections::BTreeMap;

use envelope::blob::{BlobHeader, Purpose};
use envelope::id::{KeyId, KeyVersion};
use envelope::segment::{SideCar, SideCarKey};

/// The number of data keys for each version of each key.
pub(super) type Counts = BTreeMap<(KeyId, KeyVersion), u64>;

/// The version of a key that a data key is wrapped under; none for other bytes.
pub(crate) fn version_of(key: &SideCarKey) -> Option<(KeyId, KeyVersion)> {
    let header = BlobHeader::parse(&key.wrapped).ok()?;
    let wrapped = header.purpose == Purpose::WrappedDataKey;
    wrapped.then_some((header.key_id, header.key_version))
}

/// Adds the data keys of a side-car; returns whether all of them could be read.
pub(super) fn add(side_car: &SideCar, counts: &mut Counts) -> bool {
    let mut all = true;
    for key in &side_car.keys {
        match version_of(key) {
            Some(under) => *counts.entry(under).or_default() += 1,
            None => all = false,
        }
    }
    all
}

pub(super) fn subtract(side_car: &SideCar, counts: &mut Counts) {
    for under in side_car.keys.iter().filter_map(version_of) {
        if let Some(count) = counts.get_mut(&under) {
            *count = count.saturating_sub(1);
            if *count == 0 {
                counts.remove(&under);
            }
        }
    }
}
