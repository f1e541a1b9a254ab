//! Indexes and records of deletions: their content, a frozen vector, and damage.

use super::super::{
    CloseCause, CommitMark, Deletion, FlowClosed, FlowOpened, Gap, GapCause, IndexBuilder, Range,
    SegmentHeader, Trailer, append, checksum,
};
use super::*;
use crate::context::{EncryptionContext, reserved};
use crate::id::{DataKeyId, FlowId, SegmentId};
use crate::object::Prologue;

const FLOW: FlowId = FlowId::from_bytes([0xf1; 16]);

fn object(number: u8) -> ObjectId {
    ObjectId::from_bytes([number; 16])
}

/// The first bytes of an object of `device`.
fn begins(number: u8, device: &str) -> Vec<u8> {
    let mut context = EncryptionContext::new();
    let pairs = [
        (reserved::DEVICE, device),
        (reserved::FLOW, &FLOW.to_string()),
    ];
    for (name, value) in pairs {
        context.insert_reserved(name, value.to_owned()).unwrap();
    }
    let data_key_id = DataKeyId::from_bytes([9; 16]);
    context
        .insert_reserved(reserved::DATA_KEY, data_key_id.to_string())
        .unwrap();
    let object_id = object(number);
    let prologue = Prologue {
        object_id,
        data_key_id,
        context,
    };
    [prologue.encode(), b"sealed".to_vec()].concat()
}

fn fragment(number: u8, bytes: &[u8], first: bool, last: bool) -> Entry<'_> {
    let trailer = last.then_some(Trailer {
        plaintext_bytes: 6,
        ended_ms: 50,
        complete: true,
    });
    Entry::Fragment(Fragment {
        object: object(number),
        first,
        bytes,
        trailer,
    })
}

fn opened(device: &str, open: Option<ObjectId>) -> Entry<'static> {
    let opened = FlowOpened {
        continued: open.is_some(),
        at_ms: 11,
        covered: [0; 2],
        open: [open, None],
        device: device.to_owned(),
        protocol: "hl7".into(),
        service: "lab".into(),
    };
    Entry::FlowOpened(FLOW, opened)
}

fn header() -> SegmentHeader {
    SegmentHeader {
        segment_id: SegmentId::from_bytes([0x5e; 16]),
        created_ms: 10,
    }
}

