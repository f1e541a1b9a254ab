//! The file that this process was started from, and whether an upgrade has replaced it.

use std::fs::Metadata;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// This program, by the name that it was started by: that may be a link to the newest version, and
/// the system only knows where it led to.
///
/// The first call decides, because the system's answer follows a file that is renamed later.
#[must_use]
pub fn path() -> Option<&'static Path> {
    static PATH: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
        let named = std::env::args_os().next().map(PathBuf::from);
        // A name without a folder was found in $PATH.
        let named = named.filter(|name| name.components().count() > 1);
        named.or_else(|| std::env::current_exe().ok())
    });

    PATH.as_deref()
}

/// Whether [`path`] no longer leads to the file that runs; `None` if either cannot be examined.
#[must_use]
pub fn is_replaced() -> Option<bool> {
    let running = std::fs::metadata("/proc/self/exe").ok()?;
    is_another_file(path()?, &running)
}

/// The inode is enough: Linux neither reuses that of a running program, nor lets anybody write it.
fn is_another_file(path: &Path, running: &Metadata) -> Option<bool> {
    match path.metadata() {
        Ok(found) => Some(found.dev() != running.dev() || found.ino() != running.ino()),
        Err(error) if error.kind() == ErrorKind::NotFound => Some(true),
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_that_was_moved_or_replaced_is_noticed_through_a_link() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("ward");
        let link = dir.path().join("link");
        fs::write(&file, "program").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();

        let running = file.metadata().unwrap();
        assert_eq!(is_another_file(&link, &running), Some(false));

        fs::rename(&file, dir.path().join("former")).unwrap();
        assert_eq!(is_another_file(&link, &running), Some(true));

        fs::write(&file, "program").unwrap();
        assert_eq!(is_another_file(&link, &running), Some(true));
        assert_eq!(is_another_file(&file.join("below"), &running), None);
    }
}
