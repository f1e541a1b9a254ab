//! What the second release stored opens whole: a data directory with routes, roles, documents, a
//! secret, two seals, a destruction, the collector's store and the gateways' files; a backup with
//! increments; and an event log that no collector has received.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use cluster_tests::peers::hl7::{AckServer, exchange, message};
use cluster_tests::process::ports::{free_address, free_addresses};
use cluster_tests::process::service::Service;
use cluster_tests::process::tool::{Tool, path_text};
use cluster_tests::process::{files, wait};
use cluster_tests::stack::Plan;

use super::output::{assert_shown, run, shapes};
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
    let mut verify = Command::new(WARD);
    verify.args(["--output", "json", "backup", "verify", "--shares"]);
    let output = stdout_of(verify.arg(file("741cdddd/backups")), "741cdddd/shares.txt");
    let verified: serde_json::Value = serde_json::from_slice(&output).expect("JSON");
    assert_eq!(verified["increments"], 2, "{verified}");
}

#[test]
fn a_backup_of_the_second_release_is_restored_with_its_increments() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    // A restore leaves a file next to the backup.
    let backups = dir.path().join("backups");
    copy(&file("741cdddd/backups"), &backups);
    let home = dir.path().join("node");
    let config = write_node_settings(&home);
    let mut restore = Command::new(WARD);
    restore.args(["init", "--shares", "--restore"]).arg(backups);
    stdout_of(restore.arg("--out").arg(&home), "741cdddd/shares.txt");

    let service = Service {
        name: "node".to_owned(),
        program: WARD.into(),
        arguments: vec!["node".to_owned(), "--config".to_owned(), path_text(&config)],
        environment: Vec::new(),
        folder: dir.path().to_owned(),
    };
    let mut node = service.start();
    node.wait_ready();
    let tool = Tool {
        program: WARD.into(),
        operator: home.join("operator"),
    };
    for key in ["later-a", "later-b"] {
        assert_eq!(tool.json(&["key", "describe", key])["state"], "enabled");
    }
    let mut decrypt = tool.command();
    decrypt.args(["decrypt", "--context", "purpose=test"]);
    assert_eq!(stdout_of(&mut decrypt, "741cdddd/notes.blob"), b"kept");
    node.stop();
}

#[test]
fn events_that_the_second_release_logged_are_delivered() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let data = dir.path().join("data");
    files::create_private_folder(&data.join("edge"));
    copy(&file("741cdddd/undelivered"), &data.join("edge/events"));
    let mut plan = Plan::new(WARD, data).nodes(1);
    // The route enrols the device. Nothing connects to it, so all its events are from the log.
    plan.route("mon-1", "hl7", free_address());
    let stack = plan.start();
    assert_shown(
        &stack,
        dir.path(),
        "741cdddd/undelivered.txt",
        &mut Vec::new(),
    );
    stack.stop();
}

#[test]
fn routes_that_the_second_release_saved_are_served() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    plan.collector = false;
    // Only routes of the command line enrol their devices.
    let mut first = plan.clone();
    first.route("mon-1", "hl7", free_address());
    first.reverse_route("ct-1", "dicom", free_address());
    first.start().stop();

    let server = AckServer::start();
    let [monitor, reverse, scanner] = free_addresses();
    let routes = text("741cdddd/settings/routes.toml")
        .replace("127.0.0.77:2575", &monitor.to_string())
        .replace("127.0.0.77:6661", &server.address.to_string())
        .replace("127.0.0.77:11113", &reverse.to_string())
        .replace("127.0.0.77:11112", &scanner.to_string());
    fs::write(plan.dir.join("routes.toml"), routes).expect("a file");
    let stack = plan.start();
    exchange(monitor, &message("1", "4711")).expect("an acknowledgement");
    wait::until("the reverse route's listener", || {
        TcpStream::connect(reverse).ok()
    });
    stack.stop();
}

/// Creates the folder of a node that listens on free ports, and returns its `node.toml`.
fn write_node_settings(home: &Path) -> PathBuf {
    files::create_private_folder(home);
    let (config, home) = (home.join("node.toml"), path_text(home));
    let [api, peer, join, ops] = free_addresses();
    let settings = format!(
        "data_dir = \"{home}/data\"\n\
         [listen]\napi = \"{api}\"\npeer = \"{peer}\"\njoin = \"{join}\"\nops = \"{ops}\"\n\
         [seal.file]\npath = \"{home}/seal\"\n"
    );
    fs::write(&config, settings).expect("a file");
    config
}

/// What a command prints that reads a released file on its standard input. It must succeed.
fn stdout_of(command: &mut Command, input: &str) -> Vec<u8> {
    let input = fs::File::open(file(input)).expect("a released file");
    let output = command.stdin(input).output();
    let output = output.expect("the tool can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    output.stdout
}
