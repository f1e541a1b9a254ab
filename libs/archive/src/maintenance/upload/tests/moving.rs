//! What leaves this disk, and when.

use envelope::segment::segment_name;

use super::*;
use crate::maintenance::retention::tests::signing::TestKey;
use crate::maintenance::{retention, upload};

// Mutation: a segment is removed here once its upload was answered.
#[test]
fn a_segment_is_removed_locally_once_it_was_read_back_from_the_store() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "mon-2"]);
    let store = Memory::new();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 0);
    run_pass(&mut work, 29);
    assert_eq!(files(&rig, ".seg").len(), 4);
    let name = segment_name(2);
    let whole = store.get(&name).unwrap();
    let mut altered = whole.clone();
    altered[100] ^= 1;
    store.set(&name, Some(altered));
    run_pass(&mut work, 31);
    assert!(rig.path().join(&name).exists());
    run_pass(&mut work, 31);
    assert_eq!(store.get(&name), Some(whole));
    // The newest closed one stays, and the one that is written.
    assert_eq!(files(&rig, ".seg"), [segment_name(3), segment_name(4)]);
    assert_eq!(files(&rig, ".keys").len(), 4);
    let archive = both(&rig, &store);
    assert_eq!(devices(&rig, &archive), ["mon-1", "ct-1", "mon-2", "mon-9"]);
    assert_eq!(verified_structure(&archive).objects, 4);
    assert_eq!(archive.stats().unwrap().held.segments, 4);
}

#[test]
fn nothing_is_removed_locally_while_the_clock_is_wrong() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker_with_clock(&rig, &store, Some(30), false), 31);
    assert_eq!((store.segments(), files(&rig, ".seg").len()), (2, 3));
}

// Mutation: a gateway that starts again counts from what is left on its disk, or calls what was
// moved lost.
#[test]
fn an_archive_resumes_after_a_restart_when_most_of_it_is_in_the_store() {
    let mut rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "mon-2"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    run_pass(&mut worker(&rig, &store, Some(30)), 31);
    rig.restart();
    rig.flush();
    rig.end_segment();
    let mut work = worker(&rig, &store, Some(30));
    run_retention(&rig, 31);
    run_pass(&mut work, 31);
    let archive = both(&rig, &store);
    assert_eq!(devices(&rig, &archive), ["mon-1", "ct-1", "mon-2", "mon-9"]);
    verified_structure(&archive);
    verified_structure(&stored(&store));
}

// Mutation: what was moved away still fills the disk.
#[test]
fn evicted_segments_free_capacity() {
    let mut rules = expire_after_days(&[]);
    rules.others.capacity_bytes = Some(1);
    let rig = archived(rules, &["mon-1", "ct-1"]);
    let store = Memory::new();
    run_retention(&rig, 0);
    let has_capacity = |device: &str| !rig.running().segments().backpressure().is_full(device);
    assert!(!has_capacity("mon-1") && !has_capacity("ct-1"));
    run_pass(&mut worker(&rig, &store, Some(30)), 31);
    run_retention(&rig, 31);
    assert!(
        has_capacity("mon-1") && !has_capacity("ct-1"),
        "the newest one stays"
    );
}

#[test]
fn jobs_end_soon_after_they_are_stopped() {
    let rig = archived(RetentionRules::default(), &["mon-1"]);
    let store = Memory::new();
    let settings = UploadSettings {
        store: StoreLocation::S3(StoreSettings::default()),
        local_retention: None,
    };
    let segments = rig.running().segments();
    let clock = || Box::new(|_| true);
    let time = retention::tests::retention_clock(&rig);
    let retention = retention::start(segments.clone(), time, clock(), None, |_| TestKey::new());
    let upload = upload::start(segments, settings, store.clone(), clock());
    crate::writer::tests::fixture::until("an upload", || (store.segments() == 1).then_some(()));
    let stopping = std::thread::spawn(|| [upload, retention].map(|job| job.unwrap().stop()));
    testkit::wait::until("both have ended", || stopping.is_finished().then_some(()));
}
