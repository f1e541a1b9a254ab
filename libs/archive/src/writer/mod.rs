//! The archive of a core gateway: a sealed copy of every payload, cut into objects.
//!
//! ```text
//! data threads            archive thread, one                                 disk thread, one
//! pump ─▶ tap ─▶ queue ─▶ stream: framer cuts, message seals ─▶ writer ─▶ segment, side-car, index
//!                bounded         │                               one for each series; group commit
//!                                └─ data key: leased ahead by a control task
//! ```
//!
//! Bytes are recorded after they were forwarded. A device that sends faster than the disk writes is
//! slowed for a moment (`pace`); beyond that the archive delays no traffic: a full queue, a full
//! disk, or a refused data key becomes a recorded gap. Only flows of devices that are configured so
//! are blocked instead, whatever the cause ([`FailMode::Stop`]). Closed segments are the business
//! of [`crate::maintenance`].

mod accept;
mod archive_folder;
mod backpressure;
mod block_pool;
pub mod data_keys;
mod deferred;
mod destination;
mod device_names;
mod disk_queue;
mod drop_cause;
mod durable_reply;
mod failed_start;
mod flow;
mod gap_log;
mod key_wait;
pub mod limits;
mod message;
mod metrics;
mod missing_keys;
mod object;
mod omitting_tap;
mod open_segments;
mod origin;
mod pace;
mod payload;
mod queue;
mod recovery;
mod register_copy;
mod retention;
mod runs;
mod segment;
mod segment_file;
mod segment_index;
mod segments;
mod series;
mod side_car;
mod spool;
mod stream;
mod taps;
#[cfg(test)]
pub(crate) mod tests;
mod truncation;
mod unclean_stop;
mod unsynced;
mod worker;
mod write_guard;
mod writers;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

pub(crate) use self::metrics::discard_on_this_thread;
pub use accept::accept_archive;
pub use backpressure::{Backpressure, ExhaustedCapacity, Lack};
use common::ids::DeviceId;
use common::known_store::KnownStore;
pub use data_keys::{DataKeyProvider, Lease, ObjectKey};
pub use device_names::ExpectedNames;
use envelope::segment::SegmentFormat;
pub use failed_start::mark_run_without_archive;
pub use gap_log::GapListener;
pub use open_segments::OpenSegments;
pub use payload::release_thread_page;
use queue::{QueueReceiver, QueueSender, queue};
pub use register_copy::RegisterCopy;
pub use retention::{FailMode, RetentionRule, RetentionRules};
pub(crate) use segment_index::store_index;
pub use segments::SegmentFolder;
pub use spool::{has_spool, spool_dir};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use sys::store_thread::{self, StoreThread};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use worker::{Worker, WorkerResources};

use self::destination::Destination;
use self::failed_start::FailedStart;
use self::recovery::Recovered;
use self::segment::OutputFolder;
use self::taps::ArchiveTaps;
use self::writers::SeriesWriters;
use crate::reader::{S3Store, StoreSettings};
use crate::tap::TapFactory;

#[derive(Clone, Debug)]
pub struct WriterConfig {
    /// The folder; made for a gateway that has had no archive.
    pub dir: PathBuf,
    /// What the gateway remembers of that folder. Without it, any folder there is the archive.
    pub known: Option<KnownStore>,
    /// Another folder, which records a run that cannot write to `dir`.
    pub state_dir: Option<PathBuf>,
    /// The format of new segments, unless the folder has a later one already.
    pub format: SegmentFormat,
    /// Most payload bytes that wait to be sealed.
    pub queue_bytes: usize,
    /// A segment that has grown beyond this is followed by another.
    pub segment_bytes: u64,
    /// A segment older than this is followed by another.
    pub segment_age: Duration,
    /// Whether large transfers are written past the page cache, where the file system can.
    pub direct_io: bool,
    /// How long to wait at the end for a disk that takes nothing.
    pub stop_timeout: Duration,
    /// After so long without an answer, a known archive counts as missing.
    pub answer_timeout: Duration,
    /// For how long and up to which size devices are archived.
    pub rules: RetentionRules,
    /// The key of the KMS that signs closed segments.
    pub sign_with: Option<String>,
    /// Where closed segments are uploaded to.
    pub upload: Option<UploadSettings>,
    /// Shared with the gateway, which updates its holds.
    pub register: RegisterCopy,
    /// Present for a former archive, which gets no flows.
    pub adoption: Option<Adoption>,
}

/// How a gateway maintains a former archive.
#[derive(Clone, Copy, Debug)]
pub struct Adoption {
    /// Whether the folder may lack a part of the original.
    pub accepts_loss: bool,
}

/// Which store has copies of closed segments, and from when on it alone.
#[derive(Clone, Debug)]
pub struct UploadSettings {
    pub store: StoreLocation,
    /// How long a segment also stays here; `None` until it expires.
    pub local_retention: Option<Duration>,
}

#[derive(Clone, Debug)]
pub enum StoreLocation {
    S3(StoreSettings),
    Folder(FolderSettings),
}

