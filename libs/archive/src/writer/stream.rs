//! One direction of one flow in the archive: pieces come in, objects and gaps go out.
//!
//! ```text
//! pieces ──▶ observer ──▶ open object ──▶ fragments
//!    │                         │
//!    └─ hole ──▶ gap ◀─────────┘ bytes missing: the object ends
//! ```
//!
//! `position` only moves forward, and whatever it moves over is in an object or in a gap.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use envelope::segment::{Entry, Gap, GapCause, Range, UNKNOWN_OFFSET};
use protocols::framer::{Anomalies, Completeness, Framed, IDLE_TIMEOUT};
use protocols::message_framer::MessageFramer;

use super::backpressure::Backpressure;
use super::data_keys::DataKeyProvider;
use super::gap_log::GapLog;
use super::limits::{GAP_LOG_INTERVAL, GAP_REPORT_INTERVAL};
use super::metrics;
use super::object::ObjectWriter;
use super::queue::CapturedBytes;
use super::segment::SegmentWriter;
use crate::tap::{Direction, FlowInfo};

/// What a stream needs to be written.
pub(super) struct WriteContext<'a> {
    pub(super) writer: &'a mut SegmentWriter,
    pub(super) gap_log: &'a mut GapLog,
    pub(super) keys: &'a dyn DataKeyProvider,
    pub(super) backpressure: &'a Backpressure,
    pub(super) now: Instant,
    pub(super) now_ms: u64,
    /// Why bytes that the queue dropped are missing.
    pub(super) loss: GapCause,
    pub(super) without_key: WithoutKey,
}

/// What becomes of bytes for which there is no data key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WithoutKey {
    Wait,
    Gap,
}

impl<'a> WriteContext<'a> {
    /// Sets one up for what happens now.
    pub(super) fn new(
        (writer, gap_log): (&'a mut SegmentWriter, &'a mut GapLog),
        (keys, backpressure): (&'a dyn DataKeyProvider, &'a Backpressure),
        loss: GapCause,
    ) -> Self {
        Self {
            writer,
            gap_log,
            keys,
            backpressure,
            now: sys::clock::monotonic(),
            now_ms: sys::clock::wall_ms(),
            loss,
            without_key: WithoutKey::Wait,
        }
    }
}

/// One direction of one flow.
pub(super) struct ArchivedStream {
    direction: Direction,
    framer: MessageFramer,
    /// Offset of the next byte that is in an object or in a gap.
    position: u64,
    /// The bytes behind it that [wait](MessageFramer::waits) for more; a kilobyte at most.
    waiting: Vec<u8>,
    object: Option<ObjectWriter>,
    gap: Option<OpenGap>,
    /// Everything up to the end is in objects and gaps.
    done: bool,
    last_byte: Instant,
    /// No byte from the position on was recorded earlier, in milliseconds since 1970-01-01 UTC. A
    /// gap begins then: the writer may notice it much later, as after a full disk.
    recorded_from_ms: u64,
    counted: Anomalies,
    /// Whether an unexpected name of the device was reported: once a flow.
    name_reported: bool,
}

impl ArchivedStream {
    pub(super) fn new(
        direction: Direction,
        framer: MessageFramer,
        now: Instant,
        opened_ms: u64,
    ) -> Self {
        Self {
            direction,
            framer,
            position: 0,
            waiting: Vec::new(),
            object: None,
            gap: None,
            done: false,
            last_byte: now,
            recorded_from_ms: opened_ms,
            counted: Anomalies::default(),
            name_reported: false,
        }
    }

    /// Cuts a piece into objects from its byte `from` on. Returns the position of the rest that has
    /// to wait for a data key; what exceeds a capacity is missing.
    pub(super) fn take(
        &mut self,
        info: &FlowInfo,
        piece: &CapturedBytes,
        from: usize,
        context: &mut WriteContext<'_>,
    ) -> usize {
        if self.position == piece.offset + from as u64 {
            self.recorded_from_ms = piece.at_ms;
        }
        let taken = self.cut(info, piece, from, context);
        if self.position > piece.offset {
            self.recorded_from_ms = piece.at_ms;
        }
        taken
    }

