//! The checks that the second and every later release share. Each has a folder of the same layout
//! in `cluster-tests/released`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use cluster_harness::peers::hl7::{AckServer, Hl7Client, message};
use cluster_harness::process::ports::{free_address, free_addresses};
use cluster_harness::process::service::{Running, Service};
use cluster_harness::process::tool::{Tool, path_text};
use cluster_harness::process::{files, wait};
use cluster_harness::stack::{Plan, Stack};
use serde_json::json;

use super::output::{assert_shown, assert_stored};
use super::site::{copy, succeeded};
use super::{WARD, file};

pub(super) struct Release {
    /// The name of its folder.
    commit: &'static str,
    /// The format of the segments that its new clusters write.
    archive_format: u32,
}

pub(super) const SECOND: Release = Release {
    commit: "741cdddd",
    archive_format: 1,
};
pub(super) const THIRD: Release = Release {
    commit: "a86ed214",
    archive_format: 1,
};
pub(super) const FOURTH: Release = Release {
    commit: "66aa8d31",
    archive_format: 2,
};

impl Release {
    /// The name of one of its files among those of all releases.
    pub(super) fn name(&self, name: &str) -> String {
        format!("{}/{name}", self.commit)
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        file(&self.name(name))
    }

    /// Starts this version on a copy of `site`, and checks that it shows and opens what is stored.
    /// The site has fixed ports, so only one test of a release calls this.
    pub(super) fn open_site(&self, dir: &Path) -> Stack {
        let data = dir.join("data");
        copy(&self.file("site"), &data);
        copy(&self.file("input"), &dir.join("input"));
        let stack = Plan::new(WARD, data).nodes(1).start();

        assert_stored(stack.dir(), dir, &self.name("stored.txt"));

        let blob = fs::read(self.file("notes.blob")).expect("a blob");
        let decrypt = ["decrypt", "--context", "purpose=test"];
        assert_eq!(succeeded(&stack, &decrypt, &blob), b"kept");

        let secret = ["secret", "get", "device/pump-1/admin", "--reason", "test"];
        assert_eq!(succeeded(&stack, &secret, b""), b"kept");

        assert_eq!(stack.json(&["archive", "verify"])["sound"], true);
        assert_eq!(stack.json(&["audit", "verify"])["sound"], true);
        stack
    }

    pub(super) fn verify_backup(&self) {
        let mut verify = Command::new(WARD);
        verify.args(["--output", "json", "backup", "verify", "--shares"]);
        verify.arg(self.file("backups"));

        let output = stdout_of(&mut verify, &self.file("shares.txt"));
        let verified: serde_json::Value = serde_json::from_slice(&output).expect("JSON");
        assert_eq!(verified["increments"], 2, "{verified}");
    }

    /// Restores its backup to `dir/node`, starts that node, and checks the keys of the backup and
    /// of both increments.
    pub(super) fn restore_backup(&self, dir: &Path) -> Running {
        // A restore leaves a file next to the backup.
        let backups = dir.join("backups");
        copy(&self.file("backups"), &backups);

        let home = dir.join("node");
        let config = write_node_settings(&home);
        let mut restore = Command::new(WARD);
        restore.args(["init", "--shares", "--restore"]).arg(backups);
        stdout_of(restore.arg("--out").arg(&home), &self.file("shares.txt"));

        let service = Service {
            name: "node".to_owned(),
            program: WARD.into(),
            arguments: vec!["node".to_owned(), "--config".to_owned(), path_text(&config)],
            environment: Vec::new(),
            folder: dir.to_owned(),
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
        let format = tool.json(&["cluster", "archive-format"]);
        assert_eq!(
            format["archive_format"], self.archive_format,
            "a restore does not switch"
        );

        let mut decrypt = tool.command();
        decrypt.args(["decrypt", "--context", "purpose=test"]);
        assert_eq!(stdout_of(&mut decrypt, &self.file("notes.blob")), b"kept");
        node
    }

    /// Gives its event log to a new edge, and checks what the collector then shows.
    pub(super) fn deliver_events(&self) {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let data = dir.path().join("data");
        files::create_private_folder(&data.join("edge"));
        copy(&self.file("undelivered"), &data.join("edge/events"));

        let mut plan = Plan::new(WARD, data).nodes(1);
        // The route enrols the device. Nothing connects to it, so all its events are from the log.
        plan.route("mon-1", "hl7", free_address());
        let stack = plan.start();

        let name = self.name("undelivered.txt");
        assert_shown(&stack, dir.path(), &name, &mut Vec::new());
        stack.stop();
    }

    /// Runs these files of its `output` in their order, on one new stack. `write_inputs` adds files
    /// that depend on the stack: it gets the commands' folder, and the data directory.
    pub(super) fn check_output(&self, parts: &[&str], write_inputs: impl FnOnce(&Path, &Path)) {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let server = AckServer::start();
        let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
        let monitor = plan.route("mon-1", "hl7", server.address);
        let stack = plan.start();

        // It stays connected, so that the gateway has a flow to show.
        let mut device = Hl7Client::open(monitor).expect("a connection");
        let answer = device.exchange(&message("1", "4711"), wait::DEADLINE);
        answer.expect("an acknowledgement");

        let work = dir.path().join("work");
        fs::create_dir(&work).expect("a folder");
        copy(&self.file("input"), &work.join("input"));
        write_inputs(&work, stack.dir());

        let mut shown = vec![json!({
            "server_address": server.address.to_string(),
            "free_address": free_address().to_string(),
            "core_address": format!("core={}", free_address()),
        })];
        for part in parts {
            let name = self.name(&format!("output/{part}.txt"));
            assert_shown(&stack, &work, &name, &mut shown);
        }

        drop(device);
        stack.stop();
    }
}

/// Creates the folder of a node that listens on free ports, and returns its `node.toml`.
fn write_node_settings(home: &Path) -> PathBuf {
    files::create_private_folder(home);
    let config = home.join("node.toml");
    let home = path_text(home);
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
fn stdout_of(command: &mut Command, input: &Path) -> Vec<u8> {
    let input = fs::File::open(input).expect("a released file");
    let output = command.stdin(input).output();
    let output = output.expect("the tool can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    output.stdout
}
