//! System calls and allocations of processes while something is done, counted by `perf`.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

use rustix::process::Pid;

use super::perf;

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

const ALLOCATORS: [&str; 4] = ["malloc", "calloc", "realloc", "posix_memalign"];
const SYSTEM_CALLS: &str = "raw_syscalls:sys_enter";

/// Adds the probes that count allocations; returns whether that works on this machine.
pub fn is_available() -> bool {
    ALLOCATORS.iter().all(|name| perf::add_probe(name, name))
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
    let mut events = vec![SYSTEM_CALLS.to_owned()];
    events.extend(ALLOCATORS.map(perf::event));

    let (counts, ()) = count_events(&events, pids, dir, work)?;
    Ok(Counts {
        calls: counts[0],
        allocations: counts[1..].iter().sum(),
    })
}

/// The system calls for each of the operations that `work` counts. Probes would slow the processes,
/// which then serve more connections at each turn.
///
/// # Errors
/// As [`count`].
pub fn calls_per_operation(
    pids: &[Pid],
    dir: &Path,
    work: impl FnOnce() -> io::Result<u64>,
) -> io::Result<f64> {
    let (counts, operations) = count_events(&[SYSTEM_CALLS.to_owned()], pids, dir, work)?;
    Ok(counts[0] / operations as f64)
}

fn count_events<T>(
    events: &[String],
    pids: &[Pid],
    dir: &Path,
    work: impl FnOnce() -> io::Result<T>,
) -> io::Result<(Vec<f64>, T)> {
    let mut stat = Command::new("perf");
    stat.args([
        "stat",
        "--field-separator",
        ",",
        "--event",
        &events.join(","),
    ]);
    let (output, done) = perf::observe(&mut stat, pids, dir, work)?;

    let text = fs::read_to_string(output)?;
    let count_of = |event: &String| {
        let line = text.lines().find(|line| line.contains(event));
        let count = line.and_then(|line| line.split(',').next()?.parse().ok());
        count.unwrap_or(f64::NAN)
    };
    Ok((events.iter().map(count_of).collect(), done))
}
