//! Files that only occupy blocks and inodes, until a write that must not fail needs them.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;

use super::space::Space;

/// A file of a fixed size, and a few empty ones for their inodes. They outlast the process, so that
/// it also starts on a full disk. Nothing of them is synced: what is missing is allocated again.
#[derive(Debug)]
pub struct Reserve {
    path: PathBuf,
    bytes: u64,
    /// Held while a write uses the space, so that nothing here takes it back meanwhile.
    in_use: Mutex<()>,
}

/// Runs `write`, which writes in `dir`. While that fails because the disk `is_full`, it is repeated
/// with more and more space of the [shared](Reserve::shared) reserve of that file system.
///
/// # Errors
///
/// That of the last attempt.
pub fn with_reserve<T, E>(
    dir: &Path,
    is_full: impl Fn(&E) -> bool,
    mut write: impl FnMut() -> Result<T, E>,
) -> Result<T, E> {
    let mut result = write();
    if !result.as_ref().is_err_and(&is_full) {
        return result;
    }

    if let Some(reserve) = shared_reserve_for(dir) {
        reserve.shrink_until(|| {
            result = write();
            !result.as_ref().is_err_and(&is_full)
        });
    }
    result
}

impl Reserve {
    /// A reserve at `path` that only its owner releases. Nothing is allocated yet.
    #[must_use]
    pub fn new(path: PathBuf, bytes: u64) -> Self {
        Self {
            path,
            bytes,
            in_use: Mutex::default(),
        }
    }

    /// A reserve that [`with_reserve`] uses in this whole process, until it is dropped.
    #[must_use]
    pub fn shared(path: PathBuf, bytes: u64) -> Arc<Self> {
        let reserve = Arc::new(Self::new(path, bytes));

        let mut all = locked(&SHARED);
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&reserve));
        reserve
    }

    #[must_use]
    pub fn is_allocated(&self) -> bool {
        self.file_bytes() >= self.bytes && self.empty_files().all(|path| path.exists())
    }

    /// Allocates what is missing. It never creates the folder.
    ///
    /// # Errors
    ///
    /// The file system's. A part may be allocated then.
    pub fn allocate(&self) -> io::Result<()> {
        let _in_use = locked(&self.in_use);
        self.grow_to(self.bytes)
    }

    /// Allocates what is missing, unless that would take the last space from those who need it now.
    pub fn replenish(&self) {
        let missing_bytes = self.missing_bytes();
        if missing_bytes == 0 && self.is_allocated() {
            return;
        }

        let has_space = self.space().is_some_and(|space| {
            space.free_bytes >= missing_bytes + space.headroom_bytes() / 2
                && space.free_inodes >= space.headroom_inodes() / 2
        });
        if has_space && let Err(error) = self.allocate() {
            tracing::debug!(%error, path = %self.path.display(), "no disk space is reserved");
        }
    }

    /// Frees all of it, and returns whether there was anything.
    pub fn release(&self) -> bool {
        let mut has_freed = fs::remove_file(&self.path).is_ok();
        for path in self.empty_files() {
            has_freed |= fs::remove_file(path).is_ok();
        }
        has_freed
    }

    /// Frees space until `attempt` returns true, or nothing is left. The steps begin small, because
    /// the program that has filled the disk may take whatever the attempt leaves.
    fn shrink_until(&self, mut attempt: impl FnMut() -> bool) {
        let _in_use = locked(&self.in_use);
        let former_bytes = self.file_bytes();

        let mut step_bytes = FIRST_STEP_BYTES;
        while self.shrink(step_bytes) && !attempt() {
            step_bytes = step_bytes.saturating_mul(2);
        }

        // A file that was replaced has freed as much as its successor took. After other writes
        // this fails, and the reserve stays smaller until it is replenished.
        drop(self.grow_to(former_bytes));
    }

    /// Frees an inode if there is none, and otherwise up to `bytes`. Returns whether it could.
    fn shrink(&self, bytes: u64) -> bool {
        let lacks_inodes = |space: Space| space.total_inodes > 0 && space.free_inodes == 0;
        if self.space().is_some_and(lacks_inodes)
            && self.empty_files().any(|path| fs::remove_file(path).is_ok())
        {
            return true;
        }

        let file_bytes = self.file_bytes();
        let truncate = |file: File| file.set_len(file_bytes.saturating_sub(bytes));
        file_bytes > 0 && open(&self.path).and_then(truncate).is_ok()
    }

    fn grow_to(&self, bytes: u64) -> io::Result<()> {
        let mut file = open(&self.path)?;
        let inodes = self
            .empty_files()
            .try_for_each(|path| open(&path).map(drop));

        match fallocate(&file, FallocateFlags::empty(), 0, bytes) {
            Err(Errno::OPNOTSUPP) => {
                let missing_bytes = bytes.saturating_sub(self.file_bytes());
                io::copy(&mut io::repeat(0).take(missing_bytes), &mut file)?;
            }
            allocated => allocated?,
        }
        inodes
    }

    fn file_bytes(&self) -> u64 {
        fs::metadata(&self.path).map_or(0, |found| found.len())
    }

    /// Not by the length alone: in a copied folder the file may be sparse.
    fn missing_bytes(&self) -> u64 {
        let occupied = fs::metadata(&self.path).map(|found| found.len().min(found.blocks() * 512));
        self.bytes.saturating_sub(occupied.unwrap_or(0))
    }

    fn space(&self) -> Option<Space> {
        Space::of(&self.path.with_file_name(".")).ok()
    }

    fn empty_files(&self) -> impl Iterator<Item = PathBuf> {
        (0..INODES).map(|number| {
            let mut name = self.path.clone().into_os_string();
            name.push(format!(".{number}"));
            PathBuf::from(name)
        })
    }
}

