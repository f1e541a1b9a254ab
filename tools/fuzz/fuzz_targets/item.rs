//! Entries of either format that parse are written again as they were, and any sequence of them
//! gives an index that can be read. Checksums are ignored, since a fuzzer rarely guesses one.
#![no_main]

use envelope::id::SegmentId;
use envelope::segment::{
    CHECKSUM_BYTES, IndexBuilder, IndexHeader, IndexedItem, Item, RootHash, SegmentFormat,
    SegmentHeader,
};

/// A valid run, which a fuzzer would hardly find: its context must repeat the id of its data key.
const RUN: [&[u8]; 5] = [
    &[6, 0, 0, 0, 0, 0, 0, 119],
    &[0; 16 + 74],
    b"\x00\x01\x00\x07ward:dk\x00\x20",
    &[b'0'; 32],
    &[0; CHECKSUM_BYTES],
];

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    check(SegmentFormat::V1, bytes);

    let format = SegmentFormat::V2(RootHash::Blake3);
    let run = RUN.concat();
    assert!(Item::parse(format, &run).is_ok());
    check(format, &[&run, bytes].concat());

    let mut changed_run = run;
    for (byte, mask) in changed_run.iter_mut().zip(bytes) {
        *byte ^= mask;
    }
    check(format, &changed_run);
});

fn check(format: SegmentFormat, mut bytes: &[u8]) {
    let header = SegmentHeader {
        segment_id: SegmentId::from_bytes([0; 16]),
        created_ms: 0,
    };
    let mut segment = header.encode_as(format).to_vec();
    let mut builder = IndexBuilder::with_format(&header, format, None);
    while let Ok(Some(length)) = Item::measure(format, bytes)
        && let Some((entry, rest)) = bytes.split_at_checked(length)
        && let Ok(item) = Item::parse(format, entry)
    {
        let offset = segment.len();
        item.append(format, &mut segment);
        let written = &segment[offset..];
        builder.item(offset as u64, written, &item);

        assert!(written.starts_with(&entry[..length - CHECKSUM_BYTES]));
        assert_eq!(Item::decode(format, written), Ok(Some((item, length))));
        bytes = rest;
    }

    let (summary, index) = builder.finish(segment.len() as u64);
    let index = index.unwrap();
    let header = IndexHeader::parse(index.first_chunk().unwrap()).unwrap();
    assert_eq!(header.summary(&index[..header.front_bytes()]), Ok(summary));
    let mut outline = header.outline(&index).unwrap();
    while !outline.is_empty() {
        (_, outline) = IndexedItem::next(outline).unwrap();
    }
}
