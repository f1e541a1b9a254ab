//! The handle that the API holds, and the one thread that owns the file.
//!
//! Callers queue their records; the thread takes all that wait, commits them with one `fdatasync`,
//! and answers each caller. During the sync the next batch gathers: a busy node needs fewer syncs
//! per record.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sys::crash::{self, Point};
use sys::disk::with_reserve;
use tokio::sync::{mpsc, oneshot};

use super::chain::ChainHead;
use super::disk::{Disk, OsDisk};
use super::key::{CheckpointKey, LogName, PublicKey};
use super::limits::{BATCH_MAX, FILE_BYTES_MAX, QUEUE_MAX, RECENT_CHECKPOINTS_MAX};
use super::log::{Log, Settings};
use super::record::AuditRecord;
use crate::error::AuditError;

#[derive(Clone, Debug)]
pub struct AuditConfig {
    /// The directory; made when missing, mode 0700.
    pub dir: PathBuf,
    /// The file of the signing key; made when missing, mode 0600.
    pub key: PathBuf,
    pub name: LogName,
}

/// Proof that a record is on disk. The crypto engine releases secrets only with it.
#[derive(Debug)]
pub struct DurableRecord {
    sequence: u64,
}

impl DurableRecord {
    /// The record's number in the chain.
    #[must_use]
    pub fn sequence(&self) -> u64 {
        self.sequence
    }
}

/// The audit log of this node; clones write the same log.
#[derive(Clone)]
pub struct Audit {
    queue: mpsc::Sender<Job>,
    pub(super) seen: Arc<Mutex<WriterProgress>>,
    pub(super) dir: Arc<PathBuf>,
    public_key: PublicKey,
}

impl Audit {
    /// Opens the log and starts its thread, which ends with [`close`](Self::close) or with the
    /// last clone.
    pub fn open(config: &AuditConfig) -> Result<Self, AuditError> {
        sys::file::create_dirs(&config.dir, 0o700)
            .map_err(|error| AuditError::Disk(Arc::new(error)))?;
        Self::open_on(config, FILE_BYTES_MAX, Box::new(OsDisk))
    }

    /// A log whose files have a few lines each.
    #[doc(hidden)]
    pub fn open_for_tests(config: &AuditConfig) -> Self {
        sys::file::create_dirs(&config.dir, 0o700).expect("the test's folder is writable");
        Self::open_on(config, 2_000, Box::new(OsDisk)).expect("the test's log opens")
    }

    pub(super) fn open_on(
        config: &AuditConfig,
        file_bytes_max: u64,
        disk: Box<dyn Disk>,
    ) -> Result<Self, AuditError> {
        let key = CheckpointKey::open(&config.key, config.name)?;
        let public_key = *key.public();
        let log = Log::open(Settings {
            dir: config.dir.clone(),
            name: config.name,
            key,
            file_bytes_max,
            disk,
        })?;
        let (queue, jobs) = mpsc::channel(QUEUE_MAX);
        let seen = Arc::new(Mutex::new(WriterProgress::of(&log)));
        let writer = Writer {
            log,
            dir: config.dir.clone(),
            jobs,
            seen: Arc::clone(&seen),
        };
        std::thread::Builder::new()
            .name("audit".to_owned())
            .spawn(move || writer.run())
            .map_err(|error| AuditError::Disk(Arc::new(error)))?;
        Ok(Self {
            queue,
            seen,
            dir: Arc::new(config.dir.clone()),
            public_key,
        })
    }

    /// Makes `record` durable. Waits while the queue is full, so callers need a deadline.
    ///
    /// # Errors
    /// The record may not be on disk, and the call must fail.
    pub fn record(
        &self,
        record: AuditRecord,
    ) -> impl Future<Output = Result<DurableRecord, AuditError>> {
        // Boxed first: the future of every request would otherwise have a copy of it.
        self.record_boxed(Box::new(record), Urgency::Ordinary)
    }

    /// As [`record`](Self::record), but on a full disk it uses the process's reserve. For what has
    /// taken rights away, and cannot be refused any more.
    pub fn record_urgent(
        &self,
        record: AuditRecord,
    ) -> impl Future<Output = Result<DurableRecord, AuditError>> {
        self.record_boxed(Box::new(record), Urgency::Urgent)
    }

