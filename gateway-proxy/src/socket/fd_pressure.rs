//! A process runs out of file descriptors when a peer holds more connections than it may have. What
//! is only held for later is then given up: a device has one idle tunnel on each data thread, and
//! not dozens.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::io::Errno;

use crate::limits::{FD_PRESSURE_CHECK_INTERVAL, FD_PRESSURE_TIME};

/// When the kernel last refused a descriptor.
struct Shortage(Mutex<Option<Instant>>);

static DESCRIPTORS: Shortage = Shortage(Mutex::new(None));

/// A connection could not be made or accepted, for this reason.
pub(crate) fn record(error: &io::Error) {
    DESCRIPTORS.note(error);
}

/// Whether descriptors are short, or were a moment ago.
pub(crate) fn is_active() -> bool {
    DESCRIPTORS.lasts(FD_PRESSURE_TIME)
}

/// Returns as soon as descriptors are short.
pub(crate) async fn begins() {
    while !is_active() {
        tokio::time::sleep(FD_PRESSURE_CHECK_INTERVAL).await;
    }
}

impl Shortage {
    fn note(&self, error: &io::Error) {
        // The process's own limit, or the host's.
        if let Some(Errno::MFILE | Errno::NFILE) = Errno::from_io_error(error) {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(sys::clock::monotonic());
        }
    }

    fn lasts(&self, time: Duration) -> bool {
        let last = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.is_some_and(|last| last.elapsed() < time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_descriptor_counts_as_pressure_and_it_passes() {
        let shortage = Shortage(Mutex::new(None));
        shortage.note(&Errno::CONNREFUSED.into());
        assert!(!shortage.lasts(Duration::MAX));
        shortage.note(&Errno::MFILE.into());
        assert!(shortage.lasts(Duration::MAX));
        assert!(!shortage.lasts(Duration::ZERO));
    }
}
