//! Polls what rarely happens to a flow only after it has woken the task: orders, errors of sockets,
//! timers. A task does not know what has woken it, and would poll all of them for every message.
//!
//! These sources get a waker that counts its calls and then wakes the task. A source that was
//! pending at some count is still pending while the count is the same.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use tokio::time::{Instant, Sleep};

/// The waker of one flow's rare events.
#[derive(Default)]
pub(super) struct RareEvents(Option<(Arc<CountingWaker>, Waker)>);

struct CountingWaker {
    wakes: AtomicU64,
    task: Waker,
}

/// The count of wakes at which a source was pending; none where it has to be polled.
#[derive(Default)]
pub(super) struct PendingSince(Option<u64>);

/// A timer that is polled as a rare event.
pub(super) struct Timer {
    sleep: Pin<Box<Sleep>>,
    pending: PendingSince,
}

impl RareEvents {
    /// Polls a source, unless it was pending and no rare event has woken the task since.
    #[inline]
    pub(super) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        pending: &mut PendingSince,
        source: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        let (counting, waker) = match &mut self.0 {
            Some(known) if known.0.task.will_wake(context.waker()) => known,
            other => {
                let next = CountingWaker::after(other.take(), context.waker());
                other.insert(next)
            }
        };
        // Read first: a wake during the poll then leads to another one.
        let wakes = counting.wakes.load(Ordering::Acquire);
        if pending.0 == Some(wakes) {
            return Poll::Pending;
        }
        let polled = source(&mut Context::from_waker(waker));
        pending.0 = polled.is_pending().then_some(wakes);
        polled
    }
}

impl CountingWaker {
    /// One for another task. It starts at a higher count, so that every source registers it.
    #[cold]
    fn after(former: Option<(Arc<Self>, Waker)>, task: &Waker) -> (Arc<Self>, Waker) {
        let wakes = former.map_or(0, |(it, _)| it.wakes.load(Ordering::Acquire) + 1);
        let counting = Arc::new(Self {
            wakes: wakes.into(),
            task: task.clone(),
        });
        (Arc::clone(&counting), counting.into())
    }
}

impl Wake for CountingWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.wakes.fetch_add(1, Ordering::Release);
        self.task.wake_by_ref();
    }
}

impl Timer {
    pub(super) fn after(time: Duration) -> Self {
        Self {
            sleep: Box::pin(tokio::time::sleep(time)),
            pending: PendingSince::default(),
        }
    }

    pub(super) fn restart(&mut self, time: Duration) {
        self.sleep.as_mut().reset(Instant::now() + time);
        self.pending = PendingSince::default();
    }

    #[inline]
    pub(super) fn poll(&mut self, events: &mut RareEvents, context: &Context<'_>) -> Poll<()> {
        let Self { sleep, pending } = self;
        events.poll(context, pending, |context| sleep.as_mut().poll(context))
    }
}

/// Wraps a future that shares a task with a flow, so that it is not polled for every message.
pub(crate) fn rare_event<T>(event: impl Future<Output = T>) -> impl Future<Output = T> {
    let mut event = Box::pin(event);
    let mut events = RareEvents::default();
    let mut pending = PendingSince::default();
    std::future::poll_fn(move |context| {
        events.poll(context, &mut pending, |it| event.as_mut().poll(it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A source that is ready when it is told so.
    #[derive(Default)]
    struct Source {
        pending: PendingSince,
        polls: u32,
        waker: Option<Waker>,
        is_ready: bool,
    }

    impl Source {
        fn poll(&mut self, events: &mut RareEvents, task: &Waker) -> Poll<()> {
            events.poll(&Context::from_waker(task), &mut self.pending, |context| {
                self.polls += 1;
                self.waker = Some(context.waker().clone());
                if self.is_ready {
                    Poll::Ready(())
                } else {
                    Poll::Pending
                }
            })
        }

        fn happen(&mut self) {
            self.is_ready = true;
            self.waker.take().unwrap().wake();
        }
    }

    /// The waker of a task, and how often it was woken.
    fn task() -> (Waker, impl Fn() -> u64) {
        let (counting, waker) = CountingWaker::after(None, Waker::noop());
        (waker, move || counting.wakes.load(Ordering::Acquire))
    }

    #[test]
    fn a_pending_source_is_polled_again_only_after_it_has_woken_the_task() {
        let mut events = RareEvents::default();
        let mut source = Source::default();
        let (task, wakes) = task();
        for _ in 0..100 {
            assert!(source.poll(&mut events, &task).is_pending());
        }
        assert_eq!((source.polls, wakes()), (1, 0));
        source.happen();
        assert_eq!(wakes(), 1);
        assert!(source.poll(&mut events, &task).is_ready());
        assert!(source.poll(&mut events, &task).is_ready(), "and stays so");
    }

    #[test]
    fn a_source_that_was_left_out_of_a_poll_is_not_forgotten() {
        let mut events = RareEvents::default();
        let [mut early, mut late] = <[Source; 2]>::default();
        let (task, _) = task();
        assert!(late.poll(&mut events, &task).is_pending());
        late.happen();
        assert!(early.poll(&mut events, &task).is_pending());
        assert!(late.poll(&mut events, &task).is_ready());
    }

    #[test]
    fn a_wake_during_the_poll_leads_to_another_poll() {
        let mut events = RareEvents::default();
        let mut pending = PendingSince::default();
        let (task, _) = task();
        let context = Context::from_waker(&task);
        let yielded: Poll<()> = events.poll(&context, &mut pending, |context| {
            context.waker().wake_by_ref();
            Poll::Pending
        });
        assert!(yielded.is_pending());
        let again = events.poll(&context, &mut pending, |_| Poll::Ready(()));
        assert!(again.is_ready());
    }

    #[test]
    fn the_task_that_polled_last_is_woken() {
        let mut events = RareEvents::default();
        let mut source = Source::default();
        let [(first, first_wakes), (second, second_wakes)] = [task(), task()];
        assert!(source.poll(&mut events, &first).is_pending());
        assert!(source.poll(&mut events, &second).is_pending());
        source.happen();
        assert_eq!((first_wakes(), second_wakes()), (0, 1));
    }

    #[tokio::test]
    async fn a_timer_expires_also_after_a_restart() {
        let mut events = RareEvents::default();
        let mut timer = Timer::after(Duration::ZERO);
        for _ in 0..3 {
            std::future::poll_fn(|context| timer.poll(&mut events, context)).await;
            timer.restart(Duration::from_millis(1));
        }
    }
}
