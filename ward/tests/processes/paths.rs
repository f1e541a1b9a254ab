//! The guard for the paths of life support as an operator meets it, with routes in settings files.

use std::process::Output;

use serde_json::json;

use crate::contain::Site;
use crate::harness::{Stack, wait_for};
use crate::inventory::at_terminal;
use crate::typing::{assert_prints, assert_refused};

fn run(stack: &Stack, line: &str) -> Output {
    stack.ward(&line.split(' ').collect::<Vec<_>>())
}

#[test]
#[ignore = "ci: real processes"]
fn no_command_cuts_off_life_support_without_naming_it() {
    let site = Site::up();
    let stack = &site.stack;
    let declare = "device edit pump-1 --criticality life-support --offline-allowance 600";
    assert_prints(run(stack, declare), &[]);
    let is_path_missing = || {
        let check = run(stack, "cluster status --check --only routes");
        !check.status.success() && String::from_utf8_lossy(&check.stdout).contains("pump-1 with")
    };

    let file = stack.dir().join("only.cedar");
    let policy = r#"@id("only") forbid (principal, action == Ward::Action::"Connect", resource)
        unless { resource == Ward::Service::"pacs" };"#;
    std::fs::write(&file, policy).unwrap();
    let add = format!("policy add {}", file.display());

    // The status knows the route once the edge has reported its file.
    assert_prints(run(stack, &format!("{add} --include pump-1")), &[]);
    wait_for("the missing path", || is_path_missing().then_some(()));
    assert_prints(run(stack, "policy remove only"), &[]);
    assert!(!is_path_missing());
    assert_refused(&run(stack, &add), "INVALID_ARGUMENT", "--include pump-1");

    for line in ["seal", "cluster revoke-gateway core"] {
        if let Some(shown) = at_terminal(stack, line, "no\n") {
            assert!(shown.contains("life support: pump-1"), "{line}: {shown}");
        }
    }
    assert_prints(run(stack, "seal"), &["pump-1 (its offline allowance ends"]);
    assert_eq!(stack.json(&["seal"])["cut_off"][0]["device_id"], "pump-1");
    assert_prints(run(stack, "unseal"), &[]);

    let revoked = stack.json(&["identity", "revoke", "gateway:core"]);
    assert_eq!(revoked["cut_off"].as_array().unwrap().len(), 1, "{revoked}");
    assert_eq!(revoked["cut_off"][0]["cause"], json!("no_core"));
    assert!(is_path_missing());
    assert_prints(run(stack, "cluster status"), &["life support has no path"]);
    assert_prints(run(stack, "cluster revoke-gateway edge"), &["pump-1 with"]);
}
