//! Archive headers, entries, side-cars, deletions, signatures and entries of ledgers that parse are
//! written again as they were; indexes that do not parse are refused.
#![no_main]

use envelope::segment::{
    self, Deletion, IndexHeader, IndexedItem, LEDGER_ENTRY_BYTES, LedgerEntry,
    SEGMENT_HEADER_BYTES, SegmentHeader, SideCar, SideCarAppender, SignedStatement,
};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Some(first) = bytes.first_chunk::<SEGMENT_HEADER_BYTES>() {
        if let Ok((header, format)) = SegmentHeader::parse_any(first) {
            assert_eq!(&header.encode_as(format), first);
        }
    }
    if let Ok(Some((entry, used))) = segment::decode(bytes) {
        let mut again = Vec::new();
        segment::append(&mut again, &entry);
        assert_eq!(again, &bytes[..used]);
    }
    if let Ok(side_car) = SideCar::decode(bytes) {
        let (_, growing) = SideCarAppender::new(&side_car);
        assert!(side_car.encode() == bytes || bytes.starts_with(&growing));
    }
    if let Some(salvaged) = SideCar::salvage(bytes) {
        let (_, repaired) = SideCarAppender::new(&salvaged);
        assert!(bytes[32..].starts_with(&repaired[32..]));
        assert_eq!(SideCar::decode(&repaired), Ok(salvaged));
    }
    if let Ok(signed) = SignedStatement::decode(bytes) {
        assert_eq!(signed.encode().unwrap(), bytes);
    }
    if let Some(first) = bytes.first_chunk::<LEDGER_ENTRY_BYTES>() {
        if let Ok(entry) = LedgerEntry::decode(first) {
            assert_eq!(&entry.encode(), first);
        }
    }
    if let Ok(Some((deletion, used))) = Deletion::decode(bytes) {
        let mut again = Vec::new();
        deletion.append(&mut again);
        // One of before objects had sizes gets them.
        assert!(again == bytes[..used] || again.len() == used + 8 * deletion.summary.open.len());
        assert_eq!(Deletion::decode(&again), Ok(Some((deletion, again.len()))));
    }
    if let Some(Ok(header)) = bytes.first_chunk().map(IndexHeader::parse) {
        drop(
            bytes
                .get(..header.front_bytes())
                .map(|front| header.summary(front)),
        );
        let _outline = header.outline(bytes);
    }
    let mut outline = bytes;
    while let Ok((_, rest)) = IndexedItem::next(outline) {
        outline = rest;
    }
});
