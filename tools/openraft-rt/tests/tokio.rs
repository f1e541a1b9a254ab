//! The interface over the published tokio runtime: what openraft relies on beyond its traits.

use std::time::Duration;

use openraft_rt::{AsyncRuntime, Instant, Mpsc, MpscReceiver, MpscSender, Select3, TryRecvError};
use openraft_rt_tokio::{TokioInstant, TokioMpsc, TokioRuntime as Tokio};

const TIMEOUT: Duration = Duration::from_secs(10);

#[test]
fn a_cancelled_future_is_dropped_and_answers_with_nothing() {
    Tokio::run(async {
        let (_handle, future) = Tokio::cancellable(async { 7 });
        assert_eq!(future.await, Some(7));

        // Before its first poll: it does not run.
        let (mut handle, future) = Tokio::cancellable(async { panic!("it ran") });
        handle.cancel();
        handle.cancel();
        assert_eq!(future.await, None::<()>);

        // While it waits, by the end of the handle.
        let (handle, future) = Tokio::cancellable(std::future::pending::<()>());
        let running = Tokio::spawn(future);
        drop(handle);
        let ended = Tokio::timeout(TIMEOUT, running).await.unwrap();
        assert_eq!(ended.unwrap(), None);
    });
}

#[test]
fn of_what_is_ready_the_signal_and_the_first_come_first() {
    Tokio::run(async {
        assert_eq!(Tokio::cancellable_by(async { 7 }, async {}).await, None);
        let never = std::future::pending::<()>;
        assert_eq!(Tokio::cancellable_by(async { 7 }, never()).await, Some(7));
        let selected = Tokio::select3(never(), async { 2 }, async { 3 }).await;
        assert_eq!(selected, Select3::Second(2));
    });
}

#[test]
fn a_receiver_looks_ahead_and_may_hold_more_than_its_channel() {
    Tokio::run(async {
        let (sender, receiver) = TokioMpsc::channel(1);
        let mut receiver = receiver.peekable();
        assert_eq!(receiver.try_peek(), Err(TryRecvError::Empty));
        sender.send(1).await.unwrap();
        assert_eq!(receiver.try_peek(), Ok(&1));
        assert_eq!(receiver.try_peek(), Ok(&1));
        sender.send(2).await.unwrap();
        assert_eq!(
            (receiver.recv().await, receiver.try_recv()),
            (Some(1), Ok(2))
        );

        let (sender, receiver) = TokioMpsc::channel(1);
        let mut receiver = receiver.with_unbounded_buffer::<Tokio>();
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Empty));
        for number in 0..100 {
            sender.send(number).await.unwrap();
        }
        drop(sender);
        for number in 0..100 {
            assert_eq!(receiver.recv().await, Some(number));
        }
        assert_eq!(receiver.recv().await, None);
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Disconnected));
    });
}

#[test]
fn a_clock_goes_as_far_as_it_counts() {
    let (now, day) = (TokioInstant::now(), Duration::from_secs(86_400));
    assert_eq!(now.checked_add(day), Some(now + day));
    assert_eq!(now.checked_sub(day), Some(now - day));
    assert_eq!(now.checked_add(Duration::MAX), None);
    assert_eq!(now.saturating_duration_since(now + day), Duration::ZERO);
}
