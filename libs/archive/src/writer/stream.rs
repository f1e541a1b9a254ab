//! One direction of one flow in the archive: pieces come in, objects and gaps go out.
//!
//! ```text
//! pieces ──▶ framer ──▶ open message ──▶ a record, or fragments
//!    │                         │
//!    └─ hole ──▶ gap ◀─────────┘ bytes missing: the message ends
//! ```
//!
//! `position` only moves forward, and whatever it moves over is in an object or in a gap.

mod buffering;
mod gap;

use std::borrow::Cow;
use std::rc::Rc;
use std::time::{Duration, Instant};

use envelope::id::DataKeyId;
use envelope::segment::{GapCause, UNKNOWN_OFFSET};
use protocols::framer::{Anomalies, Completeness, Framed};
use protocols::message_framer::MessageFramer;

use self::gap::OpenGap;
use super::backpressure::Backpressure;
use super::data_keys::DataKeyProvider;
use super::drop_cause::DropCause;
use super::gap_log::GapLog;
use super::message::MessageWriter;
use super::metrics;
use super::origin::Origin;
use super::queue::CapturedBytes;
use super::segment::SegmentWriter;
use crate::tap::{Direction, FlowInfo};

/// What a stream needs to be written.
pub(super) struct WriteContext<'a> {
    /// The writer of the flow's series.
    pub(super) writer: &'a mut SegmentWriter,
    pub(super) gap_log: &'a mut GapLog,
    pub(super) keys: &'a dyn DataKeyProvider,
    pub(super) backpressure: &'a Backpressure,
    pub(super) now: Instant,
    pub(super) now_ms: u64,
    pub(super) drop_cause: DropCause,
    pub(super) without_key: WithoutKey,
    /// The flow's other direction, whose message may have to be written first.
    other: Option<&'a mut ArchivedStream>,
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
        drop_cause: DropCause,
    ) -> Self {
        Self {
            writer,
            gap_log,
            keys,
            backpressure,
            now: sys::clock::monotonic(),
            now_ms: sys::clock::wall_ms(),
            drop_cause,
            without_key: WithoutKey::Wait,
            other: None,
        }
    }

    /// The same for the stream opposite to `other`.
    pub(super) fn opposite<'b>(&'b mut self, other: &'b mut ArchivedStream) -> WriteContext<'b> {
        WriteContext {
            writer: self.writer,
            gap_log: self.gap_log,
            keys: self.keys,
            backpressure: self.backpressure,
            now: self.now,
            now_ms: self.now_ms,
            drop_cause: self.drop_cause,
            without_key: self.without_key,
            other: Some(other),
        }
    }
}

