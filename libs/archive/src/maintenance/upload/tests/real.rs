//! Against a real S3 server, which checks signatures: whatever goes wrong with it, everything is
//! there at the end and can be read.

use std::io::Write;
use std::os::unix::fs::PermissionsExt;

use protocols::protocol::Protocol;
use s3_test_server::{Answers, S3Server};

use super::*;
use crate::reader::S3Store;
use crate::writer::tests::fixture::message;

/// The upload job with the server's prefix `core-1`.
fn uploading(rig: &TestArchive, store: Arc<S3Store>, server: &S3Server) -> UploadWorker {
    let settings = UploadSettings {
        store: StoreLocation::S3(server.settings("core-1")),
        local_retention: Some(Duration::from_millis(30 * DAY_MS)),
    };
    let segments = rig.running().segments();
    UploadWorker::new(segments, settings, store, Box::new(|_| true))
}

/// An archive whose first segment takes more than two parts of an upload; two more are closed, and
/// one is written.
fn large() -> TestArchive {
    let rig = TestArchive::start();
    let mut flow = rig.open_of("ct-1", Protocol::Tcp);
    for _ in 0..11 {
        flow.taps.to_service.record(&vec![7; 1 << 20]);
        rig.flush();
    }
    rig.close(flow);
    rig.end_segment();
    for number in 0..3 {
        let mut flow = rig.open_of("mon-1", Protocol::Hl7);
        flow.taps.to_service.record(&message(number));
        rig.close(flow);
        rig.flush();
        if number < 2 {
            rig.end_segment();
        }
    }
    rig
}

#[test]
#[ignore = "ci: needs another program"]
fn uploads_complete_in_spite_of_a_failing_server() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = S3Server::start(&dir.path().join("s3")) else {
        return;
    };
    let rig = large();
    let store = Arc::new(server.store("core-1"));
    let mut work = uploading(&rig, store.clone(), &server);
    run_retention(&rig, 0);
    for fault in [Answers::Unavailable, Answers::Cut] {
        server.answers(fault);
        run_pass(&mut work, 0);
        server.has_answered(fault);
    }
    // The thread waits for an answer that does not come, and is ended.
    server.answers(Answers::Hold);
    std::thread::scope(|scope| {
        scope.spawn(|| run_pass(&mut work, 0));
        server.has_answered(Answers::Hold);
        store.end();
    });
    server.answers(Answers::Well);
    let store = Arc::new(server.store("core-1"));
    assert!(
        store.names("01.seg").unwrap().is_empty(),
        "nobody sees a half"
    );
    let mut work = uploading(&rig, store.clone(), &server);
    run_pass(&mut work, 31);
    assert_eq!(files(&rig, ".seg").len(), 2, "the newest ones are here");
    let archive = Archive::in_store(store).unwrap();
    let all = ["ct-1", "ct-1", "ct-1", "mon-1", "mon-1", "mon-1"];
    assert_eq!(devices(&rig, &archive), all[..5]);
    verified_structure(&archive);
    // The folder names the store itself.
    assert_eq!(devices(&rig, &rig.reader()), all);
    verified_structure(&rig.reader());
}

// Mutation: after a refusal the same credentials are used for ever.
#[test]
#[ignore = "ci: needs another program"]
fn credentials_that_are_refused_are_read_again() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = S3Server::start(&dir.path().join("s3")) else {
        return;
    };
    let mut settings = server.settings("core-1");
    let right = std::fs::read(settings.credentials.unwrap()).unwrap();
    let path = dir.path().join("credentials");
    let wrong = b"[default]\naws_access_key_id = AKIA1\naws_secret_access_key = s3cr3t\n";
    std::fs::write(&path, wrong).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    settings.credentials = Some(path.clone());
    let store = S3Store::new(settings).unwrap();
    let refused = store.probe().unwrap_err();
    let message = format!("{refused} {refused:?}");
    assert!(message.contains("check the access key"), "{message}");
    assert!(
        !message.contains("AKIA1") && !message.contains("s3cr3t"),
        "{message}"
    );
    std::fs::write(&path, right).unwrap();
    // One that was ended has left its file.
    store.put("ward-check", b"ward".to_vec()).unwrap();
    store.probe().unwrap();
    assert!(store.names("").unwrap().is_empty());
}

// Mutations: a file without a checksum; a removal that only hides what the file held.
#[test]
#[ignore = "ci: needs another program"]
fn buckets_with_versions_are_written_and_cleaned_up() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = S3Server::start(&dir.path().join("s3")) else {
        return;
    };
    for locked in [false, true] {
        let settings = server.versioned_settings("core-1", locked);
        let store = S3Store::new(settings).unwrap();
        let tried = store.trial().unwrap();
        assert_eq!((tried.replaces, tried.keeps_versions), (false, locked));
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(&vec![7; 6 << 20]).unwrap();
        for length in [6 << 20, 1] {
            store.put_file("1.seg", &file, length).unwrap();
        }
        let removed = store.remove("1.seg");
        assert_eq!(removed.is_err(), locked, "{removed:?}");
        if let Err(error) = removed {
            assert_eq!(error.kind(), io::ErrorKind::ReadOnlyFilesystem, "{error}");
            assert!(
                error.to_string().contains("are hidden, and stay"),
                "{error}"
            );
        }
        assert!(store.names("").unwrap().is_empty(), "nobody sees it");
        // Once more, as an hour later.
        assert_eq!(store.remove("1.seg").is_err(), locked);
    }
}

// Mutation: the answer of the store is trusted without a test.
#[test]
#[ignore = "ci: needs another program"]
fn a_store_that_ignores_if_none_match_is_recognised() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = S3Server::start(&dir.path().join("s3")) else {
        return;
    };
    let store = server.store("core-1");
    assert!(!store.trial().unwrap().replaces);
    server.answers(Answers::Replace);
    assert!(store.trial().unwrap().replaces);
    assert!(store.names("").unwrap().is_empty());
}
