//! Files that only their owner should read: keys, passwords, and reports of weaknesses.

use std::fs::{OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// Writes a file that a user has named, with mode 600, also if it exists with another. Links are
/// followed, and a pipe or device keeps its mode.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?;
    if file.metadata()?.is_file() {
        // Some network file systems have no modes.
        drop(file.set_permissions(Permissions::from_mode(0o600)));
        warn_if_public(path);
    }
    file.write_all(bytes)
}

/// Warns once if the mode of a file lets every user read it. Nothing is refused, since that would
/// stop devices at the next restart. A group may read: services often get their keys that way.
pub fn warn_if_public(path: &Path) {
    let is_public = path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.mode() & 0o004 != 0);

    if is_public {
        crate::terminal::warn_once(format!(
            "others may read the confidential file {}: chmod 600 it",
            path.display()
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_and_existing_files_are_for_their_owner() {
        let dir = tempfile::tempdir().unwrap();
        crate::file::write_atomic(&dir.path().join("old"), b"a longer text", 0o644).unwrap();
        for name in ["new", "old"] {
            let path = dir.path().join(name);
            write(&path, b"report").unwrap();
            assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600, "{name}");
            assert_eq!(std::fs::read(path).unwrap(), b"report");
        }
    }
}
