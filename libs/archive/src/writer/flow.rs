//! One flow in the archive: its two lanes and its end. Owned by the archive's thread.

use std::sync::Arc;
use std::time::Instant;

use envelope::segment::{CloseCause, Entry, FlowClosed, FlowOpened, SideCarKey};
use protocols::framer::IDLE_TIMEOUT;
use protocols::message_framer::MessageFramer;

use super::queue::CapturedBytes;
use super::stream::{ArchivedStream, WriteContext};
use crate::tap::{Direction, FlowInfo};
use crate::writer::stream::index;

/// A flow from its first byte until its end is written.
pub(super) struct ArchivedFlow {
    info: FlowInfo,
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
    pub(super) fn open(info: FlowInfo, at_ms: u64, context: &mut WriteContext<'_>) -> Self {
        let [to_service, to_device] = MessageFramer::both_directions(info.protocol);
        let streams = [
            ArchivedStream::new(Direction::ToService, to_service, context.now, at_ms),
            ArchivedStream::new(Direction::ToDevice, to_device, context.now, at_ms),
        ];
        let flow = Self {
            info,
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

    /// Whether the next commit has all that the device has sent, without ending an object early.
    pub(super) fn is_between_requests(&self) -> bool {
        self.streams[index(Direction::ToService)].is_between_objects()
    }

    /// Ends what the device sent and only a timeout would end, since an answer waits for its
    /// commit.
    pub(super) fn end_now(&mut self, context: &mut WriteContext<'_>) {
        let [to_service, to_device] = &mut self.streams;
        to_service.end_now(context);
        to_device.check_other_direction(context);
    }

    pub(super) fn handle_timeout(&mut self, context: &mut WriteContext<'_>) {
        self.timer = false;
        for stream in &mut self.streams {
            stream.handle_timeout(&self.info, context);
        }
        for stream in &mut self.streams {
            stream.check_other_direction(context);
        }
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
        for stream in &mut self.streams {
            stream.stop(&self.info, context);
        }
        if self.try_finish(context) {
            return;
        }
        self.write_end(CloseCause::Lost, context.now_ms, context);
    }

    /// The state of the flow, for a new segment.
    pub(super) fn continued(&self, at_ms: u64) -> FlowOpened {
        let covered = self.streams.each_ref().map(|stream| stream.covered().0);
        let begun =
            |stream: &ArchivedStream| Some(stream.covered().1.filter(|open| open.is_begun())?.id());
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

    /// The data keys of the objects that are open.
    pub(super) fn keys(&self) -> impl Iterator<Item = Arc<SideCarKey>> {
        self.streams
            .iter()
            .filter_map(|stream| Some(stream.covered().1?.wrapped().clone()))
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
            self.streams[index(piece.direction)].end_if_idle_before(piece.at_ms, context);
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
        let (side, rest) = match event {
            StreamEvent::Piece(piece, from) => {
                let side = index(piece.direction);
                let taken = self.streams[side].take(&self.info, &piece, from, context);
                let waits = taken < piece.bytes().len();
                (side, waits.then_some(StreamEvent::Piece(piece, taken)))
            }
            StreamEvent::Ended {
                direction,
                offset,
                finished,
            } => {
                let side = index(direction);
                let is_done = self.streams[side].finish(&self.info, offset, finished, context);
                (side, (!is_done).then_some(event))
            }
        };
        self.streams[1 - side].check_other_direction(context);
        rest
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
