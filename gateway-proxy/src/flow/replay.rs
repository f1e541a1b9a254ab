//! What one direction of a flow has sent and its peer has not delivered: buffered, so that it can
//! be sent again on another tunnel. Pure.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use crate::limits::DATA_BYTES_MAX;

#[derive(Debug)]
pub(super) struct ReplayBuffer {
    /// The most that is on its way, and buffered. With 0 nothing is buffered, and TCP's flow
    /// control decides.
    bytes_max: usize,
    unacknowledged: VecDeque<u8>,
    /// All bytes of the stream so far.
    sent: u64,
    /// Those of them that the peer has delivered, as far as it has reported.
    delivered: u64,
    /// There was no memory: nothing is buffered until the peer has delivered everything, and TCP's
    /// flow control decides meanwhile.
    is_disabled: bool,
}

/// The peer says that it has delivered what was never sent, or less than it had.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct InvalidOffset;

impl ReplayBuffer {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            unacknowledged: VecDeque::new(),
            sent: 0,
            delivered: 0,
            is_disabled: false,
        }
    }

    /// All bytes of the stream so far.
    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    /// How many more may be sent now.
    pub(super) fn capacity(&self) -> usize {
        match self.bytes_max {
            0 => usize::MAX,
            _ if self.is_disabled => usize::MAX,
            // No more than `bytes_max` are ever on their way. The last part of it is not filled
            // with a tiny record: the next ACK allows a larger one.
            bytes_max => {
                let capacity = bytes_max.saturating_sub((self.sent - self.delivered) as usize);
                let is_worth_it = capacity >= DATA_BYTES_MAX.min(bytes_max / 4);
                if is_worth_it { capacity } else { 0 }
            }
        }
    }

    /// Makes room for all blocks of one read. Growing block by block would copy and wipe the first
    /// ones again and again.
    pub(super) fn reserve(&mut self, bytes: usize) {
        if self.is_buffering() {
            self.unacknowledged.reserve(bytes);
        }
    }

    /// These bytes are sent next.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.sent += bytes.len() as u64;
        if self.is_buffering() {
            self.unacknowledged.extend(bytes);
        }
    }

    pub(super) fn held(&self) -> usize {
        self.unacknowledged.len()
    }

    /// There is no memory: buffers nothing until the peer has delivered everything.
    pub(super) fn disable(&mut self) {
        self.is_disabled = true;
        self.forget();
    }

    /// The peer has delivered the stream up to here.
    ///
    /// # Errors
    /// It cannot have.
    pub(super) fn delivered(&mut self, offset: u64) -> Result<(), InvalidOffset> {
        if !(self.delivered..=self.sent).contains(&offset) {
            return Err(InvalidOffset);
        }
        if !self.unacknowledged.is_empty() {
            self.unacknowledged
                .drain(..(offset - self.delivered) as usize);
        }
        self.delivered = offset;
        if offset == self.sent {
            self.is_disabled = false;
        }
        if self.unacknowledged.is_empty() {
            // The memory goes, and with it what was in it.
            self.forget();
        }
        Ok(())
    }

    /// Offsets at which the stream can be resumed: the peer may have delivered up to any of them,
    /// and the rest is buffered.
    pub(super) fn resumable(&self) -> RangeInclusive<u64> {
        self.sent - self.unacknowledged.len() as u64..=self.sent
    }

    /// Whether everything is buffered that the peer may not have delivered.
    pub(super) fn is_whole(&self) -> bool {
        self.delivered == *self.resumable().start()
    }

    /// Resumes the stream for a peer that has delivered it up to here; the rest is then
    /// [`unacknowledged`](Self::unacknowledged). Returns whether that is possible.
    pub(super) fn resume_at(&mut self, offset: u64) -> bool {
        self.resumable().contains(&offset) && self.delivered(offset).is_ok()
    }

    /// What is buffered, in pieces that fit a DATA frame.
    pub(super) fn unacknowledged(&self) -> impl Iterator<Item = &[u8]> {
        let (front, back) = self.unacknowledged.as_slices();
        let pieces = front.chunks(DATA_BYTES_MAX);
        pieces.chain(back.chunks(DATA_BYTES_MAX))
    }

    fn is_buffering(&self) -> bool {
        self.bytes_max > 0 && !self.is_disabled
    }

    fn forget(&mut self) {
        if self.unacknowledged.capacity() > 0 {
            self.unacknowledged = VecDeque::new();
        }
    }
}

#[cfg(test)]
mod tests;
