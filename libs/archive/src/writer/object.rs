//! The object that is open in one direction: seals bytes into fragments as they come.
//!
//! An object's labels are written before its payload. Until the framer knows them, at most one
//! chunk of plaintext waits, and is sealed then.

use std::fmt::{self, Display};
use std::sync::{Arc, Weak};

use envelope::FormatError;
use envelope::context::reserved;
use envelope::id::ObjectId;
use envelope::object::{Prologue, Sealer};
use envelope::segment::{SideCarKey, Trailer, append_fragment};
use jiff::Timestamp;
use protocols::framer::Completeness;
use protocols::labels::MessageLabels;

use super::data_keys::{Lease, ObjectKey};
use super::limits::LABEL_BYTES_MAX;
use super::segment::SegmentWriter;
use crate::tap::{Direction, FlowInfo};

/// An object between its first and its last byte; holds at most 16 KiB of its plaintext.
pub(super) struct ObjectWriter {
    /// Where in its direction it begins.
    begins: u64,
    bytes: u64,
    state: State,
    fragments: Fragments,
    /// Weak: an unfinished object must not keep its data key in memory.
    lease: Weak<dyn Lease>,
    reserved_bytes: u64,
}

enum State {
    /// Nothing is sealed yet: the labels come first, and are not known.
    Unlabelled(Box<PendingLabels>),
    Sealing(Sealer),
}

/// What waits for an object's label.
struct PendingLabels {
    /// The data key stays in memory for it: as long as bytes come, and a moment longer.
    lease: Arc<dyn Lease>,
    prologue: Prologue,
    head: Vec<u8>,
}

/// Where the object's sealed bytes go.
struct Fragments {
    id: ObjectId,
    wrapped: Arc<SideCarKey>,
    /// Whether the first one was written.
    begun: bool,
}

impl ObjectWriter {
    /// Begins an object at offset `begins`.
    ///
    /// # Errors
    ///
    /// When the data key's context does not name it, or is too large for the object's own pairs.
    pub(super) fn begin(
        leased: ObjectKey,
        reserved_bytes: u64,
        info: &FlowInfo,
        direction: Direction,
        begins: u64,
        at_ms: u64,
    ) -> Result<Self, FormatError> {
        let id = ObjectId::random();
        let mut context = leased.wrapped.context.clone();
        let pairs: [(&str, &dyn Display); 5] = [
            (reserved::DIRECTION, &name_of(direction)),
            (reserved::PROTOCOL, &info.protocol.as_str()),
            (reserved::FLOW, &info.flow),
            (reserved::OFFSET, &begins),
            (reserved::TIME, &rfc3339(at_ms)),
        ];
        for (key, value) in pairs {
            context.write_reserved(key, value)?;
        }
        if let Some(incarnations) = &info.incarnations {
            context.write_reserved(reserved::INCARNATIONS, incarnations)?;
        }
        let data_key_id = leased.wrapped.data_key_id;
        let prologue = Prologue {
            object_id: id,
            data_key_id,
            context,
        };
        prologue.check_data_key()?;
        let lease = Arc::downgrade(&leased.lease);
        let unlabelled = PendingLabels {
            lease: leased.lease,
            prologue,
            head: Vec::new(),
        };
        let fragments = Fragments {
            id,
            wrapped: leased.wrapped,
            begun: false,
        };
        Ok(Self {
            begins,
            bytes: 0,
            state: State::Unlabelled(Box::new(unlabelled)),
            fragments,
            lease,
            reserved_bytes,
        })
    }

    pub(super) fn id(&self) -> ObjectId {
        self.fragments.id
    }

