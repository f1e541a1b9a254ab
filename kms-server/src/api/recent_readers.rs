//! Remembers who was recently recorded as a reader of the audit log. A record for each request
//! would fill it.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::limits::RATED_IDENTITIES_MAX;

/// The recent readers, by their identity.
#[derive(Default)]
pub(crate) struct RecentReaders(Mutex<HashMap<String, Instant>>);

impl RecentReaders {
    /// Whether a recent record names the reader.
    pub(crate) fn is_known(&self, reader: &str) -> bool {
        let readers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        readers
            .get(reader)
            .is_some_and(|since| sys::clock::monotonic() - *since < REMEMBERED_FOR)
    }

    pub(crate) fn remember(&self, reader: String) {
        let mut readers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = sys::clock::monotonic();
        if readers.len() >= RATED_IDENTITIES_MAX {
            readers.retain(|_, since| now - *since < REMEMBERED_FOR);
        }
        // A reader that does not fit gets a record for each page.
        if readers.len() < RATED_IDENTITIES_MAX {
            readers.insert(reader, now);
        }
    }
}

const REMEMBERED_FOR: Duration = Duration::from_secs(60);
