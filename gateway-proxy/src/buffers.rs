//! Memory for bytes in transit. Each data thread has its own and lends it: a flow owns a buffer
//! only while it contains something, so an idle flow owns none. Used by flows and tunnels.

use std::cell::RefCell;

use crate::limits::{
    PLAIN_BYTES, RECORD_PLAINTEXT_BYTES, SPARE_BUFFER_BYTES_MAX, SPARE_BUFFERS_MAX,
    TUNNEL_READ_BYTES,
};

thread_local! {
    static PLAIN: RefCell<Box<[u8]>> =
        RefCell::new(vec![0; PLAIN_BYTES].into());
    static SEALED: RefCell<Box<[u8]>> =
        RefCell::new(vec![0; TUNNEL_READ_BYTES + RECORD_PLAINTEXT_BYTES + 1024].into());
    static SPARE: RefCell<Vec<Buffer>> = const { RefCell::new(Vec::new()) };
}

/// A queue of bytes: filled at the end, consumed at the beginning.
#[derive(Debug, Default)]
pub struct Buffer {
    /// All of it is initialised, so that only growing writes it an extra time.
    bytes: Vec<u8>,
    start: usize,
    end: usize,
}

impl Buffer {
    /// A buffer of this thread, empty.
    pub fn take() -> Self {
        SPARE.with_borrow_mut(Vec::pop).unwrap_or_default()
    }

    /// Gives the buffer's memory back to the thread, if it is empty.
    #[inline]
    pub fn release_if_empty(&mut self) {
        if self.is_empty() && !self.bytes.is_empty() {
            let mut buffer = std::mem::take(self);
            (buffer.start, buffer.end) = (0, 0);
            SPARE.with_borrow_mut(|spare| {
                if spare.len() < SPARE_BUFFERS_MAX && buffer.bytes.len() <= SPARE_BUFFER_BYTES_MAX {
                    spare.push(buffer);
                }
            });
        }
    }

    #[inline]
    pub fn filled(&self) -> &[u8] {
        &self.bytes[self.start..self.end]
    }

    pub fn filled_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..self.end]
    }

    pub fn is_empty(&self) -> bool {
        self.start == self.end
    }

    pub fn len(&self) -> usize {
        self.end - self.start
    }

    /// At least `additional` bytes after its content, to be written and then counted by
    /// [`advance`](Self::advance).
    pub fn spare_capacity(&mut self, additional: usize) -> &mut [u8] {
        if self.bytes.is_empty() {
            *self = Self::take();
        }
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        }
        if self.end + additional > self.bytes.len() && self.start >= self.len() {
            // Never emptied, it would otherwise grow for as long as bytes pass through it.
            self.bytes.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.len());
        }
        let needed = self.end + additional;
        if self.bytes.len() < needed {
            self.bytes.resize(needed.next_power_of_two(), 0);
        }
        &mut self.bytes[self.end..]
    }

    /// Counts bytes that were written into [`spare_capacity`](Self::spare_capacity).
    #[inline]
    pub fn advance(&mut self, count: usize) {
        assert!(
            count <= self.bytes.len() - self.end,
            "more bytes than were free"
        );
        self.end += count;
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.spare_capacity(bytes.len())[..bytes.len()].copy_from_slice(bytes);
        self.advance(bytes.len());
    }

    #[inline]
    pub fn consume(&mut self, count: usize) {
        assert!(count <= self.len(), "more than there is");
        self.start += count;
    }
}

/// Lends the thread's place for plaintext that is read and sealed in one go.
pub fn with_plain<R>(work: impl FnOnce(&mut [u8]) -> R) -> R {
    PLAIN.with_borrow_mut(|buffer| work(buffer))
}

/// Lends the thread's place for a tunnel's ciphertext: one read, and the part of a record left by
/// the last one in front of it.
pub fn with_sealed<R>(work: impl FnOnce(&mut [u8]) -> R) -> R {
    SEALED.with_borrow_mut(|buffer| work(buffer))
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
        assert!(buffer.bytes.len() <= 4096, "{} bytes", buffer.bytes.len());
    }

    #[test]
    fn an_emptied_buffer_goes_back_and_a_filled_one_stays() {
        let mut buffer = Buffer::default();
        buffer.push(b"x");
        buffer.release_if_empty();
        assert_eq!(buffer.filled(), b"x");
        buffer.consume(1);
        buffer.release_if_empty();
        assert_eq!(buffer.bytes.capacity(), 0);
        assert_eq!(SPARE.with_borrow(Vec::len), 1);
        buffer.push(b"y");
        assert_eq!(SPARE.with_borrow(Vec::len), 0, "the spare was used");
    }
}
