//! Stores in sled what changed since the newest snapshot. It can be rebuilt at any time, and
//! nothing depends on it.
//!
//! The state is that snapshot with these changes applied, one [`StoredChange`] for each [`Batch`],
//! in order. So the amount that is written, and read at a start, does not grow with the state, and
//! sled only appends. Each tree is a generation of changes. A snapshot begins a new generation, and
//! once it is stored the earlier ones are dropped. Nothing here waits for the disk: after a power
//! cut the store is deleted, and the entries after the snapshot are applied again. Nothing depends
//! on sled either: after a failure, as on a full disk, it is not used until the next start, which
//! applies more entries again.

mod batch;
mod entry;
#[cfg(test)]
mod tests;

use std::io;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use kms_server_state::{Index, Write};
use openraft::alias::{LogIdOf, StoredMembershipOf};

use self::batch::Batch;
use self::entry::{StoredChange, corrupt};
use super::AppliedPosition;
use crate::TypeConfig;
use crate::limits::SLED_CACHE_BYTES;

/// The file in a store's directory that sled locks while it is open.
const SLED_FILE: &str = "db";

/// How long a dropped store may take to release it.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(5);

type LogId = Option<LogIdOf<TypeConfig>>;

#[derive(Debug)]
pub(crate) struct Store {
    db: sled::Db,
    /// The generation that is written.
    tree: sled::Tree,
    number: u64,
    /// The last entry before it.
    began: LogId,
    /// How far the log is applied, whatever sled has of it.
    applied: AppliedPosition,
    /// What is applied, and not yet in sled.
    batch: Option<Batch>,
    /// The size of the changes that sled got since the last snapshot began.
    changed_bytes: u64,
    /// The generation has to end here.
    is_pinned: bool,
    /// sled has failed, and is not used any more.
    is_given_up: bool,
    /// Those before, oldest first.
    former: Vec<ObsoleteGeneration>,
    /// Handles of those that were dropped, one a snapshot. When the last handle of a dropped tree
    /// is dropped, sled flushes everything and blocks all writes. So these handles are dropped with
    /// the store.
    dropped: Vec<sled::Tree>,
    /// Dropping it lets the thread of [`Self::close_in_background`] begin. It must be the last
    /// field, so that this thread has the last handles.
    close_signal: Option<mpsc::Sender<()>>,
}

/// A generation that is complete.
#[derive(Debug)]
struct ObsoleteGeneration {
    number: u64,
    tree: sled::Tree,
    /// The last entry that changed anything there.
    ended: LogId,
}

impl Store {
    /// Opens the store, and brings `index` forward from the snapshot that it is of.
    ///
    /// # Errors
    ///
    /// If anything is inconsistent: the caller deletes the directory and opens a new one. `index`
    /// may then have some of the changes, and must not be used.
    pub(crate) fn open(
        dir: &Path,
        snapshot: &AppliedPosition,
        index: &mut Index,
    ) -> io::Result<Self> {
        wait_until_free(dir)?;
        // sled panics on some kinds of damage.
        catch_unwind(AssertUnwindSafe(|| {
            Self::open_and_load(dir, snapshot, index)
        }))
        .unwrap_or_else(|_| Err(corrupt("sled panicked while opening")))
    }

