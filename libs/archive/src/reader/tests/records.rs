//! Records are objects like any other, and every change of one is found.

use std::io;

use common::reason::Reason;
use envelope::id::KeyVersion;
use envelope::segment::{IndexHeader, RunHeader, index_name, segment_name};

use super::fixture::{
    Draft, Folder, Kms, V2, fix_checksum, get, objects, payload, times, verified,
};
use crate::reader::reorder::WAITING_MAX;
use crate::reader::{Archive, Filter, Index, PREFETCH_OBJECTS, Query, SegmentReader};

/// Where [`Draft::of_records`] has its run. The records follow it.
const RUN: usize = 1;

fn three_records() -> Draft {
    Draft::of_records("mon-1", &[10, 20, 30])
}

/// A closed segment with three records and an image, whose outline is therefore full.
fn with_image() -> Folder {
    let folder = Folder::new();
    let mut draft = three_records();
    draft.object("ct-1", 40, &[7; 5_000]);
    folder.close(1, &draft);
    assert!(
        Index::open(folder.dir(), 1)
            .unwrap()
            .unwrap()
            .has_full_outline()
    );
    folder
}

/// Changes the last occurrence of `text` in the first segment's outline, with a checksum that fits.
fn forge_outline(folder: &Folder, text: &[u8]) {
    folder.edit(&index_name(1), |index| {
        let header = IndexHeader::parse(index.first_chunk().unwrap()).unwrap();
        let at = memchr::memmem::rfind(index, text).unwrap();
        index[at] ^= 1;
        fix_checksum(&mut index[header.front_bytes()..]);
    });
}

#[tokio::test]
async fn a_record_is_listed_found_and_opened_with_any_kind_of_index() {
    let unindexed = Folder::new();
    unindexed.write(1, &three_records());
    let indexed = Folder::new();
    indexed.close(1, &three_records());

    for folder in [unindexed, indexed, with_image()] {
        let archive = folder.archive();
        let listed = objects(&archive);
        let second = &listed[1];
        assert_eq!(second.time, "1970-01-01T00:00:00.020Z");
        assert_eq!(
            (second.offset, second.bytes, second.complete),
            (13, 13, true)
        );
        assert_eq!(second.label["message"], "ORU^R01");
        assert_eq!(second.key_version, Some(KeyVersion(3)));

        let id = second.object_id;
        assert_eq!(archive.locate(id).unwrap(), *second);
        assert_eq!(get(&archive, id).await.unwrap(), payload(20));
        assert_eq!(verified(&archive).await, listed.len() as u64);

        let run = archive.locate(RunHeader::id_of(id)).unwrap_err();
        assert_eq!(run.reason(), Reason::ObjectNotFound);
    }
}

#[tokio::test]
async fn a_range_of_a_record_ends_with_the_record() {
    let folder = with_image();
    let archive = folder.archive();
    let id = objects(&archive)[0].object_id;
    let kms = Kms::default();

    for (range, expected) in [(0..7, "message"), (8..99, "of 10"), (50..60, "")] {
        let mut bytes = Vec::new();
        let written = archive.get_range(id, range, &kms, &mut bytes).await;
        assert_eq!(written.unwrap(), expected.len() as u64);
        assert_eq!(bytes, expected.as_bytes());
    }
}

#[test]
fn the_released_reader_of_segments_refuses_format_2() {
    let refused = SegmentReader::open(&with_image().path(&segment_name(1))).unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::InvalidData);
}

#[tokio::test]
async fn a_run_that_is_repeated_in_the_next_segment_is_found_there_despite_a_damaged_index() {
    let folder = Folder::new();
    let mut draft = three_records();
    let moved = vec![draft.entries[RUN].clone(), draft.entries.pop().unwrap()];
    folder.close(1, &draft);
    draft.entries = moved;
    folder.close(2, &draft);

    let archive = folder.archive();
    let id = objects(&archive)[2].object_id;
    assert_eq!(get(&archive, id).await.unwrap(), payload(30));
    assert_eq!(verified(&archive).await, 3);

    folder.edit(&index_name(2), |index| {
        let at = memchr::memmem::find(index, RunHeader::id_of(id).as_bytes()).unwrap();
        index[at] ^= 1;
    });
    assert_eq!(get(&archive, id).await.unwrap(), payload(30));
}

/// Changes the entries of a closed segment of three records, which the ledger shows. Compares the
/// list, and the structure's counts of damage, orphans and uncovered bytes.
#[track_caller]
fn check(change: impl FnOnce(&mut Vec<Vec<u8>>), listed: (&[u64], usize), counts: [u64; 3]) {
    let folder = Folder::new();
    let mut draft = three_records();
    folder.close(1, &draft);
    change(&mut draft.entries);
    folder.write(1, &draft);

    let snapshot = folder.archive().snapshot().unwrap();
    assert_eq!(
        times(&snapshot, Query::default()),
        (listed.0.to_vec(), listed.1)
    );
    let found = snapshot.verify_structure().unwrap();
    assert_eq!([found.damaged, found.orphans, found.uncovered], counts);
    assert_eq!(snapshot.verify_ledger(None).unwrap().unwrap().changed, [1]);
}

