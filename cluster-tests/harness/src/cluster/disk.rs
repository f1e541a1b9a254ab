//! A disk for one process: a file with an ext4 file system. A power cut retains what was written to
//! the file and loses what was not synced.
//!
//! ```text
//! node ─write─▶ page cache of the mounted ext4 ─fsync, or later─▶ the file (the disk)
//! ```
//! At a cut the file is copied as it is; the copy is mounted, and ext4 replays its journal.
//!
//! The file of a disk that can fail is in a small file system in memory. While that is full, blocks
//! that were never written before cannot be stored: a sync of such blocks fails, and ext4 marks
//! them clean.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{major, minor};
use rustix::param::page_size;

use crate::process::files;

/// A mounted disk; unmounted when dropped.
pub(crate) struct Disk {
    image: PathBuf,
    at: PathBuf,
    /// Where the file is, when the disk can fail. Unmounted after the disk.
    backing: Option<BackingStore>,
    /// Set while a disk that can fail is mounted.
    request_limit: Option<RequestLimit>,
}

impl Disk {
    /// As [`new`](Self::new), and its syncs [can fail](Self::fail_syncs).
    ///
    /// # Panics
    /// As [`new`](Self::new).
    pub(crate) fn new_failing(folder: &Path, name: &str, at: &Path, bytes: u64) -> Option<Self> {
        // A power cut copies what was written.
        let medium = BackingStore::mount(folder.join(format!("{name}.medium")), 2 * bytes)?;
        let page_blocks = format!("-b{}", page_size());
        let mut disk = Self::format(&medium.0, name, at, bytes, &[&page_blocks])?;
        disk.backing = Some(medium);
        disk.request_limit = Some(RequestLimit::one_page(at).ok()?);
        Some(disk)
    }

    /// Lets every sync fail that is for blocks which were never written before.
    ///
    /// # Panics
    /// When the disk was not made for that.
    pub(crate) fn fail_syncs(&self) {
        fill(&self.backing().join(FILLER));
    }

    /// Lets syncs succeed again.
    ///
    /// # Panics
    /// As [`fail_syncs`](Self::fail_syncs).
    pub(crate) fn stop_failing(&self) {
        free(&self.backing().join(FILLER));
    }

    fn backing(&self) -> &Path {
        &self.backing.as_ref().expect("a disk that can fail").0
    }

    /// Creates one of this size below `folder` and mounts it at `at`. `None` where that is not
    /// possible: it takes root.
    ///
    /// # Panics
    /// When the folder cannot be written.
    pub(crate) fn new(folder: &Path, name: &str, at: &Path, bytes: u64) -> Option<Self> {
        Self::format(folder, name, at, bytes, &[])
    }

    fn format(folder: &Path, name: &str, at: &Path, bytes: u64, options: &[&str]) -> Option<Self> {
        let image = folder.join(format!("{name}.disk"));
        let file = File::create(&image).expect("a file");
        file.set_len(bytes).expect("a sparse file");
        fs::create_dir_all(at).expect("a folder");
        let mut make = Command::new("mkfs.ext4");
        // Without lazy initialisation: it would write in the background for ever.
        make.args(["-q", "-E", "lazy_itable_init=0,lazy_journal_init=0"]);
        // Zeros in the journal, not holes: a failing disk cannot store what is written to a hole.
        // The journal would abort, and the file system become read-only.
        make.env("UNIX_IO_NOZEROOUT", "1");
        // Only a mounted disk becomes one: dropping it unmounts it.
        (succeeds(make.args(options).arg(&image)) && mount(&image, at)).then(|| Self {
            image,
            at: at.to_owned(),
            backing: None,
            request_limit: None,
        })
    }

    /// Simulates a power cut and the next boot. No file on it may be open.
    ///
    /// # Panics
    /// When it cannot be mounted any more.
    pub(crate) fn cut_power(&mut self) {
        let mut copy = self.image.clone();
        copy.set_extension("cut");
        let mut copying = Command::new("cp");
        copying.arg("--sparse=always").args([&self.image, &copy]);
        assert!(
            succeeds(&mut copying),
            "cannot copy {}",
            self.image.display()
        );
        // What this writes out goes to the disk that is thrown away.
        self.unmount();
        fs::rename(&copy, &self.image).expect("the same folder");
        let mounted = mount(&self.image, &self.at);
        assert!(mounted, "cannot mount {}", self.image.display());
        if self.backing.is_some() {
            self.request_limit = Some(RequestLimit::one_page(&self.at).expect("as before"));
        }
    }

    /// The file that is the disk.
    pub(crate) fn image(&self) -> &Path {
        &self.image
    }

    /// Every byte of the disk, after all that waited for it was written.
    ///
    /// # Panics
    /// When it cannot be read.
    pub(crate) fn read_image(&self) -> Vec<u8> {
        let mounted = File::open(&self.at).expect("it is mounted");
        rustix::fs::syncfs(mounted).expect("a disk that works");
        fs::read(&self.image).expect("its file")
    }

