//! openraft's log storage over the writer thread and the view.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock};

use openraft::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::entry::EntryPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use tokio::sync::{mpsc, oneshot};

use super::engine::{EngineError, LogEngine, StoredEntry};
use super::reader::LogReader;
use super::reserve::Reserve;
use super::torn::TornMarker;
use super::view::LogView;
use super::writer::{self, BeforeFirst, Done, Job};
use crate::TypeConfig;
use crate::limits::LOG_QUEUE_JOBS_MAX;
use crate::log::shared::Shared;

/// The log, as openraft sees it.
pub(crate) struct LogStore {
    shared: Arc<Shared>,
    jobs: mpsc::Sender<Job>,
}

/// A log that was just opened, and what its owner must know about it.
pub(crate) struct Opened {
    pub(crate) store: LogStore,
    /// Nothing was ever written: no vote, no entry, no purge mark.
    pub(crate) empty: bool,
    pub(crate) purged: Option<LogIdOf<TypeConfig>>,
    pub(crate) last: Option<LogIdOf<TypeConfig>>,
    pub(crate) tail_dropped: bool,
}

impl LogStore {
    /// Opens the log in `dir`. `before_first` runs after the first write is durable and before it
    /// is acknowledged.
    pub(crate) fn open(
        dir: &Path,
        torn: &TornMarker,
        before_first: Option<BeforeFirst>,
    ) -> Result<Opened, EngineError> {
        let (engine, found) = LogEngine::open(dir, torn)?;
        let view = LogView::recovered(found.vote, found.committed, found.purged, found.last);
        let shared = Arc::new(Shared {
            engine,
            view: RwLock::new(view),
            full: AtomicBool::new(false),
            reserve: Arc::new(Reserve::new(dir)),
            removing: AtomicBool::new(false),
        });
        let (jobs, queue) = mpsc::channel(LOG_QUEUE_JOBS_MAX);
        // The thread ends by itself when the last sender is dropped; nothing joins it.
        drop(writer::start(shared.clone(), queue, before_first).map_err(EngineError::Damaged)?);
        Ok(Opened {
            store: Self { shared, jobs },
            empty: found.vote.is_none() && found.last.is_none(),
            purged: found.purged,
            last: found.last,
            tail_dropped: found.tail_dropped,
        })
    }

    /// What remains accessible after openraft has taken the store.
    pub(crate) fn shared(&self) -> Arc<Shared> {
        self.shared.clone()
    }

    async fn send(&self, job: Job) -> io::Result<()> {
        self.jobs.send(job).await.map_err(|_| stopped())
    }

    async fn send_and_wait(&self, job: impl FnOnce(Done) -> Job) -> io::Result<()> {
        let (done, waiting) = oneshot::channel();
        self.send(job(done)).await?;
        waiting.await.map_err(|_| stopped())?
    }

    /// Removes files that hold nothing but purged entries, in the background, one at a time.
    fn remove_expired(&self) {
        if self.shared.removing.swap(true, Ordering::AcqRel) {
            return;
        }
        let removing = Removing(self.shared.clone());
        tokio::task::spawn_blocking(move || {
            if let Err(error) = removing.0.engine.remove_expired() {
                tracing::warn!(%error, "cannot remove expired log files");
            }
        });
    }
}

/// A removal that is running. Dropping it notes the end, even after a panic of the engine.
struct Removing(Arc<Shared>);

impl Drop for Removing {
    fn drop(&mut self) {
        self.0.removing.store(false, Ordering::Release);
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<
        RB: std::ops::RangeBounds<u64> + Clone + std::fmt::Debug + OptionalSend,
    >(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<EntryOf<TypeConfig>>> {
        self.get_log_reader().await.try_get_log_entries(range).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<TypeConfig>>> {
        Ok(self.shared.view().vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let view = self.shared.view();
        Ok(LogState {
            last_purged_log_id: view.purged,
            last_log_id: view.last,
        })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        LogReader::new(self.shared.clone())
    }

    async fn save_vote(&mut self, vote: &VoteOf<TypeConfig>) -> io::Result<()> {
        // Without votes there is no leader to write anything urgent.
        self.shared.reserve.mark_needed();
        self.send_and_wait(|done| Job::Vote(*vote, done)).await?;
        self.shared.view_mut().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<TypeConfig>>) -> io::Result<()> {
        self.shared.view_mut().committed = committed;
        self.send(Job::Committed(committed)).await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<TypeConfig>>> {
        Ok(self.shared.view().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut stored = Vec::new();
        {
            let mut view = self.shared.view_mut();
            for entry in entries {
                if is_urgent(&entry) {
                    self.shared.reserve.mark_needed();
                }
                let encoded = StoredEntry::new(&entry)?;
                view.append(entry, encoded.len());
                stored.push(encoded);
            }
        }
        // Readable now, durable when the writer says so: openraft may send the next meanwhile.
        self.send(Job::Append(stored, callback)).await
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<TypeConfig>>) -> io::Result<()> {
        let void_from = last.map_or(0, |last| last.index + 1);
        if void_from >= self.shared.view().readable().end {
            return Ok(());
        }
        self.send_and_wait(|done| Job::Truncate(void_from, done))
            .await?;
        self.shared.view_mut().truncate_after(last);
        Ok(())
    }

    async fn purge(&mut self, purged: LogIdOf<TypeConfig>) -> io::Result<()> {
        self.send_and_wait(|done| Job::Purge(purged, done)).await?;
        self.shared.view_mut().purge(purged);
        self.remove_expired();
        Ok(())
    }
}

/// Whether an entry is written even if the disk is full. A new leader can do nothing before its
/// first entry is committed.
fn is_urgent(entry: &EntryOf<TypeConfig>) -> bool {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.command.is_urgent(),
        EntryPayload::Blank | EntryPayload::Membership(_) => true,
    }
}

fn stopped() -> io::Error {
    io::Error::other("the log has stopped")
}
