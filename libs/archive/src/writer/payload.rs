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
        if bytes.len() > SMALL_BYTES_MAX {
            return Self::Own(Buffer::copy_of(bytes));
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
            *self = Self::Own(Buffer::copy_of(bytes));
        }
    }
}

const PAGE_BYTES: usize = 32 * 1024;

/// At most so much of a page stays unused.
const SMALL_BYTES_MAX: usize = PAGE_BYTES / 8;
