//! The steps of the retention job: add closed segments to the catalog, enter them into the ledger,
//! delete expired ones, report used capacity, sign.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use common::confirmed_time::ClockReading;
use common::register::retention::Schedule;
use envelope::segment::{LedgerEvent, index_name, segment_name, side_car_name, signature_name};

use super::catalog::SegmentCatalog;
use super::damaged::{DamagedSegments, SegmentStamp};
use super::delete::{CrashPoint, DeletionLog};
use super::expiry::ExpirySearch;
use super::indexer::Indexer;
use super::sign::{Signer, intact_summary};
use super::{ClockCheck, RetentionClock, index, metrics};
use crate::maintenance::job::Worker;
use crate::reader::Index;
use crate::writer::{OpenSegments, SegmentFolder};

pub(super) struct RetentionWorker {
    segments: SegmentFolder,
    pub(super) clock: RetentionClock,
    /// The clock at the beginning of this step.
    pub(super) reading: ClockReading,
    indexer: Indexer,
    pub(super) catalog: SegmentCatalog,
    pub(super) search: ExpirySearch,
    /// Segments that are damaged or unreadable, and when their files are checked next.
    damaged: DamagedSegments,
    next_damage_check: Option<Instant>,
    deletion_log: Option<DeletionLog>,
    /// Closed segments that are to be entered into the ledger, oldest first, and when that is tried
    /// next.
    unledgered: VecDeque<u64>,
    pub(super) next_ledger_entry: Option<Instant>,
    signer: Option<Signer>,
    /// Segments that are to be signed, oldest first, and when that is tried next.
    unsigned: VecDeque<u64>,
    pub(super) next_signature: Option<Instant>,
    /// Expired segments that are to be deleted, sorted by number.
    expired: VecDeque<u64>,
    /// Their confirmed ages.
    ages_ms: BTreeMap<u64, u64>,
    /// The held devices and the periods of the register at the last step.
    register: (Option<BTreeSet<String>>, Arc<Schedule>),
    /// How many of them were held.
    held: usize,
    /// When expired segments are searched next, and how long to wait after that.
    next_expiry: Option<Instant>,
    pub(super) expiry_pause: Duration,
    /// Since when another has the lock of holds.
    locked_since: Option<Instant>,
    /// What is in the log already, so that it is not logged every second.
    reported: LastReport,
    /// Called at each point of a deletion.
    #[cfg(test)]
    pub(super) reached: Box<dyn FnMut(CrashPoint) -> io::Result<()> + Send>,
}

#[derive(Default)]
struct LastReport {
    failing: bool,
    nearly_full: bool,
    full: bool,
    unsigned: bool,
}

impl Worker for RetentionWorker {
    fn run_once(&mut self) -> Duration {
        if !self.segments.is_maintainable() {
            // Its open files are of no use once the disk is mounted again.
            self.deletion_log = None;
            return PAUSE;
        }
        if self.segments.open_segments().is_none() {
            return RECOVERY_PAUSE;
        }
        let reading = self.clock.confirmed.read();
        if reading.former != self.reading.former {
            // The clock has jumped, or an operator has confirmed it.
            self.next_expiry = None;
        }
        self.reading = reading;
        if self.step(self.reading.now_ms) {
            Duration::ZERO
        } else {
            PAUSE
        }
    }
}

impl RetentionWorker {
    pub(super) fn new(
        segments: SegmentFolder,
        clock: RetentionClock,
        clock_is_right: ClockCheck,
        signer: Option<Signer>,
    ) -> Self {
        let search = ExpirySearch::new(segments.clone(), clock_is_right);
        Self {
            segments,
            clock,
            reading: ClockReading::default(),
            indexer: Indexer::default(),
            catalog: SegmentCatalog::default(),
            search,
            damaged: DamagedSegments::default(),
            next_damage_check: None,
            deletion_log: None,
            unledgered: VecDeque::new(),
            next_ledger_entry: None,
            signer,
            unsigned: VecDeque::new(),
            next_signature: None,
            expired: VecDeque::new(),
            ages_ms: BTreeMap::new(),
            register: (None, Arc::default()),
            held: 0,
            next_expiry: None,
            expiry_pause: EXPIRY_PAUSE,
            locked_since: None,
            reported: LastReport::default(),
            #[cfg(test)]
            reached: Box::new(|_| Ok(())),
        }
    }

