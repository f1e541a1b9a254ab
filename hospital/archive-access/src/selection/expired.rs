//! What retention has deleted of a selection, by the archive's records of deletions.

use archive::reader::{Archive, Query};
use common::error::Error;
use common::local_time::local;
use common::text::first_of;
use envelope::segment::Summary;
use sys::terminal::visible_value;

use crate::tallies::Tallies;

/// The deleted segments by device. An empty name stands for any device.
#[derive(Debug, Default)]
pub struct Expired(pub(crate) Tallies);

impl Expired {
    /// Only the device and the beginning of the period select: labels are deleted too, and an
    /// object can be older than its segment.
    pub fn read(archives: &[Archive], query: &Query) -> Result<Self, Error> {
        let mut expired = Self::default();
        for archive in archives {
            for deletion in archive.deletions()? {
                expired.add(&deletion?.summary, query);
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

const DEVICES_NAMED_MAX: usize = 5;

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
}
