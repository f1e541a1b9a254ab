//! The memory of a piece in the queue. A large piece has a buffer of its own. Small ones share the
//! page of the thread that has recorded them, so that none costs an allocation.

use std::cell::RefCell;

use bytes::{Bytes, BytesMut};
use sys::buffer::Buffer;

pub(super) enum Payload {
    Own(Buffer),
    /// The page is freed, and so wiped, with its last piece.
    InPage(Bytes),
}

thread_local! {
    /// The unused rest of this thread's page.
    static PAGE: RefCell<BytesMut> = RefCell::new(BytesMut::new());
}

/// Lets go of the calling thread's page, which may have payloads that were archived long ago.
pub fn release_thread_page() {
    PAGE.take();
}

impl Payload {
    pub(super) fn copy_of(bytes: &[u8]) -> Self {
        Self::Own(Buffer::copy_of(bytes))
    }

    /// As [`copy_of`](Self::copy_of), in the thread's page if it is small and few pieces wait.
    pub(super) fn shared_copy_of(bytes: &[u8], waiting_pieces: usize) -> Self {
        if bytes.len() > SMALL_BYTES_MAX || waiting_pieces >= SHARING_PIECES_MAX {
            return Self::copy_of(bytes);
        }

        PAGE.with_borrow_mut(|page| {
            if page.capacity() < bytes.len() {
                *page = BytesMut::with_capacity(PAGE_BYTES);
            }
            page.extend_from_slice(bytes);
            Self::InPage(page.split().freeze())
        })
    }

    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Own(buffer) => buffer.filled(),
            Self::InPage(bytes) => bytes,
        }
    }

    /// The memory that it counts for.
    pub(super) fn capacity(&self) -> usize {
        match self {
            Self::Own(buffer) => buffer.capacity(),
            Self::InPage(bytes) => bytes.len(),
        }
    }

    /// Before a wait: one small piece must not retain a whole page.
    pub(super) fn leave_page(&mut self) {
        if let Self::InPage(bytes) = self {
            *self = Self::copy_of(bytes);
        }
    }
}

const PAGE_BYTES: usize = 8 * 1024;

/// While the archive stalls, each piece may retain a page of its own, which the queue does not
/// count. That is at most 32 MiB.
const SHARING_PIECES_MAX: usize = 4_096;

/// At most so much of a page stays unused.
const SMALL_BYTES_MAX: usize = PAGE_BYTES / 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_pieces_share_a_page_only_while_few_wait() {
        let [first, second] = [b"one", b"two"].map(|it| Payload::shared_copy_of(it, 0));
        assert_eq!(first.bytes().as_ptr_range().end, second.bytes().as_ptr());

        let late = Payload::shared_copy_of(b"three", SHARING_PIECES_MAX);
        assert!(matches!(late, Payload::Own(_)) && late.capacity() == 5);
    }
}
