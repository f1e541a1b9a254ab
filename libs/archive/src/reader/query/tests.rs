//! Queries of archives whose segments and times are made here. The objects have no real payload.

use std::fs;
use std::path::Path;

use common::time::MINUTE_MS;
use envelope::id::{DataKeyId, FlowId, ObjectId, SegmentId};
use envelope::object::Prologue;
use envelope::segment::{
    Entry, Fragment, SegmentHeader, SideCar, SideCarKey, Trailer, append, segment_name,
    side_car_name,
};

use super::*;
use crate::reader::{Archive, scan};

/// The data key of all objects. Nothing is opened with it.
fn data_key() -> SideCarKey {
    let data_key_id = DataKeyId::from_bytes([7; 16]);
    let mut context = EncryptionContext::new();
    context
        .insert_reserved(reserved::DATA_KEY, data_key_id.to_string())
        .unwrap();

    SideCarKey {
        data_key_id,
        wrapped: vec![0; 100],
        context,
    }
}

/// An object whose id is its minute; without `ended` it continues in another entry.
fn begin(device: &str, minute: u64, ended: bool) -> Vec<u8> {
    let data_key_id = data_key().data_key_id;
    let mut context = EncryptionContext::new();
    for (key, value) in [
        (reserved::DATA_KEY, data_key_id.to_string()),
        (reserved::DEVICE, device.into()),
        (reserved::PROTOCOL, "hl7".into()),
        (reserved::DIRECTION, "to-service".into()),
        (reserved::FLOW, FlowId::random().to_string()),
        (reserved::OFFSET, minute.to_string()),
        (
            reserved::TIME,
            common::time::rfc3339(minute * MINUTE_MS).unwrap(),
        ),
    ] {
        context.insert_reserved(key, value).unwrap();
    }
    let prologue = Prologue {
        object_id: ObjectId::from_bytes(u128::from(minute).to_be_bytes()),
        data_key_id,
        context,
    };
    fragment(minute, &[prologue.encode(), vec![0; 100]].concat(), ended)
}

fn fragment(minute: u64, bytes: &[u8], ended: bool) -> Vec<u8> {
    let fragment = Fragment {
        object: ObjectId::from_bytes(u128::from(minute).to_be_bytes()),
        first: !bytes.is_empty(),
        bytes,
        trailer: ended.then_some(Trailer {
            plaintext_bytes: 1,
            ended_ms: minute * MINUTE_MS,
            complete: true,
        }),
    };
    let mut entry = Vec::new();
    append(&mut entry, &Entry::Fragment(fragment));
    entry
}

/// Segments by the minute of their beginning; all but the last have an index.
fn archive(dir: &Path, segments: &[(u64, Vec<Vec<u8>>)]) -> Archive {
    for ((minute, entries), sequence) in segments.iter().zip(1..) {
        let header = SegmentHeader {
            segment_id: SegmentId::random(),
            created_ms: minute * MINUTE_MS,
        };
        let bytes = [header.encode().to_vec(), entries.concat()].concat();
        fs::write(dir.join(segment_name(sequence)), bytes).unwrap();
        let side_car = SideCar {
            segment_id: header.segment_id,
            keys: vec![data_key()],
        };
        fs::write(dir.join(side_car_name(sequence)), side_car.encode()).unwrap();
        if sequence < segments.len() as u64 {
            let index = scan(dir, sequence, None).unwrap().index.unwrap();
            fs::write(dir.join(index_name(sequence)), index).unwrap();
        }
    }
    Archive::open(dir).unwrap()
}

/// Ten segments of an hour, with an object of mon-1 and one of mon-10 in each.
fn hourly() -> Vec<(u64, Vec<Vec<u8>>)> {
    let objects = |at| vec![begin("mon-1", at + 5, true), begin("mon-10", at + 6, true)];
    (0..10)
        .map(|hour| (hour * 60, objects(hour * 60)))
        .collect()
}

fn query(minutes: Range<u64>) -> Query {
    Query {
        device: Some("mon-1".into()),
        period: Some(minutes.start * MINUTE_MS..minutes.end * MINUTE_MS),
        ..Query::default()
    }
}

fn listed(archive: &Archive, minutes: Range<u64>) -> Result<Vec<u64>> {
    let objects = archive.query(query(minutes))?;
    objects.map(|object| Ok(object?.offset)).collect()
}

#[test]
fn a_period_includes_its_beginning_and_not_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(dir.path(), &hourly());
    assert_eq!(listed(&archive, 65..185).unwrap(), [65, 125]);
    assert_eq!(listed(&archive, 66..125).unwrap(), [0; 0]);
    assert_eq!(listed(&archive, 485..9_999).unwrap(), [485, 545]);
}

#[test]
fn segments_outside_the_period_are_not_read() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(dir.path(), &hourly());
    let all = archive.files.segments().unwrap();
    let outside = query(240..250)
        .segments_outside(&archive.files, &all)
        .unwrap();
    assert_eq!(Vec::from_iter(outside), [1, 2, 3, 7, 8, 9, 10]);
    // What reads these two reports an error.
    fs::write(dir.path().join(segment_name(2)), b"damaged").unwrap();
    fs::remove_file(dir.path().join(segment_name(8))).unwrap();
    assert_eq!(listed(&archive, 240..250).unwrap(), [245]);
    for minutes in [60..70, 420..430] {
        assert!(listed(&archive, minutes).is_err());
    }
}

#[test]
fn objects_are_found_that_are_written_late_or_end_late_or_follow_a_clock_change() {
    let mut segments = hourly();
    segments[3].1.push(begin("mon-1", 130, true));
    segments[2].1.push(begin("mon-1", 131, false));
    segments[7].1.push(fragment(131, &[], true));
    segments[8] = (128, vec![begin("mon-1", 132, true)]);
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(dir.path(), &segments);
    assert_eq!(listed(&archive, 130..140).unwrap(), [131, 130, 132]);

    let copy = dir.path().join("copy");
    archive.export_selected(&query(130..140), &copy).unwrap();
    let copy = Archive::open(copy).unwrap();
    assert_eq!(listed(&copy, 0..9_999).unwrap(), [131, 130, 132]);
}

#[test]
fn a_kind_matches_whole_parts() {
    for kind in [
        "ORU^R01",
        "oru",
        "ORU_R01",
        "ORU^R01^ORU_R01",
        "ORU^^ORU_R01",
        "ORU^*",
        " ORU^R01^",
    ] {
        assert!(is_of_kind("ORU^R01", kind), "{kind}");
    }
    for kind in ["OR", "ORU^R0", "ORU^R01^X", "ORU^R30^ORU_R01", "R01", ""] {
        assert!(!is_of_kind("ORU^R01", kind), "{kind}");
    }
}
