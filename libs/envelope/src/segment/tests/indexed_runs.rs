//! Indexes of version 2: how records are counted, and which outline a segment gets.

use super::*;
use crate::tests::run_fixture::{DeviceKey, FIELDS, V2, encoded, items};

struct Index {
    header: IndexHeader,
    summary: Summary,
    bytes: Vec<u8>,
}

impl Index {
    fn of(format: SegmentFormat, items: &[Item<'_>]) -> Self {
        let header = SegmentHeader {
            segment_id: SegmentId::random(),
            created_ms: 7,
        };
        let mut builder = IndexBuilder::with_format(&header, format, None);
        let mut offset = SEGMENT_HEADER_BYTES as u64;
        for item in items {
            let mut bytes = Vec::new();
            item.append(format, &mut bytes);
            builder.item(offset, &bytes, item);
            offset += bytes.len() as u64;
        }

        let (summary, bytes) = builder.finish(offset);
        let bytes = bytes.unwrap();
        let header = IndexHeader::parse(bytes.first_chunk().unwrap()).unwrap();
        Self {
            header,
            summary,
            bytes,
        }
    }

    fn shares(&self) -> Vec<(&str, u64, u64)> {
        let shares = self.summary.devices.iter();
        shares
            .map(|it| (it.device.as_str(), it.objects, it.bytes))
            .collect()
    }

    fn outline(&self) -> Vec<Item<'_>> {
        let mut outline = self.header.outline(&self.bytes).unwrap();
        let mut items = Vec::new();
        while !outline.is_empty() {
            let (indexed, rest) = IndexedItem::next(outline).unwrap();
            items.push(indexed.item);
            outline = rest;
        }
        items
    }
}

fn gap() -> Item<'static> {
    Item::Entry(every_kind().swap_remove(5))
}

fn fragment(bytes: &[u8]) -> Item<'_> {
    Item::Entry(Entry::Fragment(Fragment {
        object: object(),
        first: false,
        bytes,
        trailer: None,
    }))
}

#[test]
fn records_count_for_their_device_and_do_not_lengthen_the_index() {
    let index_of = |count| {
        let monitor = DeviceKey::new("mon-1").seal(9, &vec![b"12".as_slice(); count]);
        let pump = DeviceKey::new("pump-1").seal(0, &[b"1"]);
        Index::of(V2, &[items(&monitor), vec![gap()], items(&pump)].concat())
    };
    let index = index_of(100);
    assert_eq!(index.shares(), [("mon-1", 100, 3_000), ("pump-1", 1, 29)]);
    assert_eq!(index.summary.last_ms, FIELDS.at_ms);
    assert_eq!(index.header.objects(), 2);
    assert_eq!(index.outline(), [gap()]);
    assert_eq!(index.bytes.len(), index_of(1).bytes.len());
}

#[test]
fn the_first_definition_of_a_slot_holds() {
    let first = DeviceKey::new("mon-1").seal(0, &[b"12"]);
    let second = DeviceKey::new("pump-1").seal(0, &[b"12"]);
    let mut all = items(&first);
    all.insert(1, items(&second).remove(0));

    let index = Index::of(V2, &all);
    assert_eq!(index.shares(), [("mon-1", 1, 30), ("", 0, 0)]);
    assert_eq!(index.header.objects(), 1);
}

#[test]
fn a_record_needs_its_run_and_a_rising_number() {
    let bytes = DeviceKey::new("mon-1").seal(0, &[b"12", b"34", b"56"]);
    let all = items(&bytes);
    let index_of = |order: [usize; 3]| Index::of(V2, &order.map(|at| all[at].clone()));

    assert_eq!(index_of([0, 1, 3]).shares(), [("mon-1", 2, 60)]);
    assert_eq!(index_of([0, 1, 1]).shares(), [("mon-1", 1, 30), ("", 0, 0)]);
    assert_eq!(index_of([0, 2, 1]).shares(), [("mon-1", 1, 30), ("", 0, 0)]);
    assert_eq!(
        index_of([1, 0, 2]).shares(),
        [("", 1, 30), ("mon-1", 1, 30)]
    );
}

#[test]
fn the_outline_is_full_if_half_of_the_segment_is_fragments() {
    let run = DeviceKey::new("mon-1").seal(0, &[b"12"]);
    let index_with = |payload| Index::of(V2, &[items(&run), vec![fragment(payload)]].concat());
    let frame_bytes = encoded(&fragment(&[])).len();
    let half = vec![7; SEGMENT_HEADER_BYTES + run.len() - frame_bytes];
    assert!(!index_with(&half[1..]).header.has_full_outline());

    let mut expected = items(&run);
    if let Item::Record(record) = &mut expected[1] {
        record.sealed = &[];
    }
    expected.push(fragment(&[]));
    let index = index_with(&half);
    assert!(index.header.has_full_outline());
    assert_eq!(index.outline(), expected);
}

#[test]
fn only_format_2_drops_an_outline_of_more_than_8_mib() {
    // Each of these takes 36 bytes in the outline.
    let mut all = vec![fragment(&[]); 8 * 1024 * 1024 / 36];
    assert!(Index::of(V2, &all).header.has_full_outline());

    all.extend([gap(), gap()]);
    assert_eq!(Index::of(V2, &all).outline(), [gap(), gap()]);
    assert!(Index::of(SegmentFormat::V1, &all).header.has_full_outline());
}