    pub(super) fn begins(&self) -> u64 {
        self.begins
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn wrapped(&self) -> &Arc<SideCarKey> {
        &self.fragments.wrapped
    }

    /// Whether fragments of it were written already.
    pub(super) fn is_begun(&self) -> bool {
        self.fragments.begun
    }

    /// Whether its label is still open.
    pub(super) fn is_unlabelled(&self) -> bool {
        matches!(self.state, State::Unlabelled(_))
    }

    /// Gives it its label, once; what has waited for that is sealed.
    pub(super) fn label(&mut self, label: &MessageLabels, writer: &mut SegmentWriter) {
        if let State::Unlabelled(unlabelled) = &mut self.state {
            let sealer = unlabelled.seal(label, &mut self.fragments, writer);
            self.state = State::Sealing(sealer);
        }
    }

    /// Writes its first fragment, with nothing sealed in it yet, unless it was written.
    pub(super) fn write_header(&mut self, writer: &mut SegmentWriter) {
        if let State::Sealing(sealer) = &self.state {
            self.fragments.begin(sealer, writer);
        }
    }

    /// Takes more of it. Answers whether it can still wait for its label.
    pub(super) fn append(&mut self, bytes: &[u8], writer: &mut SegmentWriter) -> bool {
        self.bytes += bytes.len() as u64;
        match &mut self.state {
            State::Unlabelled(unlabelled) => {
                unlabelled.head.extend_from_slice(bytes);
                unlabelled.head.len() < LABEL_BYTES_MAX
            }
            State::Sealing(sealer) => {
                self.fragments.seal(sealer, bytes, writer);
                true
            }
        }
    }

    /// Seals the last of it and writes its end.
    pub(super) fn end(
        mut self,
        bytes: &[u8],
        end: Completeness,
        label: &MessageLabels,
        at_ms: u64,
        writer: &mut SegmentWriter,
    ) {
        let sealer = match self.state {
            State::Sealing(sealer) => sealer,
            State::Unlabelled(mut it) => it.seal(label, &mut self.fragments, writer),
        };
        let plaintext_bytes = self.bytes + bytes.len() as u64;
        if let Some(lease) = self.lease.upgrade() {
            lease.refund(self.reserved_bytes.saturating_sub(plaintext_bytes));
        }
        let trailer = Trailer {
            plaintext_bytes,
            ended_ms: at_ms,
            complete: end == Completeness::Complete,
        };
        self.fragments.end(sealer, bytes, &trailer, writer);
    }
}

impl PendingLabels {
    /// Begins to seal the object, behind its label.
    fn seal(
        &mut self,
        label: &MessageLabels,
        fragments: &mut Fragments,
        writer: &mut SegmentWriter,
    ) -> Sealer {
        for (name, value) in label.pairs() {
            // The object does without pairs that do not fit.
            if let Err(error) = self.prologue.context.write_reserved(name, &value) {
                tracing::debug!(%error, name, "a label does not fit into its object");
            }
        }
        let sealer = Sealer::new(self.lease.secret(), &self.prologue);
        let mut sealer = sealer.expect("the object's beginning has checked the data key's name");
        if !self.head.is_empty() {
            fragments.seal(&mut sealer, &self.head, writer);
        }
        sealer
    }
}

impl Fragments {
    /// Writes the first one, with nothing sealed in it yet, unless it was written.
    fn begin(&mut self, sealer: &Sealer, writer: &mut SegmentWriter) {
        if self.begun {
            return;
        }
        self.begun = writer.append_sealed(&self.wrapped, |out| {
            append_fragment(out, self.id, true, None, |out| {
                out.extend_from_slice(sealer.header());
            });
            true
        });
    }

    /// Seals more of the object. A fragment is written only when a chunk is full.
    fn seal(&mut self, sealer: &mut Sealer, bytes: &[u8], writer: &mut SegmentWriter) {
        let begun = self.begun;
        self.begun |= writer.append_sealed(&self.wrapped, |out| {
            let mut sealed_bytes = 0;
            append_fragment(out, self.id, !begun, None, |out| {
                if !begun {
                    out.extend_from_slice(sealer.header());
                }
                let before = out.len();
                sealer.update(bytes, out).expect(ENDS_EARLY);
                sealed_bytes = out.len() - before;
            });
            sealed_bytes > 0
        });
    }

    /// Seals the last of the object.
    fn end(self, mut sealer: Sealer, bytes: &[u8], trailer: &Trailer, writer: &mut SegmentWriter) {
        writer.append_sealed(&self.wrapped, |out| {
            append_fragment(out, self.id, !self.begun, Some(trailer), |out| {
                if !self.begun {
                    out.extend_from_slice(sealer.header());
                }
                sealer.update(bytes, out).expect(ENDS_EARLY);
                sealer.finish(out).expect(ENDS_EARLY);
            });
            true
        });
    }
}

/// Why sealing cannot fail: framers end objects at 256 MiB.
const ENDS_EARLY: &str = "an object ends long before the 4 PiB that it could have";

/// The direction's name in an object's context.
pub(super) fn name_of(direction: Direction) -> &'static str {
    match direction {
        Direction::ToService => "to-service",
        Direction::ToDevice => "to-device",
    }
}

/// Writes a time as RFC 3339 in UTC with milliseconds.
fn rfc3339(at_ms: u64) -> impl Display {
    let time = common::time::timestamp(at_ms).unwrap_or(Timestamp::MAX);
    fmt::from_fn(move |out| write!(out, "{time:.3}"))
}
