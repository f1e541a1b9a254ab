//! `ward identity`, and the roles of people.

use serde_json::json;

use crate::harness::{Stack, refused};
use crate::policies::{entered, entered_with};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
fn a_person_has_the_roles_of_the_invitation_until_they_are_changed_or_revoked() {
    let stack = Stack::up(&["--nodes", "1"]);
    let invite = "token create --role operator --id";
    let output = run(&stack, &format!("{invite} bob"));
    assert_prints(output, &["administrator, who may do everything"]);
    let output = run(&stack, "token create --role app --id portal --as viewer");
    assert_refused(&output, "INVALID_ARGUMENT", "--role operator");
    let alice = entered_with(&stack, &["--role", "operator", "--as", "viewer"], "alice");
    entered(&stack, "app", "portal");
    assert_eq!(
        json_of(&stack, &format!("{invite} alice"))["roles"],
        json!(["viewer"])
    );

    let as_alice = |line: &str| run(&stack, &format!("--data-dir {} {line}", alice.display()));
    let listed = as_alice("device list");
    assert_eq!(String::from_utf8_lossy(&listed.stderr), "");
    assert_prints(listed, &["0 devices"]);
    assert_eq!(refused(&as_alice("device enroll mon-1")), "DENIED");
    let set_roles = "identity set-roles operator:alice";
    assert_eq!(
        refused(&as_alice(&format!("{set_roles} administrator"))),
        "DENIED"
    );
    json_of(&stack, &format!("{set_roles} clinical-engineer auditor"));
    assert_prints(as_alice("device enroll mon-1"), &["mon-1"]);
    let output = run(&stack, "identity list --role auditor");
    assert_prints(output, &["clinical-engineer, auditor", "1 of 6 identities"]);
    let names = |options: &str| column(&stack, &format!("identity list {options}"), "identity");
    assert_eq!(
        names("--role app --ends-within 10y"),
        ["app:collector", "app:portal"]
    );
    assert_eq!(names("--ends-within 1m"), [""; 0]);

    let output = run(&stack, "identity revoke app:protal");
    assert_refused(&output, "INVALID_ARGUMENT", "did you mean app:portal?");
    let revoked = ["operator:alice", "app:portal", "gateway:edge"];
    for identity in revoked {
        json_of(&stack, &format!("identity revoke {identity}"));
    }
    assert_eq!(names("--state revoked"), revoked);
    refused(&as_alice("device list"));
    let output = run(&stack, "identity revoke operator:operator");
    assert_refused(&output, "INVALID_ARGUMENT", "administrator");
}