#[test]
fn repeated_moved_and_removed_records_are_found_without_keys() {
    let all: &[u64] = &[10, 20, 30];
    check(|it| it.push(it[RUN + 3].clone()), (all, 1), [1, 0, 0]);
    check(|it| it.swap(RUN + 2, RUN + 3), (&[10, 30], 1), [1, 0, 1]);
    check(|it| drop(it.remove(RUN + 2)), (&[10, 30], 0), [0, 0, 1]);
    check(|it| drop(it.pop()), (&[10, 20], 0), [0, 0, 0]);
    check(|it| drop(it.remove(RUN)), (&[], 1), [0, 3, 0]);

    // The entries alone still have the right root.
    check(|it| it.insert(RUN, vec![0xff]), (all, 1), [1, 0, 0]);
    check(|it| it.push(vec![0xff]), (all, 0), [0, 0, 0]);
}

#[tokio::test]
async fn only_the_first_run_in_a_slot_counts() {
    let other = Draft::of_records("mon-2", &[40]);
    let folder = Folder::new();
    folder.write(1, &other);
    let foreign_id = objects(&folder.archive())[0].object_id;

    let mut draft = three_records();
    draft.entries.insert(RUN + 1, other.entries[RUN].clone());
    folder.write(1, &draft);

    let archive = folder.archive();
    assert_eq!(times(&archive, Query::default()), (vec![10, 20, 30], 1));
    assert!(archive.stats_and_damage().unwrap().1.is_some());
    let refused = get(&archive, foreign_id).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::ObjectNotFound);
}

#[test]
fn a_slot_does_not_outlast_its_segment() {
    let folder = Folder::new();
    let mut draft = three_records();
    let last = draft.entries.pop().unwrap();
    folder.write(1, &draft);
    draft.entries = vec![last];
    folder.write(2, &draft);

    assert_eq!(
        times(&folder.archive(), Query::default()),
        (vec![10, 20], 1)
    );
}

#[tokio::test]
async fn a_changed_record_with_a_fitting_checksum_fails_by_its_id() {
    // Completeness, flow, offset, time, nonce, ciphertext and tag.
    for at in [1, 10, 33, 39, 40, 52, 70] {
        let folder = Folder::new();
        let mut draft = three_records();
        draft.entries[RUN + 2][at] ^= 1;
        fix_checksum(&mut draft.entries[RUN + 2]);
        folder.write(1, &draft);

        let archive = folder.archive();
        let id = objects(&archive)[1].object_id;
        let kms = Kms::default();
        let mut bytes = Vec::new();
        let refused = archive.get(id, &kms, &mut bytes).await.unwrap_err();
        assert_eq!((refused.reason(), bytes.len()), (Reason::OpenFailed, 0));

        let (_, in_pass) = archive.verify_all(&kms, |_, _| false).await.unwrap();
        let by_list = archive.verify(Filter::default(), &kms).await.unwrap();
        for report in [in_pass, by_list] {
            assert_eq!((report.opened, report.failed), (2, 1), "byte {at}");
            assert_eq!(report.failures[0].object, Some(id));
        }
    }
}

#[tokio::test]
async fn a_record_does_not_open_under_the_device_of_a_forged_outline() {
    let folder = with_image();
    forge_outline(&folder, b"mon-1");

    let archive = folder.archive();
    let listed = objects(&archive);
    assert_eq!(listed[0].device, "lon-1");
    let refused = get(&archive, listed[0].object_id).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::OpenFailed);
    assert_eq!(archive.verify_structure().unwrap().damaged, 1);
}

#[test]
fn an_outline_that_hides_an_object_or_a_gap_is_damage() {
    let image = with_image();
    forge_outline(&image, b"ct-1");
    assert_eq!(image.archive().verify_structure().unwrap().damaged, 1);

    let messages = Folder::new();
    let mut draft = three_records();
    draft.gap("mon-1", 40, false);
    messages.close(1, &draft);
    assert!(messages.archive().verify_structure().unwrap().is_sound());
    forge_outline(&messages, b"mon-1");
    assert_eq!(messages.archive().verify_structure().unwrap().damaged, 1);
}

#[test]
fn a_summary_or_an_id_that_hides_a_segment_is_damage() {
    let folder = Folder::new();
    folder.close(1, &Draft::of_records("mon-1", &[70_001, 70_002]));
    let archive = folder.archive();
    let run = RunHeader::id_of(objects(&archive)[0].object_id);
    let [begun, last] = [70_001, 70_002].map(u64::to_be_bytes);
    let original = std::fs::read(folder.path(&index_name(1))).unwrap();
    let header = IndexHeader::parse(original.first_chunk().unwrap()).unwrap();
    assert!(archive.verify_structure().unwrap().is_sound());

    let fields: [&[u8]; 4] = [b"mon-1", &begun, &last, run.as_bytes()];
    for field in fields {
        folder.edit(&index_name(1), |index| {
            index.clone_from(&original);
            index[memchr::memmem::find(&original, field).unwrap()] ^= 1;
            fix_checksum(&mut index[..header.front_bytes()]);
            fix_checksum(&mut index[header.front_bytes()..]);
        });
        assert_eq!(archive.verify_structure().unwrap().damaged, 1, "{field:?}");
    }
}

