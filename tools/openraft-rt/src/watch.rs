//! A value that is watched: receivers see the newest, and may miss those between.

use std::fmt;
use std::ops::Deref;

use crate::{OptionalSend, OptionalSync};

pub trait Watch: Sized {
    type Sender<T: OptionalSend + OptionalSync>: WatchSender<Self, T>;
    type Receiver<T: OptionalSend + OptionalSync>: WatchReceiver<Self, T>;
    /// The value, perhaps under a lock: not to be held for long, and not over an `await`.
    type Ref<'a, T: OptionalSend + 'a>: Deref<Target = T> + 'a;

    /// Makes a channel with a first value.
    #[track_caller]
    fn channel<T: OptionalSend + OptionalSync>(init: T) -> (Self::Sender<T>, Self::Receiver<T>);
}

pub trait WatchSender<W: Watch, T: OptionalSend + OptionalSync>: OptionalSend + Clone {
    /// Replaces the value and wakes the receivers; an error where there is none.
    #[track_caller]
    fn send(&self, value: T) -> Result<(), SendError<T>>;

    /// Changes the value in place, and wakes the receivers when `modify` answers that it did.
    #[track_caller]
    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool;

    #[track_caller]
    fn borrow_watched(&self) -> W::Ref<'_, T>;

    #[track_caller]
    fn subscribe(&self) -> W::Receiver<T>;

    /// Replaces the value by another one; answers whether it is another.
    fn send_if_different(&self, value: T) -> bool
    where
        T: PartialEq,
    {
        self.send_if_modified(|current| replace_if(current, value, |old, new| old != new))
    }

    /// Replaces the value by a greater one; answers whether it is greater.
    fn send_if_greater(&self, value: T) -> bool
    where
        T: PartialOrd,
    {
        self.send_if_modified(|current| replace_if(current, value, |old, new| new > old))
    }
}

fn replace_if<T>(current: &mut T, value: T, replaces: impl FnOnce(&T, &T) -> bool) -> bool {
    let replaces = replaces(current, &value);
    if replaces {
        *current = value;
    }
    replaces
}

pub trait WatchReceiver<W: Watch, T: OptionalSend + OptionalSync>:
    OptionalSend + OptionalSync + Clone
{
    /// Waits for a value that was not seen, and marks it as seen; an error once the sender is gone.
    fn changed(&mut self) -> impl Future<Output = Result<(), RecvError>> + OptionalSend;

    #[track_caller]
    fn borrow_watched(&self) -> W::Ref<'_, T>;

    /// The value, which counts as seen.
    #[track_caller]
    fn borrow_and_update(&mut self) -> W::Ref<'_, T>;

    /// Waits until the value is at least this one.
    fn wait_until_ge(
        &mut self,
        value: &T,
    ) -> impl Future<Output = Result<T, RecvError>> + OptionalSend
    where
        T: PartialOrd + Clone,
    {
        self.wait_until(move |current| current >= value)
    }

    /// Waits until the value meets a condition.
    fn wait_until<F>(
        &mut self,
        condition: F,
    ) -> impl Future<Output = Result<T, RecvError>> + OptionalSend
    where
        T: Clone,
        F: Fn(&T) -> bool + OptionalSend,
    {
        async move {
            loop {
                let met = {
                    let current = self.borrow_watched();
                    condition(&current).then(|| current.clone())
                };
                match met {
                    Some(value) => return Ok(value),
                    None => self.changed().await?,
                }
            }
        }
    }
}

/// Gives back what nobody can see.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SendError<T>(pub T);

/// Says that the value changes no more.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RecvError(pub ());

const CLOSED: &str = "watch channel closed";

impl<T> fmt::Debug for SendError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SendError").finish_non_exhaustive()
    }
}

impl<T> fmt::Display for SendError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(CLOSED)
    }
}

impl<T> std::error::Error for SendError<T> {}

impl fmt::Debug for RecvError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecvError").finish_non_exhaustive()
    }
}

impl fmt::Display for RecvError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(CLOSED)
    }
}

impl std::error::Error for RecvError {}