    /// Fills it to the last byte.
    ///
    /// # Panics
    /// When that fails otherwise.
    pub(crate) fn fill(&self) {
        fill(&self.filler());
    }

    /// Frees the space again.
    ///
    /// # Panics
    /// When it stays full.
    pub(crate) fn empty(&self) {
        free(&self.filler());
    }

    /// Blocks all writes and syncs until the returned guard is dropped, as on a disk that hangs.
    /// Reads work.
    ///
    /// # Panics
    /// When that cannot be done.
    pub(crate) fn freeze(&self) -> FrozenDisk {
        let frozen = succeeds(Command::new("fsfreeze").arg("--freeze").arg(&self.at));
        assert!(frozen, "cannot freeze {}", self.at.display());
        FrozenDisk(self.at.clone())
    }

    fn filler(&self) -> PathBuf {
        self.at.join(FILLER)
    }

    fn unmount(&mut self) {
        self.request_limit = None;
        let mut unmount = Command::new("umount");
        // Lazily while a test fails: a process may still be there.
        if std::thread::panicking() {
            unmount.arg("--lazy");
        }
        let done = succeeds(unmount.arg(&self.at)) || std::thread::panicking();
        assert!(done, "cannot unmount {}", self.at.display());
    }
}

/// A disk that blocks writes. Dropping it ends that, also while a test fails: a process that waits
/// for the disk cannot even be killed.
pub(crate) struct FrozenDisk(PathBuf);

impl Drop for FrozenDisk {
    fn drop(&mut self) {
        let thawed = succeeds(Command::new("fsfreeze").arg("--unfreeze").arg(&self.0));
        assert!(thawed || std::thread::panicking(), "the disk stays frozen");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.unmount();
    }
}

fn mount(image: &Path, at: &Path) -> bool {
    // Nothing is written out by time: only what is synced survives.
    let options = "loop,commit=600,noatime";
    succeeds(
        Command::new("mount")
            .args(["-o", options])
            .args([image, at]),
    )
}

/// Limits the requests of a loop device. That of Linux 6.18 reports success for a write of which
/// its file has taken only the first pages; a single page is taken or refused as a whole.
struct RequestLimit {
    setting: PathBuf,
    former: String,
}

impl RequestLimit {
    fn one_page(mounted: &Path) -> io::Result<Self> {
        let device = fs::metadata(mounted)?.dev();
        let queue = format!("/sys/dev/block/{}:{}/queue", major(device), minor(device));
        let setting = Path::new(&queue).join("max_sectors_kb");
        let former = fs::read_to_string(&setting)?;
        fs::write(&setting, (page_size() / 1024).to_string())?;
        Ok(Self { setting, former })
    }
}

impl Drop for RequestLimit {
    /// The device would keep the limit for its next user.
    fn drop(&mut self) {
        let restored = fs::write(&self.setting, &self.former).is_ok();
        assert!(restored || std::thread::panicking(), "the limit stays");
    }
}

/// A file system in memory that holds a disk.
struct BackingStore(PathBuf);

impl BackingStore {
    fn mount(at: PathBuf, bytes: u64) -> Option<Self> {
        fs::create_dir_all(&at).expect("a folder");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={bytes}"), "ward-test"]);
        succeeds(mount.arg(&at)).then_some(Self(at))
    }
}

impl Drop for BackingStore {
    fn drop(&mut self) {
        // Lazily: a disk that was unmounted lazily may still be there.
        succeeds(Command::new("umount").arg("--lazy").arg(&self.0));
    }
}

/// Writes a file until nothing more fits.
fn fill(path: &Path) {
    let mut file = File::create(path).expect("space for a name");
    for chunk in [vec![0; 64 * 1024], vec![0; 512]] {
        let full = loop {
            if let Err(error) = file.write_all(&chunk) {
                break error;
            }
        };
        assert_eq!(full.kind(), ErrorKind::StorageFull);
    }
}

/// Undoes [`fill`]. A process that another thread started meanwhile may still hold the file, and
/// removing its name alone would then free nothing.
fn free(path: &Path) {
    if let Ok(filler) = File::options().write(true).open(path) {
        filler.set_len(0).expect("a full disk lets a file shrink");
    }
    files::remove(path);
}

const FILLER: &str = "filler";

