//! What the tests of segment format 2 share.

use crate::OpenFailed;
use crate::context::{EncryptionContext, reserved};
use crate::id::{DataKeyId, FlowId};
use crate::secret::{SecretKey, SecretVec};
use crate::segment::{
    EntryBuffer, Item, RecordFields, RootHash, RunHeader, RunOpener, RunRecord, RunSealer,
    SegmentFormat,
};

pub(crate) const V2: SegmentFormat = SegmentFormat::V2(RootHash::Blake3);

pub(crate) const FIELDS: RecordFields = RecordFields {
    flow: FlowId::from_bytes([0xf1; 16]),
    offset: 220,
    at_ms: 1_700_000_000_000,
    complete: true,
};

/// A data key of one device.
pub(crate) struct DeviceKey {
    pub(crate) secret: SecretKey,
    pub(crate) id: DataKeyId,
    pub(crate) context: EncryptionContext,
}

impl DeviceKey {
    pub(crate) fn new(device: &str) -> Self {
        let id = DataKeyId::random();
        let mut context = EncryptionContext::new();
        context.write_reserved(reserved::DATA_KEY, &id).unwrap();
        context.write_reserved(reserved::DEVICE, &device).unwrap();
        Self {
            secret: SecretKey::generate(),
            id,
            context,
        }
    }

    /// Begins a run whose context has a label besides the pairs of the key.
    pub(crate) fn run(&self, slot: u16) -> RunSealer {
        let mut context = self.context.clone();
        context.insert_reserved(reserved::MESSAGE, "ACK").unwrap();
        RunSealer::new(&self.secret, self.id, context, slot).unwrap()
    }

    /// Returns the entries of a new run of these messages.
    pub(crate) fn seal(&self, slot: u16, messages: &[&[u8]]) -> Vec<u8> {
        let mut run = self.run(slot);
        let mut buffer = EntryBuffer::new(V2);
        for message in messages {
            buffer.append_record(&mut run, &FIELDS, message);
        }
        buffer.sealed().to_vec()
    }

    /// Opens every record of these entries, with the run that precedes it.
    pub(crate) fn open(&self, bytes: &[u8]) -> Result<Vec<Vec<u8>>, OpenFailed> {
        let mut openers = std::collections::HashMap::new();
        let mut messages = Vec::new();
        for item in items(bytes) {
            match item {
                Item::Entry(_) => {}
                Item::Run(run) => {
                    let opener = RunOpener::new(&self.secret, &self.context, &run)?;
                    let earlier = openers.insert(run.slot, opener);
                    assert!(earlier.is_none(), "a slot is defined twice");
                }
                Item::Record(record) => {
                    let opener = openers.get(&record.slot).ok_or(OpenFailed)?;
                    let mut message = SecretVec::new();
                    opener.open(&record, &mut message)?;
                    messages.push(message.expose().to_vec());
                }
            }
        }
        Ok(messages)
    }
}

/// Decodes entries of format 2, which must all be intact.
pub(crate) fn items(mut bytes: &[u8]) -> Vec<Item<'_>> {
    let mut items = Vec::new();
    while !bytes.is_empty() {
        let (item, length) = Item::decode(V2, bytes).unwrap().unwrap();
        items.push(item);
        bytes = &bytes[length..];
    }
    items
}

/// Decodes the entry of a run, and the records after it.
pub(crate) fn run_and_records(bytes: &[u8]) -> (RunHeader, Vec<RunRecord<'_>>) {
    let mut items = items(bytes).into_iter();
    let Some(Item::Run(run)) = items.next() else {
        panic!("the first entry is no run");
    };
    let records = items.map(|item| match item {
        Item::Record(record) => record,
        Item::Entry(_) | Item::Run(_) => panic!("no record: {item:?}"),
    });
    (run, records.collect())
}

pub(crate) fn encoded(item: &Item<'_>) -> Vec<u8> {
    let mut out = Vec::new();
    item.append(V2, &mut out);
    out
}
