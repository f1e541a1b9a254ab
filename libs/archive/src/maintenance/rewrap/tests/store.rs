//! A version is in use for as long as the archive's store may need it.

use super::*;
use crate::maintenance::retention::tests::files;
use crate::maintenance::upload::tests::uploader;
use crate::maintenance::upload_record::replaced_name;

fn work_with_store(rig: &TestArchive, kms: &TestKms) -> RewrapWorker<TestKms> {
    let mut work = work(rig.running().segments(), kms);
    work.key_index.include_store();
    work
}

#[test]
fn a_job_waits_for_the_upload_of_its_side_cars_also_after_a_restart() {
    let (rig, _flow, _) = archived();
    let mut upload = uploader(&rig);
    upload();
    let kms = kms(&rig);
    kms.script().jobs = vec![job(2, 1_000)];

    let start = || {
        let mut work = work_with_store(&rig, &kms);
        work.run_once();
        work.run_once();
        assert_eq!(kms.script().moved, 3);
        assert_eq!(last_progress(&kms).left, 3);
        assert_eq!(census(&kms), [(1, 3), (2, 4)]);
        work
    };
    drop(start());
    let mut work = start();

    // It does not wait for its next pass.
    upload();
    work.run_once();
    assert_eq!(last_progress(&kms).left, 0);
    assert_eq!(census(&kms), [(2, 4)]);
    assert!(files(&rig, ".replaced").is_empty());
}

#[test]
fn with_damaged_counts_nothing_is_reported_until_the_upload() {
    let (rig, _flow, _) = archived();
    std::fs::write(rig.path().join(replaced_name(1)), "junk").unwrap();
    let kms = kms(&rig);
    let mut work = work_with_store(&rig, &kms);
    work.run_once();
    assert!(kms.script().reports.is_empty());

    uploader(&rig)();
    work.run_once();
    assert_eq!(census(&kms), [(1, 3), (2, 1)]);
}
