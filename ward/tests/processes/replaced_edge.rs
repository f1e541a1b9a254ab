//! A lost edge is enrolled again with the settings that it had stored in the cluster.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Output};

use serde_json::Value;

use crate::archive_queries::field;
use crate::harness::{Stack, WARD, free_address, refused, wait_for};

struct Gateway(Child);

impl Drop for Gateway {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

fn enroll(stack: &Stack, token: &Value, out: &Path, options: &[&str]) -> Output {
    let mut command = stack.verb(&["enroll", "--role", "edge"]);
    for (option, name) in [
        ("--endpoint", "endpoint"),
        ("--ca-sha256", "ca_sha256"),
        ("--token", "token"),
    ] {
        command.args([option, field(token, name)]);
    }
    command
        .arg("--out")
        .arg(out)
        .args(options)
        .output()
        .unwrap()
}

/// Runs the edge with bounds until it has stored its settings.
fn run_with_bounds(dir: &Path, listen: &str) {
    let config = dir.join("gateway.toml");
    let log = dir.join("log");
    let written = fs::read_to_string(&config).unwrap();
    let written = written.replace("127.0.0.1:7203", &free_address().to_string());
    let bounds = format!("[bounds]\nlisten = ['{listen}']\nports = ['2575'] # hunter2\n");
    fs::write(&config, written + &bounds).unwrap();
    let mut command = Command::new(WARD);
    command.args(["gateway", "--config"]).arg(&config);
    let _gateway = Gateway(command.stderr(File::create(&log).unwrap()).spawn().unwrap());
    wait_for("the copy", || {
        let lines = fs::read_to_string(&log).unwrap();
        lines.contains("copy of the settings stored").then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn stored_settings_are_used_only_after_they_were_seen() {
    let stack = Stack::up(&["--nodes", "1"]);
    let new_token = || stack.json(&["token", "create", "--id", "edge-9", "--role", "edge"]);
    let former = stack.dir().join("former");
    let new = stack.dir().join("new");
    assert!(enroll(&stack, &new_token(), &former, &[]).status.success());
    assert!(!former.join("gateway.toml.stored").exists());
    run_with_bounds(&former, "192.0.2.4");
    let revoked = stack.ward(&["cluster", "revoke-gateway", "edge-9"]);
    assert!(revoked.status.success(), "{revoked:?}");

    let token = new_token();
    let offered = enroll(&stack, &token, &new, &[]);
    let shown = String::from_utf8(offered.stderr).unwrap();
    assert!(offered.status.success(), "{shown}");
    for part in ["edge-9 stored these settings", "192.0.2.4", "changed only"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(!shown.contains("hunter2"), "{shown}");
    let wrong = enroll(&stack, &token, &new, &["--accept-settings", "00"]);
    assert_eq!(refused(&wrong), "CHECK_FAILED");
    let settings = || fs::read_to_string(new.join("gateway.toml")).unwrap();
    assert!(!settings().contains("192.0.2.4"));
    let stored = new.join("gateway.toml.stored");
    assert!(fs::read_to_string(&stored).unwrap().contains("192.0.2.4"));
    fs::write(&stored, "id = 'earlier'").unwrap();
    let again = String::from_utf8(enroll(&stack, &token, &new, &[]).stderr).unwrap();
    assert!(again.contains("gateway.toml.stored-"), "{again}");

    let last = shown.lines().last().unwrap();
    assert!(last.contains("Do not start or reboot yet"), "{shown}");
    // Started too early, the host replaces the cluster's copy.
    run_with_bounds(&new, "192.0.2.5");
    let sha256 = shown.split_whitespace().last().unwrap();
    let accepted = enroll(&stack, &token, &new, &["--accept-settings", sha256]);
    assert!(accepted.status.success(), "{accepted:?}");
    let loaded = gateway_proxy::config::Config::load(&new.join("gateway.toml")).unwrap();
    assert!(loaded.cluster.bounds.is_some());
    assert!(settings().contains("192.0.2.4"));
    assert_eq!(loaded.identity_dir, new.canonicalize().unwrap());
    assert_eq!(
        refused(&enroll(&stack, &token, &new, &[])),
        "ALREADY_INITIALISED"
    );
}
