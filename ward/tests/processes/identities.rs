//! `ward identity`, and the roles of people.

use serde_json::json;

use crate::harness::{Stack, refused, wait_for};
use crate::policies::{entered, entered_with};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
fn a_person_has_the_roles_of_the_invitation_until_they_are_changed_or_revoked() {
    let stack = Stack::up(&["--nodes", "1"]);
    stack.wait_for_collector();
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
    for (identity, id) in [("operator:alice", "hers"), ("app:portal", "its")] {
        json_of(
            &stack,
            &format!("policy grant {identity} --action ListKeys --for 1d --id {id}"),
        );
    }
    let [person, app, _] = revoked.map(|it| json_of(&stack, &format!("identity revoke {it}")));
    assert_eq!(person["deleted_grants"], json!(["hers"]));
    assert_eq!(app["policies"], json!(["its"]));
    let output = run(&stack, "token create --role app --id portal");
    assert_prints(output, &["policies   its"]);
    assert_eq!(names("--state revoked"), revoked);
    refused(&as_alice("device list"));
    wait_for("the finding", || {
        let listed = json_of(&stack, "finding list").to_string();
        listed
            .contains("operator:alice: a revoked or replaced key is in use")
            .then_some(())
    });
    let output = run(&stack, "identity revoke operator:operator");
    assert_refused(&output, "INVALID_ARGUMENT", "administrator");
}
