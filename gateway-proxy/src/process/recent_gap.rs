//! Whether the archive has had a gap lately, for the metric that its alert uses.
//!
//! The counter of gaps ends with the process, so no scrape sees those of its last seconds. A stop
//! therefore leaves a mark in `state_dir`, which the next start takes for a new gap. After a crash
//! none is needed, because that start records a gap of its own.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use common::known_store::unless_absent;

static LAST_GAP: Mutex<Option<Instant>> = Mutex::new(None);

/// A gap was recorded now.
pub(super) fn note() {
    *last_gap() = Some(sys::clock::monotonic());
}

pub(super) fn is_recent() -> bool {
    last_gap().is_some_and(|at| at.elapsed() < RECENT)
}

/// Takes over from the previous run. A folder that cannot be read may have a mark.
pub(super) fn load(state_dir: &Path) {
    if state_dir.join(MARK).try_exists().unwrap_or(true) {
        note();
    }
}

/// Sets or removes the mark, after the archive was closed.
pub(super) fn save(state_dir: &Path) {
    if let Err(error) = set_mark(state_dir, is_recent()) {
        tracing::error!(%error, path = %state_dir.join(MARK).display(),
            "cannot note whether the archive had a recent gap: check `ward archive gaps`");
    }
}

/// The mark is an empty file, which a full disk usually takes.
fn set_mark(state_dir: &Path, is_set: bool) -> io::Result<()> {
    let path = state_dir.join(MARK);
    if is_set {
        File::create(path)?;
    } else if unless_absent(fs::remove_file(path))?.is_none() {
        return Ok(());
    }
    sys::file::sync_dir(state_dir)
}

fn last_gap() -> MutexGuard<'static, Option<Instant>> {
    LAST_GAP.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Several times the longest usual interval between scrapes.
const RECENT: Duration = Duration::from_mins(10);

const MARK: &str = "recent-archive-gap";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_without_a_recent_gap_removes_the_mark_if_there_is_one() {
        let dir = tempfile::tempdir().unwrap();

        for is_set in [false, true, true, false] {
            set_mark(dir.path(), is_set).unwrap();
            assert_eq!(dir.path().join(MARK).exists(), is_set);
        }
    }
}
