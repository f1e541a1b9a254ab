//! One flow in the archive: its two lanes and its end. Owned by the archive's thread.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use envelope::segment::{CloseCause, Entry, FlowClosed, FlowOpened, Series, SideCarKey};
use protocols::framer::IDLE_TIMEOUT;
use protocols::message_framer::MessageFramer;

use super::origin::index;
use super::queue::{CapturedBytes, OmittedBytes};
use super::stream::{ArchivedStream, WriteContext};
use crate::tap::{Direction, FlowInfo};

/// A flow from its first byte until its end is written.
pub(super) struct ArchivedFlow {
    info: Rc<FlowInfo>,
    series: Series,
    streams: [ArchivedStream; 2],
    closing: Option<Closing>,
    /// Whether a timer of this flow is running.
    timer: bool,
}

/// What happened to a direction.
pub(super) enum StreamEvent {
    /// Bytes came, of which so many were taken already.
    Piece(CapturedBytes, usize),
    Ended {
        direction: Direction,
        offset: u64,
        finished: bool,
    },
}

impl StreamEvent {
    fn direction(&self) -> Direction {
        match self {
            Self::Piece(piece, _) => piece.direction,
            Self::Ended { direction, .. } => *direction,
        }
    }

    /// When its bytes were recorded, if it has any.
    pub(super) fn recorded_ms(&self) -> Option<u64> {
        match self {
            Self::Piece(piece, _) => Some(piece.at_ms),
            Self::Ended { .. } => None,
        }
    }
}

struct Closing {
    complete: bool,
    at_ms: u64,
}

impl ArchivedFlow {
    /// Begins a flow and writes that it did.
    pub(super) fn open(
        info: FlowInfo,
        series: Series,
        at_ms: u64,
        context: &mut WriteContext<'_>,
    ) -> Self {
        let [to_service, to_device] = MessageFramer::both_directions(info.protocol);
        let info = Rc::new(info);
        let stream = |direction, framer| {
            ArchivedStream::new(Rc::clone(&info), direction, framer, context.now, at_ms)
        };
        let streams = [
            stream(Direction::ToService, to_service),
            stream(Direction::ToDevice, to_device),
        ];
        let flow = Self {
            info,
            series,
            streams,
            closing: None,
            timer: false,
        };
        let opened = FlowOpened {
            continued: false,
            ..flow.continued(at_ms)
        };
        context
            .writer
            .append(&Entry::FlowOpened(flow.info.flow, opened));
        flow
    }

    pub(super) fn info(&self) -> &FlowInfo {
        &self.info
    }

    pub(super) fn series(&self) -> Series {
        self.series
    }

    /// When the oldest byte was recorded of the messages that have no entry yet.
    pub(super) fn buffered_ms(&self) -> Option<u64> {
        self.streams
            .iter()
            .filter_map(ArchivedStream::buffered_ms)
            .min()
    }

    /// Makes objects of the messages that wait to become records.
    pub(super) fn stop_buffering(&mut self, context: &mut WriteContext<'_>) {
        self.with_streams(context, ArchivedStream::stop_buffering);
    }

    /// Counts what a device without payloads has forwarded since `at_ms`.
    pub(super) fn omit(
        &mut self,
        bytes: &OmittedBytes,
        at_ms: u64,
        context: &mut WriteContext<'_>,
    ) {
        self.streams[index(bytes.direction)].omit(bytes.take_offset(), at_ms, context);
    }

    /// Whether the next commit has all that the device has sent, without ending an object early.
    pub(super) fn is_between_requests(&self) -> bool {
        self.streams[index(Direction::ToService)].is_between_objects()
    }

    /// Ends what the device sent and only a timeout would end, since an answer waits for its
    /// commit.
    pub(super) fn end_now(&mut self, context: &mut WriteContext<'_>) {
        let [to_service, to_device] = &mut self.streams;
        to_service.end_now(&mut context.opposite(to_device));
        to_device.check_other_direction(&mut context.opposite(to_service));
    }

    pub(super) fn handle_timeout(&mut self, context: &mut WriteContext<'_>) {
        self.timer = false;
        self.with_streams(context, ArchivedStream::handle_timeout);
        self.with_streams(context, ArchivedStream::check_other_direction);
    }

    /// Both directions have ended, or never will.
    pub(super) fn close(&mut self, complete: bool, at_ms: u64) {
        self.closing = Some(Closing { complete, at_ms });
    }

