//! The commands of an operator that read standard input, or that are expected to fail.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread::JoinHandle;

use serde_json::Value;

use crate::cluster::clock::{CLOCKS_FOLLOW, Clock};
use crate::process::tool::{Tool, path_text, reason, refusal};
use crate::process::wait;

/// A ciphertext of a key's own name.
pub(super) use crate::cluster::Sample;

impl Tool {
    /// Starts a command with JSON output and pipes.
    pub(super) fn spawn(&self, arguments: &[&str]) -> Child {
        let mut command = self.command();
        command.args(["--output", "json"]).args(arguments);
        spawn(&mut command)
    }

    /// Runs a command once, with these lines on standard input.
    pub(super) fn attempt(&self, arguments: &[&str], lines: &[&str]) -> Output {
        let input: String = lines.iter().map(|line| format!("{line}\n")).collect();
        finish(self.spawn(arguments), input.as_bytes())
    }

    /// Waits after the site's clock was set beyond the end of all certificates. The tool tries to
    /// renew its own once before each command, which fails while the nodes' clocks differ.
    pub(super) fn wait_until_renewed(&self) {
        std::thread::sleep(CLOCKS_FOLLOW);
        wait::until("the operator's certificate is renewed", || {
            let listed = self.attempt(&["key", "list"], &[]);
            listed.status.success().then_some(())
        });
    }

    /// The reason of a refusal that is not temporary.
    pub(super) fn refusal(&self, arguments: &[&str]) -> String {
        wait::until("a refusal that stays", || {
            let output = self.attempt(arguments, &[]);
            assert!(!output.status.success(), "ward {arguments:?} succeeded");
            let is_temporary = reason(&output).is_some_and(|reason| reason.may_pass());
            (!is_temporary).then(|| refusal(&output).unwrap_or_else(|| errors(&output)))
        })
    }

    /// Creates a key and encrypts its name with it.
    pub(super) fn create_sample(&self, name: &str) -> Sample {
        let done = Some(common::reason::Reason::NameTaken);
        self.run_as_operator(&["key", "create", name], done);
        let blob = wait::until("a new key encrypts", || {
            let encrypt = spawn(self.command().args(["encrypt", "--key", name]));
            let output = finish(encrypt, name.as_bytes());
            output.status.success().then_some(output.stdout)
        });
        let name = name.to_owned();
        Sample { name, blob }
    }

    /// Decrypts once, at one node where that is named; the error is the reason.
    pub(super) fn decrypt(&self, sample: &Sample, node: Option<u64>) -> Result<(), String> {
        let mut command = self.command();
        if let Some(node) = node {
            command.args(["--node", &node.to_string()]);
        }
        let output = finish(spawn(command.arg("decrypt")), &sample.blob);
        if !output.status.success() {
            return Err(refusal(&output).unwrap_or_else(|| errors(&output)));
        }
        assert_eq!(output.stdout, sample.name.as_bytes());
        Ok(())
    }

    /// The names of the proved seals of one kind.
    pub(super) fn seals(&self, kind: &str) -> Vec<String> {
        let status = self.json(&["seal", "status"]);
        let seals = list(&status["seals"]).iter();
        let seals = seals.filter(|seal| seal["kind"] == kind && seal["pending"] == false);
        seals.map(|seal| text(&seal["name"])).collect()
    }

    /// Waits until no rotation is running; returns the term.
    pub(super) fn wait_rotated(&self) -> u64 {
        wait::until("the rotation ends", || {
            let ring = &self.json(&["seal", "status"])["key_ring"];
            ring["term"].as_u64().filter(|_| ring["stage"].is_null())
        })
    }

    /// The destruction of a whole key.
    pub(super) fn destruction(&self, key: &str) -> Value {
        self.json(&["key", "destruction", key])[0].take()
    }

    /// Confirms a jump of the clocks until a key's material is deleted: a node ignores a
    /// confirmation that arrives before its own clock has jumped.
    pub(super) fn confirm_time_until_deleted(&self, key: &str) {
        wait::until("the destruction is due", || {
            drop(self.attempt(&["cluster", "confirm-time"], &[]));
            (self.destruction(key)["stage"] != "scheduled").then_some(())
        });
    }

