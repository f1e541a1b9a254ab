//! The timeline of a case against the audit logs, and its report against both verifiers: Ward and
//! docs/report_verify.py.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use common::time::parse_rfc3339;
use serde_json::Value;

use crate::harness::{Stack, free_address, python, refused, skip, succeeded, wait_for};

#[test]
#[ignore = "ci: real processes"]
fn the_timeline_equals_the_audit_log_and_a_changed_report_is_found() {
    let route = |id: &str| format!("{id}:tcp@{}={}", free_address(), free_address());
    let stack = Stack::up(&[
        "--nodes",
        "3",
        "--route",
        &route("pump-1"),
        "--route",
        &route("pump-2"),
    ]);
    stack.wait_for_collector();
    let opened = stack.json(&[
        "case",
        "open",
        "pumps <b>call</b> out",
        "--device",
        "pump-1",
    ]);
    let id = opened["id"].as_str().unwrap();
    stack.json(&[
        "device", "contain", "pump-1", "--level", "isolate", "--case", id, "--wait",
    ]);
    stack.json(&["device", "edit", "pump-1", "--location", "ICU"]);
    stack.json(&["device", "edit", "pump-2", "--location", "ICU"]);
    stack.json(&["case", "note", id, "the vendor\nwas called"]);
    timeline_equals_the_log(&stack, id);
    reports_are_verified(&stack, id);
    missing_permissions_are_named(&stack, id);

    let times = || stack.json(&["case", "timeline", id])["times"].take();
    wait_for("the settled order", || times()["to_order_ms"].as_i64());
    stack.json(&["device", "release", "pump-1"]);
    assert!(times()["to_recover_ms"].is_i64());
}

fn timeline_equals_the_log(stack: &Stack, id: &str) {
    let timeline = stack.json(&["case", "timeline", id]);
    let lines = timeline["lines"].as_array().unwrap();
    assert!(lines.is_sorted_by_key(|line| line["time_ms"].as_u64()));
    assert!(
        !timeline["gaps"].to_string().contains("missing"),
        "{timeline}"
    );
    assert!(timeline["times"]["to_recover_ms"].is_null());
    let mut shown = Vec::new();
    for line in lines.iter().filter(|line| line["source"] == "audit") {
        let action = line["text"].as_str().unwrap().split(' ').next().unwrap();
        shown.push((line["time_ms"].as_u64().unwrap(), action.to_owned()));
    }
    let tail = [
        "--output", "json", "audit", "tail", "--device", "pump-1", "--limit", "1000",
    ];
    let tail = String::from_utf8(succeeded(&tail, stack.ward(&tail))).unwrap();
    let mut logged = Vec::new();
    for line in tail.lines() {
        let record: Value = serde_json::from_str(line).unwrap();
        let field = |name: &str| record[name].as_str().unwrap_or_default().to_owned();
        let routine = [
            "Describe",
            "Issue",
            "ReadDocuments",
            "Generate",
            "Report",
            "Anchor",
        ];
        let is_routine = routine.iter().any(|it| field("action").starts_with(it));
        let is_left_out =
            (is_routine && field("outcome") == "allowed") || field("reason") == "NOT_LEADER";
        if field("kind") == "call" && !is_left_out {
            logged.push((parse_rfc3339(&field("time")).unwrap(), field("action")));
        }
    }
    shown.sort();
    logged.sort();
    assert_eq!(shown, logged);
    let actions: BTreeSet<_> = shown.iter().map(|(_, action)| action.as_str()).collect();
    for action in ["ContainDevice", "AcknowledgeContainment", "UpdateDevice"] {
        assert!(actions.contains(action), "{actions:?}");
    }
    let text = ["case", "timeline", id, "--device", "pump-1"];
    let text = String::from_utf8(succeeded(&text, stack.ward(&text))).unwrap();
    assert!(text.contains(r"the vendor\nwas called"), "{text}");
    let last = stack.json(&["case", "timeline", id, "--limit", "1"]);
    assert_eq!(last["lines"].as_array().unwrap().len(), 1);
    assert!(last["lines"][0]["time_ms"].as_u64() >= lines[lines.len() - 1]["time_ms"].as_u64());
    let other = ["case", "timeline", id, "--device", "pump-2"];
    assert_eq!(stack.reason(&other), "INVALID_ARGUMENT");
}

