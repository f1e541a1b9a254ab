//! What retention has deleted of a selection, by the archive's records of deletions.

use std::collections::BTreeMap;

use archive::reader::{Archive, Query};
use common::error::Error;
use common::local_time::local;
use common::text::first_of;
use envelope::segment::{Deletion, Summary};
use sys::terminal::visible_value;

use crate::tallies::Tallies;

/// The deleted segments by device. An empty name stands for any device.
#[derive(Debug, Default)]
pub struct Expired(pub(crate) Tallies);

impl Expired {
    /// Only the device and the period select, since labels are deleted too.
    pub fn read(archives: &[Archive], query: &Query) -> Result<Self, Error> {
        let mut expired = Self::default();
        for archive in archives {
            let mut beginnings = Beginnings::default();
            if query.period.is_some() {
                // A segment can be deleted before its predecessor, so this takes its own pass.
                for deletion in archive.deletions()? {
                    beginnings.add(&deletion?);
                }
            }

            for deletion in archive.deletions()? {
                let deletion = deletion?;
                if !beginnings.is_after_period(&deletion, query) {
                    expired.add(&deletion.summary, query);
                }
            }
        }
        Ok(expired)
    }

    pub fn devices(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(device, _)| device)
    }

    /// `None` if nothing has expired.
    pub fn sentence(&self) -> Option<String> {
        let (from_ms, to_ms) = self.0.period()?;
        let mut names = Vec::from_iter(self.devices().filter(|it| !it.is_empty()));
        if names.is_empty() {
            names.push("unknown devices");
        }
        Some(format!(
            "segments with traffic of {} from {} to {} have expired and were deleted",
            visible_value(&first_of(&names, DEVICES_NAMED_MAX)),
            local(from_ms),
            local(to_ms)
        ))
    }

    fn add(&mut self, deleted: &Summary, query: &Query) {
        let start_ms = query.period.as_ref().map_or(0, |it| it.start);
        if deleted.last_ms < start_ms {
            return;
        }

        // An export records that a segment was deleted, and nothing of its content.
        let unknown = (deleted.segment_bytes == 0).then_some("");
        let named = deleted.devices.iter().map(|share| share.device.as_str());
        for device in named.chain(unknown) {
            if device.is_empty() || query.device.as_deref().is_none_or(|it| it == device) {
                self.0.add(device, 1, deleted.begun_ms, deleted.last_ms);
            }
        }
    }
}

/// When deleted segments were begun, by their numbers. An export's records do not have that time.
#[derive(Default)]
struct Beginnings(BTreeMap<u64, u64>);

impl Beginnings {
    fn add(&mut self, deletion: &Deletion) {
        if deletion.summary.segment_bytes > 0 {
            self.0.insert(deletion.sequence, deletion.summary.begun_ms);
        }
    }

    /// Whether all objects of a deleted segment are known to be later than the period.
    ///
    /// An object is older than its segment if it has waited for a disk that failed. So a segment
    /// counts from the beginning of its predecessor, as it does for the archive's reader.
    fn is_after_period(&self, deletion: &Deletion, query: &Query) -> bool {
        let begun_ms = |sequence: u64| self.0.get(&sequence).copied().unwrap_or(0);
        let earliest_ms = begun_ms(deletion.sequence.saturating_sub(1))
            .min(begun_ms(deletion.sequence))
            .min(deletion.summary.last_ms)
            .saturating_sub(WRITE_DELAY_MS);
        let period = query.period.as_ref();
        period.is_some_and(|it| it.end <= earliest_ms)
    }
}

const DEVICES_NAMED_MAX: usize = 5;

/// Longer than an object waits for its data key and its label. The archive's reader allows as much.
const WRITE_DELAY_MS: u64 = 60_000;

#[cfg(test)]
mod tests {
    use envelope::id::SegmentId;
    use envelope::segment::DeviceShare;

    use super::*;

    #[test]
    fn the_expired_images_of_a_scanner_do_not_concern_a_monitor() {
        let mut query = Query::default();
        query.device = Some("mon-1".to_owned());

        for (devices, segment_bytes, expected) in [
            (vec!["ct-1"], 900, false),
            (vec!["ct-1", "mon-1"], 900, true),
            (vec![""], 900, true),
            (vec![], 900, false),
            (vec![], 0, true),
        ] {
            let shares = devices.iter().map(|device| DeviceShare {
                device: (*device).to_owned(),
                ..DeviceShare::default()
            });
            let deleted = Summary {
                segment_id: SegmentId::from_bytes([1; 16]),
                segment_bytes,
                begun_ms: 1,
                last_ms: 2,
                root: [0; 32],
                devices: shares.collect(),
                open: Vec::new(),
            };
            for (start_ms, is_reached) in [(2, true), (3, false)] {
                query.period = Some(start_ms..9);
                let mut expired = Expired::default();
                expired.add(&deleted, &query);

                let sentence = expired.sentence();
                assert_eq!(sentence.is_some(), expected && is_reached, "{devices:?}");
                assert!(sentence.is_none_or(|it| !it.contains("ct-1")));
            }
        }
    }

    const HOUR_MS: u64 = 3_600_000;

    /// Of a segment that was written for an hour.
    fn deletion(sequence: u64, begun_hour: u64) -> Deletion {
        let summary = Summary {
            segment_id: SegmentId::from_bytes([1; 16]),
            segment_bytes: 900,
            begun_ms: begun_hour * HOUR_MS,
            last_ms: (begun_hour + 1) * HOUR_MS,
            root: [0; 32],
            devices: Vec::new(),
            open: Vec::new(),
        };
        Deletion {
            sequence,
            deleted_ms: 99 * HOUR_MS,
            summary,
        }
    }

    /// Whether `deleted` counts for a period, if `other` was deleted after it.
    fn is_reached(deleted: &Deletion, other: &Deletion, end_ms: u64) -> bool {
        let mut beginnings = Beginnings::default();
        beginnings.add(deleted);
        beginnings.add(other);

        let mut query = Query::default();
        query.period = Some(0..end_ms);
        !beginnings.is_after_period(deleted, &query)
    }

    #[test]
    fn a_deletion_counts_from_the_beginning_of_its_predecessor() {
        let deleted = deletion(2, 11);
        let predecessor = deletion(1, 10);
        let earliest_ms = 10 * HOUR_MS - WRITE_DELAY_MS;

        assert!(!is_reached(&deleted, &predecessor, earliest_ms));
        assert!(is_reached(&deleted, &predecessor, earliest_ms + 1));
    }

    #[test]
    fn a_deletion_counts_if_its_objects_may_be_older() {
        let deleted = deletion(3, 11);
        let predecessor = deletion(2, 10);
        let end_ms = 9 * HOUR_MS;
        assert!(!is_reached(&deleted, &predecessor, end_ms));

        let no_predecessor = deletion(1, 10);
        assert!(is_reached(&deleted, &no_predecessor, end_ms));

        let with_clock_set_back = deletion(3, 8);
        assert!(is_reached(&with_clock_set_back, &predecessor, end_ms));

        let mut of_export = deleted;
        of_export.summary.segment_bytes = 0;
        assert!(is_reached(&of_export, &predecessor, end_ms));
    }
}
