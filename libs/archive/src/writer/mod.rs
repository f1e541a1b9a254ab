//! The archive of a core gateway: a sealed copy of every payload, cut into objects.
//!
//! ```text
//! data threads            archive thread, one                                 disk
//! pump ─▶ tap ─▶ queue ─▶ stream: framer cuts, object seals ─▶ writer ─▶ segment, side-car
//!                bounded         │                               group commit: one fdatasync
//!                                └─ data key: leased ahead by a control task
//! ```
//!
//! Bytes are recorded after they were forwarded. A device that sends faster than the disk writes is
//! slowed for a moment (`pace`); beyond that the archive delays no traffic: a full queue, a full
//! disk, or a missing data key becomes a recorded gap. Only flows of devices that are configured so
//! are blocked instead, whatever the cause ([`FailMode::Stop`]). Closed segments are the business
//! of [`crate::maintenance`].

mod backpressure;
pub mod data_keys;
mod deferred;
mod device_names;
mod durable_reply;
mod failed_start;
mod flow;
mod gap_log;
pub mod limits;
mod metrics;
mod missing_keys;
mod object;
mod pace;
mod queue;
mod recovery;
mod retention;
mod segment;
mod segments;
mod stream;
mod taps;
#[cfg(test)]
pub(crate) mod tests;
mod unclean_stop;
mod worker;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

pub use backpressure::{Backpressure, ExhaustedCapacity, Lack};
use common::ids::DeviceId;
pub use data_keys::{DataKeyProvider, Lease, ObjectKey};
pub use device_names::ExpectedNames;
pub use gap_log::GapListener;
use queue::{QueueReceiver, QueueSender, queue};
pub use retention::{FailMode, RetentionRule, RetentionRules};
use segments::FirstOpenSegment;
pub use segments::SegmentFolder;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::sync::oneshot;
use worker::{Worker, WorkerResources};

use self::failed_start::FailedStart;
use self::recovery::Recovered;
use self::segment::SegmentWriter;
use self::taps::ArchiveTaps;
use crate::reader::StoreSettings;
use crate::tap::TapFactory;

#[derive(Clone, Debug)]
pub struct WriterConfig {
    /// The folder; made when missing.
    pub dir: PathBuf,
    /// Another folder, which records a run that cannot write to `dir`.
    pub state_dir: Option<PathBuf>,
    /// Most payload bytes that wait to be sealed.
    pub queue_bytes: usize,
    /// A segment that has grown beyond this is followed by another.
    pub segment_bytes: u64,
    /// A segment older than this is followed by another.
    pub segment_age: Duration,
    /// How long to wait at the end for a disk that takes nothing.
    pub stop_timeout: Duration,
    /// For how long and up to which size devices are archived.
    pub rules: RetentionRules,
    /// The key of the KMS that signs closed segments.
    pub sign_with: Option<String>,
    /// Where closed segments are uploaded to.
    pub upload: Option<UploadSettings>,
}

/// Which store has copies of closed segments, and from when on it alone.
#[derive(Clone, Debug)]
pub struct UploadSettings {
    pub store: StoreSettings,
    /// How long a segment also stays here; `None` until it expires.
    pub local_retention: Option<Duration>,
}

impl WriterConfig {
    /// The settings of every gateway, for an archive in `dir`.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            state_dir: None,
            queue_bytes: limits::QUEUE_BYTES_MAX,
            segment_bytes: limits::SEGMENT_BYTES,
            segment_age: limits::SEGMENT_AGE,
            stop_timeout: limits::STOP_TIMEOUT,
            rules: RetentionRules::default(),
            sign_with: None,
            upload: None,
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
    thread: JoinHandle<()>,
}