    fn cut(
        &mut self,
        info: &FlowInfo,
        piece: &CapturedBytes,
        from: usize,
        context: &mut WriteContext<'_>,
    ) -> usize {
        let end = piece.offset + piece.bytes().len() as u64;
        if context.backpressure.drops(info.device.as_str()) {
            self.miss(info, end, GapCause::Storage, context);
            return piece.bytes().len();
        }
        let begins = piece.offset + from as u64;
        if begins > self.position + self.waiting.len() as u64 {
            let loss = context.loss;
            self.miss(info, begins, loss, context);
        }
        self.last_byte = context.now;
        let waiting = std::mem::take(&mut self.waiting);
        let bytes = if waiting.is_empty() {
            Cow::Borrowed(&piece.bytes()[from..])
        } else {
            [&waiting, &piece.bytes()[from..]].concat().into()
        };
        let mut at = 0;
        while at < bytes.len() && !self.framer.waits(&bytes[at..]) {
            if self.object.is_none() && !self.begin(info, piece.at_ms, context) {
                if context.without_key == WithoutKey::Wait {
                    self.waiting = waiting[at.min(waiting.len())..].to_vec();
                    return from + at.saturating_sub(waiting.len());
                }
                self.miss(info, end, GapCause::NoDataKey, context);
                return piece.bytes().len();
            }
            let cut = if info.protocol.is_udp() {
                // Each datagram is recorded by itself, and is shorter than a piece may be.
                Framed {
                    used: bytes.len() - at,
                    end: Some(Completeness::Complete),
                }
            } else {
                self.framer.cut(&bytes[at..])
            };
            at += self.put(&bytes[at..], cut, context);
            self.check_name(info, context);
        }
        self.waiting = bytes[at..].to_vec();
        // Objects are listed in the order of their first fragments, so none comes late.
        if let Some(object) = &mut self.object {
            object.write_header(context.writer);
        }
        self.count();
        piece.bytes().len()
    }

    /// The direction ended at `offset`. Answers `false` while its last bytes have to wait for a
    /// data key.
    pub(super) fn finish(
        &mut self,
        info: &FlowInfo,
        offset: u64,
        finished: bool,
        context: &mut WriteContext<'_>,
    ) -> bool {
        if offset > self.position + self.waiting.len() as u64 {
            let loss = context.loss;
            self.miss(info, offset, loss, context);
        }
        if !self.wait_for_nothing(info, context) {
            return false;
        }
        if self.object.is_some() {
            let end = self.framer.ended(finished);
            self.end_object(&[], end, context);
        }
        self.close_gap(info, context);
        self.count();
        self.done = true;
        true
    }

    /// Ends the open object if the pause before a piece of this time would have ended it.
    pub(super) fn end_if_idle_before(&mut self, at_ms: u64, context: &mut WriteContext<'_>) {
        let pause = Duration::from_millis(at_ms.saturating_sub(self.recorded_from_ms));

        if self.framer.idle_timeout().is_some_and(|it| it <= pause) {
            let end = self.framer.end_idle();
            self.end_object(&[], end, context);
        }
    }

    /// Bytes of the other direction may have ended what is open here.
    pub(super) fn check_other_direction(&mut self, context: &mut WriteContext<'_>) {
        if let Some(end) = self.framer.ended_by_other() {
            self.end_object(&[], end, context);
        }
    }

    /// Whether everything up to the end is in objects and gaps.
    pub(super) fn is_done(&self) -> bool {
        self.done
    }

    /// Whether all that it has taken is in objects that have ended, or in gaps.
    pub(super) fn is_between_objects(&self) -> bool {
        self.object.is_none() && self.waiting.is_empty()
    }

    /// Bytes of the direction so far.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    /// Where what is not whole yet begins, and the open object that begins there.
    pub(super) fn covered(&self) -> (u64, Option<&ObjectWriter>) {
        let open = self.object.as_ref();
        let gap = self.gap.as_ref().map(OpenGap::begins);
        (
            open.map(ObjectWriter::begins)
                .or(gap)
                .unwrap_or(self.position),
            open,
        )
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        let unlabelled = self
            .object
            .as_ref()
            .is_some_and(ObjectWriter::is_unlabelled);
        let idle = self
            .framer
            .idle_timeout()
            .or(unlabelled.then_some(IDLE_TIMEOUT))
            .map(|timeout| self.last_byte + timeout);
        let report = self.gap.as_ref().map(OpenGap::due);
        idle.filter(|_| self.object.is_some())
            .into_iter()
            .chain(report)
            .min()
    }

    /// Ends what only a timeout would end, since an answer waits for its commit.
    pub(super) fn end_now(&mut self, context: &mut WriteContext<'_>) {
        if let Some(end) = self.framer.end_now() {
            self.end_object(&[], end, context);
            self.count();
        }
    }

