//! The message that is open in one direction. Its stream decides how long it is buffered.
//!
//! ```text
//! buffered ── ends, and is short (format 2) ──▶ record
//!    └─────── otherwise ──────────────────────▶ object, sealed as its bytes come
//! ```

use std::sync::{Arc, Weak};

use envelope::id::ObjectId;
use envelope::secret::SecretVec;
use envelope::segment::{RECORD_BYTES_MAX, SideCarKey, Trailer};
use protocols::framer::Completeness;
use protocols::labels::MessageLabels;

use super::data_keys::{Lease, ObjectKey};
use super::object::ObjectWriter;
use super::origin::Origin;
use super::segment::SegmentWriter;

/// A message between its first and its last byte.
pub(super) struct MessageWriter {
    origin: Origin,
    bytes: u64,
    state: State,
    /// Weak: an unfinished object must not keep its data key in memory.
    lease: Weak<dyn Lease>,
    reserved_bytes: u64,
}

enum State {
    Buffered(Buffer),
    Object(Box<ObjectWriter>),
}

/// A message of which nothing is sealed yet. Its data key stays in memory that long.
struct Buffer {
    key: ObjectKey,
    head: SecretVec,
}

impl MessageWriter {
    /// Begins a message under a data key that has passed [`Origin::check_key`].
    pub(super) fn begin(key: ObjectKey, reserved_bytes: u64, origin: Origin) -> Self {
        let lease = Arc::downgrade(&key.lease);
        let head = SecretVec::new();
        Self {
            origin,
            bytes: 0,
            state: State::Buffered(Buffer { key, head }),
            lease,
            reserved_bytes,
        }
    }

    pub(super) fn origin(&self) -> &Origin {
        &self.origin
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn is_buffered(&self) -> bool {
        matches!(self.state, State::Buffered(_))
    }

    /// The id of its object, once a fragment was written.
    pub(super) fn written_id(&self) -> Option<ObjectId> {
        match &self.state {
            State::Buffered(_) => None,
            State::Object(object) => object.written_id(),
        }
    }

    pub(super) fn wrapped(&self) -> &Arc<SideCarKey> {
        match &self.state {
            State::Buffered(buffer) => &buffer.key.wrapped,
            State::Object(object) => object.wrapped(),
        }
    }

    /// Makes it an object with these labels, unless it is one.
    pub(super) fn make_object(&mut self, labels: &MessageLabels, writer: &mut SegmentWriter) {
        if let State::Buffered(buffer) = &self.state {
            let object = buffer.to_object(&self.origin, labels, writer);
            self.state = State::Object(Box::new(object));
        }
    }

    /// Writes the first fragment of an object that has none yet.
    pub(super) fn write_header(&mut self, writer: &mut SegmentWriter) {
        if let State::Object(object) = &mut self.state {
            object.write_header(writer);
        }
    }

    pub(super) fn append(&mut self, bytes: &[u8], writer: &mut SegmentWriter) {
        self.bytes += bytes.len() as u64;
        match &mut self.state {
            State::Buffered(buffer) => buffer.head.extend_from_slice(bytes),
            State::Object(object) => object.append(bytes, writer),
        }
    }

    /// Takes its last bytes, and writes all that is not written yet.
    pub(super) fn end(
        self,
        last: &[u8],
        end: Completeness,
        labels: &MessageLabels,
        at_ms: u64,
        writer: &mut SegmentWriter,
    ) {
        let plaintext_bytes = self.bytes + last.len() as u64;
        if let Some(lease) = self.lease.upgrade() {
            lease.refund(self.reserved_bytes.saturating_sub(plaintext_bytes));
        }

        let trailer = Trailer {
            plaintext_bytes,
            ended_ms: at_ms,
            complete: end == Completeness::Complete,
        };
        match self.state {
            State::Buffered(buffer) => buffer.end(&self.origin, labels, last, &trailer, writer),
            State::Object(object) => object.end(last, &trailer, writer),
        }
        writer.count_object(plaintext_bytes);
    }
}

impl Buffer {
    fn to_object(
        &self,
        origin: &Origin,
        labels: &MessageLabels,
        writer: &mut SegmentWriter,
    ) -> ObjectWriter {
        let mut object = ObjectWriter::new(&self.key, origin, labels);
        if !self.head.is_empty() {
            object.append(self.head.expose(), writer);
        }
        object
    }

    fn end(
        mut self,
        origin: &Origin,
        labels: &MessageLabels,
        last: &[u8],
        trailer: &Trailer,
        writer: &mut SegmentWriter,
    ) {
        if !writer.takes_records() || trailer.plaintext_bytes > RECORD_BYTES_MAX as u64 {
            self.to_object(origin, labels, writer)
                .end(last, trailer, writer);
            return;
        }

        // Most messages come in one piece, and need no copy here.
        let whole = if self.head.is_empty() {
            last
        } else {
            self.head.extend_from_slice(last);
            self.head.expose()
        };
        if !writer.append_record(&self.key, origin, labels, whole, trailer.complete) {
            ObjectWriter::new(&self.key, origin, labels).end(whole, trailer, writer);
        }
    }
}