impl ArchiveWriter {
    /// Starts the archive's thread. A gateway starts also while the disk is full or fails: writes
    /// are tried again, and what cannot wait becomes a gap.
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
        let lock = acquire(&settings)?;
        let (queue, receiver) = queue(settings.queue_bytes);
        let queue = Arc::new(queue);
        let backpressure = Arc::new(Backpressure::new(settings.rules.clone()));
        let sink = Arc::new(ArchiveTaps::new(
            queue.clone(),
            keys.clone(),
            backpressure.clone(),
        ));
        let open_from = FirstOpenSegment::default();
        let segments = SegmentFolder {
            dir: settings.dir.clone(),
            open_from: open_from.clone(),
            queue: queue.clone(),
            backpressure: backpressure.clone(),
        };
        let resources = WorkerResources {
            keys: keys.clone(),
            backpressure,
            on_gap,
        };
        let body = move || {
            let _guard = AbortOnPanic;
            // A message would otherwise wait while this thread seals those before it.
            if let Err(error) = sys::scheduling::set_batch() {
                tracing::info!(%error, "the archive's thread keeps the default scheduling policy");
            }
            receiver.attach();
            run(lock, &settings, receiver, resources, open_from);
        };
        let builder = std::thread::Builder::new().name("ward-archive".into());
        let thread = builder.spawn(body).map_err(StartError::Thread)?;
        Ok(Self {
            queue,
            sink,
            segments,
            keys,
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

    /// Writes what there is, ends the flows that are open, and waits for the thread. Blocks, at
    /// most for a moment beyond [`WriterConfig::stop_timeout`].
    pub fn stop(self) {
        self.queue.stop();
        if self.thread.join().is_err() {
            tracing::error!("the archive's thread has ended; the next start records gaps");
        }
    }
}

/// Takes the folder's lock; `None` when the disk does not even allow that yet.
fn acquire(settings: &WriterConfig) -> Result<Option<sys::file::Lock>, StartError> {
    let locked = sys::file::create_dirs(&settings.dir, 0o700)
        .and_then(|()| sys::file::Lock::acquire(&settings.dir.join(LOCK)));
    match locked {
        Ok(lock) => Ok(Some(lock)),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(StartError::Locked(error)),
        Err(error) => {
            static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
            if let Some(Line { left_out }) = FAILED.next(()) {
                tracing::error!(%error, left_out,
                    "cannot open the archive yet; traffic continues");
            }
            Ok(None)
        }
    }
}

/// Recovers, then works until the gateway stops.
fn run(
    mut lock: Option<sys::file::Lock>,
    settings: &WriterConfig,
    receiver: QueueReceiver,
    resources: WorkerResources,
    open_from: FirstOpenSegment,
) {
    let Some(recovered) = recover(&mut lock, settings, &receiver) else {
        return;
    };
    let WriterConfig {
        dir,
        segment_bytes,
        segment_age,
        stop_timeout,
        ..
    } = settings;
    let mut writer = SegmentWriter::new(dir, recovered.next_sequence, *segment_bytes, *segment_age);
    writer.publish_open_from(open_from);
    recovered.write(&mut writer, sys::clock::wall_ms());
    recovered.announce_gaps(resources.on_gap);
    if Worker::new(receiver, writer, resources).run(*stop_timeout)
        && let Err(error) = unclean_stop::clear(dir)
    {
        tracing::error!(%error, "cannot mark the stop as clean: the next start records a gap");
    }
}

/// Tries until the archive can be written; `None` if the gateway stops before.
fn recover(
    lock: &mut Option<sys::file::Lock>,
    settings: &WriterConfig,
    receiver: &QueueReceiver,
) -> Option<Recovered> {
    let dir = &settings.dir;
    let mut failed_start = FailedStart::new(dir, settings.state_dir.as_deref());
    while lock.is_none() && !receiver.stopping() {
        failed_start.mark();
        std::thread::park_timeout(limits::RETRY);
        *lock = acquire(settings).ok().flatten();
    }
    loop {
        let recovered = recovery::recover(dir).and_then(|mut recovered| {
            if failed_start.happened_before() {
                recovered.note_missing_flows();
            }
            let since_ms = recovered.unclean_since_ms;
            unclean_stop::set(dir, since_ms.unwrap_or(receiver.taken_until_ms()))?;
            Ok(recovered)
        });
        let error = match recovered {
            Ok(recovered) => {
                failed_start.clear();
                return Some(recovered);
            }
            Err(error) => error,
        };
        failed_start.mark();
        if receiver.stopping() {
            tracing::error!(%error, next_start_records_gap = failed_start.is_marked(),
                "nothing was archived since the gateway started");
            return None;
        }
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        if let Some(Line { left_out }) = FAILED.next(()) {
            tracing::error!(%error, left_out, "cannot recover the archive yet; it is tried again");
        }
        std::thread::park_timeout(limits::RETRY);
    }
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

/// Prevents that two gateways write into one folder.
const LOCK: &str = "lock";
