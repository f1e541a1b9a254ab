//! What root creates in another user's folder belongs to that user, so that a service can use what
//! a command has written under `sudo` (ADR 0106).
//!
//! That user can replace any name in the folder by a link at any moment. So owners are changed
//! through descriptors, and only of something empty that is in that very folder.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, fstat, statat};
use rustix::process::geteuid;

/// Opens a file that `options` may create.
///
/// # Errors
///
/// Those of the file system. For root in another user's folder, also if `path` is a link.
pub fn open(options: &OpenOptions, path: &Path) -> io::Result<File> {
    let Some(folder) = UserFolder::above(path) else {
        return options.open(path);
    };

    let file = options.clone().custom_flags(libc::O_NOFOLLOW).open(path)?;
    let metadata = file.metadata()?;
    let is_new = metadata.is_file() && metadata.len() == 0 && metadata.nlink() == 1;
    if is_new {
        folder.adopt(&file, path)?;
    }
    Ok(file)
}

/// Creates one folder, with `mode` less the umask.
pub fn create_dir(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().mode(mode).create(path)?;
    let Some(folder) = UserFolder::above(path) else {
        return Ok(());
    };

    let created = open_dir(path)?;
    // Each folder lists itself and its parent.
    let is_empty = Dir::read_from(&created)?.nth(2).is_none();
    if is_empty {
        folder.adopt(&created, path)?;
    }
    Ok(())
}

/// For root: a link in `path` by which a user leads it to a folder that is not that user's.
#[must_use]
pub fn foreign_link(path: &Path) -> Option<PathBuf> {
    if !geteuid().is_root() {
        return None;
    }

    // A slash at the end would hide a link.
    let path: PathBuf = path.components().collect();
    let target = path.ancestors().find_map(|above| above.metadata().ok())?;
    let is_foreign = |above: &&Path| {
        let link = above.symlink_metadata();
        link.is_ok_and(|link| link.is_symlink() && ![0, target.uid()].contains(&link.uid()))
    };
    path.ancestors().find(is_foreign).map(Path::to_owned)
}

/// A folder of another user, which root has opened.
struct UserFolder {
    dir: File,
    uid: u32,
    gid: u32,
}

impl UserFolder {
    fn above(path: &Path) -> Option<Self> {
        if !geteuid().is_root() {
            return None;
        }

        let dir = open_dir(&Path::new(".").join(path.parent()?)).ok()?;
        let metadata = dir.metadata().ok()?;
        // The owner of a folder like /tmp has no claim to what others put there.
        let is_shared = metadata.mode() & 0o1002 != 0;

        (metadata.uid() != 0 && !is_shared).then_some(Self {
            dir,
            uid: metadata.uid(),
            gid: metadata.gid(),
        })
    }

    fn adopt(&self, file: &File, path: &Path) -> io::Result<()> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        let listed = statat(&self.dir, name, AtFlags::SYMLINK_NOFOLLOW)?;
        let opened = fstat(file)?;
        if (listed.st_dev, listed.st_ino) != (opened.st_dev, opened.st_ino) {
            return Err(io::Error::other("it was replaced while it was created"));
        }

        // A unit without CAP_CHOWN and some shares refuse this. The write must still succeed, and
        // `--check` reports what the service cannot use.
        if opened.st_uid == 0 {
            drop(fchown(file, Some(self.uid), Some(self.gid)));
        }
        Ok(())
    }
}

fn open_dir(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).custom_flags(libc::O_DIRECTORY);
    options.open(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, lchown, symlink};

    use super::*;

    const USER: u32 = 64_201;

    fn folder_of_user() -> Option<tempfile::TempDir> {
        if !geteuid().is_root() {
            testkit::skip("owners after sudo (needs root)");
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        lchown(dir.path(), Some(USER), Some(USER)).unwrap();
        Some(dir)
    }

    fn owner_after_opening(path: &Path) -> io::Result<u32> {
        let file = open(File::options().append(true).create(true), path)?;
        Ok(file.metadata()?.uid())
    }

    #[test]
    #[ignore = "ci: needs root"]
    fn what_root_creates_belongs_to_the_owner_of_a_private_folder() {
        let Some(dir) = folder_of_user() else { return };
        let inner = dir.path().join("gateway");
        create_dir(&inner, 0o700).unwrap();
        assert_eq!(owner_after_opening(&inner.join("key.pem")).unwrap(), USER);

        std::fs::set_permissions(&inner, PermissionsExt::from_mode(0o1777)).unwrap();
        assert_eq!(owner_after_opening(&inner.join("other")).unwrap(), 0);
    }

    #[test]
    #[ignore = "ci: needs root"]
    fn links_get_a_user_no_file_of_root() {
        let Some(dir) = folder_of_user() else { return };
        let of_root = tempfile::tempdir().unwrap();
        let file = of_root.path().join("file");
        std::fs::write(&file, b"").unwrap();
        let [soft, hard, folder] = ["soft", "hard", "folder"].map(|name| dir.path().join(name));

        symlink(&file, &soft).unwrap();
        assert!(owner_after_opening(&soft).is_err());

        std::fs::hard_link(&file, &hard).unwrap();
        assert_eq!(owner_after_opening(&hard).unwrap(), 0);

        symlink(of_root.path(), &folder).unwrap();
        assert_eq!(owner_after_opening(&folder.join("new")).unwrap(), 0);
        assert_eq!(foreign_link(&folder), None, "root has made this link");

        lchown(&folder, Some(USER), None).unwrap();
        assert_eq!(foreign_link(&folder.join("a/b")), Some(folder));
    }
}