    async fn record_boxed(
        &self,
        record: Box<AuditRecord>,
        urgency: Urgency,
    ) -> Result<DurableRecord, AuditError> {
        let (answer, answered) = oneshot::channel();
        let job = Job::Record(record, Caller { answer, urgency });
        self.queue.send(job).await.map_err(|_| AuditError::Closed)?;
        let sequence = answered.await.map_err(|_| AuditError::Closed)??;
        Ok(DurableRecord { sequence })
    }

    /// Queues a record that no answer depends on. It is lost where the queue is full or closed.
    pub fn record_without_waiting(&self, record: Box<AuditRecord>) {
        let (answer, _) = oneshot::channel();
        let urgency = Urgency::Ordinary;
        let job = Job::Record(record, Caller { answer, urgency });
        if self.queue.try_send(job).is_err() {
            tracing::warn!("the record of an abandoned request is not in the audit log");
        }
    }

    /// Signs the newest line if it is not signed yet, and detects a removed file.
    pub async fn checkpoint(&self) -> Result<(), AuditError> {
        let (answer, answered) = oneshot::channel();
        let job = Job::Checkpoint(answer);
        self.queue.send(job).await.map_err(|_| AuditError::Closed)?;
        answered.await.map_err(|_| AuditError::Closed)?
    }

    #[must_use]
    pub fn public_key(&self) -> &PublicKey {
        &self.public_key
    }

    /// Whether the newest attempt to write succeeded. That is no proof that the next one will.
    #[must_use]
    pub fn is_available(&self) -> bool {
        self.seen().available
    }

    /// The newest durable line.
    #[must_use]
    pub fn head(&self) -> ChainHead {
        self.seen().head
    }

    /// The newest checkpoint, which anchors name.
    #[must_use]
    pub fn newest_checkpoint(&self) -> Option<ChainHead> {
        self.seen().checkpoints.back().copied()
    }

    pub(super) fn seen(&self) -> MutexGuard<'_, WriterProgress> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes what is queued, then ends the thread. Later records are refused.
    pub async fn close(&self) {
        let (answer, answered) = oneshot::channel();
        if self.queue.send(Job::Close(answer)).await.is_ok() {
            // An error means that the thread has already ended.
            answered.await.unwrap_or(());
        }
    }
}

pub(super) struct WriterProgress {
    pub(super) head: ChainHead,
    /// The newest checkpoints, newest last.
    pub(super) checkpoints: VecDeque<ChainHead>,
    /// The current file and how much of it is durable.
    pub(super) file_name: String,
    pub(super) durable_bytes: u64,
    available: bool,
}

impl WriterProgress {
    fn of(log: &Log) -> Self {
        let (file_name, durable_bytes) = log.durable_position();
        Self {
            head: log.head(),
            checkpoints: log.checkpoint().into_iter().collect(),
            file_name: file_name.to_owned(),
            durable_bytes,
            available: true,
        }
    }

    fn update(&mut self, log: &Log) {
        let (file_name, durable_bytes) = log.durable_position();
        if self.file_name != file_name {
            file_name.clone_into(&mut self.file_name);
        }
        self.durable_bytes = durable_bytes;
        self.head = log.head();
        if let Some(newest) = log.checkpoint()
            && self.checkpoints.back() != Some(&newest)
        {
            self.checkpoints.push_back(newest);
            if self.checkpoints.len() > RECENT_CHECKPOINTS_MAX {
                self.checkpoints.pop_front();
            }
        }
    }
}

enum Job {
    Record(Box<AuditRecord>, Caller),
    Checkpoint(oneshot::Sender<Result<(), AuditError>>),
    Close(oneshot::Sender<()>),
}

/// Who waits for a record.
struct Caller {
    answer: oneshot::Sender<Result<u64, AuditError>>,
    urgency: Urgency,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    Ordinary,
    Urgent,
}