    fn open_and_load(
        dir: &Path,
        snapshot: &AppliedPosition,
        index: &mut Index,
    ) -> io::Result<Self> {
        let db = sled::Config::new()
            .path(dir)
            .cache_capacity(SLED_CACHE_BYTES)
            .flush_every_ms(None)
            .open()
            .map_err(sled_error)?;
        let numbers = generations(&db);
        let mut applied = snapshot.clone();
        let mut former = Vec::new();
        let mut changed_bytes = 0;
        for &number in &numbers {
            let tree = db.open_tree(name(number)).map_err(sled_error)?;
            let before = applied.log_id;
            for pair in &tree {
                let (key, value) = pair.map_err(sled_error)?;
                let step = StoredChange::unseal(&key, &value)?;
                if Some(step.log_id) <= snapshot.log_id {
                    continue;
                }
                if step.follows != applied.log_id {
                    return Err(corrupt("changes are missing"));
                }
                index.put_all(step.take(&mut applied));
                changed_bytes += value.len() as u64;
            }
            let ended = applied.log_id;
            if ended == before {
                // The snapshot has it, or it is empty.
                db.drop_tree(name(number)).map_err(sled_error)?;
                continue;
            }
            former.push(ObsoleteGeneration {
                number,
                tree,
                ended,
            });
        }
        let number = numbers.last().map_or(1, |last| last + 1);
        let mut store = Self {
            tree: db.open_tree(name(number)).map_err(sled_error)?,
            db,
            number,
            began: applied.log_id,
            applied,
            batch: None,
            changed_bytes,
            is_pinned: false,
            is_given_up: false,
            former,
            dropped: Vec::new(),
            close_signal: None,
        };

        // sled writes a large value at once, to a file named after its position in sled's log.
        // After a kill it removes such files only if some of that log was written. Otherwise the
        // next large value at the same position fails, because its file exists.
        if !store.db.was_recovered() {
            store.attempt(Self::flush);
        }
        Ok(store)
    }

    pub(crate) fn applied(&self) -> &AppliedPosition {
        &self.applied
    }

    pub(crate) fn changed_bytes(&self) -> u64 {
        self.changed_bytes
    }

    /// The present point, for a snapshot: later changes are stored apart, so that those before can
    /// be dropped.
    pub(crate) fn pin(&mut self) -> AppliedPosition {
        self.is_pinned = true;
        self.changed_bytes = 0;
        self.applied.clone()
    }

    /// Adds what the next entry changed, and the membership that begins with it, if one does.
    pub(crate) fn add(
        &mut self,
        log_id: LogIdOf<TypeConfig>,
        membership: Option<StoredMembershipOf<TypeConfig>>,
        writes: &[Write],
    ) {
        if self.is_pinned {
            self.attempt(Self::turn);
            self.is_pinned = false;
        }

        self.attempt(|store| {
            let follows = store.applied.log_id;
            let batch = store.batch.get_or_insert_with(|| Batch::after(follows));
            batch.add(membership.as_ref(), writes)
        });
        self.applied.move_to(log_id, membership);
    }

    /// Writes what was added to sled, if it fills a batch. The log has the rest.
    pub(crate) fn write_full_batch(&mut self) {
        if self.batch.as_ref().is_some_and(Batch::is_full) {
            self.attempt(Self::write_batch);
        }
    }

    fn write_batch(&mut self) -> io::Result<()> {
        let Some((batch, last)) = self.batch.take().zip(self.applied.log_id) else {
            return Ok(());
        };

        let (key, value) = batch.into_change(last).seal()?;
        self.changed_bytes += value.len() as u64;
        self.tree.insert(key, value).map(drop).map_err(sled_error)
    }

    /// Does something with sled, and stops using it if that fails; does nothing after that.
    fn attempt(&mut self, something: impl FnOnce(&mut Self) -> io::Result<()>) {
        if self.is_given_up {
            return;
        }
        // sled panics on some failures.
        let done = catch_unwind(AssertUnwindSafe(|| something(self)))
            .unwrap_or_else(|_| Err(io::Error::other("sled panicked")));
        if let Err(error) = done {
            tracing::error!(%error, "the applied state is only in memory until the next start");
            metrics::counter!("ward_state_store_failures_total").increment(1);
            self.is_given_up = true;
        }
    }

    /// Begins a new generation, if anything was written in this one.
    fn turn(&mut self) -> io::Result<()> {
        if self.applied.log_id == self.began {
            return Ok(());
        }
        let former = self.begin_generation()?;
        self.former.push(former);
        Ok(())
    }

    /// Removes the changes that a snapshot of that point has.
    pub(crate) fn shed(&mut self, snapshot: LogId) -> ObsoleteTrees {
        if self.applied.log_id <= snapshot {
            self.attempt(Self::turn);
        }
        let is_held = |former: &mut ObsoleteGeneration| former.ended <= snapshot;
        let held = self.former.extract_if(.., is_held).collect();
        self.make_obsolete(held)
    }

