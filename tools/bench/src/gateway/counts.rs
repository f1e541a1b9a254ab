//! System calls and allocations of processes while something is done, counted by `perf`. Needs root
//! and Debian's linux-perf.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal};

#[derive(Clone, Copy, Debug)]
pub struct Counts {
    pub calls: f64,
    pub allocations: f64,
}

impl Counts {
    /// The counts of one operation, where `times` were counted.
    #[must_use]
    pub fn per_operation(self, times: usize) -> Self {
        Self {
            calls: self.calls / times as f64,
            allocations: self.allocations / times as f64,
        }
    }
}

/// A running count. It begins when [`count`] has called it to life.
struct Perf {
    child: Child,
    control: File,
    acks: BufReader<File>,
    output: PathBuf,
}

const LIBC: &str = "/lib/x86_64-linux-gnu/libc.so.6";
const ALLOCATORS: [&str; 4] = ["malloc", "calloc", "realloc", "posix_memalign"];

/// Adds the probes that count allocations; returns whether that works on this machine.
pub fn is_available() -> bool {
    let probe = |name: &&str| {
        let add = ["probe", "--quiet", "--force", "--exec", LIBC, name];
        let mut perf = Command::new("perf");
        let status = perf.args(add).stderr(Stdio::null()).status();
        status.is_ok_and(|status| status.success())
    };
    // `--force` adds a second one of a name that is there; one is enough.
    let listed = Command::new("perf").args(["probe", "--list"]).output();
    let listed = listed.map(|it| String::from_utf8_lossy(&it.stdout).into_owned());
    let there = |name: &&str| listed.as_ref().is_ok_and(|it| it.contains(&event(name)));
    ALLOCATORS.iter().all(|name| there(name) || probe(name))
}

fn event(allocator: &str) -> String {
    format!("probe_libc:{allocator}")
}

/// Counts what `pids` do while `work` is done.
///
/// # Errors
/// When `perf` does not count, or `work` fails.
pub fn count(
    pids: &[Pid],
    dir: &Path,
    work: impl FnOnce() -> io::Result<()>,
) -> io::Result<Counts> {
    let mut perf = Perf::start(pids, dir)?;
    perf.send("enable")?;
    let done = work();
    perf.send("disable")?;
    let counted = perf.stop()?;
    done.map(|()| counted)
}

impl Perf {
    fn start(pids: &[Pid], dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let [orders, answers, output] = ["orders", "answers", "counts"].map(|name| dir.join(name));
        for pipe in [&orders, &answers] {
            let mode = rustix::fs::Mode::from_raw_mode(0o600);
            rustix::fs::mkfifoat(rustix::fs::CWD, pipe, mode)?;
        }
        let pids: Vec<String> = pids
            .iter()
            .map(|pid| pid.as_raw_nonzero().to_string())
            .collect();
        let mut perf = Command::new("perf");
        perf.args(["stat", "--field-separator", ",", "--delay=-1"]);
        perf.args(["--event", "raw_syscalls:sys_enter"]);
        for name in ALLOCATORS {
            perf.args(["--event", &event(name)]);
        }
        let control = format!("fifo:{},{}", orders.display(), answers.display());
        perf.args(["--control", &control])
            .arg("--output")
            .arg(&output);
        let child = perf.args(["--pid", &pids.join(",")]).spawn()?;
        // For reading and writing, so that opening does not block.
        let open = |path| OpenOptions::new().read(true).write(true).open(path);
        Ok(Self {
            child,
            control: open(orders)?,
            acks: BufReader::new(open(answers)?),
            output,
        })
    }

    /// Sends it a command, and waits until that is done.
    fn send(&mut self, order: &str) -> io::Result<()> {
        writeln!(self.control, "{order}")?;
        self.acks.read_until(b'\n', &mut Vec::new()).map(drop)
    }

    fn stop(mut self) -> io::Result<Counts> {
        cluster_harness::process::service::signal(Pid::from_child(&self.child), Signal::INT);
        self.child.wait()?;
        let text = fs::read_to_string(&self.output)?;
        let of = |event: &str| -> f64 {
            let line = text.lines().find(|line| line.contains(event));
            let count = line.and_then(|line| line.split(',').next()?.parse().ok());
            count.unwrap_or(f64::NAN)
        };
        Ok(Counts {
            calls: of("sys_enter"),
            allocations: ALLOCATORS.iter().map(|name| of(&event(name))).sum(),
        })
    }
}