    /// Waits until the log of every node is purged of a key.
    pub(super) fn wait_erased(&self, key: &str) -> Value {
        wait::until("the key is erased on all nodes", || {
            let destruction = self.destruction(key);
            let stage = &destruction["stage"];
            (stage == "log_purged" || stage == "backups_expired").then_some(destruction)
        })
    }

    /// Runs `ward seal add shares` or `rotate shares` to its end.
    pub(super) fn new_shares(&self, verb: &str, size: ShareCount) -> Vec<String> {
        let (command, holders) = self.begin_shares(verb, size);
        succeeded(
            "the shares are made",
            command.wait_with_output().expect("a child"),
        );
        holders.join().expect("the holders do not fail")
    }

    /// Starts that command, and the holders who type each share back.
    pub(super) fn begin_shares(
        &self,
        verb: &str,
        size: ShareCount,
    ) -> (Child, JoinHandle<Vec<String>>) {
        let count = size.count.to_string();
        let threshold = size.threshold.to_string();
        let size_arguments = ["--count", &count, "--threshold", &threshold];
        let mut command = self.spawn(&[&["seal", verb, "shares"], &size_arguments[..]].concat());
        let mut input = command.stdin.take().expect("a pipe");
        let mut lines = BufReader::new(command.stdout.take().expect("a pipe")).lines();
        let holders = std::thread::spawn(move || {
            let mut shares = Vec::new();
            for share in lines.by_ref().map_while(Result::ok).take(size.count) {
                // The command may have been killed.
                drop(writeln!(input, "{share}"));
                shares.push(share);
            }
            lines.map_while(Result::ok).for_each(drop);
            shares
        });
        (command, holders)
    }
}

/// How many shares there are, and how many of them are needed.
#[derive(Clone, Copy, Debug)]
pub struct ShareCount {
    /// Needed.
    pub threshold: usize,
    pub count: usize,
}

/// Writes a script that becomes `command`, with its own arguments appended.
pub(super) fn launcher(path: PathBuf, command: &Command) -> PathBuf {
    let mut script = "#!/bin/sh\nexec env".to_owned();
    for (name, value) in command.get_envs() {
        script += &format!(
            " {}='{}'",
            name.display(),
            value.unwrap_or_default().display()
        );
    }
    for part in std::iter::once(command.get_program()).chain(command.get_args()) {
        script += &format!(" '{}'", part.display());
    }
    fs::write(&path, script + " \"$@\"\n").expect("a file");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("its mode");
    path
}

/// A clock, and a program that is `ward` with that clock. `None`, reported, without libfaketime.
pub(super) fn with_clock(ward: &Path, root: &Path) -> Option<(Clock, PathBuf)> {
    let Some(clock) = Clock::new(root, "site") else {
        testkit::skip("another wall clock (install faketime)");
        return None;
    };
    let mut command = Command::new(ward);
    command.envs(clock.environment());
    Some((clock, launcher(root.join("ward-with-clock"), &command)))
}

/// Writes the input, and waits for the end.
pub(super) fn finish(mut child: Child, input: &[u8]) -> Output {
    // A command that refuses at once reads nothing.
    drop(child.stdin.take().expect("a pipe").write_all(input));
    child.wait_with_output().expect("our own child")
}

/// The JSON that a command printed.
pub(super) fn succeeded(what: &str, output: Output) -> Value {
    assert!(output.status.success(), "{what}: {}", errors(&output));
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

pub(super) fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).trim().to_owned()
}

pub(super) fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

pub(super) fn strs(texts: &[String]) -> Vec<&str> {
    texts.iter().map(String::as_str).collect()
}

/// Saves a backup by hand.
pub(super) fn save(tool: &Tool, file: &Path) -> Value {
    tool.json(&["backup", "save", &path_text(file)])
}

fn spawn(command: &mut Command) -> Child {
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let child = command.stderr(Stdio::piped()).spawn();
    child.expect("the tool can be started")
}
