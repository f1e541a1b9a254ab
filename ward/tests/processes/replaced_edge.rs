//! A lost edge is enrolled again with the settings that it had stored in the cluster.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Output};

use kms_client::Client;
use kms_client::model::DocumentKind;
use serde_json::Value;
use testkit::wait::until_async;

use crate::archive_queries::field;
use crate::harness::{Stack, WARD, free_address, refused, wait_for};

struct Gateway(Child);

impl Drop for Gateway {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

pub(crate) fn enroll(stack: &Stack, token: &Value, out: &Path, options: &[&str]) -> Output {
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

/// Starts the edge with bounds, and waits until it has stored its settings.
fn run_with_bounds(dir: &Path, listen: &str) -> Gateway {
    let config = dir.join("gateway.toml");
    let log = dir.join("log");
    let written = fs::read_to_string(&config).unwrap();
    let written = written.replace("127.0.0.1:7203", &free_address().to_string());
    let bounds = format!("[bounds]\nlisten = ['{listen}']\nports = ['2575'] # hunter2\n");
    fs::write(&config, written + &bounds).unwrap();
    let mut command = Command::new(WARD);
    command.args(["gateway", "--config"]).arg(&config);
    let gateway = Gateway(command.stderr(File::create(&log).unwrap()).spawn().unwrap());
    wait_for("the copy", || {
        let lines = fs::read_to_string(&log).unwrap();
        lines.contains("copy of the settings stored").then_some(())
    });
    gateway
}

/// Stores other settings and reports a run, as a clone does. The edge must restore its own.
async fn assert_settings_outlast_a_clone(dir: &Path) {
    let clone = Client::open(dir).unwrap();
    let kind = DocumentKind::Gateway;
    let own = clone.document(kind, "edge-9").await.unwrap().unwrap();
    let other = String::from_utf8_lossy(&own.body).replace("192.0.2.4", "192.0.2.6");
    let replaced = clone.put_document(kind, "edge-9", other.as_bytes(), own.revision);
    replaced.await.unwrap();

    let run = clone.begin_run();
    until_async("the clone's run is recorded", async || {
        clone.renew_lease().await.ok()?;
        run.report().await.ok()
    })
    .await;

    until_async("the edge stores its settings again", async || {
        let stored = clone.document(kind, "edge-9").await.ok()??;
        (stored.body == own.body).then_some(())
    })
    .await;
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

    let gateway = run_with_bounds(&former, "192.0.2.4");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(assert_settings_outlast_a_clone(&former));
    drop(gateway);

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
    drop(run_with_bounds(&new, "192.0.2.5"));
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
