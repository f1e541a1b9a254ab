//! Measures a file system, and decides whether bulk data still fits.

use std::io;
use std::path::Path;

use rustix::fs::{StatVfsMountFlags, statvfs};

/// What a process without privileges can use of a file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    pub free_bytes: u64,
    /// Used and free bytes. As in the percentage of `df`, blocks that only root gets do not count.
    pub total_bytes: u64,
    pub free_inodes: u64,
    /// 0 if the file system does not limit the number of files.
    pub total_inodes: u64,
}

impl Space {
    /// Measures the file system of `path`. On a network share that can block.
    ///
    /// # Errors
    ///
    /// The file system's, also if it is read-only or reports no size.
    pub fn of(path: &Path) -> io::Result<Self> {
        let found = statvfs(path)?;
        if found.f_flag.contains(StatVfsMountFlags::RDONLY) {
            return Err(io::ErrorKind::ReadOnlyFilesystem.into());
        }
        if found.f_blocks == 0 {
            return Err(io::Error::other("the file system reports no size"));
        }

        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        let used_blocks = found.f_blocks.saturating_sub(found.f_bfree);
        Ok(Self {
            free_bytes: bytes(found.f_bavail),
            total_bytes: bytes(used_blocks.saturating_add(found.f_bavail)),
            free_inodes: found.f_favail,
            total_inodes: found.f_files,
        })
    }

    /// What bulk data leaves free. It is more than a node or a collector needs for its ordinary
    /// work, because they may share the disk.
    #[must_use]
    pub fn headroom_bytes(&self) -> u64 {
        (self.total_bytes / HEADROOM_DIVISOR).min(HEADROOM_BYTES_MAX)
    }

    #[must_use]
    pub fn headroom_inodes(&self) -> u64 {
        (self.total_inodes / HEADROOM_DIVISOR).min(HEADROOM_INODES_MAX)
    }

    /// Whether the headroom is still free after so many more bytes and files.
    #[must_use]
    pub fn fits(&self, bytes: u64, new_files: u64) -> bool {
        let has_bytes = self.free_bytes.saturating_sub(self.headroom_bytes()) >= bytes;
        let has_inodes = self.free_inodes.saturating_sub(self.headroom_inodes()) >= new_files;
        has_bytes && (has_inodes || self.total_inodes == 0)
    }
}

const HEADROOM_DIVISOR: u64 = 12;
const HEADROOM_BYTES_MAX: u64 = 256 << 20;
const HEADROOM_INODES_MAX: u64 = 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn bulk_data_leaves_a_twelfth_or_256_mib() {
        for (total_mib, free_mib) in [(120, 11), (1_000_000, 257)] {
            let space = Space {
                free_bytes: free_mib * MIB,
                total_bytes: total_mib * MIB,
                ..Space::default()
            };
            assert!(space.fits(MIB, 2));
            assert!(!space.fits(MIB + 1, 0));
        }
    }

    #[test]
    fn without_inodes_files_grow_and_none_is_created() {
        let space = Space {
            free_bytes: MIB,
            total_bytes: MIB,
            free_inodes: 10,
            total_inodes: 120,
        };
        assert!(space.fits(1, 0));
        assert!(!space.fits(1, 1));
    }
}
