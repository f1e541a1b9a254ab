//! What the third release stored opens whole, and its verbs and its agent answer as they did.
//! `cluster-tests/released/README.md` lists what its data has.

use std::fs;

use super::agent::assert_answers;
use super::output::{assert_stored, run};
use super::release::THIRD;

#[test]
fn a_directory_of_the_third_release_shows_all_that_it_stored_also_through_the_agent() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let stack = THIRD.open_site(dir.path());

    // `ward up` moves a node whose port is taken, and updates only the identities that it made.
    let endpoints = stack.dir().join("operator/endpoints.toml");
    for identity in ["auditor", "portal"] {
        let folder = stack.dir().join(identity);
        fs::copy(&endpoints, folder.join("endpoints.toml")).expect("a file");
    }

    // The auditor's key is under a passphrase.
    let verify = "--passphrase-file DIR/input/passphrase audit verify";
    let verified = run(&stack.dir().join("auditor"), dir.path(), verify, &[]);
    assert_eq!(verified[0]["sound"], true);

    assert_answers(&stack, dir.path(), &THIRD.name("agent.txt"));
    stack.stop();
}

#[test]
fn a_backup_of_the_third_release_is_verified_and_restored_with_its_increments() {
    THIRD.verify_backup();

    let dir = tempfile::tempdir().expect("a temporary folder");
    let node = THIRD.restore_backup(dir.path());

    let operator = dir.path().join("node/operator");
    assert_stored(&operator, dir.path(), &THIRD.name("restored.txt"));
    node.stop();
}

#[test]
fn events_that_the_third_release_logged_are_delivered() {
    THIRD.deliver_events();
}

#[test]
fn verbs_of_the_third_release_show_every_field_that_they_showed() {
    let parts = ["routes", "devices", "cases", "access"];
    THIRD.check_output(&parts, |_work, _data| {});
}
