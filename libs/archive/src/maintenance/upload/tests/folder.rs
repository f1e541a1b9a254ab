//! The upload job with a folder as its store.

use std::fs;
use std::path::{Path, PathBuf};

use super::*;
use crate::maintenance::upload::FolderStore;
use crate::reader::HoldOrder;
use crate::writer::FolderSettings;

fn share_of(rig: &TestArchive) -> PathBuf {
    let dir = rig.path().with_extension("share");
    fs::create_dir(&dir).unwrap();
    dir
}

fn copier(rig: &TestArchive, dir: &Path, reserve_bytes: u64) -> UploadWorker {
    let folder = FolderSettings {
        dir: dir.to_owned(),
        reserve_bytes: Some(reserve_bytes),
    };
    let store = Arc::new(FolderStore::new(folder.clone()));
    let settings = UploadSettings {
        store: StoreLocation::Folder(folder),
        local_retention: None,
    };
    UploadWorker::new(
        rig.running().segments(),
        settings,
        store,
        Box::new(|_| true),
    )
}

fn copied_devices(rig: &TestArchive, dir: &Path) -> Vec<String> {
    let copy = Archive::open(dir).unwrap();
    assert!(copy.is_only_uploaded() && !rig.reader().is_only_uploaded());
    verified_structure(&copy);
    devices(rig, &copy)
}

fn fault(rig: &TestArchive) -> String {
    let sentence = rig.running().segments().upload_fault();
    sentence.as_deref().cloned().unwrap_or_default()
}

#[test]
fn the_copy_is_an_archive_under_the_same_retention_and_holds() {
    let rules = expire_after_days(&[("mon-1", 40), ("mon-2", 40)]);
    let rig = archived(rules, &["mon-1", "mon-2", "ct-1", "ct-1"]);
    let dir = share_of(&rig);
    let mut work = copier(&rig, &dir, 0);
    run_retention(&rig, 0);
    run_pass(&mut work, 0);
    assert_eq!(copied_devices(&rig, &dir)[..3], ["mon-1", "mon-2", "ct-1"]);

    // The hold comes between the deletion here and that of the copy.
    run_retention(&rig, 41);
    let order = HoldOrder {
        time: "2026-11-24T12:00:00.000Z".into(),
        held: true,
        device: "mon-2".into(),
        by: "alice".into(),
        reason: "case 4711".into(),
    };
    rig.reader().order_hold(&order).unwrap();
    run_pass(&mut work, 41);

    let has = |sequence| dir.join(FileKind::Segment.name(sequence)).exists();
    assert_eq!([1, 2, 3].map(has), [false, true, true]);
}

#[test]
fn a_share_that_is_not_mounted_is_neither_written_nor_taken_for_empty() {
    let rules = expire_after_days(&[("mon-1", 40)]);
    let rig = archived(rules, &["mon-1", "ct-1", "ct-1"]);
    let dir = share_of(&rig);
    let mut work = copier(&rig, &dir, 0);
    run_retention(&rig, 0);
    run_pass(&mut work, 0);

    let unmounted = dir.with_extension("away");
    fs::rename(&dir, &unmounted).unwrap();
    run_retention(&rig, 41);
    run_pass(&mut work, 41);
    assert!(fault(&rig).contains("mount its share"), "{}", fault(&rig));
    assert!(!dir.exists());

    fs::rename(&unmounted, &dir).unwrap();
    for _ in 0..2 {
        run_pass(&mut work, 41);
    }
    assert_eq!(fault(&rig), "");
    assert!(!copied_devices(&rig, &dir).contains(&"mon-1".to_owned()));
}

#[test]
fn the_copy_stops_with_a_fault_before_the_reserve() {
    let rig = archived(RetentionRules::default(), &["mon-1", "mon-1"]);
    let dir = share_of(&rig);

    run_pass(&mut copier(&rig, &dir, u64::MAX), 0);
    assert!(fault(&rig).contains("for the backups"), "{}", fault(&rig));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);

    run_pass(&mut copier(&rig, &dir, 0), 0);
    assert_eq!(fault(&rig), "");
    assert!(!copied_devices(&rig, &dir).is_empty());
}

#[test]
fn another_archive_changes_nothing_in_the_folder() {
    let first = archived(RetentionRules::default(), &["mon-1", "mon-1"]);
    let dir = share_of(&first);
    run_pass(&mut copier(&first, &dir, 0), 0);
    let before = copied_devices(&first, &dir);

    let second = archived(RetentionRules::default(), &["ct-1", "ct-1", "ct-1"]);
    run_pass(&mut copier(&second, &dir, 0), 0);
    assert!(fault(&second).contains("folder of its own"));
    assert_eq!(copied_devices(&first, &dir), before);
}
