//! Replaces `openraft-rt` 0.10.2: what openraft 0.10.2 requires of an asynchronous runtime.
//!
//! The registry has openraft 0.10.2, and of the crate with its runtime interface only
//! 0.10.0-alpha.37. What openraft uses of that interface is written here: traits, and futures over
//! them, without a runtime of their own. The published `openraft-rt-tokio` implements them.
//! `[patch.crates-io]` in the root manifest puts this crate in place; it goes as soon as the
//! registry has the real one (docs/adr/0001-openraft-0.10.md).

mod cancel;
pub mod instant;
pub mod mpsc;
pub mod mutex;
pub mod oneshot;
mod runtime;
mod select;
pub mod testing;
pub mod watch;

use std::any::Any;
use std::pin::Pin;

pub use cancel::CancelHandle;
use futures::Stream;
pub use instant::Instant;
pub use mpsc::{Mpsc, MpscReceiver, MpscSender, MpscWeakSender, SendError, TryRecvError};
pub use mutex::Mutex;
pub use oneshot::{Oneshot, OneshotSender};
pub use runtime::AsyncRuntime;
pub use select::{Select2, Select3, Select4};
pub use watch::{RecvError, Watch, WatchReceiver, WatchSender};

/// `Send`; openraft can be built without that, and Ward does not.
pub trait OptionalSend: Send {}
impl<T: Send + ?Sized> OptionalSend for T {}

pub trait OptionalSync: Sync {}
impl<T: Sync + ?Sized> OptionalSync for T {}

pub type BoxIterator<'a, T> = Box<dyn Iterator<Item = T> + Send + 'a>;
pub type BoxFuture<'a, T = ()> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
pub type BoxStream<'a, T> = Pin<Box<dyn Stream<Item = T> + Send + 'a>>;
/// An asynchronous function that changes its argument, boxed.
pub type BoxAsyncOnceMut<'a, A, T = ()> = Box<dyn FnOnce(&mut A) -> BoxFuture<'_, T> + Send + 'a>;
/// One that may have nothing to wait for, boxed.
pub type BoxMaybeAsyncOnceMut<'a, A, T = ()> =
    Box<dyn FnOnce(&mut A) -> Option<BoxFuture<'_, T>> + Send + 'a>;
pub type BoxOnce<'a, A, T = ()> = Box<dyn FnOnce(&A) -> T + Send + 'a>;
/// A value of any type, boxed.
pub type BoxAny = Box<dyn Any + Send>;
