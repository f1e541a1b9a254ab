//! `ward archive patients`, with what python-hl7 and dcmtk have sent through the gateways.

use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};

use crate::archive::{listed, send_messages};
use crate::archive_queries::{field, json_lines, text};
use crate::harness::{Stack, free_address, skip, wait_for};
use crate::readers::{put_policy, readings};
use crate::replay::{DCMTK, Peer, is_installed};
use crate::routes::run;
use crate::servers::{Server, mllp};

/// Three patients in four messages.
const SENDER: &str = r#"
import sys, hl7, hl7.client
with hl7.client.MLLPClient("127.0.0.1", int(sys.argv[1])) as client:
    for ids in ["PLANT1^^^H~PLANT9^^^X", "PLANT9^^^X", "PLANT2^^^H", "PLANT\\T\\3"]:
        text = f"MSH|^~\\&|MON|ICU|LIS|LAB|2026||ORU^R01|1|P|2.5\rPID|||{ids}||Doe^Jo\r"
        client.send_message(hl7.parse(text))
"#;

const NOBODY_READS: &str = r#"@id("nobody-reads")
forbid (principal, action == Ward::Action::"ReadArchive", resource);
"#;

fn succeed(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
}

/// Four images, each in another transfer syntax: of one patient of [`SENDER`], and of three more.
fn send_images(dir: &Path, port: &str) {
    for (id, written, proposed) in [
        (1, "+ti", "-xi"),
        (4, "+te", "-xe"),
        (5, "+tb", "-xb"),
        (6, "+td", "-xd"),
    ] {
        let dump = format!(
            "(0008,0016) UI =SecondaryCaptureImageStorage\n(0008,0018) UI [2.25.{id}]\n\
             (0010,0010) PN [Doe^Jo]\n(0010,0020) LO [PLANT{id}]\n(0010,0021) LO [H]\n"
        );
        std::fs::write(dir.join("dump"), dump).unwrap();
        let tool = |name: &str| Command::new(format!("{DCMTK}/{name}"));
        succeed(
            tool("dump2dcm")
                .args([written, "dump", "image"])
                .current_dir(dir),
        );
        let arguments = ["-R", proposed, "127.0.0.1", port, "image"];
        succeed(tool("storescu").args(arguments).current_dir(dir));
    }
}

/// Whether the command succeeded, and all that it printed, which has no identifier.
fn patients(stack: &Stack, options: &str) -> (bool, String) {
    let output = run(
        stack,
        &format!("archive patients --reason case-1 {options}"),
    );
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        !printed.contains("PLANT") && !printed.contains("Doe"),
        "{printed}"
    );
    (output.status.success(), printed)
}

fn counted(stack: &Stack, options: &str) -> Value {
    let (is_success, printed) = patients(stack, &format!("{options} --output json"));
    let mut values = serde_json::Deserializer::from_str(&printed).into_iter::<Value>();
    let count = values.next().unwrap().unwrap();
    assert_eq!(count["is_complete"], is_success, "{printed}");
    count
}

#[test]
#[ignore = "ci: real processes"]
fn the_patients_that_were_sent_are_counted_and_named_only_in_the_file() {
    let storescp = format!("{DCMTK}/storescp");
    if !is_installed("python3", "-cimport hl7.client") || !is_installed(&storescp, "--version") {
        return skip("a count of patients (install dcmtk, python3 and its package hl7)");
    }
    let folder = tempfile::tempdir().unwrap();
    let engine = Server::hl7();
    let echo = Server::echo();
    let pacs = free_address();
    let mut receiver = Command::new(storescp);
    receiver.args(["+xa", "--ignore", &pacs.port().to_string()]);
    let _receiver = Peer::start(&mut receiver, pacs);
    let monitor = free_address();
    let scanner = free_address();
    let pump = free_address();
    let routes = [
        format!("--route=mon-1:hl7@{monitor}={}", engine.address),
        format!("--route=ct-1:dicom@{scanner}={pacs}"),
        format!("--route=pump-1:tcp@{pump}={}", echo.address),
    ];
    let stack = Stack::up(&["--nodes", "1", &routes[0], &routes[1], &routes[2]]);
    stack.wait_for_collector();
    succeed(Command::new("python3").args(["-c", SENDER, &monitor.port().to_string()]));
    send_images(folder.path(), &scanner.port().to_string());
    TcpStream::connect(pump)
        .unwrap()
        .write_all(b"PLANT7")
        .unwrap();
    wait_for("the objects", || {
        let objects = listed(&stack);
        let of = |device: &str| objects.iter().filter(|it| it["device"] == device).count();
        (of("mon-1") >= 8 && of("ct-1") >= 24 && of("pump-1") >= 1).then_some(())
    });

    let file = folder.path().join("patients.csv");
    let both = format!("--device mon-1 --device ct-1 --out {}", file.display());
    let (is_success, printed) = patients(&stack, &both);
    let expected = "6 patients\n16 messages read, including answers; 0 without an identifier\n";
    assert!(is_success && printed.starts_with(expected), "{printed}");
    let csv = std::fs::read_to_string(&file).unwrap();
    for row in [
        "1,PLANT1,H,ct-1 mon-1,",
        "1,PLANT9,X,",
        "PLANT&3,,",
        "PLANT5,H,",
        "PLANT6,H,",
    ] {
        assert!(csv.contains(row) && !csv.contains("Doe"), "{row} in {csv}");
    }
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
    let read = &readings(&stack, "ct-1")[0]["read"];
    assert!(
        read["purpose"] == "export" && read["reason"] == "case-1",
        "{read}"
    );

    let more = "--device mon-1 --device pump-1 --device mon-2 --from 2000-01-01";
    assert!(patients(&stack, more).1.starts_with("at least 3 patients"));
    let unread = &counted(&stack, more)["unread"];
    for cause in ["other_protocol", "unknown_device", "before_archive"] {
        assert!(unread[cause].is_u64(), "{cause} in {unread}");
    }

    an_image_is_exported_with_its_association(&stack);
    a_denied_reader_gets_no_number(&stack, &both);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), csv);
}

