//! Findings for old passwords, answers of the MDS2 form and the end of support, with a collector.

use crate::harness::{Stack, wait_for};
use crate::routes::{json_of, run};
use crate::typing::{assert_prints, assert_refused};

/// Waits until the findings of a rule have these devices and states, such as `ct-1 open`.
fn wait_for_states(stack: &Stack, rule: &str, expected: &[&str]) {
    wait_for(&format!("{rule}: {expected:?}"), || {
        let listed = json_of(
            stack,
            &format!("finding list --all --with-devices --rule {rule}"),
        );
        let findings = listed.as_array().unwrap().iter();
        let occurrences = findings.flat_map(|it| it["occurrences"].as_array().unwrap());
        let mut states: Vec<_> = occurrences
            .map(|on| {
                ["device_id", "state"]
                    .map(|name| on[name].as_str().unwrap())
                    .join(" ")
            })
            .collect();
        states.sort();
        (states == expected).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn imported_answers_and_old_passwords_are_findings_until_there_is_evidence() {
    let stack = Stack::up(&["--nodes", "1"]);
    stack.wait_for_collector();
    let list = stack.dir().join("mds2.csv");
    let password = stack.dir().join("password");
    let rows = "device,STCF-1,Multi-factor authentication,password_max_age\n\
                ct-1,No,See Notes,1s\nct-10,Yes,nein,\nct-2,N/A,FALSE,1s\n";
    std::fs::write(&list, rows).unwrap();
    std::fs::write(&password, "hunter2").unwrap();
    assert_prints(
        run(&stack, &format!("device import {} --yes", list.display())),
        &[],
    );
    for id in ["ct-1", "ct-10", "ct-2"] {
        let file = password.display();
        json_of(
            &stack,
            &format!("secret add device/{id}/biomed --file {file}"),
        );
    }
    wait_for_states(&stack, "old-password", &["ct-1 open", "ct-2 open"]);
    wait_for_states(&stack, "mds2", &["ct-1 open", "ct-10 open", "ct-2 open"]);
    let listed = json_of(&stack, "finding list --with-devices").to_string();
    assert!(
        !listed.contains("biomed") && !listed.contains("hunter2"),
        "{listed}"
    );

    let invalid = run(&stack, "device edit ct-1 --second-factor perhaps");
    assert_refused(&invalid, "INVALID_ARGUMENT", "write yes, no");
    let typo = run(&stack, "device edit ct-10 --data-sensitivity nnoe");
    let is_warned = String::from_utf8_lossy(&typo.stderr).contains("sensitivity as unknown");
    assert!(typo.status.success() && is_warned, "{typo:?}");
    // Removing the evidence comes first, so the collector has seen it when it resolves the others.
    json_of(&stack, "secret remove device/ct-2/biomed");
    json_of(&stack, "device edit ct-2 --second-factor=");
    json_of(&stack, "device edit ct-10 --second-factor N/A");
    json_of(
        &stack,
        "device edit ct-1 --encryption-at-rest Y --password-max-age 90d",
    );
    wait_for_states(&stack, "old-password", &["ct-1 resolved", "ct-2 open"]);
    wait_for_states(
        &stack,
        "mds2",
        &["ct-1 resolved", "ct-10 resolved", "ct-2 open"],
    );

    a_model_is_described_once_and_a_file_updates_its_dates(&stack);
}

fn a_model_is_described_once_and_a_file_updates_its_dates(stack: &Stack) {
    json_of(stack, "device edit ct-1 --vendor Acme --model Vela");
    json_of(stack, "device edit ct-2 --vendor Acme --model 866062");
    json_of(stack, "model edit Vela --operating-system WES7");
    wait_for_states(stack, "end-of-support", &["ct-1 open"]);

    let ambiguous = run(stack, "model edit Vela --end-of-support 4.3.2027");
    assert_refused(&ambiguous, "INVALID_ARGUMENT", "YYYY-MM-DD");

    let list = stack.dir().join("models.csv");
    std::fs::write(&list, "Model,Order No\nVela,866062\n").unwrap();
    json_of(stack, &format!("model import {}", list.display()));
    wait_for_states(stack, "end-of-support", &["ct-1 open", "ct-2 open"]);
    assert_prints(run(stack, "model export"), &["Acme,Vela,2,866062,WES7,,,"]);

    let dates = stack.dir().join("windows-embedded.json");
    std::fs::write(&dates, r#"[{"cycle":"standard-7-sp1","eol":"2999-01-01"}]"#).unwrap();
    json_of(stack, &format!("advisory add {}", dates.display()));
    wait_for_states(stack, "end-of-support", &["ct-1 resolved", "ct-2 resolved"]);

    json_of(stack, "model remove 866062");
    let removed = run(stack, "model show Vela");
    assert_refused(&removed, "INVALID_ARGUMENT", "nothing is declared");
}
