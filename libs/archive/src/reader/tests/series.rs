//! An archive of several series is read as one, and each is checked by itself.

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, fs, io};

use common::time::HOUR_MS;
use envelope::segment::{Deletion, SegmentFormat, index_name, segment_name, side_car_name};

use super::fixture::{Draft, Folder, IMAGES, Kms, V2, get, payload, times, verified};
use crate::reader::{
    Archive, DELETIONS, Filter, Part, Query, Store, Tally, scan, segments_in, stored_name,
};

/// Two closed segments in each of two series. The first has format 1.
fn two_series() -> Folder {
    let folder = Folder::new();
    let mut released = Draft::new(SegmentFormat::V1, 10);
    released.object("mon-1", 10, b"old");
    folder.close(1, &released);

    let mut messages = Draft::of_records("mon-1", &[30, 50]);
    messages.gap("mon-1", 35, false);
    folder.close(2, &messages);

    for (sequence, at_ms) in [(IMAGES, 20), (IMAGES + 1, 40)] {
        let mut images = Draft::new(V2, at_ms);
        images.object("ct-1", at_ms, &[7; 1_000]);
        images.gap("ct-2", at_ms, true);
        folder.close(sequence, &images);
    }
    folder
}

fn period(period: Range<u64>) -> Query {
    Query {
        period: Some(period),
        ..Query::default()
    }
}

/// The first errors of counts, objects, a period, gaps and an export.
fn complaints(archive: &Archive) -> [String; 5] {
    let out = Folder::new();
    let export = archive.export(&Filter::default(), &out.path("copy"));
    let errors = [
        archive.stats_and_damage().unwrap().1,
        archive
            .query(Query::default())
            .unwrap()
            .find_map(Result::err),
        archive.query(period(0..100)).unwrap().find_map(Result::err),
        archive.gaps().unwrap().find_map(Result::err),
        export.unwrap().damage,
    ];
    errors.map(|error| error.map(|it| it.to_string()).unwrap_or_default())
}

#[track_caller]
fn assert_all_report(archive: &Archive, text: &str) {
    let all = complaints(archive);
    assert!(all.iter().all(|it| it.contains(text)), "{all:?}");
}

fn expire(folder: &Folder, sequence: u64) {
    let deletion = Deletion {
        sequence,
        deleted_ms: 1,
        summary: scan(folder.dir(), sequence, None).unwrap().summary,
    };
    let mut records = fs::read(folder.path(DELETIONS)).unwrap_or_default();
    deletion.append(&mut records);
    fs::write(folder.path(DELETIONS), records).unwrap();
    folder.remove(sequence);
}

#[tokio::test]
async fn series_of_both_formats_are_merged_by_time_also_in_an_export() {
    let folder = two_series();
    let to = folder.path("copy");
    folder.archive().export(&Filter::default(), &to).unwrap();
    assert_eq!(segments_in(&to).unwrap(), [1, 2, IMAGES, IMAGES + 1]);

    for archive in [folder.archive(), Archive::open(&to).unwrap()] {
        assert_eq!(times(&archive, Query::default()).0, [10, 20, 30, 40, 50]);
        assert_eq!(times(&archive, period(30..50)).0, [30, 40]);
        let gaps = archive.gaps().unwrap().map(|it| it.unwrap().gap.to_ms);
        assert_eq!(Vec::from_iter(gaps), [20, 35, 40]);
        assert_eq!(complaints(&archive), [""; 5]);
        assert_eq!(verified(&archive).await, 5);
    }
}

#[test]
fn objects_and_omissions_are_tallied_by_device() {
    let folder = two_series();
    let archive = folder.archive();
    let values = |it: Tally| [it.count, it.bytes, it.from_ms, it.to_ms];

    let objects = archive.tally(&period(0..50)).unwrap();
    assert_eq!(values(objects["mon-1"]), [2, 16, 10, 30]);
    assert_eq!(values(objects["ct-1"]), [2, 2_000, 20, 40]);

    let omissions = archive.omissions(&Query::default()).unwrap();
    assert_eq!(values(omissions["ct-2"]), [2, 200, 20, 40]);
    assert_eq!((objects.len(), omissions.len()), (2, 1));

    let device = Some("ct-2".to_owned());
    assert_eq!(
        archive.omissions(&Filter { device }.into()).unwrap(),
        omissions
    );
}

