//! Calls on a folder that may hang. On a network share whose server is away, a system call neither
//! returns nor can be interrupted. So another thread makes it, and the caller waits only so long
//! (ADR 0090).
//!
//! A call that has timed out is *late*: it still takes effect when the store returns, and its
//! result is dropped. Until it has ended, further calls fail at once. So one thread is blocked
//! however often the caller tries, and no call overtakes a late one.

use std::io;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Makes the calls on one store in order. Clones share the thread, which begins with the first
/// call, has the rights and the scheduling policy of that caller, and is never waited for.
#[derive(Clone, Debug)]
pub struct StoreThread(Option<Arc<Shared>>);

#[derive(Debug)]
struct Shared {
    timeout: Duration,
    has_own_table: bool,
    late_calls: Arc<AtomicUsize>,
    is_ended: AtomicBool,
    queue: Mutex<Option<Sender<Call>>>,
}

type Call = Box<dyn FnOnce() + Send>;

/// A value with open files. It is made, used and dropped on its store's thread: closing may block
/// too, and its descriptors may be valid only there.
#[derive(Debug)]
pub struct OnStore<T: Send + 'static> {
    thread: StoreThread,
    /// `None` only while it is dropped.
    value: Option<Arc<Mutex<T>>>,
}

/// A call that was started, and whose result was not taken yet. If it is dropped, the call still
/// takes effect.
#[derive(Debug)]
pub struct StartedCall<T> {
    thread: StoreThread,
    answered: Receiver<std::thread::Result<io::Result<T>>>,
}

impl StoreThread {
    /// A thread with the process's descriptors. Its calls only wait for other threads: one that
    /// touched a store would retain the ports of a killed process.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self::with(timeout, false)
    }

    /// A thread with [its own descriptors](crate::descriptor_table), for a process whose successor
    /// needs its ports. Calls take and return only data; a file stays in an [`OnStore`].
    #[must_use]
    pub fn with_own_table(timeout: Duration) -> Self {
        Self::with(timeout, true)
    }

    fn with(timeout: Duration, has_own_table: bool) -> Self {
        Self(Some(Arc::new(Shared {
            timeout,
            has_own_table,
            late_calls: Arc::default(),
            is_ended: AtomicBool::new(false),
            queue: Mutex::default(),
        })))
    }

    /// Makes each call on the caller's own thread, without a timeout.
    #[must_use]
    pub const fn inline() -> Self {
        Self(None)
    }

    /// Runs `work`. If a late call prevents that, `work` is dropped here, so it must own no file.
    ///
    /// # Errors
    ///
    /// Those of `work`, or one that [is a timeout](is_timeout).
    pub fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        if self.0.is_none() {
            return work();
        }
        // Without a buffer, a result that nobody receives is dropped on the store's thread.
        self.start(0, work)?.wait(Duration::ZERO)
    }

    fn start<T: Send + 'static>(
        &self,
        buffered_results: usize,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<StartedCall<T>> {
        if self.is_blocked() {
            return Err(no_answer());
        }

        let (answer, answered) = sync_channel(buffered_results);
        let call = move || drop(answer.send(catch_unwind(AssertUnwindSafe(work))));
        match &self.0 {
            Some(shared) => shared.send(Box::new(call))?,
            None => call(),
        }
        Ok(StartedCall {
            thread: self.clone(),
            answered,
        })
    }

    /// Lets the call that is waited for time out now, and all later ones.
    pub fn end(&self) {
        if let Some(shared) = &self.0 {
            shared.is_ended.store(true, Ordering::SeqCst);
        }
    }

    /// Whether calls fail at once: one has timed out and still runs, or after [`end`](Self::end).
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.0.as_ref().is_some_and(|shared| {
            shared.late_calls.load(Ordering::SeqCst) > 0 || shared.is_ended.load(Ordering::SeqCst)
        })
    }

    /// As [`call`](Self::call), for a value with open files, which never leaves the thread.
    ///
    /// # Errors
    ///
    /// The same.
    pub fn open<T: Send + 'static>(
        &self,
        open: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<OnStore<T>> {
        let thread = self.clone();
        self.call(move || {
            let value = Some(Arc::new(Mutex::new(open()?)));
            Ok(OnStore { thread, value })
        })
    }
}

impl Default for StoreThread {
    /// With [`TIMEOUT`] and [its own table](Self::with_own_table).
    fn default() -> Self {
        Self::with_own_table(TIMEOUT)
    }
}

impl Shared {
    fn send(&self, call: Call) -> io::Result<()> {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let queue = match &mut *queue {
            Some(queue) => queue,
            none => none.insert(start(self.has_own_table)?),
        };

        let sent = queue.send(call);
        sent.map_err(|_| io::Error::other("the thread for a store has ended"))
    }
}