fn shared_reserve_for(dir: &Path) -> Option<Arc<Reserve>> {
    let device = fs::metadata(dir).ok()?.dev();
    let all: Vec<_> = locked(&SHARED).iter().filter_map(Weak::upgrade).collect();

    all.into_iter()
        .find(|reserve| fs::metadata(&reserve.path).is_ok_and(|found| found.dev() == device))
}

fn open(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.append(true).create(true).mode(0o600);
    options.custom_flags(libc::O_NOFOLLOW).open(path)
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

static SHARED: Mutex<Vec<Weak<Reserve>>> = Mutex::new(Vec::new());

/// One block of most file systems.
const FIRST_STEP_BYTES: u64 = 4_096;
/// Replacing a file needs an inode only for a moment, so these are for new files.
const INODES: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: u64 = 16 * FIRST_STEP_BYTES;

    #[test]
    fn a_write_gets_little_more_than_it_needs_and_the_rest_is_taken_back() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::new(dir.path().join("reserve"), BYTES);
        reserve.allocate().unwrap();

        for (needed_blocks, expected) in [(2, &[1, 3][..]), (17, &[1, 3, 7, 15, 16])] {
            let mut freed_blocks = Vec::new();
            reserve.shrink_until(|| {
                let freed = (BYTES - reserve.file_bytes()) / FIRST_STEP_BYTES;
                freed_blocks.push(freed);
                freed >= needed_blocks
            });

            assert_eq!(freed_blocks, expected);
            assert_eq!(reserve.file_bytes(), BYTES);
        }
    }

    #[test]
    fn only_a_full_disk_repeats_a_write() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::shared(dir.path().join("reserve"), BYTES);
        reserve.allocate().unwrap();

        for is_full in [false, true] {
            let mut results = [Err(()), Ok(())].into_iter();
            let result = with_reserve(dir.path(), |()| is_full, || results.next().unwrap());
            assert_eq!(result.is_ok(), is_full);
        }
    }

    #[test]
    fn a_missing_folder_is_not_created() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::new(dir.path().join("missing/reserve"), BYTES);

        reserve.allocate().unwrap_err();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
