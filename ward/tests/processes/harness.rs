//! Starts `ward up` in a directory of its own, runs verbs against it, and waits for conditions.

use std::fs::File;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::thread;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use sys::port::ReservedPort;
use tempfile::TempDir;
pub(crate) use testkit::skip;
pub(crate) use testkit::wait::{DEADLINE as WAIT_MAX, until as wait_for};

use crate::wall_clock::WallClock;

/// A data directory and, while it runs, its `ward up`.
pub(crate) struct Stack {
    temporary: TempDir,
    arguments: Vec<String>,
    program: PathBuf,
    tool: PathBuf,
    ready_file: PathBuf,
    clock: Option<WallClock>,
    up: Option<Child>,
}

impl Stack {
    /// Plans `ward up` with more arguments than `--data-dir` and `--ready-file`.
    pub(crate) fn new(arguments: &[&str]) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        Self {
            program: WARD.into(),
            tool: WARD.into(),
            ready_file: temporary.path().join("ready"),
            temporary,
            arguments: arguments.iter().map(ToString::to_string).collect(),
            clock: None,
            up: None,
        }
    }

    /// Plans it and waits until it is up.
    pub(crate) fn up(arguments: &[&str]) -> Self {
        let mut stack = Self::new(arguments);
        stack.start();
        stack
    }

    /// Adds arguments for the next starts.
    pub(crate) fn add_arguments(&mut self, arguments: &[&str]) {
        self.arguments
            .extend(arguments.iter().map(ToString::to_string));
    }

    /// Starts `ward up` and waits for this message, instead of the ready file.
    pub(crate) fn start_until(&mut self, message: &str) {
        self.up = Some(self.spawn_quietly());
        wait_for(message, || self.messages().contains(message).then_some(()));
    }

    /// Runs another file than the one that cargo built.
    pub(crate) fn run_by(&mut self, program: &Path) {
        program.clone_into(&mut self.program);
    }

    /// Runs the verbs with a different executable.
    pub(crate) fn operate_by(&mut self, program: &Path) {
        program.clone_into(&mut self.tool);
    }

    /// Uses another wall clock, as do the verbs.
    pub(crate) fn set_clock(&mut self, clock: WallClock) {
        self.clock = Some(clock);
    }

    pub(crate) fn clock(&self) -> &WallClock {
        self.clock.as_ref().unwrap()
    }

    /// Sets the path of the ready file.
    pub(crate) fn ready_at(&mut self, path: &Path) {
        path.clone_into(&mut self.ready_file);
    }

    pub(crate) fn dir(&self) -> PathBuf {
        self.temporary.path().join("data")
    }

    /// Starts `ward up` and waits for its ready file.
    pub(crate) fn start(&mut self) {
        self.start_saying_to(self.talk().into());
    }

    /// Starts it with a standard error of its own.
    pub(crate) fn start_saying_to(&mut self, stderr: Stdio) {
        let mut up = self.spawn(stderr);
        let ready = testkit::wait::within(WAIT_MAX, || {
            if let Some(status) = up.try_wait().unwrap() {
                panic!("`ward up` ended ({status}):\n{}", self.messages());
            }
            self.is_ready().then_some(())
        });
        self.up = Some(up);
        assert!(ready.is_some(), "`ward up` is not ready");
    }

    /// `ward up` is ready also without a collector that is slow to start.
    pub(crate) fn wait_for_collector(&self) {
        wait_for("the collector", || {
            let feeds = self.ward(&["advisory", "feeds"]);
            feeds.status.success().then_some(())
        });
    }

    /// Runs `ward up` to its end, which must come by itself.
    pub(crate) fn refused(&self) -> (ExitStatus, String) {
        let up = self.spawn_quietly();
        (self.wait_quietly(up), self.messages())
    }

    /// Starts `ward up` without waiting for anything.
    pub(crate) fn spawn_quietly(&self) -> Child {
        self.spawn(self.talk().into())
    }

    /// Waits for such a `ward up` to end by itself.
    pub(crate) fn wait_quietly(&self, mut up: Child) -> ExitStatus {
        wait_for("`ward up` to end", || up.try_wait().unwrap())
    }

    fn talk(&self) -> File {
        File::create(self.temporary.path().join("talk")).unwrap()
    }

    fn spawn(&self, stderr: Stdio) -> Child {
        self.command(&self.program)
            .arg("up")
            .arg("--data-dir")
            .arg(self.dir())
            .arg("--ready-file")
            .arg(self.ready_file())
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stderr(stderr)
            .spawn()
            .unwrap()
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        if let Some(clock) = &self.clock {
            clock.apply(&mut command);
        }
        command
    }

    /// What `ward up` has written to standard error so far.
    pub(crate) fn messages(&self) -> String {
        std::fs::read_to_string(self.temporary.path().join("talk")).unwrap_or_default()
    }

    pub(crate) fn ready_file(&self) -> &Path {
        &self.ready_file
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ready_file().exists()
    }

    /// Sends a signal to `ward up` itself.
    pub(crate) fn signal(&self, signal: Signal) {
        let up = self.up.as_ref().unwrap();
        kill_process(Pid::from_child(up), signal).unwrap();
    }

    /// Waits for `ward up` to end.
    pub(crate) fn ended(&mut self) -> ExitStatus {
        // After a timeout it is still there, so that the drop prints its messages.
        let up = self.up.as_mut().unwrap();
        let status = wait_for("`ward up` to end", || up.try_wait().unwrap());
        self.up = None;
        status
    }

    /// Stops `ward up` as Ctrl-C does; it must exit successfully.
    pub(crate) fn stop(&mut self) {
        self.signal(Signal::TERM);
        let status = self.ended();
        assert!(status.success(), "{status}:\n{}", self.messages());
    }

    /// The process id in `DIR/run`.
    pub(crate) fn pid(&self, name: &str) -> Option<Pid> {
        let path = self.dir().join("run").join(format!("{name}.pid"));
        Pid::from_raw(std::fs::read_to_string(path).ok()?.trim().parse().ok()?)
    }

    /// The command of a verb.
    pub(crate) fn verb(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(&self.tool);
        command.args(arguments).env("WARD_HOME", self.dir());
        command
    }

    /// Runs a verb, `input` on its standard input.
    pub(crate) fn ward_with(&self, arguments: &[&str], input: &[u8]) -> Output {
        let mut child = self
            .verb(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stdin = child.stdin.take().unwrap();
        let input = input.to_vec();
        // A verb that refuses early closes its input; only its output is checked.
        let feed = thread::spawn(move || drop(stdin.write_all(&input)));
        let output = child.wait_with_output().unwrap();
        feed.join().unwrap();
        output
    }

    pub(crate) fn ward(&self, arguments: &[&str]) -> Output {
        self.ward_with(arguments, b"")
    }

    /// Runs a verb that must succeed, and returns its JSON.
    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        let output = self.ward(&[&["--output", "json"], arguments].concat());
        let stdout = succeeded(arguments, output);
        serde_json::from_slice(&stdout).unwrap()
    }

    /// Runs a verb that must be refused, and returns its reason.
    pub(crate) fn reason(&self, arguments: &[&str]) -> String {
        refused(&self.ward(arguments))
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        let Some(mut up) = self.up.take() else {
            return;
        };
        if thread::panicking() {
            eprintln!("`ward up` said:\n{}", self.messages());
        }
        kill_process(Pid::from_child(&up), Signal::TERM).unwrap();

        let ended = testkit::wait::within(WAIT_MAX, || up.try_wait().unwrap());
        assert!(
            ended.is_some(),
            "`ward up` does not end:\n{}",
            self.messages()
        );
    }
}