struct Writer {
    log: Log,
    dir: PathBuf,
    jobs: mpsc::Receiver<Job>,
    seen: Arc<Mutex<WriterProgress>>,
}

impl Writer {
    fn run(mut self) {
        let mut batch = Batch::default();
        while batch.closed.is_none() {
            let Some(mut job) = self.jobs.blocking_recv() else {
                return;
            };
            loop {
                batch.take(job);
                if batch.closed.is_some() || batch.records.len() == BATCH_MAX {
                    break;
                }
                match self.jobs.try_recv() {
                    Ok(next) => job = next,
                    Err(_) => break,
                }
            }
            self.commit(&mut batch);
        }
        if let Some(answer) = batch.closed {
            // The caller may have given up; the log is closed anyway.
            answer.send(()).unwrap_or(());
        }
    }

    fn commit(&mut self, batch: &mut Batch) {
        let sign = !batch.checkpoints.is_empty() || batch.closed.is_some();
        crash::at(Point::AuditUnwritten);
        let result = self.log.commit(&batch.records, sign);
        crash::at(Point::AuditSynced);
        self.note(batch.records.len(), &result);

        if result.as_ref().is_err_and(is_full) {
            self.commit_with_reserve(batch.split_urgent());
        }
        batch.answer(&result);
    }

    /// The log still counts as unavailable afterwards: ordinary records would not fit.
    fn commit_with_reserve(&mut self, mut urgent: Batch) {
        if urgent.records.is_empty() {
            return;
        }

        let commit = || self.log.commit(&urgent.records, true);
        let result = with_reserve(&self.dir, is_full, commit);
        if result.is_ok() {
            metrics::counter!("ward_audit_records_total").increment(urgent.records.len() as u64);
        }

        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.update(&self.log);
        urgent.answer(&result);
    }

    fn note(&self, records: usize, result: &Result<u64, AuditError>) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        match result {
            Ok(_) => {
                metrics::counter!("ward_audit_records_total").increment(records as u64);
                metrics::counter!("ward_audit_commits_total").increment(u64::from(records > 0));
            }
            Err(error) => {
                metrics::counter!("ward_audit_failures_total").increment(1);
                if seen.available {
                    tracing::error!(%error, "no secrets are released until the audit log can be written again");
                }
            }
        }
        seen.available = result.is_ok();
        seen.update(&self.log);
    }
}

/// What one sync makes durable, and the callers that wait for it.
#[derive(Default)]
struct Batch {
    records: Vec<AuditRecord>,
    callers: Vec<Caller>,
    checkpoints: Vec<oneshot::Sender<Result<(), AuditError>>>,
    closed: Option<oneshot::Sender<()>>,
}

impl Batch {
    fn take(&mut self, job: Job) {
        match job {
            Job::Record(record, caller) => {
                self.records.push(*record);
                self.callers.push(caller);
            }
            Job::Checkpoint(answer) => self.checkpoints.push(answer),
            Job::Close(answer) => self.closed = Some(answer),
        }
    }

    /// Moves the urgent records into a batch of their own.
    fn split_urgent(&mut self) -> Self {
        let records = std::mem::take(&mut self.records);
        let callers = std::mem::take(&mut self.callers);

        let mut urgent = Self::default();
        for (record, caller) in records.into_iter().zip(callers) {
            let batch = match caller.urgency {
                Urgency::Ordinary => &mut *self,
                Urgency::Urgent => &mut urgent,
            };
            batch.records.push(record);
            batch.callers.push(caller);
        }
        urgent
    }

    /// Answers all callers; `result` has the sequence of the first record.
    fn answer(&mut self, result: &Result<u64, AuditError>) {
        for (position, caller) in self.callers.drain(..).enumerate() {
            let result = result.clone().map(|first| first + position as u64);
            // A caller whose deadline passed has given up; its record remains.
            caller.answer.send(result).unwrap_or(());
        }
        for answer in self.checkpoints.drain(..) {
            answer.send(result.clone().map(drop)).unwrap_or(());
        }
        self.records.clear();
    }
}

fn is_full(error: &AuditError) -> bool {
    matches!(error, AuditError::Disk(cause) if sys::file::is_full(cause))
}