/// The image of PLANT6 is deflated.
fn an_image_is_exported_with_its_association(stack: &Stack) {
    let dir = stack.dir().join("found").display().to_string();
    let search = "--patient PLANT6 --reason case-1 --message C-STORE --direction to-service";
    text(stack, &format!("archive export {search} --out {dir}"));

    let copied = json_lines(stack, &format!("archive list --archive-dir {dir}"));
    let kinds = Vec::from_iter(copied.iter().map(|it| field(it, "message")));
    assert_eq!(kinds, ["A-ASSOCIATE-RQ", "A-ASSOCIATE-AC", "C-STORE-RQ"]);
}

fn a_denied_reader_gets_no_number(stack: &Stack, both: &str) {
    put_policy(stack, "nobody-reads", NOBODY_READS);
    let (is_success, printed) = patients(stack, both);
    assert!(
        !is_success && printed.contains("error[DENIED]"),
        "{printed}"
    );
    assert!(
        printed.starts_with("an unknown number of patients"),
        "{printed}"
    );
    let count = counted(stack, "--device mon-1");
    assert!(
        count["patients"].is_null() && count["unread"] == json!({"denied": 8}),
        "{count}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_gap_and_a_destroyed_key_make_the_count_of_a_case_incomplete() {
    let engine = Server::hl7();
    let monitor = free_address();
    let route = format!("--route=mon-1:hl7@{monitor}={}", engine.address);
    let stack = Stack::up(&["--nodes", "1", &route]);
    stack.wait_for_collector();
    send_messages(monitor, &[mllp("MSH|^~\\&|MON\rPID|||PLANT1\r")]);
    wait_for("the objects", || (listed(&stack).len() >= 2).then_some(()));
    let opened = stack.json(&["case", "open", "monitor", "--device", "mon-1"]);
    let case = format!("--case {}", opened["id"].as_str().unwrap());
    let (is_success, printed) = patients(&stack, &case);
    assert!(
        is_success && printed.starts_with("1 patient\n"),
        "{printed}"
    );
    assert!(!printed.contains("plain text"), "{printed}");
    let file = stack.dir().join("report.html");
    let id = field(&opened, "id");
    text(
        &stack,
        &format!("case report {id} --out {}", file.display()),
    );
    let report = std::fs::read_to_string(file).unwrap();
    assert!(report.contains("Counted by") && report.contains("1 patient"));
    assert!(!report.contains("PLANT"));

    kill_process(stack.pid("core").unwrap(), Signal::KILL).unwrap();
    wait_for("the gap", || json_lines(&stack, "archive gaps").pop());
    let count = counted(&stack, &case);
    assert!(
        count["unread"]["gap"].is_u64() && count["patients_max"].is_null(),
        "{count}"
    );
    assert!(
        count["patients"] == 1 && count["is_complete"] == false,
        "{count}"
    );

    stack.json(&["key", "destroy", "device/mon-1", "--in", "7d", "--force"]);
    let count = counted(&stack, &case);
    assert!(
        count["patients"].is_null() && count["unread"]["key_unusable"] == 2,
        "{count}"
    );
}