/// A folder on a share. It never has the only copy of a segment.
#[derive(Clone, Debug)]
pub struct FolderSettings {
    pub dir: PathBuf,
    /// The space that stays free for others, such as the backups of keys; `None` for the default.
    pub reserve_bytes: Option<u64>,
}

impl StoreLocation {
    /// As the register and the records of uploads name it. `None` for a malformed URL.
    #[must_use]
    pub fn name(&self) -> Option<String> {
        match self {
            Self::S3(settings) => Some(S3Store::new(settings.clone()).ok()?.to_string()),
            Self::Folder(settings) => Some(settings.dir.display().to_string()),
        }
    }
}

impl WriterConfig {
    /// The settings of every gateway, for an archive in `dir`.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            known: None,
            state_dir: None,
            format: SegmentFormat::V1,
            queue_bytes: limits::QUEUE_BYTES_MAX,
            segment_bytes: limits::SEGMENT_BYTES,
            segment_age: limits::SEGMENT_AGE,
            direct_io: true,
            stop_timeout: limits::STOP_TIMEOUT,
            answer_timeout: store_thread::TIMEOUT,
            rules: RetentionRules::default(),
            sign_with: None,
            upload: None,
            register: RegisterCopy::default(),
            adoption: None,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("another gateway writes this archive: stop it, or name another folder")]
    Locked(#[source] io::Error),
    #[error("cannot start the archive's thread")]
    Thread(#[source] io::Error),
}

/// A running archive. Stop it with [`stop`](Self::stop) after the last flow.
pub struct ArchiveWriter {
    queue: Arc<QueueSender>,
    sink: Arc<ArchiveTaps>,
    segments: SegmentFolder,
    keys: Arc<dyn DataKeyProvider>,
    has_blocked_job: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl ArchiveWriter {
    /// Starts the archive's thread. A gateway starts also while the disk is full, fails or
    /// hangs: writes are tried again, and what cannot wait becomes a gap.
    pub fn start(
        settings: WriterConfig,
        keys: Arc<dyn DataKeyProvider>,
    ) -> Result<Self, StartError> {
        Self::start_with(settings, keys, |_, _, _| {})
    }

    /// As [`start`](Self::start), with a listener for gaps.
    ///
    /// # Errors
    ///
    /// As [`start`](Self::start).
    pub fn start_with(
        settings: WriterConfig,
        keys: Arc<dyn DataKeyProvider>,
        on_gap: GapListener,
    ) -> Result<Self, StartError> {
        let destination = Destination::new(&settings, on_gap);
        // Such a run does not take the lock first, so there is nothing to learn by waiting.
        let begins_in_spool = destination.report_spool();
        let has_blocked_job = destination.has_blocked_job.clone();
        let (queue, receiver) = queue(settings.queue_bytes);
        let queue = Arc::new(queue);
        let backpressure = Arc::new(Backpressure::new(settings.rules.clone()));
        let sink = Arc::new(ArchiveTaps::new(
            queue.clone(),
            keys.clone(),
            backpressure.clone(),
        ));
        let segments = SegmentFolder::new(&settings, &destination, &queue, &backpressure);
        let resources = WorkerResources {
            keys: keys.clone(),
            backpressure,
            on_gap,
        };
        let (report_lock, lock_report) = sync_channel(0);
        let body = move || {
            let _guard = AbortOnPanic;
            let _no_metrics = settings.adoption.map(|_| discard_on_this_thread());
            // A message would otherwise wait while this thread seals those before it.
            if let Err(error) = sys::scheduling::set_batch() {
                tracing::info!(%error, "the archive's thread keeps the default scheduling policy");
            }
            receiver.attach();
            run(destination, report_lock, &settings, receiver, resources);
        };
        let builder = std::thread::Builder::new().name("ward-archive".into());
        let thread = builder.spawn(body).map_err(StartError::Thread)?;

        if !begins_in_spool && let Ok(error) = lock_report.recv_timeout(limits::START_TIMEOUT) {
            // It still removes its marks.
            drop(thread.join());
            return Err(StartError::Locked(error));
        }
        Ok(Self {
            queue,
            sink,
            segments,
            keys,
            has_blocked_job,
            thread,
        })
    }

    /// What the flow code hands its bytes to.
    #[must_use]
    pub fn sink(&self) -> Arc<dyn TapFactory> {
        self.sink.clone()
    }

    /// Its segments, for the maintenance jobs.
    pub fn segments(&self) -> SegmentFolder {
        self.segments.clone()
    }

    /// Checks once a second whether the disk takes what is written, and requests missing data keys,
    /// but not for revoked devices. Never ends.
    pub fn watch<F: Fn(&DeviceId) -> bool>(
        &self,
        is_revoked: F,
    ) -> impl Future<Output = ()> + use<F> {
        let backpressure = self.segments.backpressure.clone();
        let keys = self.keys.clone();
        async move { backpressure.watch(&*keys, is_revoked).await }
    }

    /// Answers once everything that was recorded before is durable, except what waits for a data
    /// key; an error when the archive has stopped.
    pub fn flush(&self) -> oneshot::Receiver<()> {
        let (done, answer) = oneshot::channel();
        self.queue.flush(done);
        answer
    }

    /// Returns once [`stop`](Self::stop) would not have to wait for an archive that hangs now: by
    /// then the spool has taken over. A gateway calls it while it still accepts connections.
    pub async fn prepare_stop(&self) {
        let segments = self.segments();
        let is_suspect = move || segments.fault().is_some() || segments.is_hanging();
        if !spawn_blocking(is_suspect).await.unwrap_or(false) {
            return;
        }

        // A spool that is full never answers.
        drop(tokio::time::timeout(store_thread::TIMEOUT, self.flush()).await);
    }

    /// How long a stop waits for the maintenance jobs. One that a hang has blocked does not end.
    #[must_use]
    pub fn job_timeout(&self) -> Duration {
        match self.segments.fault() {
            Some(_) => limits::JOB_TIMEOUT_WITHOUT_ARCHIVE,
            None => store_thread::TIMEOUT,
        }
    }

    /// Has [`stop`](Self::stop) leave the archive locked until this process has ended, because a
    /// job that could not be stopped may still write there.
    pub fn retain_lock(&self) {
        self.has_blocked_job.store(true, Ordering::Release);
    }

    /// Writes what there is, ends the flows that are open, and waits for the thread. Blocks, at
    /// most for a moment beyond [`WriterConfig::stop_timeout`] and `answer_timeout`, unless the
    /// spool's disk hangs too.
    pub fn stop(self) {
        self.queue.stop();

        let join = move || Ok(self.thread.join().is_ok());
        if !matches!(StoreThread::new(limits::JOIN_TIMEOUT).call(join), Ok(true)) {
            tracing::error!("the archive was not closed; the next start records gaps");
        }
    }
}

/// Recovers, then works until the gateway stops. It ends at once if another gateway has the lock,
/// and the start still waits to learn that.
fn run(
    mut destination: Destination,
    report_lock: SyncSender<io::Error>,
    settings: &WriterConfig,
    receiver: QueueReceiver,
    resources: WorkerResources,
) {
    let start = FailedStart::begin(settings, destination.has_trace.clone());
    let opened = match destination.open() {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => match report_lock.send(error) {
            Ok(()) => return start.withdraw(),
            Err(unsent) => Err(unsent.0),
        },
        opened => opened,
    };
    drop(report_lock);

    let Some(recovered) = recover(&mut destination, opened, start, settings, &receiver) else {
        return;
    };

    let folder = destination.folder();
    let since_ms = receiver.taken_until_ms();
    let mut writers = SeriesWriters::new(settings, folder, recovered.newest(), since_ms);
    recovered.write(&mut writers, sys::clock::wall_ms());
    recovered.announce_gaps(resources.on_gap);

    Worker::new(receiver, writers, destination, resources).run(settings.stop_timeout);
}

/// Tries until the archive or the spool can be written; `None` if the gateway stops before.
fn recover(
    destination: &mut Destination,
    mut opened: io::Result<()>,
    mut failed_start: FailedStart,
    settings: &WriterConfig,
    receiver: &QueueReceiver,
) -> Option<Recovered> {
    loop {
        failed_start.add_output(destination.folder());
        let recovered = opened.and_then(|()| {
            let started_ms = receiver.taken_until_ms();
            recover_folder(&destination.folder(), settings, &failed_start, started_ms)
        });
        let error = match recovered {
            Ok(recovered) => {
                failed_start.clear();
                return Some(recovered);
            }
            Err(error) => error,
        };
        if destination.falls_back_after(&error) {
            opened = Ok(());
            continue;
        }

        failed_start.mark();
        if receiver.stopping() {
            tracing::error!(%error, has_mark_on_disk = failed_start.is_marked(),
                "nothing was archived since the gateway started");
            return None;
        }
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next(()) {
            tracing::error!(%error, left_out, "cannot recover the archive yet; it is tried again");
        }
        std::thread::park_timeout(limits::RETRY);
        opened = destination.open();
    }
}

/// Recovers a folder, and marks it as being written.
fn recover_folder(
    folder: &OutputFolder,
    settings: &WriterConfig,
    failed_start: &FailedStart,
    started_ms: u64,
) -> io::Result<Recovered> {
    let dir = folder.dir.clone();
    let rules = settings.rules.clone();
    let mut recovered = folder
        .thread
        .call(move || recovery::recover(&dir, &rules))?;
    if failed_start.happened_before() {
        recovered.note_missing_flows();
    }

    // A call of its own, so that a late recovery leaves no mark, which would become a gap.
    let dir = folder.dir.clone();
    let since_ms = recovered.unclean_since_ms.unwrap_or(started_ms);
    folder
        .thread
        .call(move || unclean_stop::set(&dir, since_ms))?;
    Ok(recovered)
}

/// Ends the process when the archive's thread panics: a gateway that forwards and archives nothing,
/// unseen, is worse than one that its supervisor starts again.
struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            tracing::error!("the archive's thread panicked: the gateway ends, to be started again");
            sys::log::flush();
            std::process::abort();
        }
    }
}
