//! What the second release stored opens whole: a data directory with routes, roles, documents, a
//! secret, two seals, a destruction, the collector's store and the gateways' files; and a backup
//! with increments.

use std::fs;
use std::process::Command;

use cluster_tests::process::wait;
use cluster_tests::stack::Plan;

use super::output::{run, shapes};
use super::site::{copy, succeeded};
use super::{WARD, file, text};

#[test]
fn a_directory_of_the_second_release_shows_all_that_it_stored() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let data = dir.path().join("data");
    copy(&file("741cdddd/site"), &data);
    let stack = Plan::new(WARD, data).nodes(1).start();

    let stored = format!("\n{}", text("741cdddd/stored.txt"));
    for block in stored.split("\n> ").skip(1) {
        let (command, released) = block.split_once('\n').unwrap_or((block, ""));
        // The collector starts after the stack is ready, and the gateways report after that.
        let mut missing = Vec::new();
        wait::within(wait::DEADLINE, || {
            let shown = shapes(&run(&stack, dir.path(), command, &[]));
            missing = released
                .lines()
                .filter(|line| !shown.contains(*line))
                .collect();
            missing.is_empty().then_some(())
        });
        assert!(missing.is_empty(), "`{command}` lost {missing:#?}");
    }

    let blob = fs::read(file("741cdddd/notes.blob")).expect("a blob");
    let decrypt = ["decrypt", "--context", "purpose=test"];
    assert_eq!(succeeded(&stack, &decrypt, &blob), b"kept");
    let secret = ["secret", "get", "device/pump-1/admin", "--reason", "test"];
    assert_eq!(succeeded(&stack, &secret, b""), b"kept");
    assert_eq!(stack.json(&["archive", "verify"])["sound"], true);
    assert_eq!(stack.json(&["audit", "verify"])["sound"], true);
    stack.stop();
}

#[test]
fn a_backup_of_the_second_release_opens_with_its_shares_and_has_its_increments() {
    let shares = fs::File::open(file("741cdddd/shares.txt")).expect("the shares");
    let mut verify = Command::new(WARD);
    verify.args(["--output", "json", "backup", "verify", "--shares"]);
    let output = verify.arg(file("741cdddd/backups")).stdin(shares).output();
    let output = output.expect("the tool can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let verified: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(verified["increments"], 2, "{verified}");
}
