//! Memory for the blocks of one series. A large transfer gets the same few blocks again and again,
//! aligned for direct I/O. They hold only what is sealed.

use sys::append_file::{DIRECT_BYTES_MIN, PADDING_BYTES_MAX, padding};
use sys::huge_page::{self, HUGE_PAGE_BYTES};

use super::limits::{BLOCK_BYTES, PIECE_BYTES_MAX};

#[derive(Default)]
pub(super) struct BlockPool {
    spare: Vec<Vec<u8>>,
    /// Whether a block was taken since the last sweep.
    is_used: bool,
}

impl BlockPool {
    /// Memory for the block at this position of a file, after a commit of `recent_bytes` so far.
    pub(super) fn take(&mut self, position: u64, recent_bytes: usize) -> Vec<u8> {
        if recent_bytes < DIRECT_BYTES_MIN {
            return Vec::with_capacity(2 * recent_bytes);
        }

        self.is_used = true;
        let mut memory = self.spare.pop().unwrap_or_else(new_memory);

        // What precedes the huge page is not used, and mostly takes no RAM.
        let skipped = huge_page::offset_in(memory.as_ptr());
        let start = skipped + padding(memory.as_ptr().wrapping_add(skipped), position);
        memory.resize(start, 0);
        memory
    }

    pub(super) fn give_back(&mut self, memory: Vec<u8>) {
        if memory.capacity() == CAPACITY_BYTES {
            self.spare.push(memory);
        }
    }

    /// Frees the blocks if none was taken since the last call. Returns whether it has.
    pub(super) fn sweep(&mut self) -> bool {
        let is_idle = !std::mem::take(&mut self.is_used);
        if is_idle {
            self.spare = Vec::new();
        }
        is_idle
    }
}

fn new_memory() -> Vec<u8> {
    let mut memory = vec![0; CAPACITY_BYTES];
    huge_page::request(&mut memory);
    memory
}

/// A block ends with the piece that has filled it. If it grows all the same, it loses its
/// alignment, and is written through the page cache.
const CAPACITY_BYTES: usize =
    HUGE_PAGE_BYTES + PADDING_BYTES_MAX + BLOCK_BYTES + 2 * PIECE_BYTES_MAX;