    pub(super) fn handle_timeout(&mut self, info: &FlowInfo, context: &mut WriteContext<'_>) {
        let timeout = self.framer.idle_timeout();
        if timeout.is_some_and(|timeout| self.last_byte + timeout <= context.now) {
            let end = self.framer.end_idle();
            self.end_object(&[], end, context);
            self.count();
        } else if self.last_byte + IDLE_TIMEOUT <= context.now {
            // Long enough for the rest of a header. A data key stays no longer in memory for it.
            self.label_now(context);
        }
        if self
            .gap
            .as_ref()
            .is_some_and(|gap| gap.due() <= context.now)
        {
            self.report_gap(info, context);
        }
    }

    /// The gateway stops: what is open ends, and whatever may still be forwarded is a gap.
    pub(super) fn stop(&mut self, info: &FlowInfo, context: &mut WriteContext<'_>) {
        if self.done {
            return;
        }
        context.without_key = WithoutKey::Gap;
        self.wait_for_nothing(info, context);
        self.end_object(&[], Completeness::Incomplete, context);
        self.recorded_from_ms = context.now_ms;
        self.lose(info, UNKNOWN_OFFSET, GapCause::Shutdown, context);
        self.close_gap(info, context);
        self.done = true;
    }

    /// Nothing follows what waits for more: it is the end of the open object, or one of its own.
    /// Answers `false` while that has to wait for a data key.
    fn wait_for_nothing(&mut self, info: &FlowInfo, context: &mut WriteContext<'_>) -> bool {
        let waiting = std::mem::take(&mut self.waiting);
        let mut at = 0;
        while at < waiting.len() {
            if self.object.is_none() && !self.begin(info, context.now_ms, context) {
                if context.without_key == WithoutKey::Wait {
                    self.waiting = waiting[at..].to_vec();
                    return false;
                }
                let end = self.position + (waiting.len() - at) as u64;
                self.miss(info, end, GapCause::NoDataKey, context);
                return true;
            }
            let cut = self.framer.cut_last(&waiting[at..]);
            at += self.put(&waiting[at..], cut, context);
        }
        true
    }

    /// Gives the open object its part of `bytes`; answers how much that was.
    fn put(&mut self, bytes: &[u8], cut: Framed, context: &mut WriteContext<'_>) -> usize {
        let part = &bytes[..cut.used];
        self.position += part.len() as u64;
        let is_all = part.len() == bytes.len();
        let settled = is_all.then(|| self.framer.settle()).flatten();
        if let Some(end) = cut.end.or(settled) {
            self.end_object(part, end, context);
        } else if let Some(object) = &mut self.object {
            if let Some(label) = self.framer.label() {
                object.label(label, context.writer);
            }
            if !object.append(part, context.writer) {
                self.label_now(context);
            }
        }
        cut.used
    }

    /// Begins an object at the position; `false` without a data key.
    fn begin(&mut self, info: &FlowInfo, at_ms: u64, context: &mut WriteContext<'_>) -> bool {
        let reserved = self.framer.object_bytes_max();
        let Some(leased) = context.keys.lease(&info.device, reserved) else {
            return false;
        };
        match ObjectWriter::begin(leased, reserved, info, self.direction, self.position, at_ms) {
            Ok(object) => {
                self.close_gap(info, context);
                context.backpressure.has_data_key(&info.device);
                self.object = Some(object);
                true
            }
            Err(error) => {
                tracing::error!(device = %info.device, %error, "a data key cannot be used");
                false
            }
        }
    }

    fn end_object(&mut self, last: &[u8], end: Completeness, context: &mut WriteContext<'_>) {
        let Some(object) = self.object.take() else {
            return;
        };
        let bytes = object.bytes() + last.len() as u64;
        let label = self.framer.label_so_far();
        object.end(last, end, label, context.now_ms, context.writer);
        metrics::object(bytes);
    }

    /// The open object has waited for its label long enough.
    fn label_now(&mut self, context: &mut WriteContext<'_>) {
        if let Some(object) = &mut self.object {
            object.label(self.framer.label_so_far(), context.writer);
            object.write_header(context.writer);
        }
    }

    /// The bytes up to offset `to` are missing: what was open is only a part.
    fn miss(&mut self, info: &FlowInfo, to: u64, cause: GapCause, context: &mut WriteContext<'_>) {
        if cause == GapCause::NoDataKey {
            context.backpressure.lacks_data_key(&info.device);
        }
        // They mean nothing without the missing bytes.
        self.waiting.clear();
        let end = self.framer.resynchronize();
        self.end_object(&[], end, context);
        self.lose(info, to, cause, context);
        self.position = to;
    }

    /// Adds the bytes from the position up to `to` to the open gap.
    fn lose(&mut self, info: &FlowInfo, to: u64, cause: GapCause, context: &mut WriteContext<'_>) {
        if self
            .gap
            .as_ref()
            .is_some_and(|gap| !gap.continues(cause, self.position))
        {
            self.close_gap(info, context);
        }
        let begin = || OpenGap::begin(cause, self.position, self.recorded_from_ms, context);
        self.gap.get_or_insert_with(begin).grow(to);
    }

