//! One process of the tool that serves: started as systemd would, its log beside it.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal};

use crate::process::readiness::Ready;
use crate::process::wait;

/// How a process is started, as often as it is needed.
#[derive(Clone)]
pub struct Service {
    /// Its name, also in the names of its files.
    pub name: String,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// What its environment has beside the usual.
    pub environment: Vec<(String, String)>,
    /// Where its log and its readiness socket are.
    pub folder: PathBuf,
}

/// A process that runs; killed when dropped.
pub struct Running {
    name: String,
    log: PathBuf,
    child: Child,
    ready: Ready,
}

impl Service {
    /// The log file, of all its runs.
    pub fn log(&self) -> PathBuf {
        self.folder.join(format!("{}.log", self.name))
    }

    /// Prints the last lines of its log, for a failure whose folder is removed.
    pub fn print_end_of_log(&self) {
        let log = fs::read_to_string(self.log()).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        for line in &lines[lines.len().saturating_sub(LOG_LINES)..] {
            sys::terminal::print(format_args!("{}: {line}", self.name));
        }
    }

    /// Starts it; it need not be ready yet.
    ///
    /// # Panics
    /// When it cannot be started.
    pub fn start(&self) -> Running {
        let socket = self.folder.join(format!("{}.notify", self.name));
        let ready = Ready::listen(&socket);
        let log = append(&self.log());
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).env("NOTIFY_SOCKET", &socket);
        let environment = self.environment.iter();
        command.envs(environment.map(|(name, value)| (name, value)));
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        Running {
            name: self.name.clone(),
            log: self.log(),
            child: command.spawn().expect("the tool can be started"),
            ready,
        }
    }
}

impl Running {
    /// Waits until it is ready.
    ///
    /// # Panics
    /// When it ends or is too late, with its log.
    pub fn wait_ready(&mut self) {
        self.ready.wait(&self.name, &mut self.child, &self.log);
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Its exit status, if it has ended unexpectedly.
    ///
    /// # Panics
    /// Never: it is our own child.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("our own child")
    }

    /// Waits until it ends without a signal.
    ///
    /// # Panics
    /// When it does not.
    pub fn wait_exit(&mut self) -> ExitStatus {
        let name = self.name.clone();
        wait::until(&format!("{name} ends"), || self.exit_status())
    }

    /// Asks it to end.
    ///
    /// # Panics
    /// When it does not, or not with success.
    pub fn stop(mut self) {
        signal(self.pid(), Signal::TERM);
        let status = self.wait_exit();
        let log_text = || fs::read_to_string(&self.log).expect("a log");
        let name = &self.name;
        assert!(
            status.success(),
            "{name} ended with {status}: {}",
            log_text()
        );
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // A process that was waited for gets no signal: its id may have been reused.
        self.child.kill().expect("our own child");
        self.child.wait().expect("our own child");
    }
}

const LOG_LINES: usize = 20;

fn append(log: &Path) -> fs::File {
    let file = fs::OpenOptions::new().create(true).append(true).open(log);
    let mut file = file.expect("a file");
    writeln!(file, "-- started").expect("a file");
    file
}

/// Sends a signal; a process that has ended is fine.
pub fn signal(pid: Pid, signal: Signal) {
    match rustix::process::kill_process(pid, signal) {
        Ok(()) | Err(rustix::io::Errno::SRCH) => {}
        Err(error) => panic!("cannot signal {pid:?}: {error}"),
    }
}

/// Whether a process is there, and not only waiting to be counted by its parent.
pub fn is_alive(pid: Pid) -> bool {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()));
    stat.is_ok_and(|stat| !stat.contains(") Z "))
}
