//! Programs of third parties, which tests start as devices and servers.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A process without output. Dropping it kills it.
pub struct KillOnDrop(Child);

impl KillOnDrop {
    /// Starts it.
    ///
    /// # Panics
    /// When it cannot be started.
    pub fn start(command: &mut Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.stderr(Stdio::null()).spawn();
        Self(child.expect("the tool can be started"))
    }
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if self.0.kill().is_ok() {
            self.0.wait().expect("our own child");
        }
    }
}

/// A Python that has these modules, if there is one.
pub fn python_with(modules: &str) -> Option<PathBuf> {
    ["python3", "/usr/bin/python3"]
        .into_iter()
        .map(PathBuf::from)
        .find(|python| {
            Command::new(python)
                .args(["-c", &format!("import {modules}")])
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .status()
                .is_ok_and(|status| status.success())
        })
}

/// A script in `cluster-tests/peers`.
pub fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../peers")
        .join(name)
}
