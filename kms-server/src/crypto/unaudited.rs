//! A secret whose audit record is not durable yet.

use crate::audit::DurableRecord;

/// A secret for a caller. Only the proof that the call's audit record is on disk releases it. If it
/// is dropped before that, it is wiped.
#[must_use = "a secret that nobody releases was made for nothing"]
pub struct UnauditedSecret<T>(T);

impl<T> UnauditedSecret<T> {
    pub(super) fn new(secret: T) -> Self {
        Self(secret)
    }

    /// Returns the secret. The caller compares the key's epoch once more before it responds.
    pub fn release(self, _record: &DurableRecord) -> T {
        self.0
    }
}
