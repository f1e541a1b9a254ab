//! Why the queue dropped bytes of a stream.
//!
//! The archive's thread notices dropped bytes only with the stream's next event. A monitor may send
//! that a minute after the disk has recovered, so the present state of the disk does not tell.

use std::time::Instant;

use envelope::segment::GapCause;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DropCause {
    /// Devices send faster than the archive writes.
    Overload {
        /// When the queue first ran empty after the disk's last failure.
        disk_recovered: Option<Instant>,
    },
    /// The disk has failed or hung, and the queue has not run empty since.
    Disk,
    Shutdown,
}

impl DropCause {
    pub(super) fn note_empty_queue(&mut self) {
        if *self == Self::Disk {
            let disk_recovered = Some(sys::clock::monotonic());
            *self = Self::Overload { disk_recovered };
        }
    }

    /// The cause of a gap behind what the archive's thread took at `last_taken`.
    pub(super) fn since(self, last_taken: Instant) -> GapCause {
        match self {
            Self::Overload {
                disk_recovered: Some(recovered),
            } if last_taken <= recovered => GapCause::Storage,
            Self::Overload { .. } => GapCause::QueueFull,
            Self::Disk => GapCause::Storage,
            Self::Shutdown => GapCause::Shutdown,
        }
    }
}
