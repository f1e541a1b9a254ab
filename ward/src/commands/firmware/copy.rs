//! Copies a checked image into a folder from which devices may be served at any moment.

use std::ffi::OsStr;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use common::error::Error;
use common::reason::Reason as KmsReason;
use firmware::ImageFile;
use rustix::fs::{AtFlags, CWD, Mode, OFlags};

use crate::error::{Failure, Reason};

/// The copy has no name until it is whole, durable and known to have the checked bytes. On a file
/// system without unnamed files, such as FAT, it has a hidden name and is private until then.
pub(super) fn copy(image: &ImageFile, folder: &Path, name: &OsStr) -> Result<(), Failure> {
    let path = folder.join(name);
    let is_same = |other: ImageFile| other.sha256() == image.sha256();
    if path.symlink_metadata().is_ok() && !ImageFile::open(&path).is_ok_and(is_same) {
        let sentence = "it exists, and differs from this image or is unreadable; delete it if no \
                        device needs it, or rename the image";
        return Err(Failure::new(Reason::CONFLICT, sentence).of(path.display()));
    }
    let failed =
        |error: io::Error| Failure::io(format!("cannot copy to {}", folder.display()), &error);
    let unique = format!(
        ".ward-{}-{}.part",
        std::process::id(),
        sys::clock::wall_ms()
    );
    let temporary = folder.join(unique);
    let flags = OFlags::WRONLY | OFlags::TMPFILE | OFlags::CLOEXEC;
    let unnamed = rustix::fs::open(folder, flags, Mode::RUSR | Mode::WUSR).ok();
    let is_unnamed = unnamed.is_some();
    let file = match unnamed {
        Some(descriptor) => File::from(descriptor),
        None => {
            let mut options = OpenOptions::new();
            options.write(true).create_new(true).mode(0o600);
            options.open(&temporary).map_err(failed)?
        }
    };
    let written = image.read(|chunk| {
        (&file).write_all(chunk).map_err(|error| {
            let is_full = sys::file::is_full(&error);
            let reason = if is_full {
                KmsReason::StorageFull
            } else {
                KmsReason::Storage
            };
            Error::new(
                reason,
                format!("cannot copy to {}: {error}", folder.display()),
            )
        })
    });
    let copied = written
        .map_err(Failure::from)
        .and_then(|()| publish(&file, is_unnamed, &temporary, &path).map_err(failed));
    if copied.is_err() {
        // An unnamed file leaves nothing to remove.
        drop(std::fs::remove_file(&temporary));
    }
    copied
}

fn publish(file: &File, is_unnamed: bool, temporary: &Path, path: &Path) -> io::Result<()> {
    let readable = file.set_permissions(Permissions::from_mode(0o644));
    // FAT has no modes, and may refuse one.
    if is_unnamed {
        readable?;
    }
    sys::durable::sync(file)?;
    if is_unnamed {
        // A link cannot replace a file, and a rename can.
        let own = format!("/proc/self/fd/{}", file.as_raw_fd());
        rustix::fs::linkat(CWD, own.as_str(), CWD, temporary, AtFlags::SYMLINK_FOLLOW)?;
    }
    sys::file::rename(temporary, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_with_the_same_bytes_is_replaced() {
        let [source, served] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let path = source.path().join("p3.bin");
        let name = OsStr::new("p3.bin");
        for (content, is_copied) in [("4.1", true), ("4.1", true), ("4.2", false)] {
            std::fs::write(&path, content).unwrap();
            let copied = copy(&ImageFile::open(&path).unwrap(), served.path(), name);
            assert_eq!(copied.is_ok(), is_copied, "{content}");
            assert_eq!(std::fs::read(served.path().join(name)).unwrap(), b"4.1");
        }
    }

    #[test]
    fn a_file_that_changes_after_its_check_replaces_nothing() {
        let [source, served] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let path = source.path().join("p3.bin");
        let name = OsStr::new("p3.bin");
        std::fs::write(&path, "genuine").unwrap();
        let image = ImageFile::open(&path).unwrap();
        copy(&image, served.path(), name).unwrap();
        for changed in ["genuinE", "genuine and more", "gen"] {
            std::fs::write(&path, changed).unwrap();
            let failure = copy(&image, served.path(), name).unwrap_err();
            assert!(failure.sentence().contains("has changed"), "{failure}");
            assert_eq!(served.path().read_dir().unwrap().count(), 1);
            assert_eq!(std::fs::read(served.path().join(name)).unwrap(), b"genuine");
        }
    }
}
