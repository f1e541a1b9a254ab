//! The stack of the demo: `ward up` as a child process, as a user would start it.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, test_kill_process_group};
use sys::port::ReservedPort;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::{sleep, timeout};

use crate::error::{Failure, Reason};

pub(super) struct Home {
    dir: PathBuf,
    is_persistent: bool,
}

impl Home {
    /// Makes the folder: the one that was asked for, which must be new, or one that goes away.
    pub(super) fn make(requested: Option<PathBuf>) -> Result<Self, Failure> {
        let Some(dir) = requested else {
            let name = format!("ward-demo-{}", envelope::id::ObjectId::random());
            let dir = std::env::temp_dir().join(name);
            return Self::create(dir, false);
        };
        let used = std::fs::read_dir(&dir).is_ok_and(|mut entries| entries.next().is_some());
        if used {
            let sentence = format!(
                "{} is not empty: name a new folder, so that the demo touches no cluster of yours",
                dir.display()
            );
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        Self::create(dir, true)
    }

    fn create(dir: PathBuf, is_persistent: bool) -> Result<Self, Failure> {
        let what = format!("the folder {}", dir.display());
        std::fs::create_dir_all(&dir).map_err(|error| Failure::io(&what, &error))?;
        let dir = dir.canonicalize();
        let dir = dir.map_err(|error| Failure::io(&what, &error))?;
        Ok(Self { dir, is_persistent })
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(super) fn persistent_dir(&self) -> Option<&Path> {
        self.is_persistent.then_some(self.dir.as_path())
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        if self.is_persistent {
            return;
        }
        if let Err(error) = std::fs::remove_dir_all(&self.dir) {
            let dir = self.dir.display();
            crate::output::print_note(format_args!("{dir} could not be removed ({error})"));
        }
    }
}

pub(super) struct Up {
    child: Child,
    /// It stops when this closes, so it cannot outlive the demo.
    pipe: Option<ChildStdin>,
    /// Of it and its processes, which the signals of the terminal therefore do not reach.
    group: Option<Pid>,
    talk: PathBuf,
    /// The file that it writes when it is up.
    ready: PathBuf,
}

impl Up {
    pub(super) fn start(home: &Home, core_address: SocketAddr) -> Result<Self, Failure> {
        let own = home.dir().join("demo");
        std::fs::create_dir_all(&own).map_err(|error| Failure::io("the demo's folder", &error))?;
        let ready = own.join("ready");
        let talk = own.join("up.log");
        let log = std::fs::File::create(&talk);
        let log = log.map_err(|error| Failure::io("the demo's log", &error))?;
        let mut command = Command::new(OWN_PROGRAM);
        command.arg0("ward").args(["up", "--supervised"]);
        command.arg("--data-dir").arg(home.dir());
        command.arg("--ready-file").arg(&ready);
        command.arg("--core-address").arg(core_address.to_string());
        command.stdin(Stdio::piped()).stdout(Stdio::null());
        command.stderr(log).env_remove("WARD_HOME");
        let child = command.process_group(0).spawn();
        let mut child = child.map_err(|error| Failure::io("cannot start `ward up`", &error))?;
        Ok(Self {
            pipe: child.stdin.take(),
            group: child.id().and_then(|id| Pid::from_raw(id.cast_signed())),
            child,
            talk,
            ready,
        })
    }

    pub(super) async fn ready(&mut self) -> Result<(), Failure> {
        let begun = sys::clock::monotonic();
        while !self.ready.exists() {
            if begun.elapsed() > TIMEOUT {
                return Err(self.failed("`ward up` was not ready in time"));
            }
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(self.ended_with(status));
            }
            sleep(INTERVAL).await;
        }
        Ok(())
    }

    fn failed(&self, what: impl Into<String>) -> Failure {
        let stderr = std::fs::read_to_string(&self.talk).unwrap_or_default();
        let last = stderr.lines().last().unwrap_or("it said nothing");
        Failure::new(Reason::UNAVAILABLE, format!("{}: {last}", what.into()))
    }

    /// The last line of a killed process is not about its end.
    fn ended_with(&self, status: ExitStatus) -> Failure {
        let what = format!("`ward up` ended with {status}");
        match status.code() {
            Some(_) => self.failed(what),
            None => Failure::new(Reason::UNAVAILABLE, what),
        }
    }

    /// Returns when it has ended by itself; [`Self::stop`] says how.
    pub(super) async fn ended(&mut self) {
        drop(self.child.wait().await);
    }

    pub(super) async fn stop(mut self) -> Result<(), Failure> {
        drop(self.pipe.take());
        let ended = timeout(TIMEOUT, self.child.wait()).await;
        // After a kill its processes stop by themselves, and write into the folder until then.
        let begun = sys::clock::monotonic();
        let remains = |group| test_kill_process_group(group).is_ok();
        while self.group.is_some_and(remains) && begun.elapsed() < ORPHANS_TIMEOUT {
            sleep(INTERVAL).await;
        }
        match ended {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(self.ended_with(status)),
            Ok(Err(error)) => Err(Failure::io("cannot wait for `ward up`", &error)),
            Err(_) => Err(self.failed("`ward up` did not stop in time")),
        }
    }
}

pub(super) struct VerbOutput {
    pub(super) succeeded: bool,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

/// Runs a verb against the stack in `dir`, as a user would type it.
pub(super) async fn ward(dir: &Path, verb: &[&str]) -> Result<VerbOutput, Failure> {
    let mut command = Command::new(OWN_PROGRAM);
    command.arg0("ward").arg("--data-dir").arg(dir).args(verb);
    command.env_remove("WARD_HOME").stdin(Stdio::null());
    let output = command.kill_on_drop(true).output().await;
    let output = output.map_err(|error| Failure::io("cannot start `ward`", &error))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end().to_owned();
    Ok(VerbOutput {
        succeeded: output.status.success(),
        stdout: text(&output.stdout),
        stderr: text(&output.stderr),
    })
}

/// A port on loopback for a gateway to listen at.
pub(super) fn reserve_port() -> Result<ReservedPort, Failure> {
    ReservedPort::take().map_err(|error| Failure::io("no free port on loopback", &error))
}

/// This very file, also when it was replaced on disk meanwhile.
const OWN_PROGRAM: &str = "/proc/self/exe";
const TIMEOUT: Duration = Duration::from_secs(60);
const ORPHANS_TIMEOUT: Duration = Duration::from_secs(15);
const INTERVAL: Duration = Duration::from_millis(10);
