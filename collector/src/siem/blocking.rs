//! Runs what waits for a disk on a thread that may block.

use common::error::Error;
use common::reason::Reason;

/// `work` runs to its end even if the caller gives up.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| {
        Error::new(Reason::Internal, "a task of the collector has failed").with_source(error)
    })?
}
