//! Runs writes to their end, from the decision to the durable audit record, also when the caller
//! does not wait any more.
//!
//! The deadline or a reset stream drops a request's future at any point. A write must not be
//! dropped between its proposal and its audit record, or else callers could keep writes out of the
//! log.

use std::any::Any;
use std::sync::Arc;

use common::reason::Reason;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, Semaphore};

use crate::api::error::ApiError;
use crate::limits::WRITES_IN_FLIGHT_MAX;

/// The writes that this node executes; it owns their tasks until the node has drained.
pub(crate) struct WriteTasks {
    permits: Arc<Semaphore>,
}

type AnyResponse = Box<dyn Any + Send>;

impl WriteTasks {
    pub(crate) fn new() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(WRITES_IN_FLIGHT_MAX as usize)),
        }
    }

    /// Runs `write` to its end and returns its result. Dropping this future only stops the wait.
    ///
    /// # Errors
    /// OVERLOADED, or the error of the write.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        name: &'static str,
        write: impl Future<Output = Result<T, ApiError>> + Send + 'static,
    ) -> Result<T, ApiError> {
        let write = async move { Ok(Box::new(write.await?) as AnyResponse) };
        let response = self.run_boxed(name, Box::pin(write)).await?;
        Ok(*response.downcast().expect("it was boxed with this type"))
    }

    /// Not generic, so that the task is compiled once and not for each verb.
    async fn run_boxed(
        &self,
        name: &'static str,
        write: BoxFuture<'static, Result<AnyResponse, ApiError>>,
    ) -> Result<AnyResponse, ApiError> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().map_err(|_| {
            let message = "this node has reached its limit of concurrent writes; try again";
            ApiError::new(Reason::Overloaded, message)
        })?;
        let task = sys::task::spawn(name, async move {
            let done = write.await;
            drop(permit);
            done
        });
        task.await
            .unwrap_or_else(|_| Err(ApiError::internal("a write's task ended without an answer")))
    }

    pub(crate) async fn finished(&self) {
        // The semaphore is never closed, so this cannot fail.
        drop(self.permits.acquire_many(WRITES_IN_FLIGHT_MAX).await);
    }
}

pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and drops the caller next.
        Err(_) => std::future::pending().await,
    }
}

/// Runs blocking work for one caller at a time. Such work outlasts a caller that gives up, so
/// retries would otherwise pile up until none ends in time.
#[derive(Default)]
pub(crate) struct SerialWork(Arc<Mutex<()>>);

impl SerialWork {
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let guard = Arc::clone(&self.0).lock_owned().await;
        blocking(move || {
            let _guard = guard;
            work()
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::Duration;

    use futures::FutureExt;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_write_ends_and_is_recorded_when_its_caller_gives_up() {
        let writes = WriteTasks::new();
        let recorded = Arc::new(AtomicBool::new(false));
        let (apply, applied) = oneshot::channel::<()>();
        let record = Arc::clone(&recorded);
        let write = async move {
            applied.await.unwrap();
            record.store(true, Ordering::SeqCst);
            Ok(())
        };
        let running = writes.run("write", write);
        let given_up = tokio::time::timeout(Duration::from_millis(1), running).await;
        assert!(given_up.is_err() && !recorded.load(Ordering::SeqCst));
        apply.send(()).unwrap();
        writes.finished().await;
        assert!(recorded.load(Ordering::SeqCst));
    }

    #[tokio::test]
    async fn a_retry_starts_no_work_beside_that_of_a_caller_that_gave_up() {
        let serial = SerialWork::default();
        let (finish, finished) = oneshot::channel::<()>();
        let first = serial.run(move || finished.blocking_recv());
        assert!(first.now_or_never().is_none());

        let (start, started) = oneshot::channel();
        let retry = serial.run(move || start.send(()));
        assert!(retry.now_or_never().is_none());
        assert!(started.await.is_err());

        finish.send(()).unwrap();
        assert_eq!(serial.run(|| 7).await, 7);
    }

    #[tokio::test]
    async fn a_failure_reaches_the_caller() {
        let failing = async { Err::<(), _>(ApiError::invalid("wrong")) };
        let failed = WriteTasks::new().run("write", failing).await;
        assert_eq!(failed.unwrap_err().reason, Reason::InvalidArgument);
    }
}
