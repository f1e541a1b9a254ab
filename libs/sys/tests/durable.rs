//! Syncs that fail. These are no unit tests, because `testkit` sets its hooks in the library, of
//! which unit tests have their own copy.

use std::fs::File;
use std::io::Write;

use sys::durable::{SyncingWriter, UNSYNCED_BYTES_MAX, WINDOW_BYTES, sync, sync_data, write_again};
use testkit::Syncs;

#[test]
fn bytes_that_are_written_again_stay_as_they_are() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log");
    let bytes: Vec<u8> = (0..WINDOW_BYTES + 10_000)
        .map(|at| (at % 251) as u8)
        .collect();
    std::fs::write(&path, &bytes).unwrap();
    let syncs = Syncs::of(dir.path());
    let file = File::options().read(true).write(true).open(&path).unwrap();
    let end = bytes.len() as u64;
    write_again(&file, 5_000..end + 99).unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), bytes);
    assert_eq!(syncs.written_again("log").pop(), Some(5_000..end));
}

#[test]
fn a_sync_fails_where_a_test_wants_it_and_nowhere_else() {
    let dir = tempfile::tempdir().unwrap();
    let other = tempfile::tempdir().unwrap();
    let syncs = Syncs::of(dir.path());
    let file = File::create(dir.path().join("a")).unwrap();
    sync(&file).unwrap();
    syncs.fail("");
    assert!(sync(&file).is_err() && sync_data(&file).is_err());
    assert!(sys::file::sync_dir(dir.path()).is_err());
    sync(&File::create(other.path().join("a")).unwrap()).unwrap();
    syncs.mend();
    sync(&file).unwrap();
}

#[test]
fn a_large_file_is_synced_in_parts_and_never_after_a_failed_sync() {
    let dir = tempfile::tempdir().unwrap();
    let syncs = Syncs::of(dir.path());
    let mut writer = SyncingWriter::new(File::create(dir.path().join("large")).unwrap());
    syncs.fail("large");
    writer.write_all(&vec![0; UNSYNCED_BYTES_MAX]).unwrap();
    writer.write_all(b"more").unwrap_err();
    syncs.mend();
    writer.write_all(b"more").unwrap_err();
    writer.sync().unwrap_err();
}

#[test]
fn a_file_that_cannot_be_synced_replaces_none() {
    let dir = tempfile::tempdir().unwrap();
    let syncs = Syncs::of(dir.path());
    let path = dir.path().join("settings");
    sys::file::write_atomic(&path, b"old", 0o600).unwrap();
    syncs.fail("settings");
    let error = sys::file::write_atomic(&path, b"new", 0o600).unwrap_err();
    assert!(error.to_string().contains("settings"), "{error}");
    assert_eq!(std::fs::read(&path).unwrap(), b"old");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    syncs.mend();
    sys::file::write_atomic(&path, b"new", 0o600).unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), b"new");
}