    /// Removes everything: a snapshot was installed and stored.
    pub(crate) fn restart(&mut self, snapshot: AppliedPosition) -> ObsoleteTrees {
        self.attempt(|store| {
            let last = store.begin_generation()?;
            store.former.push(last);
            Ok(())
        });
        self.began = snapshot.log_id;
        self.applied = snapshot;
        self.changed_bytes = 0;
        let all = std::mem::take(&mut self.former);
        self.make_obsolete(all)
    }

    /// Writes what is buffered to the kernel, so that the next start need not apply it again.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.attempt(Self::write_batch);
        if self.is_given_up {
            return Ok(());
        }
        self.db.flush().map(drop).map_err(sled_error)
    }

    /// Begins another generation; returns the previous one.
    fn begin_generation(&mut self) -> io::Result<ObsoleteGeneration> {
        // A batch must not span the point of a snapshot: a start could not continue from there.
        self.write_batch()?;

        let number = self.number + 1;
        let tree = self.db.open_tree(name(number)).map_err(sled_error)?;
        let former = ObsoleteGeneration {
            number: std::mem::replace(&mut self.number, number),
            tree: std::mem::replace(&mut self.tree, tree),
            ended: self.applied.log_id,
        };
        self.began = self.applied.log_id;
        Ok(former)
    }

    fn make_obsolete(&mut self, superfluous: Vec<ObsoleteGeneration>) -> ObsoleteTrees {
        // Dropping a tree reads it, and a failed sled may wait for ever for a page to be written.
        let numbers = if self.is_given_up {
            Vec::new()
        } else {
            superfluous.iter().map(|former| former.number).collect()
        };

        let trees = superfluous.into_iter().map(|former| former.tree);
        self.dropped.extend(trees);
        ObsoleteTrees {
            db: self.db.clone(),
            numbers,
        }
    }

    /// Leaves the last handles of sled to a thread that nobody waits for. Dropping them flushes,
    /// and once sled has failed to write the file of a large value, no flush ends.
    fn close_in_background(&mut self) {
        let (signal, store_dropped) = mpsc::channel();
        self.close_signal.replace(signal);

        // `db` has a handle of every other tree. If the thread cannot start, all are leaked.
        let handles = ManuallyDrop::new((self.db.clone(), self.dropped.clone()));
        let close = move || {
            // Nothing is sent: this ends when the sender is dropped.
            store_dropped.recv().unwrap_or(());
            drop(ManuallyDrop::into_inner(handles));
        };

        let thread = std::thread::Builder::new().name("sled-close".to_owned());
        drop(thread.spawn(close));
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // sled flushes when it is dropped.
        self.attempt(Self::write_batch);

        if self.is_given_up {
            self.close_in_background();
        }
    }
}

/// Obsolete generations. One that is not dropped now is dropped when the store is opened; if the
/// process ends while one is being dropped, the rest occupies space until sled is deleted.
#[derive(Debug)]
#[must_use]
pub(crate) struct ObsoleteTrees {
    db: sled::Db,
    numbers: Vec<u64>,
}

impl ObsoleteTrees {
    /// Drops them. Takes a while, in which the store can be written.
    pub(crate) fn drop_trees(self) {
        for number in self.numbers {
            if let Err(error) = self.db.drop_tree(name(number)) {
                tracing::warn!(%error, "obsolete state files stay until the next start");
                return;
            }
        }
    }
}

/// Waits until a dropped store of this process has released `dir`: sled closes its file later, in a
/// thread of its own. If the store were opened before that, it would seem damaged.
pub(crate) fn wait_until_free(dir: &Path) -> io::Result<()> {
    sys::file::wait_until_free(&dir.join(SLED_FILE), UNLOCK_TIMEOUT)
}

/// The numbers of the generations that are there, oldest first.
fn generations(db: &sled::Db) -> Vec<u64> {
    let names = db.tree_names();
    let number = |name: &sled::IVec| Some(u64::from_be_bytes((**name).try_into().ok()?));
    let mut numbers: Vec<u64> = names.iter().filter_map(number).collect();
    numbers.sort_unstable();
    numbers
}

fn name(number: u64) -> [u8; 8] {
    number.to_be_bytes()
}

fn sled_error(error: sled::Error) -> io::Error {
    io::Error::from(error)
}