    /// Writes the flow's end once everything before is written; `true` when it has ended.
    pub(super) fn try_finish(&mut self, context: &mut WriteContext<'_>) -> bool {
        let Some(closing) = &self.closing else {
            return false;
        };
        if !self.streams.iter().all(ArchivedStream::is_done) {
            return false;
        }
        let cause = if closing.complete {
            CloseCause::Finished
        } else {
            CloseCause::Aborted
        };
        self.write_end(cause, closing.at_ms, context);
        true
    }

    /// Ends a flow that is still open when the gateway stops.
    pub(super) fn stop(&mut self, context: &mut WriteContext<'_>) {
        self.with_streams(context, ArchivedStream::stop);
        if self.try_finish(context) {
            return;
        }
        self.write_end(CloseCause::Lost, context.now_ms, context);
    }

    /// The state of the flow, for a new segment.
    pub(super) fn continued(&self, at_ms: u64) -> FlowOpened {
        let covered = self.streams.each_ref().map(ArchivedStream::covered);
        let begun = |stream: &ArchivedStream| stream.message()?.written_id();
        FlowOpened {
            continued: true,
            at_ms,
            covered,
            open: self.streams.each_ref().map(begun),
            device: self.info.device.as_str().to_owned(),
            protocol: self.info.protocol.as_str().to_owned(),
            service: self.info.service.as_str().to_owned(),
        }
    }

    /// The data keys of the messages that are open.
    pub(super) fn keys(&self) -> impl Iterator<Item = Arc<SideCarKey>> {
        self.streams
            .iter()
            .filter_map(|stream| Some(stream.message()?.wrapped().clone()))
    }

    /// The next timeout of the flow, if no timer of it runs.
    pub(super) fn arm(&mut self, now: Instant) -> Option<Instant> {
        if self.timer {
            return None;
        }
        let deadline = self
            .streams
            .iter()
            .filter_map(ArchivedStream::deadline)
            .min()?;
        self.timer = true;
        // No later than the shortest timeout that may begin while it runs.
        Some(deadline.min(now + IDLE_TIMEOUT))
    }

    /// As [`take`](Self::take), for an event that has waited: no timer saw the pause before it.
    pub(super) fn take_delayed(
        &mut self,
        event: StreamEvent,
        context: &mut WriteContext<'_>,
    ) -> Option<StreamEvent> {
        if let StreamEvent::Piece(piece, 0) = &event {
            let [stream, other] = self.streams_from(piece.direction);
            stream.end_if_idle_before(piece.at_ms, &mut context.opposite(other));
        }
        self.take(event, context)
    }

    /// Takes what happened, which may end what is open in the other direction. Answers what of it
    /// has to wait for a data key.
    pub(super) fn take(
        &mut self,
        event: StreamEvent,
        context: &mut WriteContext<'_>,
    ) -> Option<StreamEvent> {
        let [stream, other] = self.streams_from(event.direction());
        let rest = match event {
            StreamEvent::Piece(piece, from) => {
                let taken = stream.take(&piece, from, &mut context.opposite(other));
                let waits = taken < piece.bytes().len();
                waits.then_some(StreamEvent::Piece(piece, taken))
            }
            StreamEvent::Ended {
                offset, finished, ..
            } => {
                let is_done = stream.finish(offset, finished, &mut context.opposite(other));
                (!is_done).then_some(event)
            }
        };
        other.check_other_direction(&mut context.opposite(stream));
        rest
    }

    /// The stream of this direction, and then the other one.
    fn streams_from(&mut self, direction: Direction) -> [&mut ArchivedStream; 2] {
        let [to_service, to_device] = &mut self.streams;
        match direction {
            Direction::ToService => [to_service, to_device],
            Direction::ToDevice => [to_device, to_service],
        }
    }

    fn with_streams(
        &mut self,
        context: &mut WriteContext<'_>,
        work: impl Fn(&mut ArchivedStream, &mut WriteContext<'_>),
    ) {
        let [to_service, to_device] = &mut self.streams;
        work(to_service, &mut context.opposite(to_device));
        work(to_device, &mut context.opposite(to_service));
    }

    fn write_end(&self, cause: CloseCause, at_ms: u64, context: &mut WriteContext<'_>) {
        let bytes = self.streams.each_ref().map(ArchivedStream::position);
        let closed = FlowClosed {
            at_ms,
            cause,
            bytes,
        };
        context
            .writer
            .append(&Entry::FlowClosed(self.info.flow, closed));
    }
}
