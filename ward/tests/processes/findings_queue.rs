//! Assignments, exports and standing answers through the tool, with a collector.

use crate::findings::{enroll, hospital, states, write_advisory};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn findings_are_assigned_filtered_and_exported() {
    let stack = hospital();
    let listed = |filter: &str| column(&stack, &format!("finding list {filter}"), "id");

    let assigned = run(
        &stack,
        "finding assign F-1,F-2 --assignee me --due 2001-02-03",
    );
    assert_prints(assigned, &["F-1", "F-2"]);
    assert_prints(
        run(&stack, "finding assign F-2 --assignee =imaging"),
        &["F-2"],
    );
    let refused = run(&stack, "finding assign F-1 --due soon");
    assert_refused(&refused, "INVALID_ARGUMENT", "soon");

    assert_eq!(listed("--mine"), ["F-1"]);
    assert_eq!(listed("--overdue"), ["F-1", "F-2"]);
    assert_eq!(listed("--assignee= --new-since friday"), ["F-3"]);
    assert_eq!(listed("--new-since 2999-01-01"), [""; 0]);

    let exported = run(&stack, "finding export --assignee =IMAGING");
    let csv = String::from_utf8(exported.stdout).unwrap();
    let [_, row] = Vec::from_iter(csv.lines())[..] else {
        panic!("{csv}");
    };
    for cell in ["F-2", "mon-1", "'=imaging", "2001-02-03"] {
        assert!(row.contains(cell), "{csv}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_standing_answer_covers_a_later_advisory_until_it_is_withdrawn() {
    let stack = hospital();
    let count = |end: &str| states(&stack).iter().filter(|it| it.ends_with(end)).count();
    let folder = stack.dir().join("csaf");
    let publish = |id: &str, cve: &str| {
        write_advisory(&folder, id, "Cardiosan Dock", cve, 5.0);
        json_of(&stack, &format!("advisory add {}", folder.display()));
    };

    let add_ecg = |id: &str, model: &str| {
        enroll(&stack, id, "Other", "autumn");
        stack.json(&["device", "edit", id, "--model", model]);
    };

    let own_model = run(&stack, "finding answer F-3 not-ours --reason sold");
    assert_refused(&own_model, "INVALID_ARGUMENT", "a model of yours");

    add_ecg("ecg-1", "Cardiosan 40");
    publish("NV-3", "CVE-2024-1003");
    json_of(
        &stack,
        "device enroll dock --vendor Norvane --model Cardiosan-Dock --software-version 2.1",
    );
    let owned = run(&stack, "finding answer F-4 not-ours --reason none");
    assert_refused(&owned, "INVALID_ARGUMENT", "is in your inventory");

    json_of(&stack, "device edit dock --model Other");
    let answered = run(&stack, "finding answer F-4 not-ours --reason none");
    assert_prints(answered, &["Cardiosan Dock of Norvane is not ours"]);

    publish("NV-4", "CVE-2024-1004");
    add_ecg("ecg-2", "Cardiosan 50");
    assert_eq!(["ecg-1 not_affected", "ecg-2 open"].map(count), [2, 2]);

    let ids = column(&stack, "finding standing list", "id");
    let line = format!("finding standing withdraw {} --reason bought", ids[0]);
    assert_prints(run(&stack, &line), &["is withdrawn"]);
    assert_eq!(count("ecg-1 open"), 2);
    assert_prints(run(&stack, "finding standing list"), &["No standing"]);

    let answer = ["finding", "answer", "F-4", "not-ours", "--reason", "none"];
    stack.json(&[&answer[..], &["--model", "Cardiosan 50"]].concat());
    assert_eq!(["ecg-1 open", "ecg-2 not_affected"].map(count), [2, 2]);
}
