//! The work that segment format 2 demands of any archive, for the floors that `observe` and
//! `bin/minimal_archive.rs` measure.

use envelope::context::{EncryptionContext, reserved};
use envelope::id::{DataKeyId, FlowId, ObjectId, SegmentId};
use envelope::object::{Prologue, Sealer};
use envelope::secret::SecretKey;
use envelope::segment::{
    EntryBuffer, RecordFields, RootHash, RootHasher, RunSealer, SegmentFormat, SegmentHeader,
};

use super::load::MESSAGE_BYTES;

/// Seals small messages as records, and hashes them for the root.
pub struct Records {
    run: RunSealer,
    fields: RecordFields,
    buffer: EntryBuffer,
    root: RootHasher,
}

impl Records {
    /// The entries of a commit with so many messages.
    pub fn commit(&mut self, messages: usize) -> &[u8] {
        self.buffer.clear(usize::MAX);
        for _ in 0..messages {
            if self.run.is_full() {
                self.run = run();
            }
            self.buffer
                .append_record(&mut self.run, &self.fields, &[0x5a; MESSAGE_BYTES]);
        }

        let sealed = self.buffer.sealed();
        self.root.push(sealed);
        sealed
    }
}

impl Default for Records {
    fn default() -> Self {
        Self {
            run: run(),
            fields: RecordFields {
                flow: FlowId::random(),
                offset: 0,
                at_ms: 0,
                complete: true,
            },
            buffer: EntryBuffer::new(SegmentFormat::V2(RootHash::fastest())),
            root: root_hasher(),
        }
    }
}

/// The hash that a gateway on this processor uses by default.
pub fn root_hasher() -> RootHasher {
    let header = SegmentHeader {
        segment_id: SegmentId::random(),
        created_ms: 0,
    };
    RootHasher::new(&header, SegmentFormat::V2(RootHash::fastest()))
}

/// Seals one large object. For whole chunks it only copies them and calls ring.
pub fn bulk_sealer() -> Sealer {
    let (data_key_id, context) = data_key_context();
    let prologue = Prologue {
        object_id: ObjectId::random(),
        data_key_id,
        context,
    };
    Sealer::new(&SecretKey::generate(), &prologue).expect("the context names the data key")
}

fn run() -> RunSealer {
    let (data_key_id, context) = data_key_context();
    let run = RunSealer::new(&SecretKey::generate(), data_key_id, context, 0);
    run.expect("the context names the data key")
}

fn data_key_context() -> (DataKeyId, EncryptionContext) {
    let data_key_id = DataKeyId::random();
    let mut context = EncryptionContext::new();
    let named = context.write_reserved(reserved::DATA_KEY, &data_key_id);
    named.expect("an empty context has space");
    (data_key_id, context)
}