/// The standard output of a verb that must have worked.
pub(crate) fn succeeded(arguments: &[&str], output: Output) -> Vec<u8> {
    let talk = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{arguments:?}: {talk}{}",
        String::from_utf8_lossy(&output.stdout)
    );
    output.stdout
}

/// The reason of a verb that must have failed as the contract says: exit 1, one line.
pub(crate) fn refused(output: &Output) -> String {
    let talk = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{talk}");
    reason_of(&talk)
}

/// The reason in the last line of the output.
pub(crate) fn reason_of(talk: &str) -> String {
    let line = talk.lines().last().unwrap_or_default();
    let messages = line
        .strip_prefix("error[")
        .and_then(|rest| rest.split_once("]: "));
    let Some((reason, _)) = messages else {
        panic!("no reason in {talk:?}");
    };
    reason.to_owned()
}

/// Whether a process exists and is not a zombie.
pub(crate) fn is_alive(pid: Pid) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()));
    stat.is_ok_and(|stat| !stat.contains(") Z "))
}

/// A Python with the package cryptography, for the second implementations of formats. None where
/// that is skipped.
pub(crate) fn python() -> Option<Command> {
    let probe = "import cryptography.x509, cryptography.hazmat.primitives.ciphers.aead";
    let found = Command::new("python3").args(["-c", probe]).output();
    if found.is_ok_and(|output| output.status.success()) {
        return Some(Command::new("python3"));
    }
    skip("the formats in Python (install python3 and its package cryptography)");
    None
}

/// A loopback address that is reserved while this process runs.
pub(crate) fn free_address() -> SocketAddr {
    ReservedPort::take_for_good().unwrap()
}

pub(crate) fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else if path.is_file() {
            // A gateway's admin socket cannot be read.
            files.push(path);
        }
    }
    files
}

pub(crate) const WARD: &str = env!("CARGO_BIN_EXE_ward");
