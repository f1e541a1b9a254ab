//! Records that are sealed in interleaved runs open as they were, and no changed one opens.
#![no_main]

use std::collections::HashMap;

use envelope::context::{EncryptionContext, reserved};
use envelope::id::{DataKeyId, FlowId};
use envelope::secret::{SecretKey, SecretVec};
use envelope::segment::{
    EntryBuffer, Item, RECORD_BYTES_MAX, RecordFields, RootHash, RunOpener, RunRecord, RunSealer,
    SegmentFormat,
};

const FORMAT: SegmentFormat = SegmentFormat::V2(RootHash::Blake3);
const DATA_KEY_ID: DataKeyId = DataKeyId::from_bytes([9; 16]);

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let data_key = SecretKey::generate();
    let mut context = EncryptionContext::new();
    context
        .write_reserved(reserved::DATA_KEY, &DATA_KEY_ID)
        .unwrap();
    let sealed = seal(&data_key, &context, bytes);

    let mut openers = HashMap::new();
    let mut opened = SecretVec::new();
    let mut rest = sealed.as_slice();
    while let Some((item, used)) = Item::decode(FORMAT, rest).unwrap() {
        match item {
            Item::Run(run) => {
                openers.insert(run.slot, RunOpener::new(&data_key, &context, &run).unwrap());
            }
            Item::Record(record) => {
                let opener = &openers[&record.slot];
                opener.open(&record, &mut opened).unwrap();
                check_changed(opener, &record, &rest[..used], bytes);
            }
            Item::Entry(_) => panic!("only records were appended"),
        }
        rest = &rest[used..];
    }
    assert_eq!(opened.expose(), bytes);
});

/// Seals each line as a record, in the run that its first byte selects.
fn seal(data_key: &SecretKey, context: &EncryptionContext, bytes: &[u8]) -> Vec<u8> {
    let begin = |slot| RunSealer::new(data_key, DATA_KEY_ID, context.clone(), slot).unwrap();
    let mut runs = [0, 1].map(begin);
    let mut buffer = EntryBuffer::new(FORMAT);
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    for message in lines.flat_map(|line| line.chunks(RECORD_BYTES_MAX)) {
        let fields = RecordFields {
            flow: FlowId::from_bytes([message[0]; 16]),
            offset: buffer.len() as u64,
            at_ms: 1 << (message.len() % 64),
            complete: message.ends_with(b"\n"),
        };
        buffer.append_record(&mut runs[usize::from(message[0] % 2)], &fields, message);
    }
    buffer.sealed().to_vec()
}

/// XORs `mask` into a record's entry. The result must open only if it is the same record.
fn check_changed(opener: &RunOpener, record: &RunRecord<'_>, entry: &[u8], mask: &[u8]) {
    let mut entry = entry.to_vec();
    for (byte, mask) in entry.iter_mut().zip(mask) {
        *byte ^= mask;
    }
    if let Ok(Item::Record(changed)) = Item::parse(FORMAT, &entry) {
        let opens = opener.open(&changed, &mut SecretVec::new()).is_ok();
        assert_eq!(opens, changed == *record);
    }
}
