//! Which segments the archive's thread has closed: from then on only the rewrap job writes their
//! side-cars, so each side-car has one writer at any time, and the retention job deletes them once
//! they have expired.

use std::collections::{BTreeSet, HashSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use common::known_store::KnownStore;

use common::ids::DeviceId;
use common::status::Status;
use envelope::segment::{SegmentFormat, Summary, segment_name};
use sys::store_thread::StoreThread;
use tokio::sync::oneshot;

use super::backpressure::Backpressure;
use super::destination::Destination;
use super::open_segments::{OpenSegments, SharedOpenSegments};
use super::queue::{QueueSender, SegmentRequest};
use super::{Adoption, RegisterCopy, WriterConfig};
use crate::reader::{has_segment, segments_in};

/// The segments of a running archive.
#[derive(Clone)]
pub struct SegmentFolder {
    pub(super) dir: PathBuf,
    pub(super) open: SharedOpenSegments,
    /// The format that was last requested, so that repetitions do not fill the queue.
    pub(super) format: Arc<Mutex<SegmentFormat>>,
    pub(super) known: Option<KnownStore>,
    /// Checks the folder for the jobs. They do not use the writer's thread, which they would delay.
    pub(super) checks: StoreThread,
    pub(super) fault: Arc<ArcSwapOption<String>>,
    /// The lost files that the rewrap job has found.
    pub(super) damage: Arc<ArcSwapOption<String>>,
    /// The first damaged segment that the retention job has found.
    pub(super) damaged_segment: Arc<ArcSwapOption<u64>>,
    /// The anchor job's last result, and its time.
    pub(super) ledger_check: Arc<ArcSwapOption<(Status, Instant)>>,
    pub(super) awaits_space: Arc<AtomicBool>,
    pub(super) has_trace: Arc<AtomicBool>,
    pub(super) started_ms: u64,
    /// Devices that were found in closed segments, until they are taken.
    pub(super) archived_devices: Arc<Mutex<HashSet<DeviceId>>>,
    /// Segments whose side-cars were replaced, until the upload job takes them.
    pub(super) rewrapped: Arc<Mutex<BTreeSet<u64>>>,
    pub(super) queue: Arc<QueueSender>,
    pub(super) backpressure: Arc<Backpressure>,
    /// Set once the retention job has entered the segments that were closed before this start.
    is_ledger_current: Arc<AtomicBool>,
    /// The clock job's last result.
    clock_fault: Arc<ArcSwapOption<String>>,
    register: RegisterCopy,
    adoption: Option<Adoption>,
    store_url: Option<String>,
    /// The upload job's error, until it has passed over all segments without one.
    upload_fault: Arc<ArcSwapOption<String>>,
}

impl SegmentFolder {
    pub(super) fn new(
        settings: &WriterConfig,
        destination: &Destination,
        queue: &Arc<QueueSender>,
        backpressure: &Arc<Backpressure>,
    ) -> Self {
        Self {
            dir: settings.dir.clone(),
            open: destination.open.clone(),
            format: Arc::new(Mutex::new(settings.format)),
            damage: Arc::default(),
            damaged_segment: Arc::default(),
            ledger_check: Arc::default(),
            is_ledger_current: Arc::default(),
            clock_fault: Arc::default(),
            archived_devices: Arc::default(),
            rewrapped: Arc::default(),
            known: settings.known.clone(),
            checks: StoreThread::with_own_table(settings.answer_timeout),
            fault: destination.fault.clone(),
            awaits_space: destination.awaits_space.clone(),
            has_trace: destination.has_trace.clone(),
            started_ms: sys::clock::wall_ms(),
            queue: queue.clone(),
            backpressure: backpressure.clone(),
            register: settings.register.clone(),
            adoption: settings.adoption,
            store_url: settings.upload.as_ref().and_then(|it| it.store.name()),
            upload_fault: Arc::default(),
        }
    }

    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    #[must_use]
    pub fn register(&self) -> &RegisterCopy {
        &self.register
    }

    /// `None` for the archive that the gateway writes.
    #[must_use]
    pub fn adoption(&self) -> Option<Adoption> {
        self.adoption
    }

    /// The store of the settings, as the records of uploads name it.
    pub(crate) fn store_url(&self) -> Option<&str> {
        self.store_url.as_deref()
    }

    /// Why closed segments do not reach the store, with what to do.
    #[must_use]
    pub fn upload_fault(&self) -> Option<Arc<String>> {
        self.upload_fault.load_full()
    }

    pub(crate) fn set_upload_fault(&self, sentence: Option<String>) {
        self.upload_fault.store(sentence.map(Arc::new));
    }

    /// Why the folder is not written as the gateway's archive, with what to do. It does not block.
    #[must_use]
    pub fn fault(&self) -> Option<Arc<String>> {
        self.fault.load_full()
    }

    /// Which files of the archive are lost or damaged, with what to do. It is written all the same.
    #[must_use]
    pub fn damage(&self) -> Option<Arc<String>> {
        // Lost files come first, because they can hide data keys.
        if let Some(sentence) = self.damage.load_full() {
            return Some(sentence);
        }

        let name = segment_name(*self.damaged_segment.load_full()?);
        let sentence = format!(
            "the archive's segment {name} is damaged, and expires late or never: restore it from a \
             copy"
        );
        Some(Arc::new(sentence))
    }

    pub(crate) fn set_damaged_segment(&self, sequence: Option<u64>) {
        self.damaged_segment.store(sequence.map(Arc::new));
    }

    pub(crate) fn set_damage(&self, sentence: Option<String>) {
        self.damage.store(sentence.map(Arc::new));
    }

    /// How the clock that dates the objects differs from the cluster's, with what to do.
    #[must_use]
    pub fn clock_fault(&self) -> Option<Arc<String>> {
        self.clock_fault.load_full()
    }

    pub(crate) fn set_clock_fault(&self, sentence: Option<String>) {
        self.clock_fault.store(sentence.map(Arc::new));
    }

    /// Until then, a ledger that is shorter than its anchor may still get the same entries: those
    /// of a host that was reverted to a time before it had entered its last segments.
    pub(crate) fn is_ledger_current(&self) -> bool {
        self.is_ledger_current.load(Ordering::Acquire)
    }

    pub(crate) fn set_ledger_current(&self) {
        self.is_ledger_current.store(true, Ordering::Release);
    }

    /// Whether the ledger agrees with the cluster's anchor. It does not block.
    pub fn ledger_status(&self) -> Status {
        let last = self.ledger_check.load_full();
        match last.as_deref() {
            None => Status::unknown("the ledger has not been checked yet"),
            // The job may hang on the disk or the KMS, so good news expires.
            Some((Status::Good(evidence), at)) => {
                Status::observed(evidence.seen(), Some(at.elapsed()), LEDGER_CHECK_AGE_MAX)
            }
            Some((status, _)) => status.clone(),
        }
    }

    pub(crate) fn set_ledger_status(&self, status: Status) {
        let check = (status, sys::clock::monotonic());
        self.ledger_check.store(Some(Arc::new(check)));
    }

    /// Whether the folder is the gateway's archive, and has all of it. A job checks that before
    /// each step, since the archive's thread may notice a change only a second later.
    #[must_use]
    pub fn is_available(&self) -> bool {
        self.fault().is_none() && !self.awaits_adoption() && self.is_known()
    }

    /// For the jobs that free space: also true while the spool waits for that.
    pub(crate) fn is_maintainable(&self) -> bool {
        !self.awaits_adoption() && self.is_present()
    }

    /// No job touches a former archive, or its store, before the cluster has agreed.
    fn awaits_adoption(&self) -> bool {
        self.adoption.is_some() && self.register.registration().is_none()
    }

    /// As [`is_maintainable`](Self::is_maintainable), also before an adoption.
    pub(crate) fn is_present(&self) -> bool {
        let awaits_space = self.awaits_space.load(Ordering::Acquire);
        (self.fault().is_none() || awaits_space) && self.is_known()
    }

    /// Blocks until the folder has answered, or that has timed out.
    pub(super) fn is_hanging(&self) -> bool {
        !self.is_known() && self.checks.is_blocked()
    }

    fn is_known(&self) -> bool {
        let known = self.known.as_ref();
        known.is_none_or(|known| known.check_on(&self.checks).is_ok())
    }

    /// Which segments the archive's thread may still write; `None` until it has read the folder.
    #[must_use]
    pub fn open_segments(&self) -> Option<OpenSegments> {
        self.open.current()
    }

    /// The numbers of all segments, ascending, with those that were moved to a store; none where
    /// there is no folder yet.
    pub fn all(&self) -> io::Result<Vec<u64>> {
        match segments_in(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            found => found,
        }
    }

    /// Whether a segment is there, or was moved to a store.
    pub fn has(&self, sequence: u64) -> io::Result<bool> {
        has_segment(&self.dir, sequence)
    }

    /// The numbers of the segments that the archive's thread touches no more, ascending.
    pub fn closed(&self) -> io::Result<Vec<u64>> {
        let open = self.open_segments().unwrap_or_default();
        let mut closed = self.all()?;
        closed.retain(|sequence| open.is_closed(*sequence));
        Ok(closed)
    }

    /// The devices in the closed segments that the retention job has read since the last call.
    /// After a start it reads all of them. Those that archive no payloads are left out.
    #[must_use]
    pub fn take_archived_devices(&self) -> HashSet<DeviceId> {
        let devices = self.archived_devices.lock();
        std::mem::take(&mut *devices.unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn note_archived_devices(&self, summary: &Summary) {
        let shares = summary.devices.iter();
        let found = shares
            .filter(|share| !self.backpressure.omits_payloads(&share.device))
            .filter_map(|share| share.device.parse::<DeviceId>().ok());

        let devices = self.archived_devices.lock();
        devices
            .unwrap_or_else(PoisonError::into_inner)
            .extend(found);
    }

    pub(crate) fn note_rewrapped(&self, sequence: u64) {
        let rewrapped = self.rewrapped.lock();
        rewrapped
            .unwrap_or_else(PoisonError::into_inner)
            .insert(sequence);
    }

    pub(crate) fn take_rewrapped(&self) -> BTreeSet<u64> {
        let rewrapped = self.rewrapped.lock();
        std::mem::take(&mut *rewrapped.unwrap_or_else(PoisonError::into_inner))
    }

    /// What blocks flows, and the rules of the archive.
    #[must_use]
    pub fn backpressure(&self) -> &Backpressure {
        &self.backpressure
    }

    #[must_use]
    pub fn started_ms(&self) -> u64 {
        self.started_ms
    }

    /// The start of this run, for as long as no disk has a trace of it. If it ended now, the next
    /// run would not know that messages are missing.
    #[must_use]
    pub fn untraced_since_ms(&self) -> Option<u64> {
        (!self.has_trace.load(Ordering::Acquire)).then_some(self.started_ms)
    }

    /// Records the gap of an earlier run without a trace, up to the start of this one. Answers once
    /// that is durable; an error when the archive has stopped.
    pub fn record_untraced_run(&self, from_ms: u64) -> oneshot::Receiver<()> {
        self.record_gap(from_ms, self.started_ms)
    }

    /// Records that messages of all devices may be missing. Answers as [`Self::flush`].
    pub(crate) fn record_gap(&self, from_ms: u64, to_ms: u64) -> oneshot::Receiver<()> {
        self.queue
            .request(SegmentRequest::RecordGap { from_ms, to_ms });
        self.flush()
    }

    /// Answers once everything before is durable; an error when the archive has stopped.
    pub(crate) fn flush(&self) -> oneshot::Receiver<()> {
        let (done, answer) = oneshot::channel();
        self.queue.flush(done);
        answer
    }

    /// Makes the archive's thread close the segments that it writes.
    pub fn end_open(&self) {
        self.queue.request(SegmentRequest::EndOpen);
    }

    /// Has a successor begun without payloads, if `after` is closed and still the newest segment of
    /// its series. Does nothing in format 1, or while the spool is written.
    pub fn begin_next(&self, after: u64) {
        self.queue.request(SegmentRequest::BeginNext { after });
    }

    /// Has further segments written in this format, without waiting for that. Format 1 is ignored
    /// after format 2.
    pub fn set_format(&self, format: SegmentFormat) {
        let mut requested = self.format.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut *requested, format) != format {
            self.queue.request(SegmentRequest::SetFormat(format));
        }
    }
}

/// The anchor job checks every second.
const LEDGER_CHECK_AGE_MAX: Duration = Duration::from_secs(60);
