//! A device's traffic through the gateway pair, and what is archived of it.

use std::io::{Read, Write};
use std::net::{Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use archive::reader::ItemReader;
use common::reason::Reason;
use envelope::segment::{RootHash, SegmentFormat, segment_name};
use serde_json::{Value, json};

use crate::harness::{Stack, WARD, files_below, free_address, refused, skip, succeeded, wait_for};
use crate::nodes::Nodes;
use crate::servers::{ACKNOWLEDGEMENT, Server, mllp, read_mllp};
use crate::typing::{assert_prints, assert_refused};

pub(crate) fn listed(stack: &Stack) -> Vec<Value> {
    let list = ["archive", "list"];
    let lines = String::from_utf8(succeeded(&list, stack.ward(&list))).unwrap();
    lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// The bytes of one device and direction, joined.
pub(crate) fn joined(stack: &Stack, device: &str, direction: &str) -> Vec<u8> {
    let objects = listed(stack).into_iter();
    let mine = objects.filter(|it| it["device"] == device && it["direction"] == direction);
    mine.flat_map(|object| got(stack, object["object_id"].as_str().unwrap()))
        .collect()
}

/// The bytes of one object.
pub(crate) fn got(stack: &Stack, object_id: &str) -> Vec<u8> {
    let get = ["archive", "get", object_id];
    succeeded(&get, stack.ward(&get))
}

pub(crate) fn send_messages(address: SocketAddr, messages: &[Vec<u8>]) {
    let mut device = TcpStream::connect(address).unwrap();
    for message in messages {
        device.write_all(message).unwrap();
        assert_eq!(read_mllp(&mut device).unwrap(), mllp(ACKNOWLEDGEMENT));
    }
}

#[test]
fn both_directions_of_two_routes_are_archived() {
    let echo = Server::echo();
    let hl7 = Server::hl7();
    let pump = free_address();
    let monitor = free_address();
    let routes = [
        format!("pump-1:tcp@{pump}={}", echo.address),
        format!("mon-1:hl7@{monitor}={}", hl7.address),
    ];
    let mut stack = Stack::up(&["--nodes", "1", "--route", &routes[0], "--route", &routes[1]]);
    assert_eq!((echo.connections(), hl7.connections()), (0, 0), "no probe");

    let bytes: Vec<u8> = (0..100_000_u32).flat_map(u32::to_be_bytes).collect();
    echo_whole(pump, &bytes);
    let messages: Vec<_> = (0..20).map(message).collect();
    send_messages(monitor, &messages);

    let expected = [
        ("pump-1", "to-service", bytes.clone()),
        ("pump-1", "to-device", bytes),
        ("mon-1", "to-service", messages.concat()),
        ("mon-1", "to-device", mllp(ACKNOWLEDGEMENT).repeat(20)),
    ];
    let objects = wait_for("all objects", || {
        let objects = listed(&stack);
        let whole = |(device, direction, bytes): &(&str, &str, Vec<u8>)| {
            size_of(&objects, device, direction) == bytes.len() as u64
        };
        expected.iter().all(whole).then_some(objects)
    });
    let of_monitor = objects.iter().filter(|it| it["device"] == "mon-1");
    assert_eq!(of_monitor.clone().count(), 40, "one object a message");
    for object in of_monitor {
        assert_eq!(
            (&object["complete"], &object["protocol"]),
            (&json!(true), &json!("hl7"))
        );
    }
    assert!(objects.iter().all(|it| it["key_version"] == 1));
    for (device, direction, bytes) in &expected {
        assert!(
            joined(&stack, device, direction) == *bytes,
            "{device} {direction}"
        );
    }
    refuses_and_verifies(&stack);
    has_format_2_from_the_start(&stack);

    stack.stop();
    let stopped = listed(&stack).len();
    assert_eq!(stopped, objects.len(), "list also works with up stopped");
    verify_without_kms(&stack);
    holds_no_canary(&stack);
}

#[test]
#[ignore = "ci: real processes"]
fn getting_a_part_of_a_message_warns() {
    let echo = Server::echo();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", echo.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);

    let whole = message(1);
    let part = &whole[..whole.len() / 2];
    let sent = [&whole, part].concat();
    echo_whole(monitor, &sent);
    let mut objects = wait_for("both objects", || {
        let objects = listed(&stack);
        (size_of(&objects, "mon-1", "to-service") == sent.len() as u64).then_some(objects)
    });
    objects.retain(|it| it["direction"] == "to-service");

    let answers = objects.iter().map(|object| {
        let get = ["archive", "get", object["object_id"].as_str().unwrap()];
        let output = stack.ward(&get);
        let warns = String::from_utf8_lossy(&output.stderr).contains("no whole message");
        (succeeded(&get, output), warns)
    });
    assert_eq!(
        Vec::from_iter(answers),
        [(whole.clone(), false), (part.to_vec(), true)]
    );
}

/// Sends `bytes` and EOF; both must come back.
pub(crate) fn echo_whole(address: SocketAddr, bytes: &[u8]) {
    let mut device = TcpStream::connect(address).unwrap();
    let mut writer = device.try_clone().unwrap();
    let sent = bytes.to_vec();
    let feed = std::thread::spawn(move || {
        writer.write_all(&sent).unwrap();
        writer.shutdown(Shutdown::Write).unwrap();
    });
    let mut back = Vec::new();
    device.read_to_end(&mut back).unwrap();
    feed.join().unwrap();
    assert!(back == bytes, "the echo came back whole, then the end");
}

pub(crate) fn message(number: usize) -> Vec<u8> {
    mllp(&format!(
        "MSH|^~\\&|MON|ICU|||20261124||ORU^R01|{number}|P|2.5\rPID|||{CANARY}\r"
    ))
}

fn size_of(objects: &[Value], device: &str, direction: &str) -> u64 {
    let mine = objects.iter().filter(|it| it["device"] == device);
    let sizes = mine.filter(|it| it["direction"] == direction);
    sizes.map(|it| it["bytes"].as_u64().unwrap()).sum()
}

fn refuses_and_verifies(stack: &Stack) {
    let verified = stack.json(&["archive", "verify"]);
    assert_eq!(
        (&verified["sound"], &verified["failed"]),
        (&json!(true), &json!(0))
    );
    assert_eq!(verified["findings"], json!([]));
    assert_eq!(verified["unclosed_segments"], 1);
    assert!(verified["checked_until"]["bytes"].as_u64() > Some(0));
    let shown = String::from_utf8(stack.ward(&["archive", "verify", "--no-kms"]).stdout).unwrap();
    assert!(shown.contains("1 segment is not closed"), "{shown}");
    let unknown = "00000000000000000000000000000000";
    let reason = stack.reason(&["archive", "get", unknown]);
    assert_eq!(reason, "OBJECT_NOT_FOUND");
}

fn has_format_2_from_the_start(stack: &Stack) {
    let first = stack.dir().join("core/archive").join(segment_name(1));
    let format = ItemReader::open(&first).unwrap().format();
    assert_eq!(format, SegmentFormat::V2(RootHash::fastest()));

    let back = stack.ward(&["cluster", "archive-format", "1"]);
    assert_refused(&back, "INVALID_ARGUMENT", "never back");
    let unchanged = json!({"archive_format": 2, "changed": false});
    assert_eq!(stack.json(&["cluster", "archive-format"]), unchanged);
    assert_eq!(stack.json(&["cluster", "archive-format", "2"]), unchanged);
}

fn verify_without_kms(stack: &Stack) {
    let output = stack.ward(&["--output", "json", "archive", "verify"]);
    let reason = refused(&output);
    let known: Reason = reason.parse().unwrap();
    // The ports of nodes that are gone may be another cluster's by now.
    let is_foreign = known == Reason::CertificateForeign;
    assert!(known.may_pass() || is_foreign, "{reason}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        (&report["finished"], &report["failed"]),
        (&json!(false), &json!(0))
    );
    let talk = String::from_utf8(output.stderr).unwrap();
    assert!(
        !talk.contains("restore") && talk.contains("0 objects were checked"),
        "{talk}"
    );
}

fn holds_no_canary(stack: &Stack) {
    for file in files_below(&stack.dir()) {
        let content = std::fs::read(&file).unwrap();
        let mut windows = content.windows(CANARY.len());
        let canary = windows.any(|bytes| bytes == CANARY.as_bytes());
        assert!(
            !canary,
            "{} holds a patient's name in clear",
            file.display()
        );
    }
}

/// The devices of `archive stats`, each with its number of objects.
fn counted(stats: &Value) -> Vec<(String, u64)> {
    let count = |row: &Value| {
        let device = row["device"].as_str().unwrap().to_owned();
        (device, row["objects"].as_u64().unwrap())
    };
    let devices = stats["devices"].as_array().unwrap();
    devices.iter().map(count).collect()
}

#[test]
#[ignore = "ci: real processes"]
fn what_is_archived_is_counted_held_and_exported_by_device() {
    let hl7 = Server::hl7();
    let first = free_address();
    let second = free_address();
    let routes = [("mon-1", first), ("mon-2", second)]
        .map(|(device, listen)| format!("{device}:hl7@{listen}={}", hl7.address));
    let stack = Stack::up(&["--nodes", "1", "--route", &routes[0], "--route", &routes[1]]);
    send_messages(first, &[message(1), message(2)]);
    send_messages(second, &[message(3)]);
    wait_for("all objects", || (listed(&stack).len() == 6).then_some(()));
    let both = [("mon-1".to_owned(), 4), ("mon-2".to_owned(), 2)];
    assert_eq!(counted(&stack.json(&["archive", "stats"])), both);

    let hold = [
        "archive",
        "hold",
        "mon-1",
        "--reason",
        "case 4711",
        "--by",
        "alice",
    ];
    assert_eq!(stack.json(&hold)["held"], true);
    let stats = stack.json(&["archive", "stats"]);
    let archive = kms_client::archive::Archive::open(stack.dir()).unwrap();
    for object in archive.list(Default::default()).unwrap() {
        assert!(stats["from"].as_str().unwrap() <= object.unwrap().time.as_str());
    }
    assert_eq!(stats["holds"][0]["device"], "mon-1");
    assert_eq!(stats["holds"][0]["reason"], "case 4711");
    stack.json(&[
        "archive", "release", "mon-1", "--reason", "closed", "--by", "alice",
    ]);
    assert_eq!(stack.json(&["archive", "stats"])["holds"], json!([]));
    // The formatting of a name never prevents a hold.
    let spaced = [
        "archive",
        "hold",
        "mon-1",
        "--reason",
        "x",
        "--by",
        "two words",
    ];
    assert_eq!(stack.json(&spaced)["held"], true);
    let stats = stack.json(&["archive", "stats"]);
    assert_eq!(stats["holds"][0]["by"], "two_words");

    let out = stack.dir().join("export");
    let out = out.to_str().unwrap();
    let export = ["archive", "export", "--device", "mon-1", "--out", out];
    assert_eq!(stack.json(&export)["objects"], 4);
    assert_eq!(stack.reason(&export), "ALREADY_INITIALISED");
    let stats = stack.json(&["--archive-dir", out, "archive", "stats"]);
    assert_eq!(counted(&stats), both[..1]);
    assert_an_empty_archive_is_not_verified(&stack);
    let verified = stack.json(&["--archive-dir", out, "archive", "verify"]);
    assert_eq!(
        (&verified["sound"], &verified["objects"]),
        (&json!(true), &json!(4))
    );
}

#[test]
#[ignore = "ci: real processes"]
fn objects_begun_a_second_after_a_rotation_use_the_new_version() {
    let hl7 = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", hl7.address);
    let mut stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let mut device = TcpStream::connect(monitor).unwrap();
    let mut exchange = |number| {
        device.write_all(&message(number)).unwrap();
        assert_eq!(read_mllp(&mut device).unwrap(), mllp(ACKNOWLEDGEMENT));
    };
    exchange(1);
    let versions = |count: usize| {
        wait_for("the objects", || {
            let objects = listed(&stack);
            let versions = objects.iter().map(|it| it["key_version"].as_u64().unwrap());
            (objects.len() == count).then(|| versions.collect::<Vec<_>>())
        })
    };
    assert_eq!(versions(2), [1, 1]);
    let backup = stack.dir().join("before.wbk");
    stack.json(&["backup", "save", backup.to_str().unwrap()]);
    stack.json(&["key", "rotate", "device/mon-1"]);
    let rotated = sys::clock::monotonic();
    wait_for("the promised second to be over", || {
        (rotated.elapsed() >= Duration::from_secs(1)).then_some(())
    });
    // On the flow that is open, and on a new one.
    exchange(2);
    send_messages(monitor, &[message(3)]);
    assert_eq!(versions(6), [1, 1, 2, 2, 2, 2]);
    let sent: Vec<u8> = (1..=3).flat_map(message).collect();
    assert!(
        joined(&stack, "mon-1", "to-service") == sent,
        "all versions open"
    );
    a_restore_names_the_rotation_and_its_objects_as_lost(&stack);

    drop(device);
    a_device_without_payloads_is_named_and_adds_no_object(&mut stack, monitor);
}

fn a_device_without_payloads_is_named_and_adds_no_object(stack: &mut Stack, monitor: SocketAddr) {
    stack.stop();
    let objects = listed(stack).len();
    let config = stack.dir().join("core/gateway.toml");
    let settings = std::fs::read_to_string(&config).unwrap();
    let rule = "\n[[archive.device]]\nid = \"mon-1\"\npayloads = false\n";
    std::fs::write(&config, settings + rule).unwrap();
    stack.start();
    send_messages(monitor, &[message(4)]);

    let commands: [&[&str]; 4] = [
        &["gateway", "status", "--config", config.to_str().unwrap()],
        &["device", "show", "mon-1"],
        &["device", "diagnose", "mon-1"],
        &["archive", "list", "--device", "mon-1"],
    ];
    for command in commands {
        wait_for(&command.join(" "), || {
            let output = stack.ward(command);
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            printed.contains("archives no payloads").then_some(())
        });
    }
    assert_eq!(stack.json(&["archive", "verify"])["sound"], true);

    stack.stop();
    assert_eq!(listed(stack).len(), objects);
}

fn a_restore_names_the_rotation_and_its_objects_as_lost(stack: &Stack) {
    let [backup, seal, former, archive] = ["before.wbk", "seal/root", "node-1", "core/archive"]
        .map(|name| stack.dir().join(name).display().to_string());
    let mut new = Nodes::unfounded();
    new.plan(101);
    std::fs::copy(seal, new.text("seal")).unwrap();
    let home = new.text("node-101");
    let operator = new.text("operator");
    let restore = ["init", "--restore", &backup, "--audit", &former];
    let folders = ["--out", &home, "--operator-out", &operator];
    let restored = new.ward(&[&restore[..], &folders[..]].concat());
    assert_prints(restored, &["undid 1 change", "RotateKey device/mon-1"]);
    new.start(101, Path::new(WARD));
    new.until_healthy(1, 0);
    let format = new.json(&["cluster", "archive-format"]);
    assert_eq!(format["archive_format"], 2, "the backup has it");
    let verified = new.ward(&["--archive-dir", &archive, "archive", "verify"]);
    assert_refused(&verified, "KEY_NOT_FOUND", "no damage was found");
    let report = String::from_utf8_lossy(&verified.stdout);
    for part in ["mon-1, 4 objects from", "version 2 of the key was lost"] {
        assert!(report.contains(part), "{report}");
    }

    assert_refused(&verified, "KEY_NOT_FOUND", "--gateway ID --no-decrypt");
    let advised = ["archive", "verify", "--gateway", "core", "--no-decrypt"];
    assert_prints(
        new.ward(&[&["--archive-dir", &archive], &advised[..]].concat()),
        &[],
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_route_may_be_of_ipv6() {
    if TcpListener::bind("[::1]:0").is_err() {
        return skip("a route of IPv6 (this machine has none)");
    }
    let pump = SocketAddr::from((Ipv6Addr::LOCALHOST, free_address().port()));
    let echo = Server::echo_at("[::1]:0");
    let route = format!("pump-1:tcp@{pump}={}", echo.address);
    let _stack = Stack::up(&["--nodes", "1", "--route", &route]);
    echo_whole(pump, b"over IPv6");
}

#[test]
#[ignore = "ci: real processes"]
fn without_an_archive_nothing_is_kept() {
    let echo = Server::echo();
    let pump = free_address();
    let route = format!("pump-1:tcp@{pump}={}", echo.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route, "--archive", "off"]);
    let mut device = TcpStream::connect(pump).unwrap();
    device.write_all(b"ping").unwrap();
    let mut back = [0; 4];
    device.read_exact(&mut back).unwrap();
    assert_eq!(&back, b"ping");
    drop(device);
    let segment = |path: &std::path::PathBuf| path.extension().is_some_and(|it| it == "seg");
    assert!(!files_below(&stack.dir().join("core")).iter().any(segment));
}

#[test]
#[ignore = "ci: real processes"]
fn a_run_with_the_archive_off_becomes_one_gap_of_all_devices() {
    let echo = Server::echo();
    let pump = free_address();
    let route = format!("pump-1:tcp@{pump}={}", echo.address);
    let mut first = Stack::up(&["--nodes", "1", "--route", &route]);
    echo_whole(pump, b"archived");
    wait_for("an object", || listed(&first).pop());
    first.stop();

    let restart = |mode| {
        let mut again = Stack::new(&["--archive", mode]);
        std::os::unix::fs::symlink(first.dir(), again.dir()).unwrap();
        again.start();
        again
    };
    let mut off = restart("off");
    let from = common::time::rfc3339_or_unknown(sys::clock::wall_ms());
    echo_whole(pump, b"not archived");
    off.stop();

    // The second start finds no mark.
    for _ in 0..2 {
        let mut on = restart("on");
        let gaps = wait_for("the gap", || {
            let gaps = assert_prints(on.ward(&["archive", "gaps"]), &[]);
            gaps.contains("unclean-stop").then_some(gaps)
        });
        assert_eq!(gaps.matches("unclean-stop").count(), 1, "{gaps}");

        let list = format!("archive list --device pump-1 --from {from} --require-complete");
        assert!(!on.ward(&Vec::from_iter(list.split(' '))).status.success());
        on.stop();
    }
}

const CANARY: &str = "CANARY^PATIENT^XAVERIA";

fn assert_an_empty_archive_is_not_verified(stack: &Stack) {
    let emptied = tempfile::tempdir().unwrap();
    std::fs::write(emptied.path().join("lock"), "").unwrap();
    let emptied = emptied.path().to_str().unwrap();
    let nothing = stack.ward(&["--archive-dir", emptied, "archive", "verify"]);
    assert!(String::from_utf8_lossy(&nothing.stderr).contains("nothing was verified"));
}

#[test]
#[ignore = "ci: real processes"]
fn the_counts_of_an_archive_fail_when_a_closed_segment_is_missing() {
    let released = "../cluster-tests/released/site/core/archive";
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join(released);
    let copy = tempfile::tempdir().unwrap();
    for file in files_below(&released) {
        std::fs::copy(&file, copy.path().join(file.file_name().unwrap())).unwrap();
    }
    std::fs::write(copy.path().join("lock"), "").unwrap();
    let stats = || {
        let mut ward = std::process::Command::new(WARD);
        ward.arg("--archive-dir").arg(copy.path());
        let output = ward.args(["archive", "stats"]).output().unwrap();
        (
            output.status.code(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    assert_eq!(stats(), (Some(0), String::new()));
    for segment in ["0000000000000001.seg", "0000000000000002.seg"] {
        std::fs::remove_file(copy.path().join(segment)).unwrap();
    }
    let (code, error) = stats();
    assert_eq!(code, Some(1));
    assert!(error.contains("1.seg is missing"), "{error}");
}
