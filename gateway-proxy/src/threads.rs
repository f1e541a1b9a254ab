//! Chooses the data thread for a flow (ADR 0100). `process/workers.rs` starts the threads, and
//! `flow/migration.rs` decides which kind a flow needs.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::runtime::Handle;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ThreadKind {
    /// Accepts connections, and forwards all but large transfers.
    Messages,
    /// Forwards large transfers, and preempts no other thread.
    Bulk,
}

pub(crate) struct DataThread {
    kind: ThreadKind,
    runtime: Handle,
    /// The number of its assignments.
    flows: AtomicUsize,
}

/// Counts a flow for a thread, until it is dropped.
pub(crate) struct Assignment(Arc<DataThread>);

thread_local! {
    /// All data threads, beginning with this one. Empty on other threads.
    static THREADS: RefCell<Vec<Arc<DataThread>>> = const { RefCell::new(Vec::new()) };
}

impl DataThread {
    pub(crate) fn new(kind: ThreadKind, runtime: Handle) -> Arc<Self> {
        Arc::new(Self {
            kind,
            runtime,
            flows: AtomicUsize::new(0),
        })
    }
}

/// Declares that the calling thread is `all[own]`.
pub(crate) fn register(mut all: Vec<Arc<DataThread>>, own: usize) {
    all.rotate_left(own);
    THREADS.set(all);
}

impl Assignment {
    /// To the thread of this kind that has the fewest flows; among equals, to the calling one.
    /// `None` unless that is registered.
    pub(crate) fn least_loaded(kind: ThreadKind) -> Option<Self> {
        THREADS.with_borrow(|threads| {
            let candidates = threads.iter().filter(|it| it.kind == kind);
            // Two threads may choose the same one at once. The next choice makes up for it.
            let chosen = candidates.min_by_key(|it| it.flows.load(Ordering::Relaxed))?;
            chosen.flows.fetch_add(1, Ordering::Relaxed);
            Some(Self(Arc::clone(chosen)))
        })
    }

    pub(crate) fn runtime(&self) -> &Handle {
        &self.0.runtime
    }
}

impl Drop for Assignment {
    fn drop(&mut self) {
        self.0.flows.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::ThreadKind::{Bulk, Messages};
    use super::*;

    #[tokio::test]
    async fn flows_are_spread_evenly_over_the_threads_of_their_kind() {
        assert!(Assignment::least_loaded(Messages).is_none());

        let all = [Messages, Messages, Bulk, Bulk].map(|it| DataThread::new(it, Handle::current()));
        let flows = || all.each_ref().map(|it| it.flows.load(Ordering::Relaxed));
        register(all.to_vec(), 1);

        let first = Assignment::least_loaded(Messages);
        assert_eq!(flows(), [0, 1, 0, 0], "it stays where it is");

        let _others = [Messages, Bulk, Messages, Bulk, Messages].map(Assignment::least_loaded);
        assert_eq!(flows(), [2, 2, 1, 1]);

        drop(first);
        assert_eq!(flows(), [2, 1, 1, 1]);
    }
}