    /// Does one step, after the archive's recovery; returns whether there is more to do at once.
    pub(super) fn step(&mut self, now_ms: u64) -> bool {
        let Some(open) = self.segments.open_segments() else {
            return false;
        };

        let result = self.try_step(&open, now_ms);
        if let Err(error) = &result
            && !self.reported.failing
        {
            tracing::error!(
                %error,
                "archive maintenance failed; it is tried again: check the disk"
            );
        }
        self.reported.failing = result.is_err();
        if result.is_err() {
            // No other job may wait for entries that cannot be made.
            self.segments.set_ledger_current();
        }
        metrics::failing(self.is_failing());
        self.segments
            .set_damaged_segment(self.damaged.first_present());
        result.unwrap_or(false)
    }

    /// Whether the last step has failed, or a segment is damaged. Such a segment may have data of
    /// any device, so it expires late or never.
    pub(super) fn is_failing(&self) -> bool {
        self.reported.failing || self.damaged.first_present().is_some()
    }

    /// Does one small step of maintenance on the archive's files, which are called segments. `open`
    /// names those that are still being written. Returns `true` if more work is ready at once.
    ///
    /// Adding closed segments to the in-memory catalog comes first. Only when the catalog is
    /// complete are expired segments deleted and the used capacity reported. Along the way, closed
    /// segments are signed and entered into the ledger, the hash-chained list of all segments.
    fn try_step(&mut self, open: &OpenSegments, now_ms: u64) -> io::Result<bool> {
        if let Some(sequence) = self.indexer.next_closed(&self.segments, open)? {
            self.add_closed(sequence)?;

            // Entering and signing need no complete catalog. But the ledger is not opened here: if
            // that fails, it would fail again for each segment of many years.
            // The deletion log holds the ledger, so both are open or neither is.
            let is_ledger_open = self.deletion_log.is_some();
            if is_ledger_open {
                self.enter_next()?;
                self.sign_next();
            }
            return Ok(true);
        }

        // The step ends here, since an empty catalog must decide neither expiry nor capacity.
        if self.check_damaged() {
            tracing::info!("a damaged segment was replaced: the closed segments are listed again");
            self.forget_closed();
            return Ok(true);
        }

        // A segment is entered as closed before it is entered as deleted. But only a deletion frees
        // space on a full disk: it does not wait for an entry that fails.
        //
        // `enter_next` opens the ledger if necessary, and returns `true` if more entries are ready.
        // `expire_or_wait` does not block: while a command or the upload job has locked the legal
        // holds, it leaves the deletion to a later step, and fails only if that lasts too long.
        let entered = self.enter_next();
        let expired = match entered {
            Ok(true) => Ok(true),
            Ok(false) | Err(_) => {
                self.segments.set_ledger_current();
                self.expire_or_wait(open, now_ms)
            }
        };
        self.report_capacity(open)?;

        // Errors are returned only now, so that a full archive is reported in spite of them.
        let has_more_to_delete = expired?;
        let has_more_to_enter = entered?;
        let has_more_to_sign = self.sign_next();
        Ok(has_more_to_sign || has_more_to_delete || has_more_to_enter)
    }

    /// Checks the files of the damaged segments if that is due; returns whether one was replaced.
    fn check_damaged(&mut self) -> bool {
        let now = sys::clock::monotonic();
        if self.next_damage_check.is_some_and(|next| now < next) {
            return false;
        }
        self.next_damage_check = Some(now + self.expiry_pause);
        self.damaged.check_replaced(&self.segments)
    }

    /// Makes the next steps add all closed segments again, as after a restart. One entry of the
    /// catalog cannot be corrected alone: its objects also decide how long earlier segments stay.
    fn forget_closed(&mut self) {
        self.indexer = Indexer::default();
        self.catalog = SegmentCatalog::default();
        self.unledgered.clear();
        self.unsigned.clear();
        self.expired.clear();
        self.next_expiry = None;
    }

