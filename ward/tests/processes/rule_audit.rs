//! Rules of routes from learning to enforcement.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Output;

use serde_json::json;

use crate::archive::send_messages;
use crate::harness::{Stack, WAIT_MAX, wait_for};
use crate::routes::{connect, json_of, run, with_lab};
use crate::servers::mllp;
use crate::typing::{assert_prints, assert_refused};

fn message(kind: &str) -> Vec<u8> {
    mllp(&format!(
        "MSH|^~\\&|MON|ICU|||20261124||{kind}|1|P|2.5\rPID|||4711\r"
    ))
}

/// Repeats a command until it prints this text, and returns all that it has printed.
fn wait_for_text(stack: &Stack, line: &str, text: &str) -> String {
    wait_for(text, || {
        Some(assert_prints(run(stack, line), &[])).filter(|lines| lines.contains(text))
    })
}

fn import(stack: &Stack, file: &str, options: &[&str]) -> Output {
    let arguments = [&["route", "import", "-", "--wait=60"][..], options].concat();
    stack.ward_with(&arguments, file.as_bytes())
}

#[test]
#[ignore = "ci: real processes"]
fn rules_are_learned_audited_and_enforced() {
    let (stack, _lab) = with_lab();
    let first = connect(&stack, "mon-1");
    let second = connect(&stack, "mon-2");
    json_of(
        &stack,
        "device edit mon-1 --model M3 --criticality diagnostic",
    );
    json_of(
        &stack,
        "device edit mon-2 --model M3 --criticality life-support",
    );
    send_messages(first, &[message("ORU^R01")]);
    send_messages(second, &[message("ADT^A08")]);
    for (filter, text) in [
        ("--service lap", "did you mean lab?"),
        ("--edge other", "no route matches"),
    ] {
        let mistyped = run(&stack, &format!("route export --learned {filter}"));
        assert_refused(&mistyped, "INVALID_ARGUMENT", text);
    }
    let export = "route export --service lab --learned";
    let learned = wait_for_text(&stack, export, "ADT^*, ORU^*");
    assert!(learned.contains("only mon-2 sent ADT^A08"), "{learned}");
    assert_prints(import(&stack, &learned, &[]), &["2 differs"]);
    assert_prints(run(&stack, "route show mon-1"), &["unknown: no connection"]);

    send_messages(first, &["ORU^R40", "MDM^T02", "MDM^T02"].map(message));
    wait_for_text(
        &stack,
        "route show mon-1",
        "would have refused 2 messages: hl7: MDM^T02",
    );
    assert_prints(run(&stack, export), &["only mon-1 sent MDM^T02"]);
    let early = run(&stack, "route edit mon-1 --allow-mode enforce");
    assert_refused(&early, "CHECK_FAILED", "--anyway");

    let enforcing = learned.replace(",audit,", ",enforce,");
    assert_refused(
        &import(&stack, &enforcing, &[]),
        "INVALID_ARGUMENT",
        "--anyway",
    );
    let miscounted = import(&stack, &enforcing, &["--anyway", "--include-count=2"]);
    assert_refused(&miscounted, "INVALID_ARGUMENT", "mon-2");
    assert_prints(
        import(&stack, &enforcing, &["--anyway"]),
        &["audit → enforce", "left out mon-2"],
    );
    assert_eq!(
        json_of(&stack, "route show mon-2")[0]["allow_mode"],
        "audit"
    );
    assert_prints(run(&stack, export), &["its rules are enforced"]);
    let enforced = json_of(&stack, "route show mon-1");
    assert_eq!(enforced[0]["allow"], json!({"hl7": ["ADT^*", "ORU^*"]}));

    let mut device = TcpStream::connect(first).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    device.write_all(&message("MDM^T02")).unwrap();
    let error = device.read(&mut [0]).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    send_messages(second, &[message("MDM^T02")]);

    json_of(
        &stack,
        "route edit mon-1 --allow-mode audit --allow hl7=ORU^* --wait=60",
    );
    assert_prints(run(&stack, "route show mon-1"), &["unknown: no connection"]);
    send_messages(first, &[message("MDM^T02")]);
}
