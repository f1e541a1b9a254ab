//! One process of the tool that serves: started as systemd would, its log beside it.

use std::fs;
use std::io::Write;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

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
    /// The processes of its upgrades. They are not our children, so their ids could be reused.
    successors: Vec<OwnedFd>,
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
            successors: Vec::new(),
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

    /// The same, for a start that may take longer.
    pub(crate) fn wait_ready_at_most(&mut self, limit: Duration) {
        self.ready
            .wait_at_most(limit, &self.name, &mut self.child, &self.log);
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

    /// After `ward gateway upgrade`: the new process ends with this one, as in a unit of systemd.
    ///
    /// # Panics
    /// When there is no new process.
    pub fn adopt_successor(&mut self) {
        let pid = wait::until("the successor is named", || self.ready.main_process());
        let successor = pidfd_open(pid, PidfdFlags::empty()).expect("the successor runs");

        self.successors.push(successor);
    }

    /// Signals the process that serves: after an upgrade, the last successor.
    ///
    /// # Panics
    /// When that successor has ended.
    pub fn signal(&self, sent: Signal) {
        match self.successors.last() {
            Some(successor) => pidfd_send_signal(successor, sent).expect("the successor runs"),
            None => signal(self.pid(), sent),
        }
    }

    /// Asks it and its successors to end, and waits for that.
    ///
    /// # Panics
    /// When one does not end.
    pub fn terminate(&mut self) -> ExitStatus {
        signal(self.pid(), Signal::TERM);
        self.end_successors(Signal::TERM);

        self.wait_exit()
    }

    /// Asks it to end.
    ///
    /// # Panics
    /// When it does not, or not with success.
    pub fn stop(mut self) {
        let status = self.terminate();
        let log_text = || fs::read_to_string(&self.log).expect("a log");
        let name = &self.name;
        assert!(
            status.success(),
            "{name} ended with {status}: {}",
            log_text()
        );
    }

    fn end_successors(&self, signal: Signal) {
        for successor in &self.successors {
            if pidfd_send_signal(successor, signal).is_err() {
                continue;
            }

            wait::until("a successor ends", || {
                let mut ended = [PollFd::new(successor, PollFlags::IN)];
                (poll(&mut ended, Some(&Timespec::default())) == Ok(1)).then_some(())
            });
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.end_successors(Signal::KILL);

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

/// Sends a signal; a process that has ended is fine. After `STOP`, no thread of it answers.
pub fn signal(pid: Pid, signal: Signal) {
    match rustix::process::kill_process(pid, signal) {
        Ok(()) | Err(rustix::io::Errno::SRCH) => {}
        Err(error) => panic!("cannot signal {pid:?}: {error}"),
    }

    // On a busy machine, the other threads go on until the one with the signal is scheduled.
    if signal == Signal::STOP {
        wait::within(STOP_WAIT, || (!has_active_thread(pid)).then_some(()));
    }
}

fn has_active_thread(pid: Pid) -> bool {
    let threads = fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero()));

    threads.into_iter().flatten().flatten().any(|thread| {
        let stat = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        stat.contains(") R ") || stat.contains(") S ")
    })
}

/// A thread in a call to a file system that hangs may not stop at all.
const STOP_WAIT: Duration = Duration::from_secs(5);

/// Whether a process is there, and not only waiting to be counted by its parent.
pub fn is_alive(pid: Pid) -> bool {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()));
    stat.is_ok_and(|stat| !stat.contains(") Z "))
}
