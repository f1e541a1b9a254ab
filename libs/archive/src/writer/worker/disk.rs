//! What the archive's thread makes of the disk's answers: progress, or a stall.

use std::io;

use super::Worker;
use crate::writer::drop_cause::DropCause;
use crate::writer::write_guard::is_archive_away;

/// For which of the writes that were started the thread waits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Waiting {
    /// Only while too much is unsynced.
    AheadOfDisk,
    /// Precedes every other call on the folder, and every change of segments.
    ForAll,
}

impl Worker {
    /// Takes the results of the writes that have ended.
    pub(super) fn finish_writes(&mut self, waiting: Waiting) {
        match self.try_finish_writes(waiting) {
            Ok(()) => {}
            Err(error) if is_archive_away(&error) => self.commit_all(),
            Err(error) => {
                self.disk_answered(Err(error));
            }
        }
    }

    /// After an error no write is left, and the entries of all are pending again.
    pub(super) fn try_finish_writes(&mut self, waiting: Waiting) -> io::Result<()> {
        while self.writers.is_writing() {
            let waits = waiting == Waiting::ForAll || self.writers.is_ahead_of_disk();
            let Some(finished) = self.writers.finish_write(waits) else {
                break;
            };
            finished?;

            self.note_hung_disk();
            self.backpressure.record_progress();
        }
        Ok(())
    }

    /// While the disk's thread has a write, only the end of that is progress.
    pub(super) fn record_progress(&self) {
        if !self.stalled && !self.writers.is_writing() {
            self.backpressure.record_progress();
        }
    }

    /// Notes whether the disk took what was written.
    pub(super) fn disk_answered(&mut self, answer: io::Result<()>) -> bool {
        match answer {
            Ok(()) => {
                if self.stalled && self.destination.is_spooling() {
                    tracing::info!("messages are written to the spool");
                } else if self.stalled {
                    tracing::info!("the archive can be written again");
                }
                self.stalled = false;
                self.note_hung_disk();
                true
            }
            Err(error) => {
                if !self.stalled {
                    tracing::error!(%error, "the archive cannot be written; it is tried again");
                }
                self.stalled = true;
                self.drop_cause = DropCause::Disk;
                self.backpressure.record_failure();
                false
            }
        }
    }

    /// A disk that hangs returns no error, and takes the bytes in the end.
    pub(super) fn note_hung_disk(&mut self) {
        if self.backpressure.is_late() {
            self.drop_cause = DropCause::Disk;
        }
    }
}