    /// Indexes a closed segment, and adds it to the catalog.
    fn add_closed(&mut self, sequence: u64) -> io::Result<()> {
        let dir = self.segments.dir();
        let stamp = SegmentStamp::of(dir, sequence);
        let content = self.indexer.content(dir, sequence);
        if content.as_ref().is_none_or(|content| content.is_damaged) {
            self.damaged.insert(sequence, stamp);
        } else {
            self.damaged.remove(sequence);
        }
        let summary = content.map(|content| content.summary);

        // What can fail comes first, so that another attempt counts nothing twice.
        let bytes = files_bytes(dir, sequence)?;
        let is_evicted = bytes_of(&dir.join(segment_name(sequence)))? == 0;
        let needs_signature =
            self.signer.is_some() && bytes_of(&dir.join(signature_name(sequence)))? == 0;

        let rules = self.segments.backpressure().rules();
        self.catalog.add(sequence, bytes, summary.as_ref(), rules);
        if let Some(summary) = &summary {
            if is_evicted {
                self.catalog.mark_evicted(sequence, bytes, summary);
            }
            self.segments.note_archived_devices(summary);
        }

        self.indexer.mark_done(summary);
        self.search.note_closed(sequence);
        self.unledgered.push_back(sequence);
        if needs_signature {
            self.unsigned.push_back(sequence);
        }
        Ok(())
    }

    /// Enters one closed segment into the ledger, unless it is damaged; returns whether to enter
    /// the next at once.
    fn enter_next(&mut self) -> io::Result<bool> {
        metrics::unledgered(self.unledgered.len());
        let now = sys::clock::monotonic();
        if self.unledgered.is_empty() || self.next_ledger_entry.is_some_and(|next| now < next) {
            return Ok(false);
        }
        let mut deletion_log = match self.open_deletion_log() {
            // The next deletion waits for the same lock, and has a limit for that.
            Err(error) if is_locked(&error) => return Ok(false),
            opened => opened?,
        };
        let event = LedgerEvent::Closed;
        while let Some(sequence) = self.unledgered.front()
            && deletion_log.book.has(event, *sequence)
        {
            self.unledgered.pop_front();
        }
        if let Some(sequence) = self.unledgered.front().copied() {
            match intact_summary(self.segments.dir(), sequence) {
                Ok(Some(summary)) => deletion_log.book.append(event, sequence, &summary)?,
                Ok(None) => {}
                Err(error) => {
                    tracing::error!(
                        sequence,
                        %error,
                        "a segment cannot be read, nor entered into the ledger"
                    );
                    self.next_ledger_entry = Some(now + ENTRY_PAUSE);
                    // Others do not wait for it.
                    self.unledgered.rotate_left(1);
                    self.deletion_log = Some(deletion_log);
                    return Ok(false);
                }
            }
            self.unledgered.pop_front();
        }
        self.deletion_log = Some(deletion_log);
        Ok(!self.unledgered.is_empty())
    }

    /// The records of deletions, with the ledger. The caller puts them back unless there was an
    /// error: then they are opened again.
    fn open_deletion_log(&mut self) -> io::Result<DeletionLog> {
        match self.deletion_log.take() {
            Some(deletion_log) => Ok(deletion_log),
            None => DeletionLog::open(self.segments.dir()),
        }
    }

    /// Signs one segment; returns whether to sign the next at once.
    fn sign_next(&mut self) -> bool {
        let now = sys::clock::monotonic();
        metrics::unsigned(self.unsigned.len());
        let (Some(signer), Some(sequence)) = (&self.signer, self.unsigned.front()) else {
            return false;
        };
        if self.next_signature.is_some_and(|next| now < next) {
            return false;
        }
        match signer.sign(self.segments.dir(), *sequence) {
            Ok(()) => {
                self.unsigned.pop_front();
                self.next_signature = None;
                self.reported.unsigned = false;
                true
            }
            Err(error) => {
                if !self.reported.unsigned {
                    let reason = error.reason();
                    tracing::warn!(%reason, "closed segments are not signed yet: {error}");
                }
                self.reported.unsigned = true;
                self.next_signature = Some(now + SIGNATURE_PAUSE);
                // Others do not wait for this one.
                self.unsigned.rotate_left(1);
                false
            }
        }
    }

    /// As [`expire_next`](Self::expire_next), but waits while another has the lock of holds: an
    /// operator's command, or the upload job, which waits for a store.
    fn expire_or_wait(&mut self, open: &OpenSegments, now_ms: u64) -> io::Result<bool> {
        let done = self.expire_next(open, now_ms);
        if !done.as_ref().is_err_and(is_locked) {
            self.locked_since = None;
            return done;
        }
        let now = sys::clock::monotonic();
        let since = *self.locked_since.get_or_insert(now);
        if now < since + LOCKED_MAX {
            self.next_expiry = None;
            return Ok(false);
        }
        done
    }

