//! Runs `perf` on processes while something is done. Needs root and Debian's linux-perf.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cluster_harness::process::service::signal;
use rustix::process::{Pid, Signal};

pub(super) const LIBC: &str = "/lib/x86_64-linux-gnu/libc.so.6";

/// Adds a probe to the C library, unless one has that name; returns whether it is there.
pub(super) fn add_probe(name: &str, definition: &str) -> bool {
    let listed = Command::new("perf").args(["probe", "--list"]).output();
    let is_listed = |list: &[u8]| String::from_utf8_lossy(list).contains(&event(name));
    if listed.is_ok_and(|it| is_listed(&it.stdout)) {
        return true;
    }

    let mut add = Command::new("perf");
    add.args(["probe", "--quiet", "--force", "--exec", LIBC, definition]);
    let status = add.stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

/// The event of a probe.
pub(super) fn event(name: &str) -> String {
    format!("probe_libc:{name}")
}

/// Has `perf stat` or `perf record` observe `pids` during `work`. Returns the file that it wrote.
pub(super) fn observe<T>(
    perf: &mut Command,
    pids: &[Pid],
    dir: &Path,
    work: impl FnOnce() -> io::Result<T>,
) -> io::Result<(PathBuf, T)> {
    fs::create_dir_all(dir)?;
    let [orders, answers, output] = ["orders", "answers", "output"].map(|name| dir.join(name));
    let mut control = pipe(&orders)?;
    let mut acks = BufReader::new(pipe(&answers)?);
    let mut send = |order: &str| {
        writeln!(control, "{order}")?;
        acks.read_until(b'\n', &mut Vec::new())
    };

    let pids = pids.iter().map(|pid| pid.as_raw_nonzero().to_string());
    let fifos = format!("fifo:{},{}", orders.display(), answers.display());
    perf.args(["--delay=-1", "--control", &fifos, "--output"]);
    perf.arg(&output).stderr(Stdio::null());
    let mut child = perf
        .args(["--pid", &Vec::from_iter(pids).join(",")])
        .spawn()?;

    send("enable")?;
    let done = work();
    send("disable")?;

    signal(Pid::from_child(&child), Signal::INT);
    child.wait()?;
    Ok((output, done?))
}

/// Opened for reading and writing, so that opening does not block.
fn pipe(path: &Path) -> io::Result<File> {
    rustix::fs::mkfifoat(
        rustix::fs::CWD,
        path,
        rustix::fs::Mode::from_raw_mode(0o600),
    )?;
    OpenOptions::new().read(true).write(true).open(path)
}
