//! Makes syncs below a folder fail or hang, and records what was written again there.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use sys::crash::{self, SyncHooks};

/// The syncs of the files in one folder, until this is dropped.
#[derive(Debug)]
pub struct Syncs(Arc<Watched>);

#[derive(Debug)]
struct Watched {
    folder: PathBuf,
    state: Mutex<State>,
    mended: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// What the names hold whose syncs fail.
    fail: Option<String>,
    /// The same for syncs that wait.
    hang: Option<String>,
    has_hung: bool,
    written_again: Vec<(PathBuf, Range<u64>)>,
}

impl Syncs {
    /// Watches the syncs in `folder`, which succeed at first.
    ///
    /// # Panics
    /// When there is no such folder.
    #[must_use]
    pub fn of(folder: &Path) -> Self {
        crash::set_sync_hooks_for_tests(SyncHooks {
            syncing,
            syncing_at,
            written_again,
        });

        let watched = Arc::new(Watched {
            // As the kernel names open files.
            folder: fs::canonicalize(folder).expect("a folder"),
            state: Mutex::default(),
            mended: Condvar::new(),
        });
        all().push(watched.clone());
        Self(watched)
    }

    /// Makes syncs of files fail whose names have this part: of all, for an empty text.
    pub fn fail(&self, name_part: &str) {
        self.0.state().fail = Some(name_part.to_owned());
    }

    /// As [`fail`](Self::fail), but those syncs wait until [`mend`](Self::mend), and succeed then.
    pub fn hang(&self, name_part: &str) {
        self.0.state().hang = Some(name_part.to_owned());
    }

    /// Whether any sync has begun to wait.
    #[must_use]
    pub fn has_hung(&self) -> bool {
        self.0.state().has_hung
    }

    pub fn mend(&self) {
        let mut state = self.0.state();
        state.fail = None;
        state.hang = None;
        self.0.mended.notify_all();
    }

    /// Which parts of the files whose names end so were written again.
    #[must_use]
    pub fn written_again(&self, name_end: &str) -> Vec<Range<u64>> {
        let state = self.0.state();
        let parts = state.written_again.iter();
        parts
            .filter(|(path, _)| path.to_string_lossy().ends_with(name_end))
            .map(|(_, range)| range.clone())
            .collect()
    }
}

impl Drop for Syncs {
    fn drop(&mut self) {
        self.mend();
        all().retain(|watched| !Arc::ptr_eq(watched, &self.0));
    }
}

impl Watched {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

static ALL: Mutex<Vec<Arc<Watched>>> = Mutex::new(Vec::new());

fn all() -> MutexGuard<'static, Vec<Arc<Watched>>> {
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

fn syncing(file: &File) -> io::Result<()> {
    path_of(file).map_or(Ok(()), |path| syncing_at(&path))
}

fn syncing_at(path: &Path) -> io::Result<()> {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let watched = all().clone();
    let fails = watched.iter().any(|watched| {
        let Ok(name) = path.strip_prefix(&watched.folder) else {
            return false;
        };
        let name = name.to_string_lossy();
        let is_named = |part: Option<&str>| part.is_some_and(|part| name.contains(part));

        let hangs = |state: &mut State| {
            let must_wait = is_named(state.hang.as_deref());
            state.has_hung |= must_wait;
            must_wait
        };
        let state = watched.mended.wait_while(watched.state(), hangs);
        is_named(
            state
                .unwrap_or_else(PoisonError::into_inner)
                .fail
                .as_deref(),
        )
    });
    if fails {
        Err(io::Error::other("injected: this sync fails"))
    } else {
        Ok(())
    }
}

fn written_again(file: &File, range: Range<u64>) {
    let Some(path) = path_of(file) else {
        return;
    };
    for watched in all().iter().filter(|it| path.starts_with(&it.folder)) {
        let part = (path.clone(), range.clone());
        watched.state().written_again.push(part);
    }
}

fn path_of(file: &File) -> Option<PathBuf> {
    fs::read_link(format!("/proc/thread-self/fd/{}", file.as_raw_fd())).ok()
}
