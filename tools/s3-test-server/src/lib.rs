//! A real S3 server for tests, moto's, which checks each signature and fails as a test sets it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use s3::{S3Store, StoreSettings};
use testkit::skip;

/// Its bucket. There are two more: with `-versions` behind the name one that has versions, and with
/// `-locked` one that lets none of them be removed.
const BUCKET: &str = "ward";

/// What Python must have for it.
const MODULES: &str = "import boto3, flask, flask_cors, moto.moto_server.werkzeug_app";

/// How long a thing may take that a test waits for.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The server, for as long as it is held.
pub struct S3Server {
    folder: PathBuf,
    process: Child,
    endpoint: String,
}

/// What it does to requests.
#[derive(Clone, Copy, Debug)]
pub enum Answers {
    /// It serves them.
    Well,
    /// It refuses all of them, as a store that is overloaded.
    Unavailable,
    /// It cuts their connections in the middle.
    Cut,
    /// It leaves the second part of a file without an answer.
    Hold,
    /// It takes files that must not be there yet, and are.
    Replace,
    /// It refuses to delete versions, as Object Lock does.
    Retain,
    /// It answers a request for versions with an empty list of files.
    Files,
}

impl S3Server {
    /// Starts it, with its files in the new folder `folder`; `None`, with a message, where pip's
    /// `moto[server]` is not installed.
    ///
    /// # Panics
    ///
    /// When it does not come up; in CI also where it is not installed.
    #[must_use]
    pub fn start(folder: &Path) -> Option<Self> {
        let Some(python) = python() else {
            skip("an S3 server (install pip's moto[server])");
            return None;
        };
        fs::create_dir_all(folder).expect("a writable folder");
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/s3_server.py");
        let mut command = Command::new(python);
        command.arg(script).arg(folder).arg(BUCKET);
        let process = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .expect("python can be started");
        let mut server = Self {
            folder: folder.to_owned(),
            process,
            endpoint: String::new(),
        };
        let port = folder.join("port");
        until("the S3 server listens", || port.exists());
        let port = fs::read_to_string(port).expect("it was written");
        server.endpoint = format!("http://127.0.0.1:{port}");
        Some(server)
    }

    /// The settings for a prefix in its bucket.
    #[must_use]
    pub fn settings(&self, prefix: &str) -> StoreSettings {
        StoreSettings {
            url: format!("s3://{BUCKET}/{prefix}"),
            endpoint: Some(self.endpoint.clone()),
            credentials: Some(self.folder.join("credentials")),
            ..StoreSettings::default()
        }
    }

    /// The same in its bucket with versions, or in the one where they cannot be removed.
    #[must_use]
    pub fn versioned_settings(&self, prefix: &str, locked: bool) -> StoreSettings {
        let kind = if locked { "locked" } else { "versions" };
        StoreSettings {
            url: format!("s3://{BUCKET}-{kind}/{prefix}"),
            ..self.settings(prefix)
        }
    }

    /// The same, to use.
    ///
    /// # Panics
    ///
    /// When the prefix is none.
    #[must_use]
    pub fn store(&self, prefix: &str) -> S3Store {
        S3Store::new(self.settings(prefix)).expect("a place in a store")
    }

    /// Sets what it does from now on.
    ///
    /// # Panics
    ///
    /// When its folder cannot be written.
    pub fn answers(&self, answers: Answers) {
        let path = self.folder.join("answer");
        let written = sys::file::write_atomic(&path, answers.as_str().as_bytes(), 0o600);
        written.expect("a writable folder");
    }

    /// Waits until a request had such an answer.
    ///
    /// # Panics
    ///
    /// When there is no such request.
    pub fn has_answered(&self, answers: Answers) {
        let done = self.folder.join(format!("done-{}", answers.as_str()));
        until("a request that fails", || done.exists());
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        if self.process.kill().is_ok() {
            self.process.wait().expect("our own child");
        }
    }
}

impl Answers {
    fn as_str(self) -> &'static str {
        match self {
            Self::Well => "",
            Self::Unavailable => "503",
            Self::Cut => "cut",
            Self::Hold => "hold",
            Self::Replace => "replace",
            Self::Retain => "retain",
            Self::Files => "files",
        }
    }
}

/// A Python that has what the server needs.
fn python() -> Option<&'static str> {
    let has_them = |python: &&str| {
        let mut command = Command::new(python);
        command.args(["-c", MODULES]);
        let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
        status.is_ok_and(|status| status.success())
    };
    ["python3", "/usr/bin/python3"].into_iter().find(has_them)
}

fn until(what: &str, is_so: impl Fn() -> bool) {
    testkit::wait::until_at_most(TIMEOUT, what, || is_so().then_some(()));
}
