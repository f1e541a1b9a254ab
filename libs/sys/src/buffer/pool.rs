//! The pools of [`Buffer`](super::Buffer): small memory stays with its thread, and large memory is
//! shared, because it passes from one thread to another.
//!
//! The process calls the two wiping functions once in each *period*. No payload then stays in a
//! pool for longer than two periods. What is freed is wiped by [the allocator](crate::alloc).

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Initialised bytes. Large memory returns to its pool when it is dropped.
#[derive(Debug, Default)]
pub(super) struct Memory {
    bytes: Box<[u8]>,
    /// The period in which it was last all zeros.
    wiped_in: u32,
}

/// Large memory, by size. Each size is a power of two.
struct SharedPool {
    by_size: [Vec<(Box<[u8]>, u32)>; SIZES],
    bytes: usize,
    period: u32,
}

static SHARED: Mutex<SharedPool> = Mutex::new(SharedPool::new());

thread_local! {
    static SMALL: RefCell<Vec<Box<[u8]>>> = const { RefCell::new(Vec::new()) };
}

/// Frees the small memory of this thread.
pub fn wipe_thread_pool() {
    SMALL.take();
}

/// Begins the next period, and frees the large memory that the last one has not used.
pub fn wipe_shared_pool() {
    let unused = shared().end_period();
    drop(unused);
}

impl Memory {
    pub(super) fn at_least(bytes: usize) -> Self {
        let size = bytes.next_power_of_two();
        if let Some(class) = class_of(size) {
            let mut pool = shared();
            let (bytes, wiped_in) = pool.take(class).unzip();
            let wiped_in = wiped_in.unwrap_or(pool.period);
            drop(pool);

            let bytes = bytes.unwrap_or_else(|| zeros(size));
            return Self { bytes, wiped_in };
        }

        let fits = |small: &mut Box<[u8]>| small.len() >= size;
        let reused = SMALL.with_borrow_mut(|pool| pool.pop_if(fits));
        Self::unpooled(reused.unwrap_or_else(|| zeros(size)))
    }

    /// Pooled memory only if little of it stays unused.
    pub(super) fn copy_of(bytes: &[u8]) -> Self {
        let size = bytes.len().next_power_of_two();
        if class_of(size).is_none() || bytes.len() < size - size / 8 {
            return Self::unpooled(bytes.into());
        }

        let mut memory = Self::at_least(size);
        memory[..bytes.len()].copy_from_slice(bytes);
        memory
    }

    /// As a drop, but small memory stays with this thread.
    pub(super) fn release(mut self) {
        if (1..LARGE_BYTES_MIN).contains(&self.len()) {
            SMALL.with_borrow_mut(|pool| {
                if pool.len() < SMALL_COUNT_MAX {
                    pool.push(std::mem::take(&mut self.bytes));
                }
            });
        }
    }

    fn unpooled(bytes: Box<[u8]>) -> Self {
        Self { bytes, wiped_in: 0 }
    }

    fn give_back(&mut self, class: usize) {
        // Memory that is always in use would otherwise keep an old payload behind shorter ones.
        let period = shared().period;
        if self.wiped_in != period {
            self.bytes.fill(0);
        }

        let mut pool = shared();
        if pool.bytes + self.len() <= SHARED_BYTES_MAX {
            pool.put(class, std::mem::take(&mut self.bytes), period);
        }
    }
}

impl Drop for Memory {
    #[inline]
    fn drop(&mut self) {
        if let Some(class) = class_of(self.len()) {
            self.give_back(class);
        }
    }
}

impl Deref for Memory {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl DerefMut for Memory {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }
}

impl SharedPool {
    const fn new() -> Self {
        Self {
            by_size: [const { Vec::new() }; SIZES],
            bytes: 0,
            period: 0,
        }
    }

    /// The memory that was used last, which is most likely still in a cache.
    fn take(&mut self, class: usize) -> Option<(Box<[u8]>, u32)> {
        let taken = self.by_size[class].pop()?;
        self.bytes -= taken.0.len();
        Some(taken)
    }

    fn put(&mut self, class: usize, bytes: Box<[u8]>, wiped_in: u32) {
        self.bytes += bytes.len();
        self.by_size[class].push((bytes, wiped_in));
    }

    /// Returns the memory that is to be freed, which takes too long for a holder of the lock.
    fn end_period(&mut self) -> Vec<Box<[u8]>> {
        let ended = self.period;
        self.period = ended.wrapping_add(1);

        let lists = self.by_size.iter_mut();
        let unused = lists.flat_map(|list| list.extract_if(.., |(_, period)| *period != ended));
        let unused: Vec<_> = unused.map(|(bytes, _)| bytes).collect();
        self.bytes -= unused.iter().map(|bytes| bytes.len()).sum::<usize>();
        unused
    }
}

/// The position of this size in the shared pool, if that has it.
#[inline]
fn class_of(size: usize) -> Option<usize> {
    let is_pooled = (LARGE_BYTES_MIN..=LARGE_BYTES_MAX).contains(&size) && size.is_power_of_two();
    is_pooled.then(|| (size / LARGE_BYTES_MIN).ilog2() as usize)
}

fn zeros(size: usize) -> Box<[u8]> {
    vec![0; size].into()
}

fn shared() -> MutexGuard<'static, SharedPool> {
    SHARED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The plain text of one TLS record.
const LARGE_BYTES_MIN: usize = 16 * 1024;
const LARGE_BYTES_MAX: usize = 512 * 1024;
const SIZES: usize = (LARGE_BYTES_MAX / LARGE_BYTES_MIN).ilog2() as usize + 1;

/// As much as one device may have in the archive's queue.
const SHARED_BYTES_MAX: usize = 32 * 1024 * 1024;

const SMALL_COUNT_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_freed_after_a_whole_period_without_use() {
        let mut pool = SharedPool::new();
        pool.put(0, zeros(LARGE_BYTES_MIN), pool.period);
        assert!(pool.end_period().is_empty());

        pool.put(1, zeros(2 * LARGE_BYTES_MIN), pool.period);
        assert_eq!(pool.end_period(), [zeros(LARGE_BYTES_MIN)]);
        assert_eq!(pool.bytes, 2 * LARGE_BYTES_MIN);
    }

    // Mutation: memory that is used in every period is never wiped. No other test uses this size.
    #[test]
    fn memory_that_stays_in_use_is_wiped_once_in_each_period() {
        let mut memory = Memory::at_least(LARGE_BYTES_MAX);
        memory.fill(7);
        drop(memory);

        let memory = Memory::at_least(LARGE_BYTES_MAX);
        assert_eq!(memory.last(), Some(&7));
        wipe_shared_pool();
        drop(memory);

        assert_eq!(Memory::at_least(LARGE_BYTES_MAX).last(), Some(&0));
    }
}
