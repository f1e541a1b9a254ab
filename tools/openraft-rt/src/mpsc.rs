//! Bounded channels: one trait for the channel, one for each of its ends.

use std::fmt;
use std::ops::RangeInclusive;

use futures::channel::mpsc::{UnboundedReceiver, unbounded};
use futures::{FutureExt, StreamExt};

use crate::{AsyncRuntime, OptionalSend, OptionalSync};

/// A bounded channel of many senders and one receiver.
pub trait Mpsc: Sized {
    /// Sends; the channel is open as long as one of them is left.
    type Sender<T: OptionalSend>: MpscSender<Self, T>;
    type Receiver<T: OptionalSend>: MpscReceiver<T>;
    /// A sender that does not keep the channel open.
    type WeakSender<T: OptionalSend>: MpscWeakSender<Self, T>;

    /// Makes a channel in which `buffer` values may wait.
    #[track_caller]
    fn channel<T: OptionalSend>(buffer: usize) -> (Self::Sender<T>, Self::Receiver<T>);

    /// The sizes that [`Self::channel`] takes without a panic: unless said otherwise, those of
    /// tokio's semaphore, which is behind its channels.
    fn buffer_size_range() -> RangeInclusive<usize> {
        1..=usize::MAX >> 3
    }
}

pub trait MpscSender<MU, T>: OptionalSend + OptionalSync + Clone
where
    MU: Mpsc,
    T: OptionalSend,
{
    /// Waits for room and sends. The error gives the value back: the receiver is gone.
    #[track_caller]
    fn send(&self, msg: T) -> impl Future<Output = Result<(), SendError<T>>> + OptionalSend;

    /// The same, without keeping the channel open.
    #[track_caller]
    fn downgrade(&self) -> MU::WeakSender<T>;
}

/// A sending end that does not keep the channel open.
pub trait MpscWeakSender<MU, T>: OptionalSend + OptionalSync + Clone
where
    MU: Mpsc,
    T: OptionalSend,
{
    /// A sender, while the channel is open.
    #[track_caller]
    fn upgrade(&self) -> Option<MU::Sender<T>>;
}

pub trait MpscReceiver<T>: OptionalSend {
    /// Waits for the next value; none once the channel is closed and empty.
    #[track_caller]
    fn recv(&mut self) -> impl Future<Output = Option<T>> + OptionalSend;

    /// The next value, if one is there.
    #[track_caller]
    fn try_recv(&mut self) -> Result<T, TryRecvError>;

    /// The same, which can be looked into.
    fn peekable(self) -> PeekableReceiver<Self, T>
    where
        Self: Sized,
        T: OptionalSend,
    {
        PeekableReceiver::new(self)
    }

    /// The same, with room for any number of values: a task takes them out of the channel.
    fn with_unbounded_buffer<R: AsyncRuntime>(self) -> BufferedReceiver<R, T>
    where
        Self: Sized + 'static,
        T: OptionalSend + 'static,
    {
        BufferedReceiver::new(self)
    }
}

/// A receiver without a bound on what waits.
pub struct BufferedReceiver<R: AsyncRuntime, T> {
    buffer: UnboundedReceiver<T>,
    /// Ends with the channel, or when it finds the buffer gone.
    _filling: R::JoinHandle<()>,
}

impl<R: AsyncRuntime, T: OptionalSend + 'static> BufferedReceiver<R, T> {
    fn new(mut inner: impl MpscReceiver<T> + 'static) -> Self {
        let (fill, buffer) = unbounded();
        let filling = async move {
            while let Some(value) = inner.recv().await {
                if fill.unbounded_send(value).is_err() {
                    return;
                }
            }
        };
        Self {
            buffer,
            _filling: R::spawn(filling),
        }
    }
}

impl<R: AsyncRuntime, T: OptionalSend> MpscReceiver<T> for BufferedReceiver<R, T> {
    async fn recv(&mut self) -> Option<T> {
        self.buffer.next().await
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        match self.buffer.next().now_or_never() {
            None => Err(TryRecvError::Empty),
            Some(None) => Err(TryRecvError::Disconnected),
            Some(Some(value)) => Ok(value),
        }
    }
}

/// A receiver that holds at most one value back, to look at it.
#[derive(Debug)]
pub struct PeekableReceiver<R, T> {
    inner: R,
    /// Left its place in the channel already.
    held: Option<T>,
}

impl<R: MpscReceiver<T>, T: OptionalSend> PeekableReceiver<R, T> {
    pub fn new(inner: R) -> Self {
        Self { inner, held: None }
    }

    /// The next value, which stays the next.
    ///
    /// # Errors
    ///
    /// As [`MpscReceiver::try_recv`].
    pub fn try_peek(&mut self) -> Result<&T, TryRecvError> {
        let next = match self.held.take() {
            Some(held) => held,
            None => self.inner.try_recv()?,
        };
        Ok(self.held.insert(next))
    }
}

impl<R: MpscReceiver<T>, T: OptionalSend> MpscReceiver<T> for PeekableReceiver<R, T> {
    async fn recv(&mut self) -> Option<T> {
        match self.held.take() {
            Some(held) => Some(held),
            None => self.inner.recv().await,
        }
    }

    fn try_recv(&mut self) -> Result<T, TryRecvError> {
        match self.held.take() {
            Some(held) => Ok(held),
            None => self.inner.try_recv(),
        }
    }
}

/// Gives back what nobody will receive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SendError<T>(pub T);

impl<T> fmt::Debug for SendError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SendError").finish_non_exhaustive()
    }
}

impl<T> fmt::Display for SendError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("channel closed")
    }
}

impl<T> std::error::Error for SendError<T> {}

/// Why no value was there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TryRecvError {
    Empty,
    Disconnected,
}

impl fmt::Display for TryRecvError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Empty => "receiving on an empty channel",
            Self::Disconnected => "receiving on a closed channel",
        })
    }
}

impl std::error::Error for TryRecvError {}