/// One direction of one flow.
pub(super) struct ArchivedStream {
    info: Rc<FlowInfo>,
    direction: Direction,
    framer: MessageFramer,
    /// Offset of the next byte that is in an object or in a gap.
    position: u64,
    /// The bytes behind it that [wait](MessageFramer::waits) for more; a kilobyte at most.
    waiting: Vec<u8>,
    message: Option<MessageWriter>,
    /// Until when that message is buffered to become a record.
    record_until: Option<Instant>,
    /// Whether the flow's latest message is of this direction.
    began_last: bool,
    /// The last data key that was found usable, so that not each message costs a check.
    checked_key: Option<DataKeyId>,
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
        info: Rc<FlowInfo>,
        direction: Direction,
        framer: MessageFramer,
        now: Instant,
        opened_ms: u64,
    ) -> Self {
        Self {
            info,
            direction,
            framer,
            position: 0,
            waiting: Vec::new(),
            message: None,
            record_until: None,
            began_last: false,
            checked_key: None,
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
        piece: &CapturedBytes,
        from: usize,
        context: &mut WriteContext<'_>,
    ) -> usize {
        if self.position == piece.offset + from as u64 {
            self.recorded_from_ms = piece.at_ms;
        }
        let taken = self.cut(piece, from, context);
        if self.position > piece.offset {
            self.recorded_from_ms = piece.at_ms;
        }
        taken
    }

    fn cut(&mut self, piece: &CapturedBytes, from: usize, context: &mut WriteContext<'_>) -> usize {
        let end = piece.offset + piece.bytes().len() as u64;
        if context.backpressure.drops(self.info.device.as_str()) {
            self.miss(end, GapCause::Storage, context);
            return piece.bytes().len();
        }
        let begins = piece.offset + from as u64;
        if begins > self.position + self.waiting.len() as u64 {
            let cause = context.drop_cause.since(self.last_byte);
            self.miss(begins, cause, context);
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
            if self.message.is_none() && !self.begin(piece.at_ms, context) {
                if context.without_key == WithoutKey::Wait {
                    self.waiting = waiting[at.min(waiting.len())..].to_vec();
                    return from + at.saturating_sub(waiting.len());
                }
                self.miss(end, GapCause::NoDataKey, context);
                return piece.bytes().len();
            }
            let cut = if self.info.protocol.is_udp() {
                // Each datagram is recorded by itself, and is shorter than a piece may be.
                Framed {
                    used: bytes.len() - at,
                    end: Some(Completeness::Complete),
                }
            } else {
                self.framer.cut(&bytes[at..])
            };
            at += self.put(&bytes[at..], cut, context);
            self.check_name(context);
        }
        self.waiting = bytes[at..].to_vec();
        // Objects are listed in the order of their first fragments, so none comes late.
        self.write_header(context);
        self.count();
        piece.bytes().len()
    }

    /// The direction ended at `offset`. Answers `false` while its last bytes have to wait for a
    /// data key.
    pub(super) fn finish(
        &mut self,
        offset: u64,
        finished: bool,
        context: &mut WriteContext<'_>,
    ) -> bool {
        if offset > self.position + self.waiting.len() as u64 {
            let cause = context.drop_cause.since(self.last_byte);
            self.miss(offset, cause, context);
        }
        if !self.wait_for_nothing(context) {
            return false;
        }
        if self.message.is_some() {
            let end = self.framer.ended(finished);
            self.end_message(&[], end, context);
        }
        self.close_gap(context);
        self.count();
        self.done = true;
        true
    }

    /// Ends the open message if the pause before a piece of this time would have ended it.
    pub(super) fn end_if_idle_before(&mut self, at_ms: u64, context: &mut WriteContext<'_>) {
        let pause = Duration::from_millis(at_ms.saturating_sub(self.recorded_from_ms));

        if self.framer.idle_timeout().is_some_and(|it| it <= pause) {
            let end = self.framer.end_idle();
            self.end_message(&[], end, context);
        }
    }

    /// Bytes of the other direction may have ended what is open here.
    pub(super) fn check_other_direction(&mut self, context: &mut WriteContext<'_>) {
        if let Some(end) = self.framer.ended_by_other() {
            self.end_message(&[], end, context);
        }
    }

    /// Whether everything up to the end is in objects and gaps.
    pub(super) fn is_done(&self) -> bool {
        self.done
    }

    /// Whether all that it has taken is in objects that have ended, or in gaps.
    pub(super) fn is_between_objects(&self) -> bool {
        self.message.is_none() && self.waiting.is_empty()
    }

    /// Bytes of the direction so far.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    pub(super) fn message(&self) -> Option<&MessageWriter> {
        self.message.as_ref()
    }

    /// Where what is not whole yet begins.
    pub(super) fn covered(&self) -> u64 {
        let message = self.message().map(|message| message.origin().offset);
        let gap = self.gap.as_ref().map(OpenGap::begins);
        message.or(gap).unwrap_or(self.position)
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        let idle = self.idle_deadline().filter(|_| self.message.is_some());
        let report = self.gap.as_ref().map(OpenGap::due);
        [idle, self.buffer_deadline(), report]
            .into_iter()
            .flatten()
            .min()
    }

    /// Ends what only a timeout would end, since an answer waits for its commit.
    pub(super) fn end_now(&mut self, context: &mut WriteContext<'_>) {
        if let Some(end) = self.framer.end_now() {
            self.end_message(&[], end, context);
            self.count();
        }
    }

    pub(super) fn handle_timeout(&mut self, context: &mut WriteContext<'_>) {
        self.end_if_idle(context);
        self.handle_buffer_timeout(context);

        if self
            .gap
            .as_ref()
            .is_some_and(|gap| gap.due() <= context.now)
        {
            self.gap.take_if(|gap| gap.is_idle_omission());
            self.report_gap(context);
        }
    }

    /// Since `at_ms`, a device that archives no payloads has forwarded the bytes up to offset `to`.
    pub(super) fn omit(&mut self, to: u64, at_ms: u64, context: &mut WriteContext<'_>) {
        if to <= self.position || self.done {
            return;
        }
        let follows_pause = self.gap.is_none();
        self.recorded_from_ms = at_ms;
        self.lose(to, OMISSION_CAUSE, context);
        self.position = to;

        // Further bytes are written when the gap is due.
        if follows_pause {
            self.report_gap(context);
        }
    }

    /// The gateway stops: what is open ends, and whatever may still be forwarded is a gap.
    pub(super) fn stop(&mut self, context: &mut WriteContext<'_>) {
        if self.done {
            return;
        }
        context.without_key = WithoutKey::Gap;
        self.wait_for_nothing(context);
        self.end_message(&[], Completeness::Incomplete, context);

        let cause = if self.omits_payloads(context) {
            // Its known bytes are counted apart from the rest.
            self.close_gap(context);
            OMISSION_CAUSE
        } else {
            GapCause::Shutdown
        };
        self.recorded_from_ms = context.now_ms;
        self.lose(UNKNOWN_OFFSET, cause, context);
        self.close_gap(context);
        self.done = true;
    }

    fn omits_payloads(&self, context: &WriteContext<'_>) -> bool {
        context
            .backpressure
            .omits_payloads(self.info.device.as_str())
    }

    fn idle_deadline(&self) -> Option<Instant> {
        Some(self.last_byte + self.framer.idle_timeout()?)
    }

    fn end_if_idle(&mut self, context: &mut WriteContext<'_>) {
        if self.idle_deadline().is_some_and(|it| it <= context.now) {
            let end = self.framer.end_idle();
            self.end_message(&[], end, context);
            self.count();
        }
    }

    /// Nothing follows what waits for more: it is the end of the open message, or one of its own.
    /// Answers `false` while that has to wait for a data key.
    fn wait_for_nothing(&mut self, context: &mut WriteContext<'_>) -> bool {
        let waiting = std::mem::take(&mut self.waiting);
        let mut at = 0;
        while at < waiting.len() {
            if self.message.is_none() && !self.begin(context.now_ms, context) {
                if context.without_key == WithoutKey::Wait {
                    self.waiting = waiting[at..].to_vec();
                    return false;
                }
                let end = self.position + (waiting.len() - at) as u64;
                self.miss(end, GapCause::NoDataKey, context);
                return true;
            }
            let cut = self.framer.cut_last(&waiting[at..]);
            at += self.put(&waiting[at..], cut, context);
        }
        true
    }

    /// Gives the open message its part of `bytes`; answers how much that was.
    fn put(&mut self, bytes: &[u8], cut: Framed, context: &mut WriteContext<'_>) -> usize {
        let part = &bytes[..cut.used];
        self.position += part.len() as u64;
        let is_all = part.len() == bytes.len();
        let settled = is_all.then(|| self.framer.settle()).flatten();
        if let Some(end) = cut.end.or(settled) {
            self.end_message(part, end, context);
        } else {
            self.append(part, context);
        }
        cut.used
    }

    /// Begins a message at the position; `false` without a data key.
    fn begin(&mut self, at_ms: u64, context: &mut WriteContext<'_>) -> bool {
        let reserved = self.framer.object_bytes_max();
        let Some(leased) = context.keys.lease(&self.info.device, reserved) else {
            return false;
        };
        let origin = Origin {
            info: Rc::clone(&self.info),
            direction: self.direction,
            offset: self.position,
            at_ms,
        };

        let key_id = Some(leased.wrapped.data_key_id);
        if self.checked_key != key_id
            && let Err(error) = origin.check_key(&leased.wrapped)
        {
            tracing::error!(device = %self.info.device, %error, "a data key cannot be used");
            return false;
        }
        self.checked_key = key_id;

        self.close_gap(context);
        context.backpressure.has_data_key(&self.info.device);
        self.open_message(MessageWriter::begin(leased, reserved, origin), context);
        true
    }

    /// The bytes up to offset `to` are missing: what was open is only a part.
    fn miss(&mut self, to: u64, cause: GapCause, context: &mut WriteContext<'_>) {
        if cause == GapCause::NoDataKey {
            context.backpressure.lacks_data_key(&self.info.device);
        }
        // They mean nothing without the missing bytes.
        self.waiting.clear();
        let end = self.framer.resynchronize();
        self.end_message(&[], end, context);
        self.lose(to, cause, context);
        self.position = to;
    }

    /// Adds the bytes from the position up to `to` to the open gap.
    fn lose(&mut self, to: u64, cause: GapCause, context: &mut WriteContext<'_>) {
        if self
            .gap
            .as_ref()
            .is_some_and(|gap| !gap.continues(cause, self.position))
        {
            self.close_gap(context);
        }

        let is_omission = cause == OMISSION_CAUSE && self.omits_payloads(context);
        let from_ms = self.recorded_from_ms;
        let begin = || OpenGap::begin(cause, is_omission, self.position, from_ms, context);
        self.gap.get_or_insert_with(begin).grow(to);
    }

    fn close_gap(&mut self, context: &mut WriteContext<'_>) {
        self.report_gap(context);
        if let Some(mut gap) = self.gap.take() {
            gap.log(&self.info, self.direction, context);
        }
    }

    fn report_gap(&mut self, context: &mut WriteContext<'_>) {
        if let Some(gap) = &mut self.gap {
            gap.report(&self.info, self.direction, context);
        }
    }

    /// Reports a device that gives another name than its own. That name is in the archive,
    /// and not in the log.
    fn check_name(&mut self, context: &WriteContext<'_>) {
        let device = self.info.device.as_str();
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
            tracing::warn!(flow = %self.info.flow, device, protocol = %self.info.protocol,
                "a device gives an unexpected name; the archive has it");
        }
    }

    fn count(&mut self) {
        let seen = self.framer.anomalies();
        metrics::anomalies(self.counted, seen);
        self.counted = seen;
    }
}

/// The cause that earlier releases show for the bytes of a device that archives no payloads.
pub(super) const OMISSION_CAUSE: GapCause = GapCause::NoDataKey;
