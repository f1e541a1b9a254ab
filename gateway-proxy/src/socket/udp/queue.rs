//! The datagrams of one session that wait for its tunnel. A port fills the queue and the flow
//! empties it; for a reverse route they may be on different threads.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Waker;

use sys::buffer::Buffer;

use super::drops::DropReason;
use super::record::Record;
use crate::limits::{DATAGRAM_BYTES_MAX, UDP_QUEUE_BYTES_MAX};
use crate::memory::MemoryReservation;

pub(super) struct Queue {
    state: Mutex<State>,
    /// When a datagram last passed, in either direction.
    active_ms: AtomicU64,
}

struct State {
    /// With the times of this gateway's clock.
    records: Buffer,
    /// Bytes that were taken and still wait in the tunnel's buffer.
    unsent: usize,
    /// For the records and the unsent bytes.
    memory: MemoryReservation,
    reader: Option<Waker>,
    is_closed: bool,
    /// No datagram was ever added.
    is_unused: bool,
    /// Whether the core wants the session to outlast pauses; `None` until that is known.
    is_persistent: Option<bool>,
}

/// What a queue has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Backlog {
    pub(crate) bytes: usize,
    /// Nothing more is added.
    pub(crate) is_closed: bool,
}

impl Queue {
    pub(super) fn new(memory: MemoryReservation, now_ms: u64) -> Self {
        let state = State {
            records: Buffer::default(),
            unsent: 0,
            memory,
            reader: None,
            is_closed: false,
            is_unused: true,
            is_persistent: None,
        };
        Self {
            state: Mutex::new(state),
            active_ms: now_ms.into(),
        }
    }

    pub(super) fn push(&self, datagram: &[u8], arrived_ms: u64) -> Result<(), DropReason> {
        if datagram.len() > DATAGRAM_BYTES_MAX {
            return Err(DropReason::TooLarge);
        }
        let record = Record {
            time_ms: arrived_ms as u32,
            datagram: Some(datagram),
        };
        let mut state = self.lock();
        if state.is_closed {
            return Err(DropReason::NoFlow);
        }
        self.mark_active(arrived_ms);
        state.is_unused = false;
        let bytes = state.records.len() + record.bytes();
        let reserved = bytes + state.unsent;
        if bytes > UDP_QUEUE_BYTES_MAX || !state.memory.take(reserved) {
            return Err(DropReason::QueueFull);
        }
        if state.records.is_empty() {
            state.wake();
        }
        state.records.push(&record.header());
        state.records.push(datagram);
        Ok(())
    }

    /// `reader` is woken when the queue is no longer empty, and when it is closed.
    pub(super) fn backlog(&self, reader: Option<&Waker>) -> Backlog {
        let mut state = self.lock();
        if let Some(reader) = reader {
            let known = state.reader.get_or_insert_with(|| reader.clone());
            known.clone_from(reader);
        }
        Backlog {
            bytes: state.records.len(),
            is_closed: state.is_closed,
        }
    }

    /// Moves records into an empty buffer: all, or as many as an earlier backlog had bytes. Returns
    /// whether some are left. Their memory stays reserved until [`Self::mark_sent`].
    pub(super) fn take(&self, most: usize, batch: &mut Buffer) -> bool {
        let mut state = self.lock();
        if most >= state.records.len() {
            // Both keep their memory, so that a busy session allocates nothing.
            std::mem::swap(&mut state.records, batch);
        } else {
            batch.push(&state.records.filled()[..most]);
            state.records.consume(most);
        }
        state.unsent += batch.len();
        !state.records.is_empty()
    }

    /// All that was taken has left the process.
    pub(super) fn mark_sent(&self) {
        let mut state = self.lock();
        state.unsent = 0;
        let left = state.records.len();
        state.memory.resize(left);
    }

    pub(super) fn release_if_empty(&self) {
        self.lock().records.release_if_empty();
    }

    /// What it has is still forwarded.
    pub(super) fn close(&self) {
        let mut state = self.lock();
        state.is_closed = true;
        state.wake();
        state.reader = None;
    }

    pub(super) fn is_closed(&self) -> bool {
        self.lock().is_closed
    }

    pub(super) fn is_unused(&self) -> bool {
        self.lock().is_unused
    }

    pub(super) fn is_persistent(&self) -> Option<bool> {
        self.lock().is_persistent
    }

    pub(super) fn set_persistent(&self, is_persistent: bool) {
        self.lock().is_persistent = Some(is_persistent);
    }

    pub(super) fn mark_active(&self, now_ms: u64) {
        self.active_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(super) fn active_ms(&self) -> u64 {
        self.active_ms.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn wake(&self) {
        if let Some(reader) = &self.reader {
            reader.wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::memory::MemoryUsage;

    #[test]
    fn datagrams_count_as_memory_until_they_are_sent() {
        let usage = Arc::<MemoryUsage>::default();
        let queue = Queue::new(MemoryReservation::of(&usage), 0);
        queue.push(&[7; 94], 1).unwrap();
        queue.take(usize::MAX, &mut Buffer::default());
        queue.push(&[7; 4], 2).unwrap();
        assert_eq!(usage.bytes(), 110);
        queue.mark_sent();
        assert_eq!(usage.bytes(), 10);
    }

    #[test]
    fn a_queue_is_bounded_and_retains_its_datagrams_when_it_is_closed() {
        let queue = Queue::new(MemoryReservation::of(&Arc::default()), 0);
        let largest = vec![7; DATAGRAM_BYTES_MAX + 1];
        assert_eq!(queue.push(&largest, 1), Err(DropReason::TooLarge));
        queue.push(b"", 1).unwrap();
        let first = queue.backlog(None).bytes;
        for _ in 0..4 {
            queue.push(&largest[1..], 2).unwrap();
        }
        assert_eq!(queue.push(&largest[..100], 3), Err(DropReason::QueueFull));
        queue.close();
        assert_eq!(queue.push(b"", 4), Err(DropReason::NoFlow));
        let [mut one, mut rest] = <[Buffer; 2]>::default();
        assert!(queue.take(first, &mut one));
        assert_eq!(one.filled(), [0, 0, 0, 0, 0, 1]);
        assert!(!queue.take(usize::MAX, &mut rest));
        assert_eq!(rest.len(), 4 * 65_513);
    }
}
