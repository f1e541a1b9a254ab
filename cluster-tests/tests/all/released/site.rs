//! A released data directory opens: this version starts on it, every key still works, and every
//! archived object is read, also after the switch to archive format 2. Its certificates are long
//! over, which must not matter.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use archive::reader::{ItemReader, segments_in};
use cluster_harness::peers::hl7::{AckServer, exchange, message};
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use envelope::segment::{RootHash, SegmentFormat, segment_name};

use crate::released::{WARD, file};

#[test]
fn a_released_directory_is_served() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let data = dir.path().join("data");
    copy(&file("site"), &data);
    let server = AckServer::start();
    let mut plan = Plan::new(WARD, data).nodes(1);
    let monitor = plan.route("mon-1", "hl7", server.address);
    let stack = plan.start();
    keys_work(&stack);

    let send = |expected: usize| {
        exchange(monitor, &message("9", "4711")).expect("an acknowledgement");
        wait::until("two more objects", || {
            let objects = stack.objects();
            (objects.len() == expected).then_some(objects)
        })
    };
    assert_eq!(stack.objects().len(), OBJECTS);
    send(OBJECTS + 2);
    assert_eq!(newest_format(&stack), SegmentFormat::V1);

    switch_format(&stack);
    let objects = send(OBJECTS + 4);
    assert_eq!(
        newest_format(&stack),
        SegmentFormat::V2(RootHash::fastest())
    );

    for object in objects {
        let id = object["object_id"].as_str().expect("an id");
        let bytes = succeeded(&stack, &["archive", "get", id], b"");
        assert_eq!(bytes.len() as u64, object["bytes"], "{object}");
    }
    assert_eq!(stack.json(&["archive", "verify"])["sound"], true);
    assert_eq!(stack.json(&["audit", "verify"])["sound"], true);
    stack.stop();
}

/// How many objects the release archived.
const OBJECTS: usize = 28;

fn newest_format(stack: &Stack) -> SegmentFormat {
    let dir = stack.dir().join("core/archive");
    let newest = segments_in(&dir).expect("the archive").pop();
    let path = dir.join(segment_name(newest.expect("a segment")));
    ItemReader::open(&path).expect("a segment").format()
}

fn switch_format(stack: &Stack) {
    let switched = wait::until("the state format that allows the switch", || {
        let output = stack.ward(&["cluster", "archive-format", "2"]);
        output.status.success().then_some(output)
    });
    let warning = String::from_utf8_lossy(&switched.stderr);
    assert!(warning.contains("cannot be undone"), "{warning}");

    let records = succeeded(
        stack,
        &["audit", "tail", "--action", "SetArchiveFormat"],
        b"",
    );
    assert!(String::from_utf8_lossy(&records).contains("allowed"));

    let marker = stack.dir().join("core/identity/archive-format");
    wait::until("the core has switched", || marker.exists().then_some(()));
}

fn keys_work(stack: &Stack) {
    for name in [
        "lab",
        "lab-rotated",
        "imported",
        "device-mon-1",
        "device-pump-1",
    ] {
        let blob = fs::read(file("kept").join(format!("{name}.blob"))).expect("a blob");
        let decrypt = ["decrypt", "--context", "purpose=test"];
        assert_eq!(succeeded(stack, &decrypt, &blob), b"kept", "{name}");
    }
    for (verb, key) in [
        ("verify", "signer"),
        ("verify", "signer-p256"),
        ("verify-mac", "mac"),
    ] {
        let signature = crate::released::text(&format!("kept/{key}.signature"));
        succeeded(stack, &[verb, "--key", key, signature.trim()], b"kept");
    }
    let keys = stack.json(&["key", "list"]);
    for key in keys.as_array().expect("a list") {
        let name = key["name"].as_str().expect("a name");
        stack.json(&["key", "rotate", name]);
    }
}

pub(super) fn succeeded(stack: &Stack, arguments: &[&str], input: &[u8]) -> Vec<u8> {
    let output = stack.ward_with_input(arguments, input);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {errors}");
    output.stdout
}

/// git stores no modes, and the product reads no secrets that others can read.
pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).expect("a new folder");
    fs::set_permissions(to, Permissions::from_mode(0o700)).expect("our own folder");
    for entry in fs::read_dir(from).expect("a folder") {
        let from = entry.expect("an entry").path();
        let to = to.join(from.file_name().expect("a name"));
        if from.is_dir() {
            copy(&from, &to);
        } else {
            fs::copy(&from, &to).expect("a file");
            fs::set_permissions(&to, Permissions::from_mode(0o600)).expect("our own file");
        }
    }
}
