//! Memory for payloads in transit. It is lent from pools, so that it is wiped about once a
//! second, and not after each use. A flow owns a buffer only while that contains something.

mod pool;

use self::pool::Memory;
pub use self::pool::{wipe_shared_pool, wipe_thread_pool};

/// A queue of bytes: filled at the end, consumed at the beginning. Any thread may drop it.
#[derive(Debug, Default)]
pub struct Buffer {
    memory: Memory,
    start: usize,
    end: usize,
}

impl Buffer {
    /// A buffer with these bytes, and little more capacity.
    #[must_use]
    pub fn copy_of(bytes: &[u8]) -> Self {
        Self {
            memory: Memory::copy_of(bytes),
            start: 0,
            end: bytes.len(),
        }
    }

    /// Gives the buffer's memory back, if it is empty.
    #[inline]
    pub fn release_if_empty(&mut self) {
        if self.is_empty() && self.capacity() > 0 {
            std::mem::take(self).memory.release();
        }
    }

    #[inline]
    #[must_use]
    pub fn filled(&self) -> &[u8] {
        &self.memory[self.start..self.end]
    }

    pub fn filled_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..self.end]
    }

    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.start == self.end
    }

    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        self.end - self.start
    }

    /// The length of all its memory.
    #[inline]
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.memory.len()
    }

    /// How many more bytes it takes without moving any.
    #[inline]
    #[must_use]
    pub fn free_bytes(&self) -> usize {
        self.capacity() - self.end
    }

    /// At least `additional` bytes after its content, to be written and then counted by
    /// [`advance`](Self::advance).
    #[inline]
    pub fn spare_capacity(&mut self, additional: usize) -> &mut [u8] {
        if self.free_bytes() < additional {
            self.make_space(additional);
        }
        &mut self.memory[self.end..]
    }

    /// Counts bytes that were written into [`spare_capacity`](Self::spare_capacity).
    ///
    /// # Panics
    ///
    /// When fewer were free.
    #[inline]
    pub fn advance(&mut self, count: usize) {
        assert!(count <= self.free_bytes(), "more bytes than were free");
        self.end += count;
    }

    #[inline]
    pub fn push(&mut self, bytes: &[u8]) {
        self.spare_capacity(bytes.len())[..bytes.len()].copy_from_slice(bytes);
        self.advance(bytes.len());
    }

    /// Removes bytes from the beginning.
    ///
    /// # Panics
    ///
    /// When it has fewer.
    #[inline]
    pub fn consume(&mut self, count: usize) {
        assert!(count <= self.len(), "more than there is");
        self.start += count;
    }

    fn make_space(&mut self, additional: usize) {
        let length = self.len();

        // Moving pays off once more was consumed than is left.
        if length + additional <= self.capacity() && self.start >= length {
            self.memory.copy_within(self.start..self.end, 0);
        } else {
            let mut memory = Memory::at_least((length + additional).max(2 * length));
            memory[..length].copy_from_slice(self.filled());
            std::mem::replace(&mut self.memory, memory).release();
        }
        self.start = 0;
        self.end = length;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_out_as_they_went_in() {
        let mut buffer = Buffer::default();
        buffer.push(b"one");
        buffer.push(b"two");
        buffer.consume(2);
        buffer.push(b"three");
        assert_eq!(buffer.filled(), b"etwothree");
        buffer.consume(9);
        assert!(buffer.is_empty());
    }

    // Mutation: a buffer that is never empty grows with all that passes through it.
    #[test]
    fn a_buffer_is_as_large_as_what_is_in_it() {
        let mut buffer = Buffer::default();
        buffer.push(&[1; 1000]);
        for round in 0..1000_u32 {
            buffer.push(&round.to_be_bytes());
            buffer.consume(4);
        }
        assert_eq!(buffer.filled()[996..], 999_u32.to_be_bytes());
        assert!(buffer.capacity() <= 4096, "{} bytes", buffer.capacity());
    }

    #[test]
    fn an_emptied_buffer_goes_back_and_a_filled_one_stays() {
        let mut buffer = Buffer::default();
        buffer.push(b"x");
        let address = buffer.filled().as_ptr();
        buffer.release_if_empty();
        assert_eq!(buffer.filled(), b"x");

        buffer.consume(1);
        buffer.release_if_empty();
        assert_eq!(buffer.capacity(), 0);

        assert_eq!(buffer.spare_capacity(1)[0], b'x', "it is used again");
        assert_eq!(buffer.filled().as_ptr(), address);
    }
}
