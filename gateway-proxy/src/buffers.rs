//! The memory into which a data thread reads, for whichever flow or tunnel has its turn. What has
//! to wait is copied into a [`Buffer`](sys::buffer::Buffer).

use std::cell::RefCell;

use crate::limits::{BULK_READ_BYTES, PLAIN_BYTES, RECORD_PLAINTEXT_BYTES, WIPE_INTERVAL};

thread_local! {
    static PLAIN: RefCell<ReadBuffer> = RefCell::new(ReadBuffer::new(PLAIN_BYTES));
    static SEALED: RefCell<ReadBuffer> = RefCell::new(ReadBuffer::new(SEALED_BYTES));
}

struct ReadBuffer {
    bytes: Box<[u8]>,
    /// Whether it was lent since it was wiped.
    is_used: bool,
}

/// Lends the thread's place for plaintext that is read and sealed in one go.
pub fn with_plain<R>(work: impl FnOnce(&mut [u8]) -> R) -> R {
    PLAIN.with_borrow_mut(|buffer| work(buffer.lend()))
}

/// Lends the thread's place for a tunnel's ciphertext, which is opened there: one read, and the
/// part of a record left by the last one in front of it.
pub fn with_sealed<R>(work: impl FnOnce(&mut [u8]) -> R) -> R {
    SEALED.with_borrow_mut(|buffer| work(buffer.lend()))
}

/// Where a read of up to `bytes_max` goes in that place. `None` if more than a record is unread.
pub fn after_unread(sealed: &mut [u8], unread: usize, bytes_max: usize) -> Option<&mut [u8]> {
    (unread <= UNREAD_BYTES_MAX).then(|| &mut sealed[unread..][..bytes_max])
}

/// Wipes what flows have left on this data thread, and on the first also in the memory that all
/// share. Never ends.
pub async fn wipe_loop(is_first_thread: bool) {
    loop {
        tokio::time::sleep(WIPE_INTERVAL).await;

        PLAIN.with_borrow_mut(ReadBuffer::wipe);
        SEALED.with_borrow_mut(ReadBuffer::wipe);
        sys::buffer::wipe_thread_pool();
        archive::writer::release_thread_page();
        if is_first_thread {
            sys::buffer::wipe_shared_pool();
        }
    }
}

impl ReadBuffer {
    fn new(bytes: usize) -> Self {
        Self {
            bytes: vec![0; bytes].into(),
            is_used: false,
        }
    }

    fn lend(&mut self) -> &mut [u8] {
        self.is_used = true;
        &mut self.bytes
    }

    fn wipe(&mut self) {
        if std::mem::take(&mut self.is_used) {
            self.bytes.fill(0);
        }
    }
}

const UNREAD_BYTES_MAX: usize = RECORD_PLAINTEXT_BYTES + 1024;
const SEALED_BYTES: usize = UNREAD_BYTES_MAX + BULK_READ_BYTES;