impl<T: Send + 'static> OnStore<T> {
    /// As [`StoreThread::call`], with the value.
    pub fn call<R: Send + 'static>(
        &self,
        work: impl FnOnce(&mut T) -> io::Result<R> + Send + 'static,
    ) -> io::Result<R> {
        let value = self.value.clone().expect("only the drop takes the value");
        self.thread
            .call(move || work(&mut value.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// As [`call`](Self::call), without waiting. The result may be dropped on any thread, so it
    /// must own no file. Take all results before the next `call`, whose timeout would include them.
    ///
    /// # Errors
    ///
    /// A late call prevents it.
    pub fn start<R: Send + 'static>(
        &self,
        work: impl FnOnce(&mut T) -> io::Result<R> + Send + 'static,
    ) -> io::Result<StartedCall<R>> {
        let value = self.value.clone().expect("only the drop takes the value");
        let work = move || work(&mut value.lock().unwrap_or_else(PoisonError::into_inner));
        self.thread.start(1, work)
    }
}

impl<T> StartedCall<T> {
    /// The result, if the call has ended. It is returned only once.
    pub fn try_result(&self) -> Option<io::Result<T>> {
        let result = self.answered.try_recv().ok()?;
        Some(result.unwrap_or_else(|cause| resume_unwind(cause)))
    }

    /// Waits for the result of a call that has been running for `elapsed`, and so is the oldest.
    ///
    /// # Errors
    ///
    /// As [`StoreThread::call`]. After a timeout, all calls that were started are late.
    pub fn wait(self, elapsed: Duration) -> io::Result<T> {
        if let Some(result) = self.try_result() {
            return result;
        }
        let shared = self.thread.0.as_ref().ok_or_else(no_answer)?;

        // Behind another caller's late call, this one would wait in vain.
        let mut left = shared.timeout.saturating_sub(elapsed);
        while !left.is_zero() && !self.thread.is_blocked() {
            let slice = left.min(BLOCKED_CHECK_INTERVAL);
            if let Ok(result) = self.answered.recv_timeout(slice) {
                return result.unwrap_or_else(|cause| resume_unwind(cause));
            }
            left -= slice;
        }

        let late_calls = Arc::clone(&shared.late_calls);
        late_calls.fetch_add(1, Ordering::SeqCst);
        shared.send(Box::new(move || {
            late_calls.fetch_sub(1, Ordering::SeqCst);
        }))?;
        Err(no_answer())
    }
}

impl<T: Send + 'static> Drop for OnStore<T> {
    /// Does not wait. The value outlasts every late call, so a lock protects those too.
    fn drop(&mut self) {
        let value = self.value.take();
        if let Some(shared) = &self.thread.0 {
            // If the thread has ended, its descriptors must not be closed in this thread's table.
            let value = ManuallyDrop::new(value);
            drop(shared.send(Box::new(move || drop(ManuallyDrop::into_inner(value)))));
        }
    }
}

/// Whether the call may still take effect, or a late one has prevented it.
#[must_use]
pub fn is_timeout(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::TimedOut
}

fn start(has_own_table: bool) -> io::Result<Sender<Call>> {
    let (queue, calls) = channel::<Call>();
    let thread = std::thread::Builder::new().name("ward-store".to_owned());
    let thread = thread.stack_size(STACK_BYTES);

    thread.spawn(move || {
        if has_own_table {
            crate::descriptor_table::unshare();
        }
        calls.into_iter().for_each(|call| call());
    })?;
    Ok(queue)
}

fn no_answer() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "its disk or share does not answer")
}

/// Longer than a busy disk takes for a sync, and shorter than devices wait for an answer.
pub const TIMEOUT: Duration = Duration::from_secs(4);

const BLOCKED_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Small, because a process locks its memory.
const STACK_BYTES: usize = 512 << 10;

#[cfg(test)]
mod tests {
    use std::sync::mpsc::TryRecvError;

    use super::*;

    #[test]
    fn a_late_call_prevents_others_and_delays_a_drop_until_it_has_ended() {
        let thread = StoreThread::new(Duration::from_millis(50));
        let (lock, lock_watcher) = channel::<()>();
        let lock = thread.open(|| Ok(lock)).unwrap();
        let (store_returns, store) = channel::<()>();

        let late = thread.call(move || Ok(store.recv().is_ok()));
        assert!(is_timeout(&late.unwrap_err()));
        assert!(thread.is_blocked());

        let (has_run, run_watcher) = channel();
        let prevented = thread.call(move || Ok(has_run.send(()).is_ok()));
        assert!(is_timeout(&prevented.unwrap_err()));
        assert_eq!(run_watcher.try_recv(), Err(TryRecvError::Disconnected));

        drop(lock);
        assert_eq!(lock_watcher.try_recv(), Err(TryRecvError::Empty));

        drop(store_returns);
        lock_watcher.recv().unwrap_err();
        assert!(!thread.is_blocked());
    }

    #[test]
    fn started_calls_run_in_order_and_are_all_late_after_a_timeout() {
        let thread = StoreThread::new(Duration::from_secs(3_600));
        let (ended, order) = channel();
        let ended = thread.open(|| Ok(ended)).unwrap();
        let (store_returns, store) = channel::<()>();

        let first = ended.start(move |ended| Ok(store.recv().is_err() && ended.send(1).is_ok()));
        let first = first.unwrap();
        let second = ended.start(|ended| Ok(ended.send(2).is_ok())).unwrap();
        assert!(first.try_result().is_none());

        assert!(is_timeout(&first.wait(Duration::MAX).unwrap_err()));
        assert!(is_timeout(&second.wait(Duration::ZERO).unwrap_err()));
        assert!(is_timeout(&ended.start(|_| Ok(())).unwrap_err()));

        drop((store_returns, ended));
        assert_eq!(Vec::from_iter(order), [1, 2]);
    }

    #[test]
    fn a_panic_reaches_the_caller_and_the_thread_continues() {
        let thread = StoreThread::new(Duration::MAX);
        let panicking = || thread.call::<()>(|| panic!("as the test has it"));

        catch_unwind(AssertUnwindSafe(panicking)).unwrap_err();
        assert_eq!(thread.call(|| Ok(7)).unwrap(), 7);
    }
}