// Mutation: the open segment of a series ends when the first of the next series begins.
#[test]
fn a_period_is_judged_within_each_series() {
    let folder = Folder::new();
    let late = 9 * HOUR_MS;
    folder.write(1, &Draft::of_records("mon-1", &[HOUR_MS, late]));
    folder.write(IMAGES, &Draft::of_records("ct-1", &[2 * HOUR_MS]));

    assert_eq!(
        times(&folder.archive(), period(late..late + 1)),
        (vec![late], 0)
    );
}

#[test]
fn every_reader_names_what_any_series_has_lost() {
    let losses: [&[u64]; 5] = [
        &[2],
        &[1, 2],
        &[IMAGES],
        &[IMAGES + 1],
        &[IMAGES, IMAGES + 1],
    ];
    for lost in losses {
        let folder = two_series();
        for sequence in lost {
            folder.remove(*sequence);
        }

        let archive = folder.archive();
        assert_all_report(&archive, &format!("{} is missing", segment_name(lost[0])));
        assert_eq!(archive.verify_ledger(None).unwrap().unwrap().missing, lost);
    }
}

#[test]
fn a_removed_series_is_named_in_a_snapshot_and_in_a_store() {
    let folder = two_series();
    let stored = Archive::in_store(Arc::new(FolderStore(folder.dir().into()))).unwrap();
    folder.remove(IMAGES + 1);
    assert_eq!(complaints(&stored), [""; 5], "its upload may be running");

    folder.remove(IMAGES);
    assert_all_report(&stored, "or not uploaded yet");
    assert_all_report(&folder.archive().snapshot().unwrap(), "is missing");
}

#[test]
fn a_series_that_has_expired_or_never_existed_is_not_missing() {
    let folder = two_series();
    for sequence in [1, IMAGES, IMAGES + 1] {
        expire(&folder, sequence);
    }
    assert_eq!(complaints(&folder.archive()), [""; 5]);
    assert_eq!(folder.archive().verify_structure().unwrap().deleted, 3);

    let images = Folder::new();
    images.close(IMAGES, &Draft::of_records("ct-1", &[10]));
    assert_eq!(complaints(&images.archive()), [""; 5]);
}

#[test]
fn records_of_an_evicted_segment_need_its_store_and_gaps_do_not() {
    let folder = two_series();
    let store = Folder::new();
    let name = segment_name(2);
    fs::rename(folder.path(&name), store.path(&name)).unwrap();
    fs::write(folder.path(&stored_name(2)), "").unwrap();

    let archive = folder.archive();
    assert_eq!(times(&archive, Query::default()), (vec![10, 20, 40], 1));
    assert!(archive.gaps().unwrap().all(|it| it.is_ok()));

    let archive = archive.with_store(Arc::new(FolderStore(store.dir().into())));
    assert_eq!(times(&archive, Query::default()).0, [10, 20, 30, 40, 50]);
}

#[tokio::test]
async fn a_snapshot_ends_in_each_series_and_has_no_later_one() {
    let folder = two_series();
    let mut open = Draft::of_records("mon-1", &[60]);
    folder.write(3, &open);
    let snapshot = folder.archive().snapshot().unwrap();

    open.record("mon-1", 70);
    folder.write(3, &open);
    let of_new_series = (2 << 32) + 1;
    folder.write(of_new_series, &Draft::of_records("mon-2", &[80]));

    let ends = snapshot.snapshot_ends().into_iter().map(|it| it.0);
    assert_eq!(Vec::from_iter(ends), [3, IMAGES + 1]);
    assert_eq!(verified(&snapshot).await, 6);

    let ledger = snapshot.verify_ledger(None).unwrap().unwrap();
    assert!(ledger.is_sound() && ledger.good == 4, "{ledger:?}");
    assert_eq!(snapshot.unclosed_segments().unwrap(), [3, of_new_series]);
}