/// The index of a segment with these entries, and where each of them begins.
fn index(before: Option<&Summary>, entries: &[Entry<'_>]) -> (Summary, Vec<u8>, Vec<u64>) {
    let mut builder = IndexBuilder::new(&header(), before);
    let mut offset = 32;
    let mut offsets = Vec::new();
    for entry in entries {
        let mut bytes = Vec::new();
        append(&mut bytes, entry);
        builder.entry(offset, &bytes, entry);
        offsets.push(offset);
        offset += bytes.len() as u64;
    }
    let (summary, index) = builder.finish(offset);
    (summary, index.unwrap(), offsets)
}

fn parsed(index: &[u8]) -> Result<(IndexHeader, Summary), FormatError> {
    let header = IndexHeader::parse(index.first_chunk().unwrap())?;
    let front = index.get(..header.front_bytes());
    let summary = header.summary(front.ok_or(FormatError::Truncated { what: WHAT })?)?;
    Ok((header, summary))
}

#[test]
fn an_index_says_everything_but_the_payload() {
    let first = begins(2, "mon-1");
    let second = begins(1, "ct-1");
    let gap = Gap {
        cause: GapCause::QueueFull,
        from_ms: 1,
        to_ms: 2,
        ranges: [Range { from: 5, to: 9 }, Range::EMPTY],
        flows: 0,
        device: "mon-1".into(),
    };
    let entries = [
        opened("mon-1", None),
        fragment(2, &first, true, false),
        fragment(1, &second, true, true),
        fragment(2, b"more", false, false),
        Entry::Gap(FLOW, gap),
        Entry::Mark(CommitMark { at_ms: 60 }),
    ];
    let (summary, index, offsets) = index(None, &entries);
    let (header, read) = parsed(&index).unwrap();
    assert_eq!((&read, header.index_bytes()), (&summary, index.len()));
    let shares = summary.devices.iter();
    let shares: Vec<_> = shares
        .map(|it| (it.device.as_str(), it.objects, it.bytes))
        .collect();
    let ours = first.len() as u64 + 4;
    let others = second.len() as u64;
    assert_eq!(shares, [("mon-1", 1, ours), ("ct-1", 1, others)]);
    assert_eq!((summary.begun_ms, summary.last_ms), (10, 60));
    assert_eq!(summary.open.len(), 1);
    assert_eq!(
        (summary.open[0].object, summary.open[0].flow),
        (object(2), FLOW)
    );
    assert_eq!(summary.open[0].bytes, ours);

    let ids = index[header.front_bytes()..].chunks(INDEX_ID_BYTES).take(2);
    let ids: Vec<_> = ids.map(|id| index_id(id.try_into().unwrap())).collect();
    assert_eq!(ids, [(object(1), offsets[2]), (object(2), offsets[1])]);

    let mut outline = header.outline(&index).unwrap();
    for (entry, offset) in entries[..5].iter().zip(offsets) {
        let (outlined, rest) = IndexedEntry::next(outline).unwrap();
        outline = rest;
        assert_eq!(outlined.offset, offset);
        let (Entry::Fragment(whole), Entry::Fragment(body)) = (entry, &outlined.entry) else {
            assert_eq!(outlined.entry, *entry);
            continue;
        };
        assert_eq!(outlined.fragment_bytes, whole.bytes.len());
        assert_eq!(
            (body.object, body.first, body.trailer),
            (whole.object, whole.first, whole.trailer)
        );
        let prologue = whole.bytes.len() - if whole.first { 6 } else { 4 };
        assert_eq!(
            body.bytes,
            &whole.bytes[..prologue],
            "without a sealed byte"
        );
    }
    assert!(outline.is_empty(), "marks are left out");
}

#[test]
fn devices_of_continued_flows_are_known_from_the_segment_before() {
    let bytes = begins(2, "mon-1");
    let (before, ..) = index(None, &[fragment(2, &bytes, true, false)]);
    let tail = [fragment(2, b"end", false, true)];
    let (after, ..) = index(Some(&before), &tail);
    assert_eq!(
        (after.devices[0].device.as_str(), after.devices[0].bytes),
        ("mon-1", 3)
    );
    assert!(after.open.is_empty());
    let (unknown, ..) = index(None, &tail);
    assert_eq!(unknown.devices[0].device, "", "nobody knows whose that is");
    // Where an unclean stop cut it, the end of its flow ends it.
    let closed = FlowClosed {
        at_ms: 70,
        cause: CloseCause::Lost,
        bytes: [6, 0],
    };
    let (cut, ..) = index(Some(&before), &[Entry::FlowClosed(FLOW, closed)]);
    assert!(cut.open.is_empty());
    let (continued, ..) = index(None, &[opened("mon-1", Some(object(2)))]);
    assert_eq!(continued.open.len(), 1);
    assert_eq!(continued.open[0].bytes, 0, "nothing came of it");
}

#[test]
fn a_changed_or_cut_index_is_refused() {
    let bytes = begins(2, "mon-1");
    let (_, index, _) = index(None, &[fragment(2, &bytes, true, false)]);
    let read = |bytes: &[u8]| {
        let (header, _) = parsed(bytes)?;
        if header.index_bytes() != bytes.len() {
            return Err(FormatError::Truncated { what: WHAT });
        }
        header.outline(bytes).map(|_| ())
    };
    assert_eq!(read(&index), Ok(()));
    for length in INDEX_HEADER_BYTES..index.len() {
        assert!(read(&index[..length]).is_err(), "cut at {length}");
    }
    for bit in 0..index.len() * 8 {
        let mut changed = index.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(read(&changed).is_err(), "bit {bit}");
    }
}

fn deletion() -> Deletion {
    let bytes = begins(2, "mon-1");
    let (summary, ..) = index(None, &[fragment(2, &bytes, true, false)]);
    Deletion {
        sequence: 7,
        deleted_ms: 99,
        summary,
    }
}

#[test]
fn a_deletion_comes_back_and_a_torn_one_is_none() {
    let mut bytes = Vec::new();
    deletion().append(&mut bytes);
    assert_eq!(
        Deletion::decode(&bytes),
        Ok(Some((deletion(), bytes.len())))
    );
    for length in 0..bytes.len() {
        assert_eq!(
            Deletion::decode(&bytes[..length]),
            Ok(None),
            "cut at {length}"
        );
    }
    for bit in 0..bytes.len() * 8 {
        let mut changed = bytes.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(
            !matches!(Deletion::decode(&changed), Ok(Some(_))),
            "bit {bit}"
        );
    }
}

/// A record of the former layout, where open objects have no sizes.
fn without_sizes(deletion: &Deletion) -> Vec<u8> {
    let mut bytes = Vec::new();
    deletion.append(&mut bytes);
    bytes.truncate(bytes.len() - 4 - 8 * deletion.summary.open.len());
    let length = bytes.len() as u32 - 4;
    bytes[..4].copy_from_slice(&length.to_be_bytes());
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_be_bytes());
    bytes
}

// Mutation: an open object is always read with its size.
#[test]
fn a_record_without_sizes_is_read() {
    let mut deletion = deletion();
    assert_eq!(deletion.summary.open.len(), 1);
    let old = without_sizes(&deletion);
    deletion.summary.open[0].bytes = 1;
    assert_eq!(Deletion::decode(&old), Ok(Some((deletion, old.len()))));
}

#[test]
fn the_vectors_are_frozen() {
    let bytes = begins(2, "mon-1");
    let (_, index, _) = index(None, &[fragment(2, &bytes, true, true)]);
    let mut record = Vec::new();
    deletion().append(&mut record);
    let vectors: Vec<&str> = include_str!("../index.hex").split("\n\n").collect();
    for (made, vector) in [index, record].iter().zip(vectors) {
        let vector: String = vector.split_whitespace().collect();
        assert_eq!(hex::encode(made), vector);
    }
}
