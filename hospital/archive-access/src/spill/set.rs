//! A set of any size. What exceeds its memory goes into a hash table in a temporary file.

use std::collections::HashSet;
use std::fs::File;
use std::hash::{BuildHasher, Hash, RandomState};
use std::io::{self, BufWriter, Write};
use std::marker::PhantomData;
use std::os::unix::fs::FileExt;

use common::error::Error;

use super::{temporary_file, unusable};

/// Stores a keyed hash of 127 bits for each value. Among 2³² values, two share one with a
/// probability of 2⁻⁶⁴.
pub(crate) struct LargeSet<T> {
    hasher: RandomState,
    in_memory: HashSet<u128>,
    in_memory_max: usize,
    table: Option<Table>,
    values: PhantomData<T>,
}

impl<T: Hash> LargeSet<T> {
    pub(crate) fn insert(&mut self, value: &T) -> Result<(), Error> {
        let hash = self.hash_of(value);
        if self.in_memory.len() < self.in_memory_max {
            self.in_memory.insert(hash);
            return Ok(());
        }

        let table = match &mut self.table {
            Some(table) => table,
            absent => absent.insert(Table::new().map_err(unusable)?),
        };
        table.insert(hash).map_err(unusable)
    }

    pub(crate) fn contains(&self, value: &T) -> Result<bool, Error> {
        let hash = self.hash_of(value);
        if self.in_memory.contains(&hash) {
            return Ok(true);
        }
        let Some(table) = &self.table else {
            return Ok(false);
        };

        let bucket = table.read(table.bucket_of(hash)).map_err(unusable)?;
        Ok(bucket.contains(&hash.to_be_bytes()))
    }

    /// Never zero, which marks a free slot.
    fn hash_of(&self, value: &T) -> u128 {
        let [high, low] = [0_u8, 1].map(|half| self.hasher.hash_one((half, value)));
        (u128::from(high) << 64) | u128::from(low) | 1
    }
}

impl<T> Default for LargeSet<T> {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            in_memory: HashSet::new(),
            in_memory_max: IN_MEMORY_MAX,
            table: None,
            values: PhantomData,
        }
    }
}

/// The first `bits` bits of a hash are the number of its bucket.
struct Table {
    file: File,
    bits: u32,
}

type Slot = [u8; 16];
type Bucket = [Slot; BUCKET_SLOTS];

impl Table {
    fn new() -> io::Result<Self> {
        let file = temporary_file()?;
        file.set_len(2 * BUCKET_BYTES)?;
        Ok(Self { file, bits: 1 })
    }

    fn insert(&mut self, hash: u128) -> io::Result<()> {
        let slot = hash.to_be_bytes();
        loop {
            let number = self.bucket_of(hash);
            let bucket = self.read(number)?;
            if bucket.contains(&slot) {
                return Ok(());
            }
            if let Some(free) = bucket.iter().position(|it| *it == FREE) {
                let offset = number * BUCKET_BYTES + (free * size_of::<Slot>()) as u64;
                return self.file.write_all_at(&slot, offset);
            }
            *self = self.doubled()?;
        }
    }

    /// Each bucket becomes two neighbours, so both files are passed in order.
    fn doubled(&self) -> io::Result<Self> {
        let larger = Self {
            file: temporary_file()?,
            bits: self.bits + 1,
        };

        let mut out = BufWriter::new(&larger.file);
        for number in 0..1_u64 << self.bits {
            let bucket = self.read(number)?;
            for half in [2 * number, 2 * number + 1] {
                let belongs = |slot: Slot| larger.bucket_of(u128::from_be_bytes(slot)) == half;
                let slots = bucket.map(|slot| if belongs(slot) { slot } else { FREE });
                out.write_all(slots.as_flattened())?;
            }
        }
        out.into_inner()?;
        Ok(larger)
    }

    fn bucket_of(&self, hash: u128) -> u64 {
        (hash >> (u128::BITS - self.bits)) as u64
    }

    fn read(&self, number: u64) -> io::Result<Bucket> {
        let mut bucket = [FREE; BUCKET_SLOTS];
        self.file
            .read_exact_at(bucket.as_flattened_mut(), number * BUCKET_BYTES)?;
        Ok(bucket)
    }
}

const FREE: Slot = [0; 16];
const BUCKET_SLOTS: usize = 64;
const BUCKET_BYTES: u64 = size_of::<Bucket>() as u64;

/// They fill a table of 17 MiB.
const IN_MEMORY_MAX: usize = 900_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_beyond_the_memory_are_found_after_the_file_has_grown() {
        let mut set = LargeSet {
            in_memory_max: 100,
            ..LargeSet::default()
        };
        for number in (0..6_000_u32).step_by(2).chain([5_000; 200]) {
            set.insert(&number).unwrap();
        }

        assert_eq!(set.in_memory.len(), 100);
        for number in 0..6_000_u32 {
            assert_eq!(set.contains(&number).unwrap(), number.is_multiple_of(2));
        }
    }
}