#[cfg(feature = "writer")]
#[test]
fn a_gateway_remembers_the_newest_segment_of_each_series() {
    use common::known_store::StoreFault;
    use envelope::segment::Series;

    use crate::reader::{known_archive, note_series};

    let home = Folder::new();
    let folder = Folder::new();
    let known = known_archive(home.dir(), folder.dir());
    let draft = Draft::of_records("ct-1", &[10]);
    folder.close(IMAGES, &draft);
    known.update().unwrap();

    // The folder is not listed again, although series 0 is absent.
    let other = (2 << 32) + 1;
    let name = "segments of series 00000002";
    folder.close(other, &draft);
    folder.close(IMAGES + 1, &draft);
    let counts = known.update().unwrap().known.counts;
    assert_eq!(counts["segments of series 0000000f"], 2);
    assert!(!counts.contains_key(name));

    note_series(folder.dir(), [Series::of(other)]).unwrap();
    assert_eq!(known.update().unwrap().known.counts[name], 1);

    folder.remove(other);
    fs::remove_file(folder.path("series")).unwrap();
    assert!(matches!(known.check(), Err(StoreFault::Older(it)) if it == name));
}

/// A store that has the files of a folder.
#[derive(Debug)]
struct FolderStore(std::path::PathBuf);

impl fmt::Display for FolderStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("store")
    }
}

impl Store for FolderStore {
    fn names(&self, suffix: &str) -> io::Result<Vec<String>> {
        let files = fs::read_dir(&self.0)?;
        let names = files.map(|it| it.unwrap().file_name().into_string().unwrap());
        Ok(names.filter(|name| name.ends_with(suffix)).collect())
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Part> {
        let whole = fs::read(self.0.join(name))?;
        let end = whole.len().min(range.end as usize);
        Ok(Part {
            bytes: whole[range.start as usize..end].to_vec(),
            file_bytes: whole.len() as u64,
        })
    }
}

/// Three closed segments with one message each, at 10, 20 and 30 ms.
fn three_segments() -> Folder {
    let folder = Folder::new();
    for sequence in 1..=3 {
        folder.close(sequence, &Draft::of_records("mon-1", &[10 * sequence]));
    }
    folder
}

#[tokio::test]
async fn a_segment_under_another_name_is_reported_and_not_read_twice() {
    for (wrong_sequence, expected) in [
        (2, vec![10, 30]),
        (4, vec![10, 20, 30]),
        (IMAGES, vec![10, 20, 30]),
    ] {
        let folder = three_segments();
        for name in [segment_name, side_car_name, index_name] {
            fs::copy(folder.path(&name(1)), folder.path(&name(wrong_sequence))).unwrap();
        }

        let archive = folder.archive();
        assert_eq!(times(&archive, Query::default()), (expected, 1));
        assert_all_report(&archive, &format!("has the content of {}", segment_name(1)));

        let kms = Kms::default();
        let (structure, _) = archive.verify_all(&kms, |_, _| false).await.unwrap();
        assert!(!structure.is_sound(), "{structure:?}");
    }
}

#[tokio::test]
async fn an_export_of_a_damaged_archive_tells_its_readers() {
    let folder = three_segments();
    folder.remove(2);
    let to = folder.path("copy");
    folder.archive().export(&Filter::default(), &to).unwrap();

    let copy = Archive::open(&to).unwrap();
    assert_eq!(times(&copy, Query::default()), (vec![10, 30], 1));
    assert_all_report(&copy, "exported from a damaged archive");

    let kms = Kms::default();
    let (structure, _) = copy.verify_all(&kms, |_, _| false).await.unwrap();
    assert!(!structure.is_sound(), "{structure:?}");

    let first = copy.query(Query::default()).unwrap().flatten().next();
    let opened = get(&copy, first.unwrap().object_id).await;
    assert_eq!(opened.unwrap(), payload(10));

    fs::remove_file(to.join("incomplete")).unwrap();
    assert_eq!(verified(&copy).await, 2);
}
