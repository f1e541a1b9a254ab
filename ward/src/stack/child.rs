//! One process of the stack, from its start to its end.
//!
//! The child gets the read end of a pipe as standard input and exits when `up`, the only holder of
//! the write end, closes it or ends. Its messages go to `DIR/log`; when it ends by itself, the last
//! line `error[REASON]: …` there is the reason.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use sys::notify::{Listener, Notification, VARIABLE};
use tokio::process::{ChildStdin, Command};
use tokio::time::{Interval, interval, timeout};

use crate::error::{Failure, Reason};
use crate::layout::{Layout, ProcessName};

pub(crate) struct Child {
    process: tokio::process::Child,
    /// Closing it is the order to stop; `None` once that was given.
    pipe: Option<ChildStdin>,
    readiness: Listener,
    ready_since: Option<Instant>,
    log: LogMark,
    log_checks: Interval,
    pid_file: PathBuf,
}

#[derive(Debug)]
pub(crate) enum Event {
    /// It is ready; reported once.
    Ready,
    Status(String),
    Ended(Exit),
}

#[derive(Debug)]
pub(crate) struct Exit {
    /// `None` if the kernel retains the process.
    pub(crate) status: Option<ExitStatus>,
    /// The reason, where it logged one.
    pub(crate) last_error: Option<Failure>,
    /// For how long it had been ready.
    pub(crate) ready_for: Duration,
}

impl Child {
    /// Starts `name` from this same binary, with more `flags`, and records its process id.
    pub(crate) fn start(
        layout: &Layout,
        name: ProcessName,
        flags: &[String],
    ) -> Result<Self, Failure> {
        let (log, out) = LogMark::open(&layout.log(name))?;
        let (readiness, address) =
            Listener::bind().map_err(|error| Failure::io("the readiness socket", &error))?;
        let command = match name {
            ProcessName::Node(_) => ["node", "--config"],
            ProcessName::Edge | ProcessName::Core => ["gateway", "--config"],
            ProcessName::Collector => ["collector", "--config"],
            ProcessName::Kmip => ["kmip", "--data-dir"],
        };
        let same_log = out
            .try_clone()
            .map_err(|error| Failure::io("the child's log", &error))?;
        let mut process = Command::new(OWN_PROGRAM)
            .arg0("ward")
            .args(command)
            .arg(layout.config(name))
            .arg("--supervised")
            .args(flags)
            .env(VARIABLE, address)
            .env_remove("WARD_HOME")
            .current_dir(layout.root())
            .stdin(Stdio::piped())
            .stdout(same_log)
            .stderr(out)
            .spawn()
            .map_err(|error| Failure::io(format!("cannot start {name}"), &error))?;
        let child = Self {
            pipe: process.stdin.take(),
            process,
            readiness,
            ready_since: None,
            log,
            log_checks: interval(LOG_CHECK_INTERVAL),
            pid_file: layout.pid(name),
        };
        let pid = format!("{}\n", child.pid());
        sys::file::write_atomic(&child.pid_file, pid.as_bytes(), 0o600)
            .map_err(|error| Failure::io("the process id", &error))?;
        Ok(child)
    }

    /// The process id; 0 once the process is gone.
    pub(crate) fn pid(&self) -> u32 {
        self.process.id().unwrap_or(0)
    }

    /// Waits for the next thing that happens to the process.
    pub(crate) async fn next(&mut self) -> Result<Event, Failure> {
        loop {
            if let Some(event) = self.next_or_check().await? {
                return Ok(event);
            }
        }
    }

    async fn next_or_check(&mut self) -> Result<Option<Event>, Failure> {
        let waiting = self.ready_since.is_none();
        tokio::select! {
            // The end comes first: a process that was ready for a moment has ended, too.
            biased;
            status = wait_for_end(&mut self.process) => {
                let status =
                    status.map_err(|error| Failure::io("cannot wait for a child", &error))?;
                Ok(Some(Event::Ended(Exit {
                    status,
                    last_error: self.log.last_error(),
                    ready_for: self.ready_since.map_or(Duration::ZERO, |since| since.elapsed()),
                })))
            }
            received = self.readiness.next() => {
                match received.map_err(|error| Failure::io("the readiness socket", &error))? {
                    Notification::Status(line) => Ok(Some(Event::Status(line))),
                    Notification::Ready if waiting => {
                        self.ready_since = Some(sys::clock::monotonic());
                        Ok(Some(Event::Ready))
                    }
                    Notification::Ready => Ok(None),
                }
            }
            _ = self.log_checks.tick() => {
                self.log.limit(LOG_BYTES_MAX);
                Ok(None)
            }
        }
    }

    /// Orders the process to stop and waits for `max_wait`, then kills it. Answers whether it
    /// ended by itself.
    pub(crate) async fn stop(mut self, max_wait: Duration) -> Result<bool, Failure> {
        self.pipe = None;
        let by_itself = match timeout(max_wait, wait_for_end(&mut self.process)).await {
            Ok(waited) => {
                waited.map_err(|error| Failure::io("cannot wait for a child", &error))?;
                true
            }
            Err(_late) => {
                let killed = self.process.start_kill();
                killed.map_err(|error| Failure::io("cannot kill a child", &error))?;
                let waited = wait_for_end(&mut self.process).await;
                waited.map_err(|error| Failure::io("cannot wait for a child", &error))?;
                false
            }
        };
        forget_pid(&self.pid_file)?;
        Ok(by_itself)
    }
}

