//! The guard for the paths of life support as an operator meets it, with routes in settings files.

use std::process::Output;

use kms_client::Client;
use kms_client::model::GatewayRole;
use serde_json::json;

use crate::contain::Site;
use crate::harness::{Stack, free_address, wait_for};
use crate::inventory::at_terminal;
use crate::replaced_edge::enroll;
use crate::routes::{connect, with_lab};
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

#[test]
#[ignore = "ci: real processes"]
fn the_dry_run_of_an_import_shows_what_the_guard_would_refuse() {
    let (stack, _lab) = with_lab();
    let listen = connect(&stack, "vent-1");
    let declare = "device edit vent-1 --criticality life-support";
    assert_prints(run(&stack, declare), &[]);

    // The import moves it to an edge that a policy forbids, and enrols another device.
    add_spare_edge(&stack);
    let file = stack.dir().join("spare.cedar");
    let policy = r#"@id("spare") forbid (principal, action == Ward::Action::"Connect", resource)
        when { principal has gateway && principal.gateway == Ward::Gateway::"spare" };"#;
    std::fs::write(&file, policy).unwrap();
    assert_prints(run(&stack, &format!("policy add {}", file.display())), &[]);

    let table = format!(
        "device,protocol,edge,listen,from,service\n\
         vent-1,hl7,spare,{listen},127.0.0.1,lab\n\
         mon-1,hl7,edge,{},127.0.0.1,lab\n",
        free_address()
    );
    let import = |options: &str| {
        let line = format!("route import - {options}");
        stack.ward_with(&Vec::from_iter(line.split_whitespace()), table.as_bytes())
    };

    let refusal = "life support: vent-1 with lab (a policy forbids it)";
    for options in [
        "",
        "--dry-run",
        "--dry-run --include mon-1",
        "--dry-run --include-count 2",
    ] {
        assert_refused(&import(options), "INVALID_ARGUMENT", refusal);
    }
    for options in ["--dry-run --include vent-1", "--dry-run --include-count 1"] {
        assert_prints(import(options), &[]);
    }
}

/// Enrols an edge that the cluster knows, and that does not run.
fn add_spare_edge(stack: &Stack) {
    let dir = stack.dir().with_file_name("spare");
    let token = stack.json(&["token", "add", "spare", "--role", "edge"]);
    assert_prints(enroll(stack, &token, &dir, &[]), &[]);

    let announce = async {
        let spare = Client::open(&dir).unwrap();
        spare.announce_gateway(GatewayRole::Edge, None).await
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(announce).unwrap();
}
