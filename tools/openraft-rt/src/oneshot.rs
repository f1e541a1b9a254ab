//! A channel for one value.

use crate::OptionalSend;

pub trait Oneshot {
    type Sender<T: OptionalSend>: OneshotSender<T>;
    /// Receives; ready, with an error, when the sender is dropped too.
    type Receiver<T: OptionalSend>: OptionalSend
        + Future<Output = Result<T, Self::ReceiverError>>
        + Unpin;
    /// Says that the sender is gone.
    type ReceiverError: std::error::Error + OptionalSend;

    #[track_caller]
    fn channel<T: OptionalSend>() -> (Self::Sender<T>, Self::Receiver<T>);
}

pub trait OneshotSender<T: OptionalSend>: OptionalSend + Sized {
    /// Sends the value; gives it back where the receiver is gone.
    #[track_caller]
    fn send(self, t: T) -> Result<(), T>;
}
