//! Hours of modest load on a whole stack, in real time: does anything grow that should not?
//!
//! Certificates are not rotated: they are renewed after nine hours, and no command renews those of
//! a running process. The scenarios `days` and `authority` move the clocks for that.

mod clients;
mod load;
mod plot;
mod samples;

use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::mpsc;
use std::time::Duration;
use std::{fmt, thread};

use serde_json::Value;

use self::clients::Clients;
use self::load::{DEVICES, Load, Traffic};
pub use self::samples::{Growth, RUN_MIN};
use self::samples::{Memory, Sampler, Series};
use crate::peers::hl7::AckServer;
use crate::process::wait;
use crate::stack::{Plan, Stack};

/// No workload reads `/metrics`.
#[derive(Clone, Copy)]
pub enum Workload {
    /// Five messages and calls a second, queries, and rotations.
    Mixed,
    /// One message and call a second, with an agent and a console. It has no rotations, because
    /// their snapshots free memory and so hide its growth.
    Constant,
}

pub struct Report {
    /// Messages that were answered.
    pub messages: u64,
    /// Failed calls, and where server, archive or collector lack what devices sent.
    pub problems: Vec<String>,
    series: Vec<Series>,
}

/// Runs the load for `time`. Writes `samples.csv` into `out` meanwhile, and the plots afterwards.
///
/// # Panics
/// When a process ends, or `out` cannot be written.
pub fn run(ward: &Path, dir: &Path, workload: Workload, time: Duration, out: &Path) -> Report {
    let server = AckServer::start();
    let mut plan = Plan::new(ward, dir.join("data")).with_elections();
    let ports = DEVICES.map(|device| plan.route(device, "hl7", server.address));
    let stack = plan.start();
    let traffic = Traffic::default();

    let mut sampler = Sampler::new(&stack, workload.memory(), out);
    let mut problems = match workload {
        Workload::Mixed => {
            let loads = load::mixed(&stack, ports, &traffic);
            let interval = (time / SAMPLES).max(INTERVAL_MIN);
            apply(loads, time, interval, &mut sampler)
        }
        Workload::Constant => {
            let clients = Clients::start(ward, &stack, dir);
            sampler.include(clients.processes());
            sampler.include([("up".to_owned(), stack.supervisor_pid())]);

            let loads = load::constant(&clients, ports, &traffic);
            apply(loads, time, CONSTANT_INTERVAL, &mut sampler)
        }
    };
    let series = sampler.into_series();
    plot::write_all(&series, out);

    let sent = traffic.bytes_sent.load(Ordering::Relaxed);
    let received = server.received().len() as u64;
    if received != sent {
        problems.push(format!("the server received {received} of {sent} bytes"));
    }
    problems.extend(archive_problem(&stack, &traffic));
    problems.extend(collector_problem(&stack));
    stack.stop();
    Report {
        messages: traffic.messages.load(Ordering::Relaxed),
        problems,
        series,
    }
}

impl Workload {
    fn memory(self) -> Memory {
        match self {
            Self::Mixed => Memory::Resident,
            Self::Constant => Memory::Anonymous,
        }
    }
}

impl Report {
    /// The worst growth among the series that have a bound.
    pub fn growth(&self) -> Growth {
        let bounded = self.series.iter().filter_map(Series::growth);
        bounded.max().unwrap_or(Growth::Unknown)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{:<33}{:>10}{:>12}", "", "last", "per hour")?;
        for series in &self.series {
            writeln!(out, "{series}")?;
        }
        for problem in &self.problems {
            writeln!(out, "problem: {problem}")?;
        }
        let messages = self.messages;
        let problems = self.problems.len();
        writeln!(out, "{messages} messages answered, {problems} problems")?;
        write!(out, "growth of memory and descriptors: {}", self.growth())
    }
}

/// Runs each load on a thread of its own, and samples on this one. Returns the first failures.
fn apply(
    loads: Vec<Load<'_>>,
    time: Duration,
    interval: Duration,
    sampler: &mut Sampler,
) -> Vec<String> {
    let begun = sys::clock::monotonic();
    thread::scope(|scope| {
        // A panic of this thread drops the receiver, which ends the loads.
        let (sender, outcomes) = mpsc::channel();
        for load in loads {
            let sender = sender.clone();
            scope.spawn(move || load.repeat(begun + time, &sender));
        }
        drop(sender);
        let mut failures = Vec::new();
        let mut next = interval;
        for (name, outcome) in outcomes {
            let now = begun.elapsed();
            match outcome {
                Ok(latency) => sampler.record(name, latency),
                Err(error) if failures.len() < FAILURES_MAX => {
                    failures.push(format!("{name} after {now:.0?}: {error}"));
                }
                Err(_) => {}
            }
            if now >= next {
                sampler.sample(now);
                next = now + interval;
            }
        }
        sampler.sample(begun.elapsed());
        failures
    })
}

/// The archive must verify, and hold each message and each answer once.
fn archive_problem(stack: &Stack, traffic: &Traffic) -> Option<String> {
    let objects = 2 * traffic.messages.load(Ordering::Relaxed);
    let bytes =
        traffic.bytes_sent.load(Ordering::Relaxed) + traffic.bytes_answered.load(Ordering::Relaxed);
    let output = unexpected_output(stack, ["archive", "verify"], |found| {
        let is_complete = found["objects"] == objects && found["bytes"] == bytes;
        found["sound"] == true && found["gaps"] == 0 && is_complete
    })?;
    Some(format!(
        "the archive should have {objects} objects of {bytes} bytes: {output}"
    ))
}

/// Both gateways must be reporting, and no record may be lost.
fn collector_problem(stack: &Stack) -> Option<String> {
    let output = unexpected_output(stack, ["collector", "status"], |status| {
        let reporters = status["reporters"].as_array().into_iter().flatten();
        reporters
            .filter(|it| it["reporting"] == true && it["lost"] == 0)
            .count()
            == 2
    })?;
    Some(format!("the collector lacks reports: {output}"))
}

/// Repeats a command until it succeeds with the expected JSON; else returns its last output.
fn unexpected_output(
    stack: &Stack,
    [noun, verb]: [&str; 2],
    is_expected: impl Fn(&Value) -> bool,
) -> Option<String> {
    let mut last = String::new();
    let seen = wait::within(wait::DEADLINE, || {
        let output = stack.ward(&[noun, verb, "--output", "json"]);
        let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        last = format!("{json} {}", String::from_utf8_lossy(&output.stderr));
        (output.status.success() && is_expected(&json)).then_some(())
    });
    seen.is_none().then_some(last)
}

/// Of a run of any length: a slope takes time by the square of their number.
const SAMPLES: u32 = 720;
const INTERVAL_MIN: Duration = Duration::from_millis(500);
const CONSTANT_INTERVAL: Duration = Duration::from_mins(1);
const FAILURES_MAX: usize = 20;
