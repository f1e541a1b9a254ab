//! Clients of KMIP that nobody here wrote, run by the scripts in `cluster-tests/kmip`.

use std::io::{BufRead, BufReader, Lines, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;

use crate::process::programs::python_with;

pub const NEEDS: &str = "PyKMIP (pip install PyKMIP)";

/// Each of its calls is a new process, which knows only the address and its files.
pub struct KmipClient {
    python: PathBuf,
    pub address: SocketAddr,
    /// With the files of `ward kmip client add --out`.
    pub folder: PathBuf,
    /// What its processes have in their environment beside the usual.
    pub environment: Vec<(String, String)>,
}

/// A script that prints a line of JSON for each result. Dropping it kills it.
pub struct Results {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl KmipClient {
    /// `None` without PyKMIP.
    pub fn new(address: SocketAddr, folder: PathBuf) -> Option<Self> {
        Some(Self {
            python: python()?,
            address,
            folder,
            environment: Vec::new(),
        })
    }

    /// Runs `storage_array.py` to its end.
    pub fn request(&self, line: &str) -> Vec<Value> {
        self.start("storage_array.py", line).finish()
    }

    /// # Panics
    /// When Python cannot be started.
    pub fn start(&self, script: &str, line: &str) -> Results {
        let mut command = Command::new(&self.python);
        command.arg(folder().join(script));
        command.arg(self.address.to_string()).arg(&self.folder);
        command.args(line.split_whitespace());
        command.envs(self.environment.iter().cloned());
        // Compiling PyKMIP takes seconds.
        command.env_remove("PYTHONDONTWRITEBYTECODE");

        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child.expect("Python can be started");
        let lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        Results { child, lines }
    }
}

impl Results {
    /// Sends a line to `storage_array.py`, which was started without a command.
    ///
    /// # Panics
    /// When it has ended.
    pub fn request(&mut self, line: &str) -> Vec<Value> {
        let input = self.child.stdin.as_mut().expect("a pipe");
        writeln!(input, "{line}").expect("the script runs");

        self.take_while(|result| !result.is_null()).collect()
    }

    /// Ends its input, and returns the results that were not read yet.
    ///
    /// # Panics
    /// When the script fails.
    pub fn finish(mut self) -> Vec<Value> {
        drop(self.child.stdin.take());
        let rest = self.by_ref().collect();

        assert!(self.child.wait().expect("our own child").success());
        rest
    }
}

impl Iterator for Results {
    type Item = Value;

    fn next(&mut self) -> Option<Value> {
        let line = self.lines.next()?.expect("a line of text");
        Some(serde_json::from_str(&line).expect("a line of JSON"))
    }
}

impl Drop for Results {
    fn drop(&mut self) {
        if self.child.kill().is_ok() {
            self.child.wait().expect("our own child");
        }
    }
}

/// A Python that has PyKMIP.
pub fn python() -> Option<PathBuf> {
    // Importing it would take seconds.
    python_with("importlib.metadata as packages; packages.version('PyKMIP')")
}

/// That of the scripts.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../kmip")
}
