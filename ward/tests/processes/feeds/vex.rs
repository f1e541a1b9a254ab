//! VEX documents of devices with and without traffic, checked by a CSAF validator.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::support::{SCRIPTS, advisory, enroll, kev, wait_for_collector, write};
use crate::archive::{message, send_messages};
use crate::harness::{Stack, files_below, skip, wait_for};
use crate::routes::{connect, json_of, run, with_lab};
use crate::typing::{assert_prints, assert_refused};

const CLEAR_TEXT: &str = "CVE-2024-0001";

/// What a device's document says about a vulnerability.
fn statement(document: &Value, cve: &str) -> Value {
    let mut all = document["vulnerabilities"].as_array().unwrap().iter();
    all.find(|it| it["cve"] == cve).unwrap().clone()
}

fn categories(statement: &Value) -> Vec<&str> {
    let all = statement["remediations"].as_array().unwrap().iter();
    all.map(|it| it["category"].as_str().unwrap()).collect()
}

#[track_caller]
fn assert_has(value: &Value, texts: &[&str]) {
    let json = value.to_string();
    for text in texts {
        assert!(json.contains(text), "{text:?} is not in {value:#}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_mitigation_is_claimed_only_with_evidence_and_never_as_not_affected() {
    let (stack, _lab) = with_lab();
    wait_for_collector(&stack);
    add_advisories(&stack);
    for id in ["pump-1", "pump.2"] {
        enroll(&stack, id, "Infusor", "--software-version 1.0 --serial S1");
    }
    enroll(&stack, "pump-3", "Infusor", "");
    enroll(&stack, "pump-4", "Infusor", "");
    enroll(&stack, "pump-5", "Infusor", "--software-version 2.0");
    send_messages(connect(&stack, "pump-1"), &[message(1)]);
    json_of(&stack, "route edit pump-1 --allow hl7=ORU^R01 --wait=60");
    let policy = "@id(\"no-pacs\") forbid (principal, action == Ward::Action::\"Connect\", \
                  resource == Ward::Service::\"pacs\");";
    let policy = write(&stack.dir(), "segments.cedar", policy);
    json_of(&stack, &format!("policy put {}", policy.display()));
    decide(&stack);

    let document = wait_for("the traffic of pump-1", || {
        let document = json_of(&stack, "device vex pump-1");
        categories(&statement(&document, CLEAR_TEXT))
            .contains(&"mitigation")
            .then_some(document)
    });
    let mitigated = statement(&document, CLEAR_TEXT);
    assert_eq!(
        mitigated["product_status"],
        json!({"known_affected": ["device"]})
    );
    assert_has(
        &mitigated,
        &["last metre", "stays in clear", "ACME-1", "ACME-2"],
    );
    assert_has(
        &mitigated,
        &["exploit_status", "has accepted the risk", "forbids the fix"],
    );
    let rules = [
        "only hl7 = ORU^R01",
        "ward:device-connects",
        "segments (revision 1)",
    ];
    assert_has(&document["document"], &rules);
    assert_has(
        &document["document"],
        &["tunnel with mutual TLS 1.3", "Last seen"],
    );
    for (cve, reason) in [
        ("CVE-2024-0002", "CWE-787"),
        ("CVE-2024-0003", "own network"),
    ] {
        let other = statement(&document, cve);
        assert_eq!(categories(&other), ["no_fix_planned"]);
        assert_has(&other, &["Ward does not mitigate this", reason]);
    }
    other_devices_get_no_mitigation(&stack);
    all_documents_are_valid(&stack);
}

fn other_devices_get_no_mitigation(stack: &Stack) {
    for (device, texts) in [
        ("pump.2", ["\"known_affected", "no traffic of the device"]),
        ("pump-3", ["under_investigation", "Finding F-"]),
        ("pump-4", ["known_not_affected", "the vendor confirms"]),
    ] {
        let document = json_of(stack, &format!("device vex {device}"));
        assert_has(&statement(&document, CLEAR_TEXT), &texts);
    }
    let output = run(stack, "device vex pump-5");
    assert_refused(&output, "INVALID_ARGUMENT", "no advisory is known");
    assert_eq!(
        stack.reason(&["device", "vex", "pump-9"]),
        "DEVICE_NOT_FOUND"
    );
}

fn all_documents_are_valid(stack: &Stack) {
    let folder = stack.dir().join("vex");
    let all = format!("device vex --all --to {}", folder.display());
    assert_prints(run(stack, &all), &["4 documents", "1 of them mitigated"]);
    validate(&folder);
    json_of(stack, "device update pump.2 --software-version 2.0");
    assert_prints(run(stack, &all), &["ward-vex-pump+2.json is out of date"]);
}

/// Two advisories have the same CVE.
fn add_advisories(stack: &Stack) {
    let all = [
        (CLEAR_TEXT, 319, "N"),
        ("CVE-2024-0002", 787, "N"),
        ("CVE-2024-0003", 306, "A"),
    ];
    let folder = stack.dir().join("csaf");
    write(
        &folder,
        "1.json",
        advisory("ACME-1", "Infusor", &all).to_string(),
    );
    write(
        &folder,
        "2.json",
        advisory("ACME-2", "Infusor", &all[..1]).to_string(),
    );
    write(&folder, "kev.json", kev("2024-01-01"));
    json_of(stack, &format!("advisory add {}", folder.display()));
}

fn decide(stack: &Stack) {
    json_of(stack, "patch set ACME-1 forbidden --device pump-1");
    for id in ["ACME-1", "ACME-2"] {
        let shown = json_of(stack, &format!("advisory show {id}"));
        for finding in shown[0]["findings"].as_array().unwrap() {
            let number = format!("F-{}", finding["number"]);
            let verb = if finding["rule"] == "advisory" {
                ["accept", &number, "--until=90d", "--device=pump-1"]
            } else {
                ["answer", &number, "not-affected", "--device=pump-4"]
            };
            stack.json(
                &[
                    &["finding"],
                    &verb[..],
                    &["--reason", "the vendor confirms"],
                ]
                .concat(),
            );
        }
    }
}

fn validate(folder: &Path) {
    let probe = "require.resolve('@secvisogram/csaf-validator-lib/basic.js')";
    let found = Command::new("node").args(["-e", probe]).output();
    if !found.is_ok_and(|output| output.status.success()) {
        return skip("validation of VEX (npm: @secvisogram/csaf-validator-lib; NODE_PATH)");
    }
    // It shows that the mandatory tests run.
    let valid = std::fs::read_to_string(folder.join("ward-vex-pump-4.json")).unwrap();
    let invalid = valid.replace("\"impact\"", "\"target_set\"");
    let invalid = write(&folder.join("control"), "invalid.json", invalid);
    let mut node = Command::new("node");
    node.arg(format!("{SCRIPTS}/validate.cjs"));
    let output = node.args(files_below(folder)).output().unwrap();
    let errors = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let expected = format!("{} mandatoryTest_6_1_27_9", invalid.display());
    assert!(
        errors.starts_with(&expected) && errors.lines().count() == 1,
        "{errors}"
    );
}
