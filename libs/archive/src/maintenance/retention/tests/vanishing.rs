//! Segments expire while the archive is read: that is no damage.

use std::sync::Mutex;

use envelope::context::EncryptionContext;
use envelope::secret::SecretKey;
use envelope::segment::{index_name, segment_name};

use super::*;
use crate::maintenance::retention::tests::signing::{TestKey, signing, verified};
use crate::reader::{DataKeySource, Filter};
use crate::writer::tests::fixture::{TestKeys, block_on};

/// Runs something when the first data key is requested.
struct Meanwhile<'a> {
    keys: &'a TestKeys,
    happens: Mutex<Option<Box<dyn FnOnce() + Send + 'a>>>,
}

impl DataKeySource for Meanwhile<'_> {
    async fn unwrap_data_key(
        &self,
        wrapped: &[u8],
        context: &EncryptionContext,
    ) -> common::error::Result<SecretKey> {
        if let Some(happens) = self.happens.lock().unwrap().take() {
            happens();
        }
        self.keys.unwrap_data_key(wrapped, context).await
    }
}

// Mutation: whatever is listed and cannot be opened is damaged.
#[test]
fn objects_that_expire_during_a_check_are_no_failures() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let mut work = worker(&rig);
    run_until_done(&mut work, 0);
    let keys = Meanwhile {
        keys: &rig.keys,
        happens: Mutex::new(Some(Box::new(move || run_until_done(&mut work, 11)))),
    };
    let report = block_on(rig.reader().verify(Filter::default(), &keys)).unwrap();
    assert!(!rig.path().join(segment_name(1)).exists());
    assert_eq!((report.opened, report.failed), (2, 0), "{report:?}");
}

// Mutation: the ledger is compared by reading each segment again.
#[test]
fn a_snapshot_compares_what_it_has_read_with_the_ledger() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    run_retention(&rig, 0);
    let [first, second] = [1, 2].map(|it| rig.path().join(segment_name(it)));
    // Bytes between the header and the first entry, which are in no leaf.
    let mut bytes = std::fs::read(&second).unwrap();
    bytes.insert(envelope::segment::SEGMENT_HEADER_BYTES, 0xff);
    std::fs::write(&second, bytes).unwrap();
    let snapshot = rig.reader().snapshot().unwrap();
    snapshot.verify_structure().unwrap();
    std::fs::write(&first, b"").unwrap();
    let found = snapshot.verify_ledger(None).unwrap().unwrap();
    assert_eq!((found.good, found.changed), (1, vec![2]));
}

// Mutation: a segment that was listed and is gone is an error, or lacks its signature.
#[test]
fn segments_that_expire_after_they_were_listed_are_skipped() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    let key = TestKey::new();
    run_until_done(&mut signing(&rig, &key), 11);
    // It is listed, and cannot be opened.
    let removed = rig.path().join(segment_name(1));
    std::os::unix::fs::symlink("nowhere", &removed).unwrap();
    let stats = rig.reader().stats().unwrap();
    assert_eq!((stats.held.segments, stats.deleted.segments), (2, 1));
    let found = verified(&rig, &key);
    assert!(found.are_sound() && found.good == 1, "{found:?}");
    // What was not deleted is missed all the same.
    std::fs::rename(&removed, rig.path().join(segment_name(2))).unwrap();
    rig.reader().stats().unwrap_err();
}

#[test]
fn counts_name_a_segment_that_is_cut_or_missing_unless_it_has_expired() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["mon-1", "ct-1"]);
    run_until_done(&mut signing(&rig, &TestKey::new()), 11);
    let damage = || {
        let (stats, damage) = rig.reader().stats_and_damage().unwrap();
        assert_eq!(stats.deleted.segments, 1);
        damage.map(|it| it.to_string()).unwrap_or_default()
    };
    assert_eq!(damage(), "");
    let second = rig.path().join(segment_name(2));
    let bytes = std::fs::read(&second).unwrap();
    std::fs::write(&second, &bytes[..bytes.len() - 1]).unwrap();
    assert!(damage().contains("2.seg is damaged"), "{}", damage());
    std::fs::remove_file(&second).unwrap();
    assert!(damage().contains("2.seg is missing"), "{}", damage());
}

/// The errors of counts, objects, gaps and an export.
fn complaints(rig: &TestArchive) -> [String; 4] {
    let archive = rig.reader();
    let out = tempfile::tempdir().unwrap();
    let export = archive.export(&Filter::default(), &out.path().join("export"));
    let errors = [
        archive.stats_and_damage().unwrap().1,
        archive
            .list(Filter::default())
            .unwrap()
            .find_map(Result::err),
        archive.gaps().unwrap().find_map(Result::err),
        export.unwrap().damage,
    ];
    errors.map(|error| error.map(|it| it.to_string()).unwrap_or_default())
}

// Mutation: the ledger is not read.
#[test]
fn every_reader_names_a_closed_segment_that_is_cut_or_missing_at_the_end() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    run_until_done(&mut signing(&rig, &TestKey::new()), 0);
    let path = |sequence| rig.path().join(segment_name(sequence));
    let all_report = |text: &str| {
        let all = complaints(&rig);
        assert!(all.iter().all(|it| it.contains(text)), "{all:?}");
    };
    std::fs::remove_file(path(3)).unwrap();
    assert_eq!(complaints(&rig), [""; 4], "nothing records the open one");
    std::fs::remove_file(rig.path().join(index_name(2))).unwrap();
    assert_eq!(complaints(&rig), [""; 4]);
    let bytes = std::fs::read(path(2)).unwrap();
    std::fs::write(path(2), &bytes[..bytes.len() - 1]).unwrap();
    all_report("2.seg was cut");
    std::fs::remove_file(path(2)).unwrap();
    all_report("2.seg is missing, and");
    std::fs::remove_file(path(1)).unwrap();
    all_report("1.seg is missing with 1 later segment");
}

#[test]
fn segments_that_have_expired_at_the_end_are_not_missing() {
    let rig = archived(expire_after_days(&[("mon-1", 10)]), &["ct-1", "mon-1"]);
    run_until_done(&mut signing(&rig, &TestKey::new()), 11);
    std::fs::remove_file(rig.path().join(segment_name(3))).unwrap();
    assert_eq!(files(&rig, ".seg"), [segment_name(1)]);
    assert_eq!(complaints(&rig), [""; 4]);
}

// Mutation: all damage of the newest segment counts as an entry that is being written.
#[test]
fn counts_name_damage_in_the_open_segment_but_no_unfinished_entry() {
    let rig = archived(RetentionRules::default(), &[]);
    let path = rig.path().join(segment_name(1));
    let mut bytes = std::fs::read(&path).unwrap();
    let damage = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        rig.reader().stats_and_damage().unwrap().1
    };
    assert!(damage(&bytes[..bytes.len() - 1]).is_none());
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    assert!(damage(&bytes).unwrap().to_string().contains("is damaged"));
}
