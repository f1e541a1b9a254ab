//! How long the open message of a stream is buffered.
//!
//! It waits for its end while it may become a record, and for its labels, which precede an object's
//! payload. Readers list messages in the order of their first entries, so it stops waiting for its
//! end when a later message of the other direction is written.

use std::time::Instant;

use envelope::segment::RECORD_BYTES_MAX;
use protocols::framer::{Completeness, IDLE_TIMEOUT};

use super::{ArchivedStream, WriteContext};
use crate::writer::limits::{LABEL_BYTES_MAX, RECORD_TIMEOUT};
use crate::writer::message::MessageWriter;

impl ArchivedStream {
    /// When the first byte of a buffered message was recorded.
    pub(in crate::writer) fn buffered_ms(&self) -> Option<u64> {
        self.buffered().map(|message| message.origin().at_ms)
    }

    /// Makes the open message an object, as soon as its labels are known.
    pub(in crate::writer) fn stop_buffering(&mut self, context: &mut WriteContext<'_>) {
        self.record_until = None;
        if self.framer.label().is_some() {
            self.make_object(context);
            self.write_header(context);
        }
    }

    pub(super) fn open_message(&mut self, message: MessageWriter, context: &mut WriteContext<'_>) {
        self.message = Some(message);
        self.record_until = context
            .writer
            .takes_records()
            .then(|| context.now + RECORD_TIMEOUT);

        self.began_last = true;
        if let Some(other) = &mut context.other {
            other.began_last = false;
        }
    }

    /// Adds bytes that do not end the open message.
    pub(super) fn append(&mut self, part: &[u8], context: &mut WriteContext<'_>) {
        let bytes = self.message.as_ref().map_or(0, MessageWriter::bytes) + part.len() as u64;
        if bytes > RECORD_BYTES_MAX as u64 {
            self.record_until = None;
        }

        let awaits_labels = self.framer.label().is_none() && bytes < LABEL_BYTES_MAX as u64;
        if self.record_until.is_none() && !awaits_labels {
            self.make_object(context);
        }
        if let Some(message) = &mut self.message {
            message.append(part, context.writer);
        }
    }

    pub(super) fn end_message(
        &mut self,
        last: &[u8],
        end: Completeness,
        context: &mut WriteContext<'_>,
    ) {
        self.write_earlier(context);
        if let Some(message) = self.message.take() {
            let labels = self.framer.label_so_far();
            message.end(last, end, labels, context.now_ms, context.writer);
        }
    }

    pub(super) fn write_header(&mut self, context: &mut WriteContext<'_>) {
        if let Some(message) = &mut self.message {
            message.write_header(context.writer);
        }
    }

    /// Until when a buffered message waits: for its end, or else for the rest of its labels.
    pub(super) fn buffer_deadline(&self) -> Option<Instant> {
        self.buffered()?;
        Some(self.record_until.unwrap_or(self.last_byte + IDLE_TIMEOUT))
    }

    /// A data key stays in memory no longer than until these deadlines.
    pub(super) fn handle_buffer_timeout(&mut self, context: &mut WriteContext<'_>) {
        if self.record_until.is_some_and(|until| until <= context.now) {
            self.stop_buffering(context);
        }
        if self
            .buffer_deadline()
            .is_some_and(|until| until <= context.now)
        {
            self.make_object(context);
            self.write_header(context);
        }
    }

    fn buffered(&self) -> Option<&MessageWriter> {
        self.message.as_ref().filter(|it| it.is_buffered())
    }

    fn make_object(&mut self, context: &mut WriteContext<'_>) {
        self.write_earlier(context);
        if let Some(message) = &mut self.message {
            message.make_object(self.framer.label_so_far(), context.writer);
        }
    }

    /// Precedes the first entry of the open message: writes the one that the other direction began
    /// before, if that still waits for its end.
    fn write_earlier(&self, context: &mut WriteContext<'_>) {
        if !self.began_last || self.buffered().is_none() {
            return;
        }
        let Some(other) = context.other.take_if(|other| other.awaits_end()) else {
            return;
        };

        other.check_other_direction(context);
        other.end_if_idle(context);
        other.stop_buffering(context);
        context.other = Some(other);
    }

    fn awaits_end(&self) -> bool {
        self.buffered().is_some() && self.record_until.is_some()
    }
}
