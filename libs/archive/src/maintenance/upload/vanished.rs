//! Compares the records of uploads with what the store lists. A rule of the bucket or a person may
//! have deleted files there, and nothing else would notice while the segment stays on this disk.

use std::io;
use std::time::Duration;

use super::metrics;
use super::work::UploadWorker;
use crate::maintenance::upload_record::FileKind;

impl UploadWorker {
    /// When it is due, has the files that have vanished from the store uploaded again, and reports
    /// the segments of which the store had the only copy.
    pub(super) fn find_vanished(&mut self) -> io::Result<()> {
        let now = sys::clock::monotonic();
        if self.next_comparison.is_some_and(|next| now < next) {
            return Ok(());
        }

        // What was deleted here is meant to vanish there.
        let closed = self.segments.closed()?;
        let mut repeated = 0_u64;
        self.lost.clear();
        for kind in FileKind::ALL {
            for sequence in self.unlisted(kind, &closed)? {
                if self.path(kind, sequence).try_exists()? {
                    self.forget(sequence, kind)?;
                    repeated += 1;
                } else if kind == FileKind::Segment {
                    self.lost.insert(sequence);
                }
            }
        }

        // The ledger and the records of deletions are compared with their next upload.
        self.grown.clear();
        self.report_vanished(repeated);

        // Somebody may be putting the lost files back.
        let pause = if self.lost.is_empty() {
            COMPARISON_PAUSE
        } else {
            PAUSE_AFTER_LOSS
        };
        self.next_comparison = Some(now + pause);
        Ok(())
    }

    /// Those of `closed` whose file of this kind is recorded as uploaded, and is not in the store.
    fn unlisted(&self, kind: FileKind, closed: &[u64]) -> io::Result<Vec<u64>> {
        let mut uploaded = closed.to_vec();
        uploaded.retain(|it| self.noted.get(it).is_some_and(|noted| noted.has_any(kind)));
        if uploaded.is_empty() {
            return Ok(uploaded);
        }

        let mut names = self.store.names(&format!(".{}", kind.extension()))?;
        names.sort_unstable();
        uploaded.retain(|sequence| names.binary_search(&kind.name(*sequence)).is_err());
        Ok(uploaded)
    }

    fn forget(&mut self, sequence: u64, kind: FileKind) -> io::Result<()> {
        let Some(noted) = self.noted.get_mut(&sequence) else {
            return Ok(());
        };
        noted.set(kind, None);
        noted.settled = None;
        noted.write(self.segments.dir(), sequence)
    }

    fn report_vanished(&self, repeated: u64) {
        metrics::vanished(repeated, self.lost.len());

        if repeated > 0 {
            tracing::warn!(
                files = repeated,
                "files have vanished from {}, and are uploaded again; check who deletes there, and \
                 that no rule of the store does",
                self.store
            );
        }
        if let Some(first) = self.lost.first() {
            tracing::error!(
                first,
                segments = self.lost.len(),
                "segments have vanished from {}, which had their only copy; restore them from the \
                 bucket's versions or from a copy. `ward archive verify` names them",
                self.store
            );
        }
    }
}

/// Each comparison lists the whole store.
const COMPARISON_PAUSE: Duration = Duration::from_hours(6);
const PAUSE_AFTER_LOSS: Duration = Duration::from_mins(30);
