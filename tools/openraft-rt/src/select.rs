//! The first of several futures that is ready, in the order of the arguments where more are.

use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;

/// Which of two futures was ready, and what it returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Select2<A, B> {
    First(A),
    Second(B),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Select3<A, B, C> {
    First(A),
    Second(B),
    Third(C),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Select4<A, B, C, D> {
    First(A),
    Second(B),
    Third(C),
    Fourth(D),
}

pin_project! {
    /// Polls `first`, then `second`.
    #[must_use = "futures do nothing unless they are polled"]
    pub(crate) struct Either<A, B> {
        #[pin]
        first: A,
        #[pin]
        second: B,
    }
}

impl<A, B> Either<A, B> {
    pub(crate) fn new(first: A, second: B) -> Self {
        Self { first, second }
    }
}

impl<A: Future, B: Future> Future for Either<A, B> {
    type Output = Select2<A::Output, B::Output>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        if let Poll::Ready(value) = this.first.poll(cx) {
            return Poll::Ready(Select2::First(value));
        }
        this.second.poll(cx).map(Select2::Second)
    }
}
