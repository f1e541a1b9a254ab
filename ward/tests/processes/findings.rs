//! Findings and decisions through the tool, with a collector.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::{Stack, wait_for};
use crate::policies::{entered, entered_with};
use crate::routes::{json_of, run};
use crate::typing::{assert_prints, assert_refused};
use crate::wall_clock::{Offset, WallClock};

/// Writes an advisory for one model of Norvane, up to version 2.5.
pub(crate) fn write_advisory(folder: &Path, id: &str, model: &str, cve: &str, score: f64) {
    let range = json!({"category": "product_version_range", "name": "<=2.5",
                       "product": {"product_id": "P", "name": format!("{model}: <=2.5")}});
    let product = json!({"category": "product_name", "name": model, "branches": [range]});
    let advisory = json!({
        "document": {"csaf_version": "2.0", "category": "csaf_security_advisory", "title": model,
            "publisher": {"name": "Norvane"},
            "tracking": {"id": id, "current_release_date": "2024-01-01T00:00:00Z",
                         "status": "final", "version": "1"}},
        "product_tree": {"branches": [
            {"category": "vendor", "name": "Norvane", "branches": [product]}]},
        "vulnerabilities": [{"cve": cve, "product_status": {"known_affected": ["P"]},
            "scores": [{"products": ["P"], "cvss_v3": {"baseScore": score}}],
            "remediations": [{"category": "vendor_fix", "details": "Install version 2.6.",
                              "product_ids": ["P"]}]}],
    });
    std::fs::create_dir_all(folder).unwrap();
    std::fs::write(folder.join(format!("{id}.json")), advisory.to_string()).unwrap();
}

/// F-1 concerns pump-1 and pump-2, F-2 mon-1; F-3 is a question about mon-2.
pub(crate) fn hospital() -> Stack {
    let stack = Stack::up(&["--nodes", "1"]);
    stack.wait_for_collector();
    for (id, model, version) in [
        ("pump-1", "Dosimax", "2.1"),
        ("pump-2", "Dosimax", "2,1"),
        ("pump-3", "Dosimax", "v3.0"),
        ("mon-1", "Vitalux", "1.0"),
        ("mon-2", "Vitalux", "autumn"),
    ] {
        enroll(&stack, id, model, version);
    }
    assert_prints(
        run(&stack, "finding list --rule advisory"),
        &["No open findings"],
    );
    let folder = stack.dir().join("csaf");
    write_advisory(&folder, "NV-1", "Dosimax", "CVE-2024-1001", 9.8);
    write_advisory(&folder, "NV-2", "Vitalux", "CVE-2024-1002", 5.0);
    let added = run(&stack, &format!("advisory add {}", folder.display()));
    assert_prints(
        added,
        &["2 advisories read, 0 refused: 3 of your devices are concerned"],
    );
    stack
}

pub(crate) fn enroll(stack: &Stack, id: &str, model: &str, version: &str) {
    let line =
        format!("device enroll {id} --vendor Norvane --model {model} --software-version {version}");
    json_of(stack, &line);
}

/// `F-1 pump-1 open`, for each finding and device.
pub(crate) fn states(stack: &Stack) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let listed = json_of(stack, "finding list --all --with-devices");
    let mut states = Vec::new();
    for finding in listed.as_array().unwrap() {
        for on in finding["occurrences"].as_array().unwrap() {
            states.push(
                [&finding["id"], &on["device_id"], &on["state"]]
                    .map(text)
                    .join(" "),
            );
        }
    }
    states.sort();
    states
}

