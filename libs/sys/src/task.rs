//! Named tasks. Every task of Ward starts here and has an owner that holds its handle.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tracing::Instrument;

/// Starts `future` on the current runtime; its log lines carry `name`.
///
/// The caller owns the handle: it awaits it, aborts it, or stores it until shutdown.
///
/// # Panics
///
/// Outside a tokio runtime.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "the one home of spawning")]
pub fn spawn<F>(name: &'static str, future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    // Boxed, so that tokio's code for a task is compiled for each type of result, not of future.
    let future: Pin<Box<dyn Future<Output = F::Output> + Send>> = Box::pin(future);
    tokio::spawn(future.instrument(span(name)))
}

/// As [`spawn`], for a task that is woken for every message of a connection. Its log lines carry
/// `name` only from the level `debug` on: a span that is enabled is entered and left at every poll.
///
/// # Panics
///
/// Outside a tokio runtime.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "the one home of spawning")]
pub fn spawn_connection<F>(name: &'static str, future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    tokio::spawn(future.instrument(tracing::debug_span!("task", name)))
}

/// As [`spawn_connection`], for a task that may call [`move_to`]. Its owner is the runtime that it
/// is on: it ends at the latest when that is dropped.
///
/// # Panics
///
/// Outside a tokio runtime.
#[track_caller]
pub fn spawn_movable(name: &'static str, future: impl Future<Output = ()> + Send + 'static) {
    let future = future.instrument(tracing::debug_span!("task", name));
    Handle::current().spawn(Movable(Some(Box::pin(future))));
}

/// Continues the current task on another runtime, if [`spawn_movable`] has started it. Any other
/// task stays where it is.
///
/// Its sockets and timers stay with the runtime that made them, and work as long as that runs.
pub async fn move_to(runtime: Handle) {
    let mut destination = Some(runtime);
    poll_fn(|context| {
        if destination.is_none() {
            return Poll::Ready(());
        }
        DESTINATION.set(destination.take());
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

thread_local! {
    /// Where the task that is being polled is to continue.
    static DESTINATION: Cell<Option<Handle>> = const { Cell::new(None) };
}

/// Polls a future until it ends, or is handed to a task of another runtime.
struct Movable(Option<Pin<Box<dyn Future<Output = ()> + Send>>>);

impl Future for Movable {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let future = self.0.as_mut().expect("a task is not polled after its end");

        // A task that cannot move may have left one.
        DESTINATION.set(None);
        if future.as_mut().poll(context).is_ready() {
            return Poll::Ready(());
        }

        let Some(runtime) = DESTINATION.take() else {
            return Poll::Pending;
        };
        runtime.spawn(Self(self.0.take()));
        Poll::Ready(())
    }
}

/// Has the current task polled again, after the runtime has looked for sockets that are ready and
/// has run their tasks. A task that wakes itself runs up to 61 times before that.
pub fn wake_after_others(context: &mut Context<'_>) {
    // Its first poll is pending, and hands the waker to the runtime.
    let _pending = pin!(tokio::task::yield_now()).poll(context);
}

/// Starts `future` on the runtime that `runtime` names, from any thread.
pub fn spawn_on<F>(runtime: &Handle, name: &'static str, future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    runtime.spawn(future.instrument(span(name)))
}

/// Starts `future` on the current thread's `LocalSet` or local runtime.
///
/// # Panics
///
/// Outside a `LocalSet` or local runtime.
#[track_caller]
pub fn spawn_local<F>(name: &'static str, future: F) -> JoinHandle<F::Output>
where
    F: Future + 'static,
    F::Output: 'static,
{
    tokio::task::spawn_local(future.instrument(span(name)))
}

fn span(name: &'static str) -> tracing::Span {
    tracing::info_span!("task", name)
}

/// Aborts its task when dropped, so that no task outlives its owner.
#[derive(Debug)]
pub struct AbortOnDrop<T>(pub JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_returns_its_result_to_its_owner() {
        assert_eq!(spawn("answer", async { 42 }).await.unwrap(), 42);
    }

    #[tokio::test]
    async fn a_task_is_started_from_a_thread_without_a_runtime() {
        let runtime = Handle::current();
        let thread = std::thread::spawn(move || spawn_on(&runtime, "answer", async { 42 }));
        assert_eq!(thread.join().unwrap().await.unwrap(), 42);
    }

    #[tokio::test]
    async fn a_local_task_may_hold_what_is_not_send() {
        let local = tokio::task::LocalSet::new();
        let value = std::rc::Rc::new(7);
        let answer = local.run_until(async { spawn_local("local", async move { *value }).await });
        assert_eq!(answer.await.unwrap(), 7);
    }

    #[test]
    fn only_a_movable_task_moves_and_its_new_runtime_owns_it() {
        let build = || tokio::runtime::Builder::new_current_thread().build();
        let first = build().unwrap();
        let second = build().unwrap();
        let destination = second.handle().clone();
        let (report, mut runtimes) = tokio::sync::mpsc::unbounded_channel();

        first.block_on(async {
            move_to(destination.clone()).await;
            spawn_movable("movable", async move {
                tokio::task::yield_now().await;
                report.send(Handle::current().id()).unwrap();
                move_to(destination).await;
                report.send(Handle::current().id()).unwrap();
                std::future::pending::<()>().await;
            });
            assert_eq!(runtimes.recv().await, Some(first.handle().id()));
        });
        drop(first);
        assert_eq!(second.block_on(runtimes.recv()), Some(second.handle().id()));

        assert!(!runtimes.is_closed());
        drop(second);
        assert!(runtimes.is_closed());
    }

    // Mutation: the busy task wakes itself.
    #[tokio::test]
    async fn a_socket_that_is_ready_is_served_before_a_busy_task_continues() {
        let (reader, writer) = tokio::net::UnixDatagram::pair().unwrap();
        writer.writable().await.unwrap();
        let small = spawn("small", async move { reader.recv(&mut [0]).await });
        let mut turns = 0;
        let busy = poll_fn(move |context| {
            if small.is_finished() {
                return Poll::Ready(turns);
            }
            if turns == 0 {
                writer.try_send(b"x").unwrap();
            }
            turns += 1;
            wake_after_others(context);
            Poll::Pending
        });
        assert_eq!(spawn("busy", busy).await.unwrap(), 1);
    }

    #[tokio::test]
    async fn dropping_the_owner_ends_the_task() {
        let (alive, ended) = tokio::sync::oneshot::channel::<()>();
        let task = spawn("endless", async move {
            let _alive = alive;
            std::future::pending::<()>().await;
        });
        drop(AbortOnDrop(task));
        assert!(
            ended.await.is_err(),
            "the task's sender must have been dropped with it"
        );
    }
}
