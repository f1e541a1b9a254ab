//! An object with a key of its own: seals a message's bytes into fragments as they come.

use std::sync::Arc;

use envelope::id::ObjectId;
use envelope::object::{Prologue, Sealer};
use envelope::segment::{SideCarKey, Trailer, append_fragment};
use protocols::labels::MessageLabels;

use super::data_keys::ObjectKey;
use super::origin::{KEY_IS_CHECKED, Origin};
use super::segment::SegmentWriter;

/// Holds at most 16 KiB of plaintext, and not the data key.
pub(super) struct ObjectWriter {
    id: ObjectId,
    wrapped: Arc<SideCarKey>,
    sealer: Sealer,
    /// Whether the first fragment was written.
    begun: bool,
}

impl ObjectWriter {
    pub(super) fn new(key: &ObjectKey, origin: &Origin, labels: &MessageLabels) -> Self {
        let context = origin.object_context(&key.wrapped, labels);
        let prologue = Prologue {
            object_id: ObjectId::random(),
            data_key_id: key.wrapped.data_key_id,
            context: context.expect(KEY_IS_CHECKED),
        };
        Self {
            id: prologue.object_id,
            wrapped: Arc::clone(&key.wrapped),
            sealer: Sealer::new(key.lease.secret(), &prologue).expect(KEY_IS_CHECKED),
            begun: false,
        }
    }

    /// Its id, once a fragment has it.
    pub(super) fn written_id(&self) -> Option<ObjectId> {
        self.begun.then_some(self.id)
    }

    pub(super) fn wrapped(&self) -> &Arc<SideCarKey> {
        &self.wrapped
    }

    /// Writes its first fragment, with nothing sealed in it yet, unless it was written.
    pub(super) fn write_header(&mut self, writer: &mut SegmentWriter) {
        if self.begun {
            return;
        }
        self.begun = writer.append_sealed(&self.wrapped, |out| {
            append_fragment(out, self.id, true, None, |out| {
                out.extend_from_slice(self.sealer.header());
            });
            true
        });
    }

    /// Seals more of it. A fragment is written only when a chunk is full.
    pub(super) fn append(&mut self, bytes: &[u8], writer: &mut SegmentWriter) {
        let begun = self.begun;
        self.begun |= writer.append_sealed(&self.wrapped, |out| {
            let mut sealed_bytes = 0;
            append_fragment(out, self.id, !begun, None, |out| {
                if !begun {
                    out.extend_from_slice(self.sealer.header());
                }
                let before = out.len();
                self.sealer.update(bytes, out).expect(ENDS_EARLY);
                sealed_bytes = out.len() - before;
            });
            sealed_bytes > 0
        });
    }

    /// Seals the last of it, and writes its end.
    pub(super) fn end(self, bytes: &[u8], trailer: &Trailer, writer: &mut SegmentWriter) {
        let mut sealer = self.sealer;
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