    /// Deletes the next archive file (segment) whose retention period has ended, unless a legal
    /// hold protects it. If none is queued and a search is due, this first searches for such
    /// segments. Returns `true` if further segments are queued.
    ///
    /// Each call handles at most one segment, so that neither a new legal hold nor a shutdown has
    /// to wait for long.
    fn expire_next(&mut self, open: &OpenSegments, now_ms: u64) -> io::Result<bool> {
        // A change of the register may permit more deletions, or fewer.
        let register = self.segments.register();
        let register = (register.recent_holds(), register.schedule());
        if self.register != register {
            self.register = register;
            self.expired.clear();
            self.next_expiry = None;
        }

        if self.expired.is_empty() {
            // The newest segment of a series is never deleted. Once the writer has begun the
            // successor that the last search requested, it is worth searching ahead of time.
            let now = sys::clock::monotonic();
            let is_due = self.next_expiry.is_none_or(|next| next <= now);
            if !is_due && !self.search.has_new_successor() {
                return Ok(false);
            }

            self.next_expiry = Some(now + self.expiry_pause);
            self.find_evicted()?;
            self.expired = self.find_expired(open, now_ms)?;
            self.held = 0;
        }

        // The log is opened even if nothing has expired, because opening it removes the files that
        // an interrupted deletion left. After an error it is not put back, and so is opened again.
        let mut deletion_log = self.open_deletion_log()?;
        if let Some(sequence) = self.expired.pop_front()
            && let Err(error) = self.delete(&mut deletion_log, sequence, now_ms)
        {
            // The other segments would probably fail too. The next search finds them again.
            self.expired.clear();
            return Err(error);
        }
        self.deletion_log = Some(deletion_log);

        // The count of segments under a legal hold is complete only when the queue is empty.
        let has_more = !self.expired.is_empty();
        if !has_more {
            metrics::held(self.held);
        }
        Ok(has_more)
    }

    /// Finds the segments whose payloads were moved to a store since the last search.
    fn find_evicted(&mut self) -> io::Result<()> {
        let dir = self.segments.dir();
        for sequence in self.catalog.local() {
            if bytes_of(&dir.join(segment_name(sequence)))? == 0
                && let Ok(Some(index)) = Index::open(dir, sequence)
            {
                let bytes = files_bytes(dir, sequence)?;
                self.catalog.mark_evicted(sequence, bytes, index.summary());
            }
        }
        Ok(())
    }

    fn find_expired(&mut self, open: &OpenSegments, now_ms: u64) -> io::Result<VecDeque<u64>> {
        let reading = ClockReading {
            now_ms,
            ..self.reading.clone()
        };
        let postponed = &self.clock.postponed;
        let mut expired = self.search.run(&self.catalog, open, &reading, postponed)?;
        self.ages_ms = self.catalog.ages_ms(&reading);

        // The catalog has the periods of the settings. This spares reading what stays anyway.
        let (held_devices, schedule) = &self.register;
        let shortest_ms = held_devices.as_ref().and(schedule.shortest_ms());
        expired.retain(|sequence| self.has_outlasted(*sequence, shortest_ms));
        Ok(expired)
    }

    /// Whether a segment is as old as a period, which is `None` for ever.
    fn has_outlasted(&self, sequence: u64, period_ms: Option<u64>) -> bool {
        let age_ms = self.ages_ms.get(&sequence).copied();
        age_ms
            .zip(period_ms)
            .is_some_and(|(age_ms, period_ms)| age_ms >= period_ms)
    }

