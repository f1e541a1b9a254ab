//! A lock that is waited for without blocking a thread.

use std::ops::DerefMut;

use crate::{OptionalSend, OptionalSync};

pub trait Mutex<T: OptionalSend + 'static>: OptionalSend + OptionalSync + 'static {
    /// Holds the lock until it is dropped.
    type Guard<'a>: DerefMut<Target = T> + OptionalSend
    where
        Self: 'a;

    /// Makes a lock around a value.
    #[track_caller]
    fn new(value: T) -> Self;

    #[track_caller]
    fn lock(&self) -> impl Future<Output = Self::Guard<'_>> + OptionalSend;
}
