//! Collections that continue in temporary files, so that no reader's memory grows with an archive.
//! They hold labels and ids of objects, and nothing that was decrypted.

mod set;
mod sort;

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use common::error::Error;
use common::reason::Reason;
use envelope::id::ObjectId;

pub(crate) use self::set::LargeSet;
pub use self::sort::Sorter;

fn temporary_file() -> io::Result<File> {
    unnamed_file(&std::env::temp_dir())
}

/// A private file without a name, which disappears however the process ends.
pub(crate) fn unnamed_file(dir: &Path) -> io::Result<File> {
    let path = dir.join(format!("ward-{}", ObjectId::random()));
    let mut options = File::options();
    options.read(true).write(true).create_new(true).mode(0o600);

    let file = options.open(&path)?;
    fs::remove_file(&path)?;
    Ok(file)
}

/// Its reason is never `STORAGE`, which readers take for damage of the archive.
fn unusable(error: io::Error) -> Error {
    let reason = if sys::file::is_full(&error) {
        Reason::StorageFull
    } else {
        Reason::InvalidArgument
    };
    let sentence = format!(
        "cannot use a temporary file in {}: {error}; set TMPDIR to a folder with free space, or \
         select fewer objects",
        std::env::temp_dir().display()
    );
    Error::new(reason, sentence)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn a_temporary_file_is_private_and_has_no_name() {
        let metadata = temporary_file().unwrap().metadata().unwrap();
        assert_eq!((metadata.mode() & 0o777, metadata.nlink()), (0o600, 0));
    }
}
