//! Lets the leader decide the changes of one secret one after the other.
//!
//! A value is sealed for its version's number. Of writes that are decided at the same time, all but
//! one would conflict and have to be decided again.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use common::reason::Reason;
use tokio::sync::{Mutex, MutexGuard};

use crate::api::error::ApiError;

/// A fixed number of locks, which names share by their hash.
#[derive(Default)]
pub(crate) struct SecretLocks {
    hasher: RandomState,
    locks: [Mutex<()>; 32],
}

impl SecretLocks {
    /// Waits for the changes of this secret that have arrived earlier.
    ///
    /// # Errors
    /// OVERLOADED, which clients repeat.
    pub(crate) async fn lock(&self, name: &str) -> Result<MutexGuard<'_, ()>, ApiError> {
        let position = self.hasher.hash_one(name) as usize % self.locks.len();
        let locked = tokio::time::timeout(WAIT_MAX, self.locks[position].lock());

        locked.await.map_err(|_| {
            let message = "too many changes of secrets are waiting; try again";
            ApiError::new(Reason::Overloaded, message)
        })
    }
}

/// Writes run to their end, so without a quorum a long queue would delay the node's stop.
const WAIT_MAX: Duration = Duration::from_secs(5);
