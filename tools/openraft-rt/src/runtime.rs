//! What openraft asks of an asynchronous runtime.

use std::fmt::{Debug, Display};
use std::io;
use std::time::Duration;

use futures::FutureExt;

use crate::cancel::CancellableBy;
use crate::select::Either;
use crate::{
    CancelHandle, Instant, Mpsc, MpscReceiver, Mutex, Oneshot, OptionalSend, Select2, Select3,
    Select4, TryRecvError, Watch,
};

/// A runtime: tasks, time, channels, locks, chance.
pub trait AsyncRuntime: Debug + 'static {
    /// Why a task gave no result.
    type JoinError: Debug + Display + OptionalSend;
    /// Waits for the end of a task.
    type JoinHandle<T: OptionalSend + 'static>: Future<Output = Result<T, Self::JoinError>>
        + OptionalSend
        + Unpin;
    type Sleep: Future<Output = ()> + OptionalSend;
    /// A clock that never goes back.
    type Instant: Instant;
    /// Says that a time is up.
    type TimeoutError: Debug + Display + OptionalSend;
    /// A future with a time limit.
    type Timeout<R, T>: Future<Output = Result<R, Self::TimeoutError>> + OptionalSend
    where
        T: Future<Output = R> + OptionalSend;
    /// Random numbers of the present thread.
    type ThreadLocalRng: rand::Rng;

    /// Runs a future as a task.
    #[track_caller]
    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static;

    #[track_caller]
    fn sleep(duration: Duration) -> Self::Sleep;

    #[track_caller]
    fn sleep_until(deadline: Self::Instant) -> Self::Sleep;

    /// Gives a future `duration` at most.
    #[track_caller]
    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F>;

    /// Gives a future until `deadline` at most.
    #[track_caller]
    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F>;

    /// The first that is ready, in the order of the arguments; the other is dropped.
    fn select2<A, B>(
        a: A,
        b: B,
    ) -> impl Future<Output = Select2<A::Output, B::Output>> + OptionalSend
    where
        A: Future + OptionalSend,
        B: Future + OptionalSend,
    {
        Either::new(a, b)
    }

    fn select3<A, B, C>(
        a: A,
        b: B,
        c: C,
    ) -> impl Future<Output = Select3<A::Output, B::Output, C::Output>> + OptionalSend
    where
        A: Future + OptionalSend,
        B: Future + OptionalSend,
        C: Future + OptionalSend,
    {
        Self::select2(a, Self::select2(b, c)).map(|selected| match selected {
            Select2::First(value) => Select3::First(value),
            Select2::Second(Select2::First(value)) => Select3::Second(value),
            Select2::Second(Select2::Second(value)) => Select3::Third(value),
        })
    }

    fn select4<A, B, C, D>(
        a: A,
        b: B,
        c: C,
        d: D,
    ) -> impl Future<Output = Select4<A::Output, B::Output, C::Output, D::Output>> + OptionalSend
    where
        A: Future + OptionalSend,
        B: Future + OptionalSend,
        C: Future + OptionalSend,
        D: Future + OptionalSend,
    {
        Self::select2(Self::select2(a, b), Self::select2(c, d)).map(|selected| match selected {
            Select2::First(Select2::First(value)) => Select4::First(value),
            Select2::First(Select2::Second(value)) => Select4::Second(value),
            Select2::Second(Select2::First(value)) => Select4::Third(value),
            Select2::Second(Select2::Second(value)) => Select4::Fourth(value),
        })
    }

    /// Wraps a future so that the handle ends it: by a call, or when it is dropped. It answers with
    /// nothing then, and does not run at all where that came first.
    fn cancellable<F>(
        future: F,
    ) -> (
        CancelHandle<Self>,
        impl Future<Output = Option<F::Output>> + OptionalSend,
    )
    where
        Self: Sized,
        F: Future + OptionalSend,
    {
        let (signal, signalled) = Self::Oneshot::channel::<()>();
        let future = Self::cancellable_by(future, signalled);
        (CancelHandle::new(signal), future)
    }

    /// Wraps a future so that another ends it by being ready; where both are, the other counts.
    fn cancellable_by<F, C>(
        future: F,
        cancel: C,
    ) -> impl Future<Output = Option<F::Output>> + OptionalSend
    where
        F: Future + OptionalSend,
        C: Future + OptionalSend,
    {
        CancellableBy::new(future, cancel)
    }

    /// Whether a task ended in a panic.
    #[track_caller]
    fn is_panic(join_error: &Self::JoinError) -> bool;

    /// Random numbers; not to be sent to another thread.
    #[track_caller]
    fn thread_rng() -> Self::ThreadLocalRng;

    type Mpsc: Mpsc;
    type Watch: Watch;
    type Oneshot: Oneshot;
    /// Locks that are waited for without blocking a thread.
    type Mutex<T: OptionalSend + 'static>: Mutex<T>;

    /// A runtime of its own, for tests.
    fn new(threads: usize) -> Self;

    /// Runs a future on it.
    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>;

    /// Runs a future on a runtime made for it.
    fn run<F, T>(future: F) -> T
    where
        Self: Sized,
        F: Future<Output = T>,
    {
        Self::new(8).block_on(future)
    }

    /// Runs what blocks on a thread of its own.
    fn spawn_blocking<F, T>(f: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        let (done, waiting) = futures::channel::oneshot::channel();
        std::thread::spawn(move || {
            // Nobody waits for it any more.
            drop(done.send(f()));
        });
        waiting.map(|ended| ended.map_err(|_| io::Error::other("the thread ended early")))
    }

    /// The next value, if one comes before `deadline`.
    fn mpsc_recv_deadline<T: OptionalSend>(
        receiver: &mut <Self::Mpsc as Mpsc>::Receiver<T>,
        deadline: Self::Instant,
    ) -> impl Future<Output = Result<T, TryRecvError>> + OptionalSend {
        async move {
            match receiver.try_recv() {
                Err(TryRecvError::Empty) if Self::Instant::now() < deadline => {}
                received => return received,
            }
            match Self::timeout_at(deadline, receiver.recv()).await {
                Ok(received) => received.ok_or(TryRecvError::Disconnected),
                Err(_) => Err(TryRecvError::Empty),
            }
        }
    }
}
