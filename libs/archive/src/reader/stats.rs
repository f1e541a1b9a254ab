//! Counts what an archive holds, by the summaries of its segments.

use std::collections::BTreeMap;

use common::error::Result;
use envelope::segment::{Summary, segment_name};

use super::Archive;
use super::deletions::{Deletions, was_deleted};
use super::index::Index;
use super::location::unreadable;
use super::scan::survey_of;

/// Counts of an archive's segments, objects and bytes, in total and by device.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// The counts for the segments that are still in the archive.
    pub held: Counts,
    /// Segments that were deleted since everything in them had expired.
    pub deleted: Counts,
    /// Objects and sealed bytes of each device; the name is empty where the device is unknown.
    pub devices: BTreeMap<String, DeviceCounts>,
}

/// Segments, and what is in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of segments.
    pub segments: u64,
    /// Objects that begin in them.
    pub objects: u64,
    /// Bytes of their files, without side-cars and indexes.
    pub bytes: u64,
    /// When the first was begun, in milliseconds since 1970-01-01 UTC.
    pub from_ms: Option<u64>,
    /// When the last was written to.
    pub to_ms: Option<u64>,
}

/// What is there of one device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeviceCounts {
    /// The number of the device's objects.
    pub objects: u64,
    /// The total size of the device's objects in encrypted form, in bytes.
    pub bytes: u64,
}

impl Archive {
    /// Counts what the archive holds. Segments without an index are read, all others are not.
    ///
    /// # Errors
    ///
    /// `STORAGE` when something cannot be read.
    pub fn stats(&self) -> Result<Stats> {
        let mut stats = Stats::default();
        let mut before = None;
        for sequence in self.files.segments()? {
            let summary = match self.summary(sequence, before.as_ref()) {
                Ok(summary) => summary,
                Err(_) if was_deleted(&self.files, sequence)? => continue,
                Err(error) => return Err(error),
            };
            stats.held.add(&summary);
            for share in &summary.devices {
                let device = stats.devices.entry(share.device.clone()).or_default();
                device.objects += share.objects;
                device.bytes += share.bytes;
            }
            before = Some(summary);
        }
        for deletion in Deletions::of(&self.files)? {
            stats.deleted.add(&deletion?.summary);
        }
        Ok(stats)
    }

    /// What a segment holds. `before` is the one before.
    fn summary(&self, sequence: u64, before: Option<&Summary>) -> Result<Summary> {
        let read = || match Index::of(&self.files, sequence)? {
            Some(index) => Ok(index.summary().clone()),
            None => survey_of(&self.files, sequence, before).map(|found| found.summary),
        };
        read().map_err(|error| unreadable(&self.files.path(&segment_name(sequence)), error))
    }
}

impl Counts {
    fn add(&mut self, summary: &Summary) {
        self.segments += 1;
        self.objects += summary
            .devices
            .iter()
            .map(|share| share.objects)
            .sum::<u64>();
        self.bytes += summary.segment_bytes;
        let earlier = self
            .from_ms
            .map_or(summary.begun_ms, |from| from.min(summary.begun_ms));
        self.from_ms = Some(earlier);
        self.to_ms = self.to_ms.max(Some(summary.last_ms));
    }
}