    /// Deletes the expired archive file (segment) number `sequence`, and removes it from the
    /// catalog.
    ///
    /// `Ok` does not mean that the segment was deleted. A segment that a legal hold protects stays,
    /// and is counted in `self.held`. A segment that cannot be read stays too, and is reported.
    fn delete(
        &mut self,
        deletion_log: &mut DeletionLog,
        sequence: u64,
        now_ms: u64,
    ) -> io::Result<()> {
        let dir = self.segments.dir();

        // If it is unknown whose data a segment has, a hold on any device protects it. This is
        // checked early, because a damaged segment has no index and would be read in full below.
        let register = self.segments.register();
        let may_be_held = self.catalog.is_unknown(sequence)
            && register
                .held_devices(dir)?
                .is_none_or(|held| !held.is_empty());
        if may_be_held {
            self.held += 1;
            return Ok(());
        }

        let stamp = SegmentStamp::of(dir, sequence);
        let Some(content) = index::content(dir, sequence, None) else {
            if self.segments.has(sequence)? {
                self.damaged.insert(sequence, stamp);
            }
            return Ok(());
        };
        let summary = content.summary;

        // The settings may have a shorter period than the one that is in force.
        let devices = summary.devices.iter().map(|share| share.device.as_str());
        if !self.has_outlasted(sequence, register.schedule().longest_ms(devices)) {
            return Ok(());
        }

        // Tests use this hook to interrupt the deletion, as a power cut would.
        #[cfg(test)]
        let reached = &mut self.reached;
        #[cfg(not(test))]
        let reached = |_: CrashPoint| Ok(());

        // This checks the holds under their lock, and returns `Ok(false)` if one applies.
        let deleted = deletion_log.delete(register, sequence, &summary, now_ms, reached);

        // The catalog follows the disk before any error is returned: the deletion may have failed
        // after the segment itself was removed.
        if !self.segments.has(sequence)? {
            self.catalog.remove(sequence, &summary);
            self.damaged.remove(sequence);
        }

        if deleted? {
            tracing::info!(sequence, "a segment has expired and is deleted");
            metrics::deleted(summary.segment_bytes);
        } else {
            self.held += 1;
        }
        Ok(())
    }

    /// Compares the archive's size with its configured capacities, in total and for each device,
    /// and informs the archive's writer which of them are used up. Also updates metrics and log.
    ///
    /// Nothing is deleted to make space. The writer applies each affected device's `fail_mode`: its
    /// traffic either continues with a gap in the archive, or stops.
    fn report_capacity(&mut self, open: &OpenSegments) -> io::Result<()> {
        // The catalog knows only closed files, so those that are being written are measured here.
        let mut open_bytes = 0;
        for sequence in open.iter() {
            open_bytes += files_bytes(self.segments.dir(), sequence)?;
        }

        let backpressure = self.segments.backpressure();
        let rules = backpressure.rules();
        let full = self.catalog.full(open_bytes, rules);

        // This is the used fraction of the fullest capacity, where 1.0 means full.
        let used = self.catalog.used(open_bytes, rules);
        metrics::bytes(self.catalog.bytes() + open_bytes, rules.capacity_bytes);
        metrics::used(used);

        // This function runs about every second, so a condition is logged only when it begins.
        let is_full = full.all || !full.devices.is_empty();
        let is_nearly_full = used >= NEARLY_FULL;
        if is_full && !self.reported.full {
            let devices = full.devices.len();
            tracing::error!(
                all = full.all,
                devices,
                "the archive is full: `fail_mode` applies"
            );
        } else if is_nearly_full && !self.reported.nearly_full {
            tracing::warn!(used, "the archive is nearly full");
        }
        self.reported.full = is_full;
        self.reported.nearly_full = is_nearly_full;

        backpressure.set(full);
        Ok(())
    }
}

/// Between two steps. What is archived in that time may exceed the capacity.
const PAUSE: Duration = Duration::from_secs(1);

/// Between two checks whether the archive is recovered.
const RECOVERY_PAUSE: Duration = Duration::from_millis(20);

/// Before a segment that could not be read is tried again.
const ENTRY_PAUSE: Duration = Duration::from_secs(30);

const SIGNATURE_PAUSE: Duration = Duration::from_secs(30);

/// Between two searches for expired segments, each of which reads the holds. Also between two
/// checks of the damaged segments.
const EXPIRY_PAUSE: Duration = Duration::from_secs(60);

/// How long another may have the lock of holds before that is an error.
const LOCKED_MAX: Duration = Duration::from_secs(60);

/// The used part of a capacity from which on there is a warning.
const NEARLY_FULL: f64 = 0.9;

/// Whether another has the lock of holds.
fn is_locked(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::WouldBlock
}

/// Bytes of a segment with its side-car and index.
fn files_bytes(dir: &Path, sequence: u64) -> io::Result<u64> {
    let names = [
        segment_name(sequence),
        side_car_name(sequence),
        index_name(sequence),
    ];
    names.iter().map(|name| bytes_of(&dir.join(name))).sum()
}

/// The length of a file; 0 where there is none.
fn bytes_of(path: &Path) -> io::Result<u64> {
    match fs::metadata(path) {
        Ok(metadata) => Ok(metadata.len()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        Err(error) => Err(error),
    }
}
