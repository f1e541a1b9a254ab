//! Reads the files of `state_dir` that the process for the firewall rules reads too.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use crate::limits::ROUTES_FILE_BYTES_MAX;

pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    // Root reads in a folder of the gateway's user, where a FIFO would block it.
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file; remove it"));
    }

    // The files that are read every second then take one call.
    let mut bytes = Vec::with_capacity(1_024);
    file.take(ROUTES_FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// One line that names the file. The errors of TOML quote the file on further lines.
pub(crate) fn unreadable(path: &Path, error: &io::Error) -> String {
    let error = error.to_string();
    let cause = error.lines().next().unwrap_or_default();
    format!("{} cannot be read ({cause})", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fifo_is_refused_without_waiting_for_a_writer() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("routes.json");
        rustix::fs::mkfifoat(rustix::fs::CWD, &path, Mode::RUSR).unwrap();

        let error = read(&path).unwrap_err();
        assert!(error.to_string().contains("not a regular file"), "{error}");
    }
}