fn succeeds(command: &mut Command) -> bool {
    let output: io::Result<_> = command.output();
    output.is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use envelope::id::{ClusterId, KeyId, KeyVersion};
    use envelope::record::{self, KeyType, RecordHeader, RecordPurpose};
    use envelope::secret::SecretKey;
    use kms_server_seal::EraseKeys;

    use super::*;

    fn failing_disk(folder: &Path) -> Option<Disk> {
        let disk = Disk::new_failing(folder, "disk", &folder.join("mounted"), 32 << 20);
        if disk.is_none() {
            testkit::skip("failing disks (only root can mount one; needs e2fsprogs)");
        }
        disk
    }

    #[test]
    #[ignore = "ci: needs root"]
    fn a_power_cut_keeps_what_was_synced_and_loses_what_was_not() {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path().join("mounted");
        let Some(mut disk) = Disk::new(folder.path(), "disk", &at, 64 << 20) else {
            testkit::skip("power cuts (only root can mount a disk; needs e2fsprogs)");
            return;
        };
        let write = |name: &str| {
            let mut file = File::create(at.join(name)).unwrap();
            file.write_all(&[7; 10_000]).unwrap();
            file
        };
        sys::durable::sync(&write("synced")).unwrap();
        sys::file::sync_dir(&at).unwrap();
        drop(write("lost"));
        disk.cut_power();
        assert_eq!(fs::read(at.join("synced")).unwrap(), [7; 10_000]);
        let lost = fs::read(at.join("lost")).unwrap_or_default();
        assert!(!lost.contains(&7), "nothing that was not synced is there");
        disk.fill();
        let full = fs::write(at.join("more"), [7; 10_000]).unwrap_err();
        assert_eq!(full.kind(), ErrorKind::StorageFull);
        disk.empty();
        fs::write(at.join("more"), [7; 10_000]).unwrap();
    }

    // What the kernel does after a failed sync, and why Ward writes again what it reads.
    #[test]
    #[ignore = "ci: needs root"]
    fn what_a_failed_sync_was_for_can_be_read_until_the_power_goes() {
        let folder = tempfile::tempdir().unwrap();
        let Some(mut disk) = failing_disk(folder.path()) else {
            return;
        };
        let at = disk.at.clone();
        for (name, again) in [("lost", false), ("kept", true)] {
            let path = at.join(name);
            fs::write(&path, []).unwrap();
            let file = File::options().read(true).write(true).open(&path).unwrap();
            sys::durable::sync(&file).unwrap();
            sys::file::sync_dir(&at).unwrap();
            (&file).write_all(&[7; 100_000]).unwrap();
            disk.fail_syncs();
            sys::durable::sync(&file).unwrap_err();
            let _inherited = File::open(disk.backing().join(FILLER)).unwrap();
            disk.stop_failing();
            if again {
                sys::durable::write_again(&file, 0..100_000).unwrap();
            }
            sys::durable::sync(&file).unwrap();
            assert_eq!(fs::read(&path).unwrap(), [7; 100_000]);
        }
        disk.cut_power();
        assert_eq!(fs::read(at.join("kept")).unwrap(), [7; 100_000]);
        assert!(!fs::read(at.join("lost")).unwrap().contains(&7));
    }

    // Mutation: the pages are not evicted. The range spans two windows, and is aligned to no page.
    #[test]
    #[ignore = "ci: needs root"]
    fn the_middle_of_a_file_is_written_again_after_its_end_was_cut_off() {
        let folder = tempfile::tempdir().unwrap();
        let Some(mut disk) = failing_disk(folder.path()) else {
            return;
        };
        let path = disk.at.join("log");
        let bytes: Vec<u8> = (0..9_000_000).map(|at| (at % 251) as u8).collect();
        let synced = 4_200;
        let whole = 8_900_001;
        let mut file = File::create_new(&path).unwrap();
        file.write_all(&bytes[..synced]).unwrap();
        sys::durable::sync(&file).unwrap();
        sys::file::sync_dir(&disk.at).unwrap();
        disk.fail_syncs();
        file.write_all(&bytes[synced..]).unwrap();
        sys::durable::sync(&file).unwrap_err();
        disk.stop_failing();
        file.set_len(whole as u64).unwrap();
        sys::durable::write_again(&file, synced as u64..whole as u64).unwrap();
        sys::durable::sync(&file).unwrap();
        drop(file);
        disk.cut_power();
        assert!(fs::read(&path).unwrap() == bytes[..whole], "bytes are lost");
    }

    // Mutation: the page is not evicted, or not synced before that.
    #[test]
    #[ignore = "ci: needs root"]
    fn an_erase_key_that_is_stored_at_the_second_attempt_survives_a_power_cut() {
        let folder = tempfile::tempdir().unwrap();
        let Some(mut disk) = failing_disk(folder.path()) else {
            return;
        };
        let keys = EraseKeys::new(&disk.at);
        keys.store(1, &erase_key(1)).unwrap();
        disk.fail_syncs();
        let key = erase_key(2);
        keys.store(2, &key).unwrap_err();
        disk.stop_failing();
        keys.store(2, &key).unwrap();
        disk.cut_power();
        assert_eq!(keys.load(2).unwrap(), Some(key));
    }

    fn erase_key(term: u32) -> Vec<u8> {
        let header = RecordHeader {
            purpose: RecordPurpose::EraseKey,
            key_type: KeyType::NotAKey,
            cluster_id: ClusterId::random(),
            key_id: KeyId::random(),
            key_version: KeyVersion(0),
            term,
            erase_epoch: 0,
            revision: 1,
            created_ms: 0,
            tree: "erase-keys".to_owned(),
            record_id: term.to_string(),
            attributes: Vec::new(),
        };
        record::seal(&SecretKey::generate(), &header, &[7; 32]).unwrap()
    }
}
