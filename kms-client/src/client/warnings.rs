//! The warning that no backup has the key material which a write has made.

use std::sync::{Arc, MutexGuard, PoisonError};

use common::backup_warning::{BACKUP_WARNING_METADATA, BackupWarning};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tonic::metadata::MetadataMap;

use super::Client;

impl Client {
    /// Returns and clears the latest warning that a write of this client, or of a clone, has made
    /// a key, version or secret that no backup has. The warning is also logged.
    ///
    /// Clusters without scheduled backups send none, nor do nodes before 0.4.0.
    ///
    /// ```no_run
    /// # async fn example(shared: &kms_client::Client) -> kms_client::Result<()> {
    /// let client = shared.with_own_warnings();
    /// client.create_key("billing").await?;
    /// if let Some(warning) = client.take_backup_warning() {
    ///     eprintln!("{warning}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn take_backup_warning(&self) -> Option<BackupWarning> {
        self.lock_warning().take()
    }

    /// A clone that shares connections but no warnings, so that each task gets only its own.
    #[must_use]
    pub fn with_own_warnings(&self) -> Self {
        Self {
            inner: Arc::clone(&self.inner),
            backup_warning: Arc::default(),
            allows_lockout: self.allows_lockout,
            included: Arc::clone(&self.included),
        }
    }

    /// Records the warning in the metadata of a response, if there is one.
    pub(super) fn record_warning(&self, metadata: &MetadataMap) {
        static WARNED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);

        let Some(sent) = metadata.get(BACKUP_WARNING_METADATA) else {
            return;
        };
        let name = sent.to_str().unwrap_or_default();
        let warning = name.parse().unwrap_or(BackupWarning::Unknown);
        *self.lock_warning() = Some(warning);

        // For programs that never take it.
        if let Some(Line { left_out }) = WARNED.next(()) {
            tracing::warn!(left_out, "{warning}");
        }
    }

    fn lock_warning(&self) -> MutexGuard<'_, Option<BackupWarning>> {
        self.backup_warning
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
