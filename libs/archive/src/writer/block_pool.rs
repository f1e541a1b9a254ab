//! Memory for the blocks of one series. A large transfer gets the same few blocks again and again,
//! aligned for direct I/O. They hold only what is sealed.

use sys::append_file::{DIRECT_BYTES_MIN, PADDING_BYTES_MAX, padding};
use sys::huge_page::{self, HUGE_PAGE_BYTES};

use super::limits::{BLOCK_BYTES, PIECE_BYTES_MAX};

pub(super) struct BlockPool {
    spare: Vec<Vec<u8>>,
    /// Without it, blocks need neither alignment nor huge pages.
    direct_io: bool,
    /// Whether a block was taken since the last sweep.
    is_used: bool,
}

impl BlockPool {
    pub(super) fn new(direct_io: bool) -> Self {
        Self {
            spare: Vec::new(),
            direct_io,
            is_used: false,
        }
    }

    /// Memory for the block at this position of a file, after a commit of `recent_bytes` so far.
    pub(super) fn take(&mut self, position: u64, recent_bytes: usize) -> Vec<u8> {
        if recent_bytes < DIRECT_BYTES_MIN {
            return Vec::with_capacity(2 * recent_bytes);
        }

        self.is_used = true;
        let spare = self.spare.pop();
        if !self.direct_io {
            let mut memory = spare.unwrap_or_else(|| Vec::with_capacity(BLOCK_BYTES_MAX));
            memory.clear();
            return memory;
        }
        let mut memory = spare.unwrap_or_else(with_huge_page);

        // What precedes the huge page takes no RAM while nothing writes to it. The memory is
        // therefore cut to this length, and not cleared and filled again.
        let skipped = huge_page::offset_in(memory.as_ptr());
        let start = skipped + padding(memory.as_ptr().wrapping_add(skipped), position);
        memory.resize(start, 0);
        memory
    }

    pub(super) fn give_back(&mut self, memory: Vec<u8>) {
        let capacity = if self.direct_io {
            ALIGNED_BYTES
        } else {
            BLOCK_BYTES_MAX
        };

        if memory.capacity() == capacity {
            self.spare.push(memory);
        }
    }

    /// Frees one block if none was taken since the last call. Returns whether none was.
    ///
    /// The allocator wipes what is freed. For all blocks at once that takes a processor long enough
    /// to delay messages.
    pub(super) fn sweep(&mut self) -> bool {
        let is_idle = !std::mem::take(&mut self.is_used);
        if is_idle {
            self.spare.pop();
        }
        is_idle
    }
}

fn with_huge_page() -> Vec<u8> {
    let mut memory = vec![0; ALIGNED_BYTES];
    huge_page::request(&mut memory);
    memory
}

/// A block ends with the piece that has filled it. If it grows all the same, it loses its
/// alignment, and is written through the page cache.
const BLOCK_BYTES_MAX: usize = BLOCK_BYTES + 2 * PIECE_BYTES_MAX;

/// Such a block fits behind the boundary of a huge page, wherever the memory begins.
const ALIGNED_BYTES: usize = HUGE_PAGE_BYTES + PADDING_BYTES_MAX + BLOCK_BYTES_MAX;

#[cfg(test)]
mod tests {
    use super::*;

    const POSITION: u64 = 1_000;

    /// Takes a block twice, and returns the memory of the second, which must be that of the first.
    fn reused_memory(direct_io: bool) -> Vec<u8> {
        let mut pool = BlockPool::new(direct_io);
        let mut first = pool.take(POSITION, BLOCK_BYTES);
        let address = first.as_ptr();
        first.resize(first.len() + BLOCK_BYTES_MAX, 1);
        pool.give_back(first);
        assert_eq!(pool.spare.len(), 1);

        let second = pool.take(POSITION, BLOCK_BYTES);
        assert_eq!(second.as_ptr(), address);
        second
    }

    #[test]
    fn a_block_for_direct_io_begins_in_a_huge_page_as_in_its_page_of_the_file() {
        let start = reused_memory(true).as_ptr_range().end;
        assert_eq!(start.addr() % HUGE_PAGE_BYTES, POSITION as usize);
    }

    #[test]
    fn the_memory_before_a_block_is_not_written_again() {
        let mut pool = BlockPool::new(true);
        let mut first = pool.take(POSITION, BLOCK_BYTES);
        first.fill(7);
        pool.give_back(first);

        let second = pool.take(POSITION, BLOCK_BYTES);
        assert!(!second.is_empty() && second.iter().all(|&byte| byte == 7));
    }

    #[test]
    fn unused_blocks_are_freed_one_at_a_time() {
        let mut pool = BlockPool::new(false);
        let blocks = [(); 3].map(|()| pool.take(POSITION, BLOCK_BYTES));
        for block in blocks {
            pool.give_back(block);
        }

        for left in [3, 2, 1, 0] {
            pool.sweep();
            assert_eq!(pool.spare.len(), left);
        }
    }

    #[test]
    fn without_direct_io_a_block_has_no_memory_for_a_huge_page() {
        let memory = reused_memory(false);
        assert_eq!((memory.len(), memory.capacity()), (0, BLOCK_BYTES_MAX));
    }
}