/// Returns no status for a process that has ended, except for a thread that waits for a disk or
/// share. The kernel reports such an end only when that answers.
async fn wait_for_end(process: &mut tokio::process::Child) -> std::io::Result<Option<ExitStatus>> {
    let mut was_zombie = false;
    loop {
        if let Ok(waited) = timeout(ZOMBIE_CHECK_INTERVAL, process.wait()).await {
            return waited.map(Some);
        }

        // In any exit, the main thread may end a moment before the others.
        if was_zombie {
            return Ok(None);
        }
        was_zombie = process.id().is_some_and(is_zombie);
    }
}

/// Whether the main thread of a process has ended.
fn is_zombie(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"));
    status.is_ok_and(|status| status.lines().any(|line| line.starts_with("State:\tZ")))
}

/// Removes the record of a process that is gone and will not come back.
pub(crate) fn forget_pid(pid_file: &Path) -> Result<(), Failure> {
    match std::fs::remove_file(pid_file) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::io("cannot remove a process id file", &error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Where the messages of this run begin in the log.
#[derive(Debug)]
struct LogMark {
    path: PathBuf,
    start: u64,
}

impl LogMark {
    /// Opens the log for appending. Both ends append, so it may be emptied while a child has it
    /// open: the child continues at the beginning.
    fn open(path: &Path) -> Result<(Self, File), Failure> {
        let wrong = |error| Failure::io(format!("cannot open {}", path.display()), &error);
        let mut options = OpenOptions::new();
        let file = options.create(true).append(true).mode(0o600).open(path);
        let file = file.map_err(wrong)?;
        let start = file.metadata().map_err(wrong)?.len();
        let path = path.to_owned();
        Ok((Self { path, start }, file))
    }

    /// Rotates a log that has grown beyond `bytes_max`. One process has two files of this size at
    /// most, and its messages between two checks.
    fn limit(&mut self, bytes_max: u64) {
        let grown = std::fs::metadata(&self.path).is_ok_and(|log| log.len() > bytes_max);
        if !grown {
            return;
        }
        if let Err(error) = self.rotate() {
            tracing::warn!(path = %self.path.display(), %error, "cannot rotate a log");
        }
    }

    fn rotate(&mut self) -> std::io::Result<()> {
        let old = self.path.with_extension("log.old");
        // Copied, since the child has the file open. On a full disk the log is dropped: the space
        // is needed for data.
        if std::fs::copy(&self.path, &old).is_err() {
            std::fs::remove_file(&old)?;
        }
        OpenOptions::new()
            .write(true)
            .open(&self.path)?
            .set_len(0)?;
        self.start = 0;
        Ok(())
    }

    /// The last `error[REASON]: …` since the mark. A log that cannot be read has none.
    fn last_error(&self) -> Option<Failure> {
        let mut file = File::open(&self.path).ok()?;
        let end = file.metadata().ok()?.len();
        let start = self.start.max(end.saturating_sub(LAST_ERROR_BYTES));
        file.seek(SeekFrom::Start(start)).ok()?;
        let mut bytes = Vec::new();
        file.take(LAST_ERROR_BYTES).read_to_end(&mut bytes).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        let line = text.lines().rev().find(|line| line.starts_with(ERROR))?;
        let (reason, sentence) = line.strip_prefix(ERROR)?.split_once("]: ")?;
        Some(Failure::new(Reason::parse(reason), sentence))
    }
}

const ERROR: &str = "error[";
const LAST_ERROR_BYTES: u64 = 64 * 1024;
const LOG_BYTES_MAX: u64 = 16 * 1024 * 1024;
const LOG_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const ZOMBIE_CHECK_INTERVAL: Duration = Duration::from_millis(400);
// Each check of the log begins the wait for the end anew.
const _: () = assert!(2 * ZOMBIE_CHECK_INTERVAL.as_millis() < LOG_CHECK_INTERVAL.as_millis());
/// This very program, also when its file was replaced or removed by an update meanwhile.
const OWN_PROGRAM: &str = "/proc/self/exe";

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn only_errors_since_the_start_count() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.log");
        let (_, mut file) = LogMark::open(&path).unwrap();
        writeln!(file, "error[SEALED]: from the run before").unwrap();
        let (mark, mut file) = LogMark::open(&path).unwrap();
        assert!(mark.last_error().is_none());
        writeln!(file, "INFO listening").unwrap();
        writeln!(file, "error[PORT_IN_USE]: 127.0.0.1:1 is taken").unwrap();
        writeln!(file, "stopped").unwrap();
        let failure = mark.last_error().unwrap();
        assert_eq!(
            failure.to_string(),
            "error[PORT_IN_USE]: 127.0.0.1:1 is taken"
        );
    }

    #[test]
    fn a_long_log_is_rotated_while_it_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a.log");
        std::fs::write(&path, "from the run before\n").unwrap();
        let (mut mark, mut file) = LogMark::open(&path).unwrap();
        for round in 0..100 {
            writeln!(file, "line {round}").unwrap();
            mark.limit(64);
            assert!(std::fs::metadata(&path).unwrap().len() <= 64);
        }
        let old = std::fs::read_to_string(dir.path().join("a.log.old")).unwrap();
        assert!(
            old.len() <= 64 + "line 100\n".len() && old.contains("line 9"),
            "{old}"
        );
        mark.limit(0);
        writeln!(file, "error[SEALED]: why").unwrap();
        let failure = mark.last_error().unwrap();
        assert_eq!(failure.to_string(), "error[SEALED]: why");
    }
}