fn reports_are_verified(stack: &Stack, id: &str) {
    let [pdf, html, shown] = ["report.pdf", "report.html", "case.json"].map(|it| path(stack, it));
    let ca = path(stack, "operator/ca.pem");
    stack.json(&["case", "report", id, "--pdf", &pdf, "--html", &html]);
    std::fs::write(&shown, stack.json(&["case", "show", id]).to_string()).unwrap();
    if let Ok(read) = Command::new("pdftotext").args(["-raw", &pdf, "-"]).output() {
        let text = String::from_utf8(succeeded(&["pdftotext"], read)).unwrap();
        for expected in [
            "pumps <b>call</b> out",
            "The case is open",
            "ContainDevice pump-1",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    } else {
        skip("the report of a case as PDF (install poppler-utils)");
    }
    for file in [&pdf, &html] {
        let proof = format!("{file}.sig.json");
        assert_eq!(
            std::fs::metadata(file).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(stack.json(&["case", "verify", file])["case"], id);
        check_by_python([file, &proof, &ca], "ok: ");
        check_by_python([file, &shown, &ca], "ok: ");
        let mut bytes = std::fs::read(file).unwrap();
        let at = bytes
            .windows(7)
            .position(|part| part == b"isolate")
            .unwrap();
        bytes[at..at + 7].copy_from_slice(b"observe");
        std::fs::write(file, bytes).unwrap();
        assert_eq!(stack.reason(&["case", "verify", file]), "VERIFY_FAILED");
        check_by_python([file, &proof, &ca], "FAILED: the file is not the one");
        check_by_python([file, &shown, &ca], "FAILED: the case has no report");
    }
}

fn missing_permissions_are_named(stack: &Stack, id: &str) {
    let timeline = as_role(stack, "clinical-engineer", &["case", "timeline", id]);
    let timeline = String::from_utf8(succeeded(&["timeline"], timeline)).unwrap();
    assert!(
        timeline.contains("gap: The audit logs are missing"),
        "{timeline}"
    );
    let file = path(stack, "auditor.html");
    let output = as_role(stack, "auditor", &["case", "report", id, "--out", &file]);
    assert_eq!(refused(&output), "DENIED");
    assert!(String::from_utf8_lossy(&output.stderr).contains("the cluster has no record"));
    assert_eq!(stack.reason(&["case", "verify", &file]), "VERIFY_FAILED");
    // The signature is good, and a certificate that is not the authority's did not issue it.
    let proof = format!("{file}.sig.json");
    let other = path(stack, "operator/cert.pem");
    check_by_python(
        [&file, &proof, &other],
        "FAILED: the certificate is not from",
    );
}

/// Runs a command as a new operator with this role.
fn as_role(stack: &Stack, role: &str, arguments: &[&str]) -> Output {
    let token = stack.json(&["token", "add", role, "--role", role]);
    let home = path(stack, role);
    let field = |name: &str| token[name].as_str().unwrap();
    let endpoint = field("endpoint");
    let through = [
        "enroll",
        "--endpoint",
        endpoint,
        "--ca-sha256",
        field("ca_sha256"),
    ];
    let enroll = [&through[..], &["--token", field("token"), "--out", &home]].concat();
    succeeded(&["enroll"], stack.ward(&enroll));
    stack
        .verb(arguments)
        .env("WARD_HOME", &home)
        .output()
        .unwrap()
}

fn path(stack: &Stack, name: &str) -> String {
    stack.dir().join(name).to_str().unwrap().to_owned()
}

fn check_by_python(arguments: [&String; 3], expected: &str) {
    let Some(mut python) = python() else {
        return;
    };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/report_verify.py");
    let output = python.arg(script).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.starts_with(expected), "{text}");
    assert_eq!(output.status.code(), Some(i32::from(expected != "ok: ")));
}
