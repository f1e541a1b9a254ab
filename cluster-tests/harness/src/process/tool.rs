//! The tool, run as a cluster's operator.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use common::reason::Reason;

use crate::process::wait;

/// The tool under test, with the operator's identity.
pub struct Tool {
    pub program: PathBuf,
    /// The folder of the operator's identity.
    pub operator: PathBuf,
}

impl Tool {
    /// Runs it as the operator and parses its output.
    ///
    /// # Panics
    /// When it fails or prints something else.
    pub fn json(&self, arguments: &[&str]) -> serde_json::Value {
        let output = self.run_as_operator(arguments, None);
        serde_json::from_slice(&output).expect("JSON on standard output")
    }

    /// Runs it as the operator. `done` is the reason of its refusal when an earlier call, whose
    /// answer was lost, has succeeded.
    ///
    /// # Panics
    /// When it fails otherwise.
    pub fn run_as_operator(&self, arguments: &[&str], done: Option<Reason>) -> Vec<u8> {
        let operator = path_text(&self.operator);
        let first = ["--data-dir", &operator, "--output", "json"];
        self.run_once(&[&first, arguments].concat(), done)
    }

    /// The tool, to be run once as the operator.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("--data-dir").arg(&self.operator);
        command.stdin(Stdio::null());
        command
    }

    /// Runs it, and repeats it where the reason is temporary, as during an election.
    ///
    /// # Panics
    /// When it fails otherwise.
    pub fn run(&self, arguments: &[&str]) -> Vec<u8> {
        self.run_once(arguments, None)
    }

    /// Enrols a process or person: `invited` are the options of the token, `more` those of the
    /// enrolment.
    ///
    /// # Panics
    /// When either half fails.
    pub fn enroll(&self, invited: &[&str], more: &[&str]) {
        let enroll = self.invite(invited);
        let enroll: Vec<_> = enroll.iter().map(String::as_str).collect();

        self.run(&[&enroll, more].concat());
    }

    /// Creates a token with these options, and returns the arguments of the command that uses it.
    ///
    /// # Panics
    /// When it is refused.
    pub fn invite(&self, invited: &[&str]) -> [String; 7] {
        let token = self.json(&[&["token", "create"], invited].concat());
        let field = |name: &str| token[name].as_str().expect("a word").to_owned();
        let endpoint = field("endpoint");
        let hash = field("ca_sha256");
        let secret = field("token");
        let enroll = [
            "enroll",
            "--endpoint",
            &endpoint,
            "--ca-sha256",
            &hash,
            "--token",
            &secret,
        ];
        enroll.map(str::to_owned)
    }

    fn run_once(&self, arguments: &[&str], done: Option<Reason>) -> Vec<u8> {
        let mut is_repeated = false;
        wait::until("the tool finds a leader", || {
            let mut command = Command::new(&self.program);
            let output = command.args(arguments).stdin(Stdio::null()).output();
            let output = output.expect("the tool can be started");
            let reason = reason(&output);
            if output.status.success() || is_repeated && done.is_some() && reason == done {
                return Some(output.stdout);
            }
            assert!(
                reason.is_some_and(Reason::may_pass),
                "ward {arguments:?} ended with {}: {}",
                output.status,
                String::from_utf8_lossy(&output.stderr)
            );
            is_repeated = true;
            None
        })
    }
}

/// A path as an argument.
///
/// # Panics
/// When it is not UTF-8, which no temporary folder of these tests is.
pub fn path_text(path: &Path) -> String {
    let text = path.to_str();
    text.expect("a temporary folder has a plain name")
        .to_owned()
}

/// The elements of a JSON array; none of anything else.
pub(crate) fn elements(list: &serde_json::Value) -> &[serde_json::Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A JSON string; empty for anything else.
pub(crate) fn text_of(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Why the tool refused, when the client library knows that reason.
pub fn reason(output: &Output) -> Option<Reason> {
    refusal(output)?.parse().ok()
}

/// The REASON in the `error[REASON]` that the tool ended with.
pub fn refusal(output: &Output) -> Option<String> {
    let log_text = String::from_utf8_lossy(&output.stderr);
    let (_, rest) = log_text.rsplit_once("error[")?;
    let (reason, _) = rest.split_once(']')?;
    Some(reason.to_owned())
}
