//! What the reader says of an archive that lost something, and what it still opens.

use std::path::Path;

use envelope::segment::{Entry, Item, SegmentFormat};
use protocols::protocol::Protocol;

use super::TestArchive;
use super::fixture::{FORMAT_2, FORMATS, block_on, message, positions};
use crate::reader::Filter;

const SEGMENT: &str = "0000000000000001.seg";
const SIDE_CAR: &str = "0000000000000001.keys";

/// An archive of three messages in one flow.
fn three_messages(format: SegmentFormat) -> TestArchive {
    let mut rig = TestArchive::start_in(format);
    let mut flow = rig.open(Protocol::Hl7);
    for number in 0..3 {
        flow.taps.to_service.record(&message(number));
        rig.flush();
    }
    rig.close(flow);
    rig.flush();
    rig.stop();
    rig
}

/// Where the fragments and records of a segment begin and end.
pub(super) fn fragments(path: &Path) -> Vec<std::ops::Range<usize>> {
    positions(path, |item| {
        matches!(item, Item::Entry(Entry::Fragment(_)) | Item::Record(_))
    })
}

#[test]
fn a_lost_object_is_found_although_every_checksum_fits() {
    for format in FORMATS {
        let rig = three_messages(format);
        assert!(rig.reader().verify_structure().unwrap().is_sound());
        let path = rig.path().join(SEGMENT);
        let mut bytes = std::fs::read(&path).unwrap();
        bytes.drain(fragments(&path)[1].clone());
        std::fs::write(&path, &bytes).unwrap();
        let found = rig.reader().verify_structure().unwrap();
        assert_eq!((found.damaged, found.orphans, found.objects), (0, 0, 2));
        assert_eq!((found.uncovered, found.is_sound()), (1, false), "{found:?}");
    }
}

#[test]
fn objects_without_a_side_car_are_listed_and_the_error_is_reported_once() {
    for format in FORMATS {
        let rig = three_messages(format);
        std::fs::remove_file(rig.path().join(SIDE_CAR)).unwrap();
        let listed: Vec<_> = rig.reader().list(Filter::default()).unwrap().collect();
        let (objects, errors): (Vec<_>, Vec<_>) = listed.into_iter().partition(Result::is_ok);
        assert_eq!((objects.len(), errors.len()), (3, 1));
        assert!(
            objects
                .iter()
                .all(|object| object.as_ref().unwrap().key_version.is_none())
        );
    }
}

#[test]
fn an_object_opens_in_spite_of_damage_between_its_fragments() {
    for format in FORMATS {
        let mut rig = TestArchive::start_in(format);
        let mut long = rig.open(Protocol::Hl7);
        let mut other = rig.open(Protocol::Hl7);
        let body = [&b"\x0b"[..], &[b'x'; 40_000], b"\x1c\r"].concat();
        long.taps.to_service.record(&body[..30_000]);
        rig.flush();
        other.taps.to_service.record(&message(1));
        rig.flush();
        long.taps.to_service.record(&body[30_000..]);
        rig.close(long);
        rig.close(other);
        rig.flush();
        rig.stop();
        let objects = rig.objects();
        let path = rig.path().join(SEGMENT);
        let mut bytes = std::fs::read(&path).unwrap();
        // The other flow's message is the last but one fragment; its flags are checked first.
        let fragments = fragments(&path);
        bytes[fragments[fragments.len() - 2].start + 1] = 0xff;
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(rig.get(&objects[0]).unwrap(), body);
        assert!(rig.get(&objects[1]).is_err());
    }
}

// Mutation: the newest segment may end in anything, also if it has an index.
#[test]
fn zeros_at_the_end_of_a_stopped_archive_are_damage() {
    let mut rig = TestArchive::start_in(FORMAT_2);
    let mut flow = rig.open(Protocol::Hl7);
    for part in [&b"\x0b"[..], &[b'x'; 40_000], &[b'y'; 40_000], b"\x1c\r"] {
        flow.taps.to_service.record(part);
        rig.flush();
    }
    rig.close(flow);
    rig.stop();
    let object = rig.objects().remove(0);

    let path = rig.path().join(SEGMENT);
    let mut bytes = std::fs::read(&path).unwrap();
    let last = fragments(&path).pop().unwrap();
    bytes[last.start..].fill(0);
    std::fs::write(&path, &bytes).unwrap();

    assert_eq!(rig.reader().verify_structure().unwrap().damaged, 1);
    let copy = rig.path().with_extension("export");
    let exported = rig.reader().export(&Filter::default(), &copy).unwrap();
    assert_eq!(exported.damaged, 1);
    let error = rig.get(&object).unwrap_err().to_string();
    assert!(error.contains("is damaged at byte"), "{error}");
}

#[test]
fn the_chunks_of_an_object_without_end_are_checked_too() {
    for format in FORMATS {
        let mut rig = TestArchive::start_in(format);
        let mut flow = rig.open(Protocol::Hl7);
        flow.taps.to_service.record(b"\x0b");
        flow.taps.to_service.record(&[b'x'; 40_000]);
        rig.flush();
        rig.cut_power();
        rig.restart();
        rig.flush();
        rig.stop();
        let verify = || block_on(rig.reader().verify(Filter::default(), &*rig.keys)).unwrap();
        let report = verify();
        assert_eq!((report.truncated, report.failed), (1, 0));
        let path = rig.path().join(SEGMENT);
        let mut bytes = std::fs::read(&path).unwrap();
        let last = fragments(&path).pop().unwrap();
        bytes[last.end - 10] ^= 1;
        let sum = envelope::segment::checksum(&bytes[last.start..last.end - 4]);
        bytes[last.end - 4..last.end].copy_from_slice(&sum.to_be_bytes());
        std::fs::write(&path, &bytes).unwrap();
        let report = verify();
        assert_eq!((report.truncated, report.failed), (0, 1));
    }
}