fn shows_and_refuses(stack: &Stack) {
    assert_prints(
        run(stack, "finding list"),
        &["CVE-2024-1001 (NV-1)", "critical", "ask"],
    );
    assert_prints(
        run(stack, "finding show f1"),
        &["Dosimax: <=2.5", "Install version 2.6."],
    );
    for (line, hint) in [
        ("accept F-99 --until 90d --reason x", "no finding F-99"),
        ("accept F-1 --until 2001-01-01 --reason x", "in the future"),
        ("accept F-1 --until 90d --reason=", "needs a reason"),
        (
            "accept F-1 --until 90d --reason x --device pump-3",
            "pump-3",
        ),
        ("answer F-1 affected --reason x", "no question"),
        ("reopen F-1 --reason x", "has no decision"),
    ] {
        assert_refused(
            &run(stack, &format!("finding {line}")),
            "INVALID_ARGUMENT",
            hint,
        );
    }
    assert_refused(
        &run(stack, "finding list --device pump-11"),
        "DEVICE_NOT_FOUND",
        "pump-1",
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_changed_version_reopens_its_acceptance_and_nothing_else() {
    let mut stack = hospital();
    shows_and_refuses(&stack);
    let reason = "letter\u{1b}[2J of 12 March";
    let accepted = stack.ward(&[
        "finding", "accept", "F-1", "--until", "90d", "--reason", reason,
    ]);
    assert_prints(accepted, &["F-1 is accepted until", "pump-1, pump-2"]);
    json_of(
        &stack,
        "finding accept F-2 --until 5d --owner ICU --reason replaced",
    );
    json_of(&stack, "finding answer F-3 not-affected --reason vendor");
    for line in ["finding show F-1", "finding history", "finding decisions"] {
        let shown = String::from_utf8(run(&stack, line).stdout).unwrap();
        assert!(
            shown.contains("12 March") && !shown.contains('\u{1b}'),
            "{shown}"
        );
    }
    assert_prints(
        run(&stack, "finding list"),
        &["No open findings", "--ending 14d"],
    );
    assert_eq!(
        json_of(&stack, "finding list --ending 7d")
            .as_array()
            .unwrap()
            .len(),
        1
    );

    // Without a request that refreshes: the collector notices the change by itself.
    json_of(&stack, "device update pump-1 --software-version 2.2");
    let latest = || json_of(&stack, "finding history --limit 1")[0].clone();
    let change = wait_for("the reopening", || {
        Some(latest()).filter(|it| it["kind"] == "reopened")
    });
    assert_eq!(change["occurrence"]["device_id"], "pump-1");
    enroll(&stack, "mon-3", "Vitalux", "autumn");
    let expected = [
        "F-1 pump-1 open",
        "F-1 pump-2 accepted",
        "F-2 mon-1 accepted",
        "F-3 mon-2 not_affected",
        "F-3 mon-3 not_affected",
    ];
    assert_eq!(states(&stack), expected);

    let history = json_of(&stack, "finding history");
    stack.stop();
    stack.start();
    stack.wait_for_collector();
    assert_eq!(states(&stack), expected);
    assert_eq!(json_of(&stack, "finding history"), history);
    json_of(&stack, "finding reopen F-2 --reason mistake");
    json_of(&stack, "finding reopen F-3 --reason mistake");
    enroll(&stack, "mon-4", "Vitalux", "autumn");
    assert!(states(&stack)[2..].iter().all(|it| it.ends_with(" open")));
    answers_several_for_all_versions(&stack);
    refuses_ends_by_a_wrong_clock(&mut stack);
}

fn answers_several_for_all_versions(stack: &Stack) {
    // F-1 is no question, which does not prevent the answer to F-3.
    let answered = run(
        stack,
        "finding answer F-1,F-3 another-product --reason relay",
    );
    let messages = String::from_utf8_lossy(&answered.stderr);
    assert!(!answered.status.success());
    assert!(
        messages.contains("F-1: this finding is no question"),
        "{messages}"
    );

    enroll(stack, "mon-5", "Vitalux", "winter");
    assert!(states(stack).contains(&"F-3 mon-5 not_affected".to_owned()));
    assert_eq!(json_of(stack, "finding decisions")[0]["state"], "in_force");
    json_of(stack, "finding reopen F-3 --reason mistake");
    assert_eq!(json_of(stack, "finding decisions")[1]["state"], "lapsed");
    assert!(states(stack)[2..].iter().all(|it| it.ends_with(" open")));
}

/// Only the verbs get the wrong clock, since `ward up` runs already.
fn refuses_ends_by_a_wrong_clock(stack: &mut Stack) {
    let Some(clock) = WallClock::find() else {
        return;
    };
    clock.set(Offset::Ahead(Duration::from_hours(2)));
    stack.set_clock(clock);
    for line in [
        "finding accept F-1 --until 1d --reason letter",
        "device absence pump-1 --for 1d",
        "device absence pump-1 --end",
    ] {
        assert_refused(&run(stack, line), "INVALID_ARGUMENT", "this host's clock");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_decision_needs_a_role_and_two_people_where_a_policy_says_so() {
    let stack = hospital();
    let viewer = entered_with(&stack, &["--role", "operator", "--as", "viewer"], "viewer");
    let bob = entered(&stack, "operator", "bob");
    let by = |who: &Path, line: &str| run(&stack, &format!("{line} --data-dir {}", who.display()));
    let accept = "finding accept F-1 --until 2999-03-31 --reason letter-12";
    assert_prints(by(&viewer, "finding list"), &["NV-1"]);
    assert_refused(&by(&viewer, accept), "DENIED", "");
    let report = stack.dir().join("board.html");
    json_of(&stack, &format!("report --html {}", report.display()));
    let mode = report.metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    let policy = stack.dir().join("two.cedar");
    let text = r#"@id("two") forbid (principal, action == Ward::Action::"PutDocument", resource)
                  when { context.kind == "decision" } unless { context.approved };"#;
    std::fs::write(&policy, text).unwrap();
    assert_prints(by(&bob, &format!("policy put {}", policy.display())), &[]);
    assert_refused(&by(&bob, accept), "APPROVAL_REQUIRED", "ward approve");
    assert_eq!(states(&stack)[0], "F-1 pump-1 open");
    let waiting = json_of(&stack, "approval list");
    let id = waiting[0]["id"].as_str().unwrap();
    let shown = run(&stack, &format!("approval show {id}"));
    assert_prints(shown, &["CVE-2024-1001", "letter-12", "pump-2"]);
    json_of(&stack, &format!("approve {id} --yes"));
    assert_refused(
        &by(&bob, &accept.replace("2999", "2998")),
        "APPROVAL_REQUIRED",
        "",
    );
    assert_prints(
        by(&bob, accept),
        &["is accepted until 2999-03-31", "owner bob"],
    );
    assert_eq!(states(&stack)[0], "F-1 pump-1 accepted");
}