#[tokio::test]
async fn a_check_after_a_tally_misses_neither_objects_nor_damage() {
    let folder = Folder::new();
    folder.close(1, &three_records());
    let mut mixed = three_records();
    mixed.object("ct-1", 40, b"short");
    folder.write(2, &mixed);
    let mut damaged = three_records();
    damaged.entries.insert(RUN, vec![0xff]);
    folder.write(3, &damaged);
    folder.write(5, &three_records());

    let snapshot = folder.archive().snapshot().unwrap();
    snapshot.tally(&Query::default()).unwrap();
    let kms = Kms::default();
    let (_, report) = snapshot.verify_all(&kms, |_, _| false).await.unwrap();
    assert_eq!((report.opened, report.failed), (13, 2));
}

#[tokio::test]
async fn a_second_chunk_of_objects_requests_only_its_new_keys() {
    let all_ms = Vec::from_iter(0..=PREFETCH_OBJECTS as u64);
    let mut draft = Draft::of_records("mon-1", &all_ms);
    draft.record("mon-2", 99_000);
    let folder = Folder::new();
    folder.write(1, &draft);

    let archive = folder.archive();
    let listed = objects(&archive);
    assert_eq!(listed.len(), PREFETCH_OBJECTS + 2);
    let kms = Kms::default();
    let mut opener = archive.opener(&kms);
    for chunk in listed.chunks(PREFETCH_OBJECTS) {
        opener.prefetch(&Vec::from_iter(chunk)).await.unwrap();
        for object in chunk {
            let mut bytes = Vec::new();
            opener.open_borrowed(object, &mut bytes).await.unwrap();
            assert_eq!(bytes, payload(object.time_ms()));
        }
        assert_eq!(kms.take_requests(), [1]);
    }
}

#[test]
fn an_object_that_ends_late_is_listed_first_without_buffering_all_others() {
    let folder = Folder::new();
    let mut draft = Draft::new(V2, 0);
    draft.object("ct-1", 0, b"ends late");
    let end = draft.entries.pop().unwrap();
    draft.object("ct-2", 0, b"never ends");
    draft.entries.pop();

    let last = WAITING_MAX as u64 + 10;
    for at_ms in 1..=last {
        draft.record("mon-1", at_ms);
    }
    folder.write(1, &draft);
    draft.entries = vec![vec![0xff], end];
    folder.write(2, &draft);

    // A list that buffers up to the object's end meets the damage first.
    let mut listed: Vec<_> = folder.archive().list(Filter::default()).unwrap().collect();
    assert!(listed.pop().unwrap().is_err());
    let listed: Vec<_> = listed.into_iter().map(Result::unwrap).collect();
    assert_eq!((listed[0].bytes, listed[0].complete), (9, true));
    assert!(listed.iter().map(|it| it.time_ms()).eq(0..=last));
}

#[tokio::test]
async fn an_export_by_ids_has_nothing_of_other_objects() {
    let folder = Folder::new();
    let mut draft = three_records();
    draft.record("mon-2", 40);
    draft.object("mon-2", 50, b"long");
    folder.close(1, &draft);

    let archive = folder.archive();
    let listed = objects(&archive);
    let ids = [listed[0].object_id, listed[2].object_id];
    let to = folder.path("copy");
    let selects = |id| ids.contains(&id);
    let mut key_count = 0;
    let exported = archive.export_streaming(&Query::default(), &to, Some(&selects), &mut |_| {
        key_count += 1;
        Ok(())
    });
    let exported = exported.unwrap();
    assert_eq!((exported.objects, key_count), (2, 1));
    assert!(exported.keys.is_empty());

    let copy = Archive::open(&to).unwrap();
    assert_eq!(verified(&copy).await, 2);
    assert_eq!(get(&copy, ids[1]).await.unwrap(), payload(30));
    for file in std::fs::read_dir(&to).unwrap() {
        let bytes = std::fs::read(file.unwrap().path()).unwrap();
        assert_eq!(memchr::memmem::find(&bytes, b"mon-2"), None);
    }
}

#[test]
fn an_export_neither_takes_nor_removes_what_a_killed_one_has_left() {
    let folder = Folder::new();
    folder.close(1, &three_records());

    let left = folder.path("copy.partial").join("of-another-patient");
    std::fs::create_dir_all(&left).unwrap();

    let to = folder.path("copy");
    let refused = folder.archive().export_selected(&Query::default(), &to);
    assert_eq!(refused.unwrap_err().reason(), Reason::AlreadyInitialised);
    assert!(left.exists() && !to.exists());
}
