//! `ward agent`, with real clusters and the real clients of Vault.
//!
//! Each test has several checks, which share its cluster.

mod archive;
mod clients;
mod http;
mod mariadb;
mod outages;
mod rules;
mod secrets;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

use self::http::Answer;
use crate::harness::{WARD, succeeded, wait_for};
use crate::nodes::Nodes;

/// A program that runs until it is stopped or dropped, with its output in files.
struct Process {
    child: Child,
    dir: TempDir,
}

impl Process {
    fn spawn(command: &mut Command) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| File::create(dir.path().join(name)).unwrap();
        command.stdout(file("stdout")).stderr(file("stderr"));
        let child = command.stdin(Stdio::null()).spawn().unwrap();
        Self { child, dir }
    }

    /// Waits for a condition, and fails at once if the program ends.
    fn until<T>(&mut self, what: &str, mut condition: impl FnMut(&Self) -> Option<T>) -> T {
        wait_for(what, || {
            assert_eq!(self.child.try_wait().unwrap(), None, "waiting for {what}");
            condition(self)
        })
    }

    fn terminate(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
    }

    fn ended(&mut self) -> ExitStatus {
        wait_for("the program to end", || self.child.try_wait().unwrap())
    }

    /// Stops it as systemd does; it must exit successfully.
    fn stop(&mut self) {
        self.terminate();
        assert!(self.ended().success());
    }

    fn stdout(&self) -> String {
        fs::read_to_string(self.dir.path().join("stdout")).unwrap()
    }

    fn stderr(&self) -> String {
        let bytes = fs::read(self.dir.path().join("stderr")).unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
        if std::thread::panicking() {
            let log = self.stderr();
            let lines = Vec::from_iter(log.lines());
            let last = &lines[lines.len().saturating_sub(SHOWN_LINES_MAX)..];
            eprintln!("the end of a program's log:\n{}", last.join("\n"));
        }
    }
}

/// A `ward agent` that listens.
struct Agent {
    process: Process,
    /// As it has printed it.
    address: String,
    token_file: PathBuf,
    token: String,
}

impl Agent {
    /// The command for the identity in `home`, with the token file `home/token`.
    fn command(home: &Path, listen: &str) -> Command {
        let mut command = Command::new(WARD);
        command.arg("--data-dir").arg(home);
        command.args(["agent", "--listen", listen, "--token-file"]);
        command.arg(home.join("token"));
        command
    }

    fn start(home: &Path) -> Self {
        Self::run(home, &mut Self::command(home, ANY_PORT))
    }

    /// Runs a [command](Self::command), and waits until it listens.
    fn run(home: &Path, command: &mut Command) -> Self {
        let mut process = Process::spawn(command);
        let address = process.until("the agent's address", |process| {
            Some(process.stdout().strip_suffix('\n')?.to_owned())
        });
        let token_file = home.join("token");
        Self {
            process,
            address,
            token: fs::read_to_string(&token_file).unwrap(),
            token_file,
        }
    }

    fn create_key(&self) -> Answer {
        self.post("transit/keys/notes", &json!({}))
    }

    /// Encrypts [`NOTE`] with the key `notes`.
    fn encrypt(&self) -> Answer {
        let body = json!({"plaintext": STANDARD.encode(NOTE)});
        self.post("transit/encrypt/notes", &body)
    }

    /// `encrypted` is the data of an answer to [`Self::encrypt`].
    fn decrypt(&self, encrypted: &Value) -> Answer {
        let body = json!({"ciphertext": encrypted["ciphertext"]});
        self.post("transit/decrypt/notes", &body)
    }

    #[track_caller]
    fn assert_decrypts(&self, encrypted: &Value) {
        let decrypted = self.decrypt(encrypted).data();
        assert_eq!(decrypted["plaintext"], STANDARD.encode(NOTE));
    }
}

/// Enrols an application that may manage its keys and write its secrets; returns its folder.
fn granted_application(nodes: &Nodes, id: &str) -> PathBuf {
    let home = nodes.enroll_app(id, 1, Path::new(WARD));
    grant(nodes, id);
    home
}

fn grant(nodes: &Nodes, id: &str) {
    operate(nodes, &format!("key grant app:{id} --permanent"));
    let secrets = format!("secret grant app:{id} app/{id}/* --write --permanent");
    operate(nodes, &secrets);
}

/// Runs an operator's command that must succeed, and whose arguments have no blanks.
fn operate(nodes: &Nodes, line: &str) -> String {
    let arguments = Vec::from_iter(line.split(' '));
    String::from_utf8(succeeded(&arguments, nodes.ward(&arguments))).unwrap()
}

/// The audit records of all nodes in which an application was allowed this action.
fn allowed_calls(nodes: &Nodes, id: &str, action: &str) -> Vec<Value> {
    let lines = operate(nodes, "audit tail --lines 10000 --output json");
    let principal = format!("/app/{id}");
    let records = lines.lines().map(|it| serde_json::from_str(it).unwrap());
    let is_selected = |record: &Value| {
        let caller = record["principal"].as_str().unwrap_or_default();
        caller.ends_with(&principal) && record["action"] == action && record["outcome"] == "allowed"
    };
    records.filter(is_selected).collect()
}

const ANY_PORT: &str = "127.0.0.1:0";
const NOTE: &str = "note-canary-5d1e8b";
const SHOWN_LINES_MAX: usize = 40;
