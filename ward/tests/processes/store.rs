//! Backups in an S3 store, and an archive there after its key is destroyed.

use std::io::Write;
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use ::archive::reader::{S3Upload, StoreSettings};
use s3_test_server::S3Server;

use crate::archive::{listed, message, send_messages};
use crate::backup::save_download_and_restore;
use crate::harness::{Stack, files_below, free_address, wait_for};
use crate::servers::Server;
use crate::typing::{assert_prints, assert_refused};
use crate::wall_clock::{Offset, WallClock};

#[test]
#[ignore = "ci: real processes"]
fn backups_in_a_store_are_downloaded_and_restored() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = S3Server::start(dir.path()) else {
        return;
    };
    let settings = toml::to_string(&server.settings("kms")).unwrap();
    save_download_and_restore(&format!("[backup.store]\n{settings}"));
}

#[test]
#[ignore = "ci: real processes"]
fn an_archive_in_a_store_does_not_open_after_its_key_is_destroyed() {
    let dir = tempfile::tempdir().unwrap();
    let (Some(server), Some(clock)) = (S3Server::start(dir.path()), WallClock::find()) else {
        return;
    };
    let hl7 = Server::hl7();
    let device = free_address();
    let route = format!("mon-9:hl7@{device}={}", hl7.address);
    let mut stack = Stack::new(&["--nodes", "1", "--route", &route]);
    stack.set_clock(clock.fixed_at_start());
    stack.start();
    send_messages(device, &[message(1)]);
    let object = wait_for("an archived message", || listed(&stack).into_iter().next());
    stack.stop();
    let store = Arc::new(server.store("core"));
    for file in files_below(&stack.dir().join("core/archive")) {
        let name = file.file_name().unwrap().to_str().unwrap();
        let mut upload = S3Upload::new(Arc::clone(&store), name.to_owned());
        upload.write_all(&std::fs::read(&file).unwrap()).unwrap();
        upload.finish().unwrap();
    }
    stack.start();
    let settings = server.settings("core");
    let id = object["object_id"].as_str().unwrap();
    assert_prints(get(&stack, &settings, id), &["MSH|"]);

    stack.json(&["key", "destroy", "device/mon-9", "--in", "7d", "--force"]);
    stack.stop();
    stack
        .clock()
        .set(Offset::Ahead(Duration::from_hours(8 * 24)));
    stack.start();
    stack.json(&["cluster", "confirm-time"]);
    wait_for("the key to be irrecoverable", || {
        let destruction = stack.json(&["key", "destruction", "device/mon-9"]);
        (destruction[0]["irrecoverable"] == true).then_some(())
    });
    assert_refused(&get(&stack, &settings, id), "KEY_DISABLED", "destroyed");
}

/// Reads an object from the store alone.
fn get(stack: &Stack, store: &StoreSettings, object_id: &str) -> Output {
    let mut command = stack.verb(&["--archive-dir", &store.url, "archive", "get", object_id]);
    command.env("AWS_ENDPOINT_URL", store.endpoint.as_ref().unwrap());
    let credentials = std::fs::read_to_string(store.credentials.as_ref().unwrap()).unwrap();
    for (name, value) in credentials.lines().filter_map(|it| it.split_once(" = ")) {
        command.env(name.to_uppercase(), value);
    }
    command.output().unwrap()
}
