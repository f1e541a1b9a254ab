//! What the fourth release stored opens whole, and its verbs and its agent answer as they did.
//! `cluster-tests/released/README.md` lists what its data has.

use std::fs;

use cluster_harness::stack::Stack;

use super::agent::assert_answers;
use super::metrics::assert_series;
use super::output::{assert_stored, run};
use super::release::FOURTH;
use super::site::succeeded;

#[test]
fn a_directory_of_the_fourth_release_shows_all_that_it_stored_also_through_the_agent() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let stack = FOURTH.open_site(dir.path());

    // `ward up` moves a node whose port is taken, and updates only the identities that it made.
    let endpoints = stack.dir().join("operator/endpoints.toml");
    for identity in ["dave", "portal"] {
        let folder = stack.dir().join(identity);
        fs::copy(&endpoints, folder.join("endpoints.toml")).expect("a file");
    }

    // His invitation was bound to this key.
    let status = run(&stack.dir().join("dave"), dir.path(), "ca status", &[]);
    assert_eq!(status[0]["last_step"], "prepare");

    assert_series(&stack, &FOURTH.name("series.txt"));
    assert_answers(&stack, dir.path(), &FOURTH.name("agent.txt"));
    assert_removed_secret_returns(&stack);
    assert_shared_address_is_filtered(&stack);
    stack.stop();
}

fn assert_removed_secret_returns(stack: &Stack) {
    stack.json(&["secret", "undelete", "removed"]);

    let get = ["secret", "get", "removed", "--reason", "test"];
    assert_eq!(succeeded(stack, &get, b""), b"kept");
}

/// `vent-1` is life support, and has the address of the isolated `pump-2`. Only the order's
/// document says that firewalls may filter it.
fn assert_shared_address_is_filtered(stack: &Stack) {
    let rules = succeeded(stack, &["segment", "export", "--format", "csv"], b"");
    let rules = String::from_utf8_lossy(&rules);
    assert!(rules.contains(",deny,both,any,10.7.0.9,"), "{rules}");
}

#[test]
fn a_backup_of_the_fourth_release_is_verified_and_restored_with_its_increments() {
    FOURTH.verify_backup();

    let dir = tempfile::tempdir().expect("a temporary folder");
    let node = FOURTH.restore_backup(dir.path());

    let operator = dir.path().join("node/operator");
    assert_stored(&operator, dir.path(), &FOURTH.name("restored.txt"));
    node.stop();
}

#[test]
fn events_that_the_fourth_release_logged_are_delivered() {
    FOURTH.deliver_events();
}

#[test]
fn verbs_of_the_fourth_release_show_every_field_that_they_showed() {
    let parts = ["devices", "secrets", "cluster", "access"];
    FOURTH.check_output(&parts, |_work, _data| {});
}
