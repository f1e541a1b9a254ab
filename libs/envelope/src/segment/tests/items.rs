//! Headers and entries of format 2: round trips, torn tails, damage, and the limits of fields.

use super::*;
use crate::tests::run_fixture::{DeviceKey, V2, encoded, items, run_and_records};

#[test]
fn a_header_names_its_format() {
    let header = SegmentHeader {
        segment_id: SegmentId::random(),
        created_ms: 7,
    };
    for format in [SegmentFormat::V1, SegmentFormat::V2(RootHash::Sha256), V2] {
        let parsed = SegmentHeader::parse_any(&header.encode_as(format));
        assert_eq!(parsed, Ok((header, format)));
    }

    let as_format_1 = SegmentHeader::parse(&header.encode_as(V2));
    assert!(matches!(
        as_format_1,
        Err(FormatError::Version { found: 2, .. })
    ));

    for (at, value) in [(4, 1), (4, 3), (5, 0), (5, 3), (6, 1), (7, 1)] {
        let mut bytes = header.encode_as(V2);
        bytes[at] = value;
        assert!(SegmentHeader::parse_any(&bytes).is_err(), "{at}: {value}");
    }
}

/// Calls `check` with an item of each kind, and its bytes.
fn for_each_kind(check: impl Fn(&Item<'_>, &[u8])) {
    let run = DeviceKey::new("mon-1").seal(3, &[b"message", b""]);
    let entries = every_kind().into_iter().map(Item::Entry);
    for item in entries.chain(items(&run)) {
        check(&item, &encoded(&item));
    }
}

#[test]
fn every_item_comes_back() {
    for_each_kind(|item, bytes| {
        let start = &bytes[..bytes.len().min(ENTRY_HEADER_BYTES)];
        assert_eq!(Item::measure(V2, start), Ok(Some(bytes.len())));
        assert_eq!(Item::parse(V2, bytes).as_ref(), Ok(item));

        let two = bytes.repeat(2);
        let first = Item::decode(V2, &two).unwrap();
        assert_eq!(first, Some((item.clone(), bytes.len())));
        assert!(Item::parse(V2, &two).is_err());
    });
}

#[test]
fn a_torn_item_is_not_whole_yet() {
    for_each_kind(|item, bytes| {
        for length in 0..bytes.len() {
            let torn = &bytes[..length];
            assert_eq!(Item::decode(V2, torn), Ok(None), "{length} of {item:?}");
            assert!(Item::parse(V2, torn).is_err(), "{length} of {item:?}");
        }
    });
}

#[test]
fn every_flipped_bit_of_an_item_is_noticed() {
    for_each_kind(|item, bytes| {
        for bit in 0..bytes.len() * 8 {
            let mut changed = bytes.to_vec();
            changed[bit / 8] ^= 1 << (bit % 8);
            let read = Item::decode(V2, &changed);
            assert!(!matches!(read, Ok(Some(_))), "bit {bit} of {item:?}");
        }
    });
}

#[test]
fn each_format_refuses_the_kinds_of_the_other() {
    for_each_kind(|item, bytes| {
        let is_new = matches!(
            item,
            Item::Run(_) | Item::Record(_) | Item::Entry(Entry::Mark(_))
        );
        let several = bytes.repeat(3);
        assert_eq!(Item::decode(SegmentFormat::V1, &several).is_err(), is_new);
    });
    let long_mark = encode(&[Entry::Mark(CommitMark { at_ms: 4 })]);
    assert!(Item::decode(V2, &long_mark).is_err());
    assert!(Item::decode(V2, &[0; ENTRY_HEADER_BYTES]).is_err());
}

#[test]
fn format_1_has_the_same_bytes_in_a_buffer_and_as_items() {
    for entry in every_kind() {
        let mut buffer = EntryBuffer::new(SegmentFormat::V1);
        buffer.append(&entry);
        assert_eq!(buffer.sealed(), encode(std::slice::from_ref(&entry)));
        let parsed = Item::parse(SegmentFormat::V1, buffer.sealed());
        assert_eq!(parsed, Ok(Item::Entry(entry)));
    }
}

#[test]
fn the_fields_of_a_record_have_limits() {
    let bytes = DeviceKey::new("mon-1").seal(0, &[b"1"]);
    let (_, records) = run_and_records(&bytes);
    let parses_with = |at: usize, value: &[u8]| {
        let mut changed = encoded(&Item::Record(records[0]));
        changed[at..at + value.len()].copy_from_slice(value);
        Item::parse(V2, &changed).is_ok()
    };

    assert!(parses_with(1, &[0]));
    assert!(!parses_with(1, &[2]));
    assert!(parses_with(4, &32_767_u16.to_be_bytes()));
    assert!(!parses_with(4, &32_768_u16.to_be_bytes()));
    assert!(parses_with(6, &RUN_RECORDS_MAX.to_be_bytes()));
    assert!(!parses_with(6, &(RUN_RECORDS_MAX + 1).to_be_bytes()));
    assert!(!parses_with(6, &0_u32.to_be_bytes()));
    assert!(parses_with(26, &(u64::MAX - 1).to_be_bytes()));
    assert!(!parses_with(26, &u64::MAX.to_be_bytes()));
}

#[test]
fn a_length_beyond_its_limit_is_refused_before_the_body_is_read() {
    assert_eq!(Item::measure(V2, &[7, 1, 0x40, 0]), Ok(Some(16_384 + 72)));
    assert!(Item::measure(V2, &[7, 1, 0x40, 1]).is_err());

    let mut run = DeviceKey::new("mon-1").seal(0, &[b""]);
    run[4..8].copy_from_slice(&(74 + 16_385_u32).to_be_bytes());
    assert!(Item::measure(V2, &run).is_err());
}

#[test]
fn an_omission_has_both_a_flow_and_a_range() {
    let Entry::Gap(_, mut gap) = every_kind().swap_remove(5) else {
        unreachable!()
    };
    assert!(!gap.is_omission(), "lost bytes");
    gap.flows = 1;
    gap.ranges[0] = Range::EMPTY;
    assert!(gap.is_omission());
    gap.ranges[1] = Range::EMPTY;
    assert!(!gap.is_omission(), "a lost flow");
}
