//! Finds out whether opening the log dropped something from its ends.
//!
//! After an unclean stop the newest file ends in zeros that were only reserved: dropping those
//! loses nothing. Anything else that is dropped was a write that was never acknowledged, or is
//! damage.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// How the newest files looked before the engine opened them.
pub(super) struct TailCheck {
    newest: Vec<(PathBuf, u64)>,
}

impl TailCheck {
    /// Reads the newest file of each queue in `dir`, which the engine may truncate.
    pub(super) fn before_open(dir: &Path) -> io::Result<Self> {
        let mut newest = Vec::new();
        for queue in QUEUES {
            if let Some(path) = files_of(queue, dir)?.pop() {
                let end = end_of_data(&File::open(&path)?)?;
                newest.push((path, end));
            }
        }
        Ok(Self { newest })
    }

    /// Whether there is anything to lose.
    pub(super) fn holds_data(&self) -> bool {
        self.newest.iter().any(|(_, end)| *end > 0)
    }

    /// Whether a file has lost more than zeros since.
    pub(super) fn was_dropped(&self) -> bool {
        // A file that was deleted held nothing that counted; it had been compacted.
        let shorter = |path: &Path, end| std::fs::metadata(path).is_ok_and(|now| now.len() < end);
        self.newest.iter().any(|(path, end)| shorter(path, *end))
    }
}

/// Removes empty files after the newest one with data.
///
/// On a full disk, the engine creates the next file, cannot write its first bytes, and continues
/// with the previous one. That one may end in reserved zeros or half a write, which the engine
/// accepts only in the last file; otherwise it reports a damaged log.
pub(super) fn remove_unbegun(dir: &Path) -> io::Result<()> {
    for queue in QUEUES {
        let mut files = files_of(queue, dir)?;
        while files.len() > 1
            && let Some(newest) = files.pop()
            && end_of_data(&File::open(&newest)?)? == 0
        {
            std::fs::remove_file(newest)?;
        }
    }
    Ok(())
}

/// How the files of each queue end: entries as they were appended, and those that compaction wrote
/// again.
const QUEUES: [&str; 2] = ["raftlog", "rewrite"];

/// The files of a queue in `dir`, oldest first.
fn files_of(queue: &str, dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        files.push(entry?.path());
    }
    files.retain(|file| file.extension().is_some_and(|ending| ending == queue));
    // Names are fixed-width numbers.
    files.sort();
    Ok(files)
}

/// The offset after the last byte that is not zero.
fn end_of_data(file: &File) -> io::Result<u64> {
    let mut end = file.metadata()?.len();
    let mut block = vec![0; BLOCK_BYTES];
    while end > 0 {
        let start = end.saturating_sub(BLOCK_BYTES as u64);
        let length = usize::try_from(end - start).map_err(io::Error::other)?;
        file.read_exact_at(&mut block[..length], start)?;
        if let Some(last) = block[..length].iter().rposition(|byte| *byte != 0) {
            return Ok(start + last as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

const BLOCK_BYTES: usize = 64 * 1024;
