//! What one direction of a flow has sent and its peer has not delivered: buffered, so that it can
//! be sent again on another tunnel. Pure.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use sys::buffer::Buffer;

use crate::limits::DATA_BYTES_MAX;

#[derive(Debug)]
pub(super) struct ReplayBuffer {
    /// The most that is on its way, and buffered. With 0 nothing is buffered, and TCP's flow
    /// control decides.
    bytes_max: usize,
    /// What is buffered, oldest first. No byte is moved once it is in a block.
    full_blocks: VecDeque<Buffer>,
    last_block: Buffer,
    /// The bytes in all blocks.
    held: usize,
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
            full_blocks: VecDeque::new(),
            last_block: Buffer::default(),
            held: 0,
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

    /// These bytes are sent next.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.sent += bytes.len() as u64;
        if !self.is_buffering() {
            return;
        }

        let (fitting, rest) = bytes.split_at(bytes.len().min(self.last_block.free_bytes()));
        self.last_block.push(fitting);
        if !rest.is_empty() {
            self.begin_block(rest.len());
            self.last_block.push(rest);
        }
        self.held += bytes.len();
    }

    pub(super) fn held(&self) -> usize {
        self.held
    }

    /// There is no memory: buffers nothing until the peer has delivered everything.
    pub(super) fn disable(&mut self) {
        self.is_disabled = true;
        self.discard(self.held);
    }

    /// The peer has delivered the stream up to here.
    ///
    /// # Errors
    /// It cannot have.
    pub(super) fn delivered(&mut self, offset: u64) -> Result<(), InvalidOffset> {
        if !(self.delivered..=self.sent).contains(&offset) {
            return Err(InvalidOffset);
        }
        if self.held > 0 {
            self.discard((offset - self.delivered) as usize);
        }
        self.delivered = offset;
        if offset == self.sent {
            self.is_disabled = false;
        }
        Ok(())
    }

    /// Offsets at which the stream can be resumed: the peer may have delivered up to any of them,
    /// and the rest is buffered.
    pub(super) fn resumable(&self) -> RangeInclusive<u64> {
        self.sent - self.held as u64..=self.sent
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
        let blocks = self.full_blocks.iter().chain([&self.last_block]);
        blocks.flat_map(|block| block.filled().chunks(DATA_BYTES_MAX))
    }

    fn is_buffering(&self) -> bool {
        self.bytes_max > 0 && !self.is_disabled
    }

    /// Blocks grow with what is held, so that there are few, and at most half of them is unused.
    fn begin_block(&mut self, bytes_min: usize) {
        let full = std::mem::take(&mut self.last_block);
        if !full.is_empty() {
            self.full_blocks.push_back(full);
        }

        let bytes = (self.held / 2).min(BLOCK_BYTES_MAX).max(bytes_min);
        self.last_block.spare_capacity(bytes);
    }

    /// Removes the oldest bytes, and gives their memory back.
    fn discard(&mut self, mut bytes: usize) {
        self.held -= bytes;
        while let Some(block) = self.full_blocks.pop_front_if(|block| block.len() <= bytes) {
            bytes -= block.len();
        }

        if let Some(oldest) = self.full_blocks.front_mut() {
            oldest.consume(bytes);
        } else {
            self.full_blocks = VecDeque::new();
            self.last_block.consume(bytes);
            self.last_block.release_if_empty();
        }
    }
}

const BLOCK_BYTES_MAX: usize = 128 * 1024;

#[cfg(test)]
mod tests;