    fn close_gap(&mut self, info: &FlowInfo, context: &mut WriteContext<'_>) {
        self.report_gap(info, context);
        if let Some(mut gap) = self.gap.take() {
            gap.log(info, self.direction, context);
        }
    }

    fn report_gap(&mut self, info: &FlowInfo, context: &mut WriteContext<'_>) {
        if let Some(gap) = &mut self.gap {
            gap.report(info, self.direction, context);
        }
    }

    /// Reports a device that gives another name than its own. That name is in the archive,
    /// and not in the log.
    fn check_name(&mut self, info: &FlowInfo, context: &WriteContext<'_>) {
        let device = info.device.as_str();
        if self.name_reported || self.framer.label().is_none() {
            return;
        }
        let is_own = self.direction == Direction::ToService;
        if is_own
            && context
                .backpressure
                .rules()
                .names
                .is_unexpected(device, &self.framer)
        {
            self.name_reported = true;
            metrics::unexpected_name();
            tracing::warn!(flow = %info.flow, device, protocol = %info.protocol,
                "a device gives an unexpected name; the archive has it");
        }
    }

    fn count(&mut self) {
        let seen = self.framer.anomalies();
        metrics::anomalies(self.counted, seen);
        self.counted = seen;
    }
}

/// The part of a gap that is not written yet.
pub(super) struct OpenGap {
    cause: GapCause,
    range: Range,
    from_ms: u64,
    reported: Instant,
    /// Missing bytes since the last line in the log.
    unlogged_bytes: u64,
    last_logged: Instant,
}

impl OpenGap {
    /// Begins at offset `from` and at the time `from_ms`, without a byte yet.
    pub(super) fn begin(
        cause: GapCause,
        from: u64,
        from_ms: u64,
        context: &WriteContext<'_>,
    ) -> Self {
        Self {
            cause,
            range: Range { from, to: from },
            from_ms: from_ms.min(context.now_ms),
            reported: context.now,
            unlogged_bytes: 0,
            last_logged: context.now,
        }
    }

    /// Whether bytes that are missing for `cause` from offset `from` on belong to it.
    pub(super) fn continues(&self, cause: GapCause, from: u64) -> bool {
        self.cause == cause && self.range.to == from
    }

    /// Takes the bytes up to offset `to`.
    pub(super) fn grow(&mut self, to: u64) {
        self.range.to = to;
    }

    /// The first offset that is not written.
    pub(super) fn begins(&self) -> u64 {
        self.range.from
    }

    /// When it is to be written although it grows.
    pub(super) fn due(&self) -> Instant {
        self.reported + GAP_REPORT_INTERVAL
    }

    /// Writes the missing range; the gap continues behind that.
    pub(super) fn report(
        &mut self,
        info: &FlowInfo,
        direction: Direction,
        context: &mut WriteContext<'_>,
    ) {
        self.reported = context.now;
        if self.range.is_empty() {
            return;
        }
        let mut ranges = [Range::EMPTY; 2];
        ranges[index(direction)] = self.range;
        let to_ms = context.now_ms.max(self.from_ms);
        let entry = Gap {
            cause: self.cause,
            from_ms: self.from_ms,
            to_ms,
            ranges,
            flows: 0,
            device: info.device.as_str().to_owned(),
        };
        context.writer.append(&Entry::Gap(info.flow, entry));
        let is_known = self.range.to != UNKNOWN_OFFSET;
        let bytes = if is_known {
            self.range.to - self.range.from
        } else {
            0
        };
        metrics::gap(self.cause, bytes);
        self.range.from = self.range.to;
        self.from_ms = to_ms;
        self.unlogged_bytes += bytes;
        if context.now >= self.last_logged + GAP_LOG_INTERVAL {
            self.log(info, direction, context);
        }
    }

    /// Logs how much is missing since the last line.
    pub(super) fn log(
        &mut self,
        info: &FlowInfo,
        direction: Direction,
        context: &mut WriteContext<'_>,
    ) {
        let bytes = std::mem::take(&mut self.unlogged_bytes);
        self.last_logged = context.now;
        if bytes > 0 {
            context.gap_log.bytes(info, direction, bytes, self.cause);
        }
    }
}

/// The index of a direction in the pairs of the segment format.
pub(super) fn index(direction: Direction) -> usize {
    match direction {
        Direction::ToService => 0,
        Direction::ToDevice => 1,
    }
}
