//! A future that another can end: the signal is looked at first, on every poll.

use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;

use crate::{AsyncRuntime, Oneshot};

type Signal<R> = <<R as AsyncRuntime>::Oneshot as Oneshot>::Sender<()>;

/// Ends the future it was made with, on request or when dropped.
pub struct CancelHandle<R: AsyncRuntime> {
    /// The signal is that this is dropped.
    signal: Option<Signal<R>>,
}

impl<R: AsyncRuntime> CancelHandle<R> {
    pub(crate) fn new(signal: Signal<R>) -> Self {
        Self {
            signal: Some(signal),
        }
    }

    /// Ends the future; a second call does nothing.
    pub fn cancel(&mut self) {
        self.signal = None;
    }
}

pin_project! {
    /// Answers with what `work` returns, or with nothing once `signal` is ready.
    #[must_use = "futures do nothing unless they are polled"]
    pub(crate) struct CancellableBy<W, S> {
        #[pin]
        work: W,
        #[pin]
        signal: S,
    }
}

impl<W, S> CancellableBy<W, S> {
    pub(crate) fn new(work: W, signal: S) -> Self {
        Self { work, signal }
    }
}

impl<W: Future, S: Future> Future for CancellableBy<W, S> {
    type Output = Option<W::Output>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if this.signal.poll(cx).is_ready() {
            return Poll::Ready(None);
        }
        this.work.poll(cx).map(Some)
    }
}
