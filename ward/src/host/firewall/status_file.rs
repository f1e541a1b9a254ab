//! Writes the files by which `--follow` reports to the gateway.
//!
//! Those that change every few seconds would wear out a memory card. They are in `/run`, and a
//! symbolic link in `state_dir` leads gateways of every version to them.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

pub(super) struct StatusFile {
    path: PathBuf,
    /// Where the link is to lead; `None` for a regular file.
    target: Option<PathBuf>,
}

impl StatusFile {
    pub(super) fn on_disk(path: PathBuf) -> Self {
        Self { path, target: None }
    }

    /// It is on disk all the same while `/run` is not writable, as under a released unit.
    pub(super) fn in_memory(path: PathBuf) -> Self {
        Self::linked_into(Path::new(RUNTIME_DIR), path)
    }

    fn linked_into(folder: &Path, path: PathBuf) -> Self {
        // The gateway's user can replace the link, so it counts only for a file of the folder.
        let is_own = |target: &PathBuf| target.parent() == Some(folder) && target.is_file();
        let former = fs::read_link(&path).ok().filter(is_own);

        // Nobody may list the folder, so only who can read `state_dir` finds the file.
        let random = || fs::read_to_string("/proc/sys/kernel/random/uuid").ok();
        let target = former.or_else(|| Some(folder.join(random()?.trim())));
        Self { path, target }
    }

    pub(super) fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let Some(target) = &self.target else {
            return write_if_changed(&self.path, bytes, READABLE);
        };
        write_unsynced(target, bytes)
            .and_then(|()| self.link_to(target))
            .or_else(|_| write_if_changed(&self.path, bytes, READABLE))
    }

    /// None of these calls follows a link.
    fn link_to(&self, target: &Path) -> io::Result<()> {
        if fs::read_link(&self.path).is_ok_and(|linked| linked == target) {
            return Ok(());
        }

        let temporary = self.path.with_extension("link");
        drop(fs::remove_file(&temporary));
        symlink(target, &temporary)?;
        fs::rename(temporary, &self.path)
    }
}

/// Replaces a file that has other bytes, durably.
pub(super) fn write_if_changed(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    if has_bytes(path, bytes) {
        return Ok(());
    }
    sys::file::write_atomic_as_caller(path, bytes, mode)
}

fn has_bytes(path: &Path, bytes: &[u8]) -> bool {
    let metadata = path.symlink_metadata();
    let is_as_long = metadata.is_ok_and(|it| it.is_file() && it.len() == bytes.len() as u64);
    is_as_long && fs::read(path).is_ok_and(|stored| stored == bytes)
}

fn write_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if has_bytes(path, bytes) {
        return Ok(());
    }

    let folder = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    fs::create_dir_all(folder)?;
    if folder.symlink_metadata()?.uid() != rustix::process::geteuid().as_raw() {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    fs::set_permissions(folder, Permissions::from_mode(0o711))?;

    let temporary = path.with_extension("new");
    fs::write(&temporary, bytes)?;
    fs::set_permissions(&temporary, Permissions::from_mode(READABLE))?;
    fs::rename(temporary, path)
}

/// The gateway's user must be able to read what root writes.
pub(super) const READABLE: u32 = 0o644;
/// As in ward-gateway-rules-follow.service.
const RUNTIME_DIR: &str = "/run/ward-gateway-rules";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_own_link_is_followed_and_the_disk_is_the_fallback() {
        let dir = tempfile::tempdir().unwrap();
        let [run, path, other] = ["run", "status", "other"].map(|name| dir.path().join(name));
        fs::write(&other, "other").unwrap();
        symlink(run.join("../other"), &path).unwrap();
        symlink(&other, path.with_extension("link")).unwrap();
        fs::create_dir(&run).unwrap();

        for (folder, text) in [(&run, "first"), (&run, "restarted"), (&other, "no folder")] {
            let file = StatusFile::linked_into(folder, path.clone());
            file.write(text.as_bytes()).unwrap();

            assert_eq!(fs::read_to_string(&path).unwrap(), text);
            assert_eq!(path.is_symlink(), *folder == run);
            assert_eq!(fs::read_dir(&run).unwrap().count(), 1);
            assert_eq!(fs::read_to_string(&other).unwrap(), "other");
        }
    }
}
