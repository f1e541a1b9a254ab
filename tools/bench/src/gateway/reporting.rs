//! What reporting costs: two gateway pairs run side by side, one of them with a collector, and get
//! the same loads on routes for HL7 in turn.

use std::fmt::Write as _;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use tokio::runtime::Runtime;

use super::load;
use crate::BenchArguments;
use cluster_harness::peers::echo::Echo;
use cluster_harness::peers::sink::sink_server;
use cluster_harness::process::usage::thread_times;
use cluster_harness::scenario::reporting::observed::Observed;
use cluster_harness::stack::{Plan, Stack};
use cluster_harness::statistics::median;

struct Pair {
    stack: Stack,
    echo: SocketAddr,
    sink: SocketAddr,
}

/// A figure of one round, and the share of the reporting threads in the CPU time of its load.
type Figure = (f64, f64);

const ROWS: [&str; 5] = [
    "CPU per message, 64 connections, us",
    "CPU per new flow with one message, us",
    "CPU per GB, one stream, s",
    "message latency p50, us",
    "message latency p99, us",
];

/// Runs it, and returns a table in Markdown: medians over the rounds, and over the ratios of each.
///
/// # Errors
/// When a flow is cut.
pub fn run(runtime: &Runtime, arguments: &BenchArguments, dir: &Path) -> io::Result<String> {
    let echo = Echo::start(runtime.handle());
    let (sink, received) = sink_server()?;
    let pairs = [false, true].map(|collector| {
        let mut plan = Plan::new(&arguments.ward, dir.join(format!("{collector}"))).nodes(1);
        (plan.archive, plan.collector) = (false, collector);
        let echo = plan.route("mon-1", "hl7", echo.address);
        let sink = plan.route("mon-2", "hl7", sink);
        Pair {
            stack: plan.start(),
            echo,
            sink,
        }
    });
    let observed = Observed::of(&pairs[1].stack);
    observed.reporter("edge");
    let mut rounds = Vec::new();
    for round in 0..arguments.rounds {
        let mut figures = [[(0.0, 0.0); ROWS.len()]; 2];
        // Each is first in every other round.
        for at in [round % 2, 1 - round % 2] {
            figures[at] = pairs[at].measure(runtime, &received, arguments.duration())?;
        }
        rounds.push(figures);
    }
    assert!(observed.facts("mon-1").contains("hl7.application=MON"));
    let mut text = String::from(
        "| | without | with | ratio | reporting threads, % of CPU |\n|---|---|---|---|---|\n",
    );
    for (row, name) in ROWS.iter().enumerate() {
        let [without, with] = [0, 1].map(|at| median(rounds.iter().map(|it| it[at][row].0)));
        let ratio = median(rounds.iter().map(|it| it[1][row].0 / it[0][row].0));
        let share = 100.0 * median(rounds.iter().map(|it| it[1][row].1));
        writeln!(
            text,
            "| {name} | {without:.2} | {with:.2} | {ratio:.3} | {share:.2} |"
        )
        .expect("a string grows");
    }
    let lost = observed.reporter("edge").lost;
    Ok(text + &format!("\nevents lost: {lost}"))
}

impl Pair {
    fn measure(
        &self,
        runtime: &Runtime,
        received: &AtomicU64,
        length: Duration,
    ) -> io::Result<[Figure; ROWS.len()]> {
        let requests = |count| {
            let connections = runtime.block_on(load::connect(self.echo, count))?;
            io::Result::Ok(runtime.block_on(load::requests(connections, length))?.0)
        };
        let (many, seconds, share) = self.timed(|| requests(64));
        let messages = (seconds * 1e6 / many?.len() as f64, share);
        let flows = || runtime.block_on(load::new_flows(self.echo, 16, length));
        let ((flows, _), seconds, share) = self.timed(flows);
        let flows = (seconds * 1e6 / flows as f64, share);
        let (bytes, seconds, share) = self.timed(|| load::bulk(self.sink, received, length));
        let bulk = (seconds * 1e9 / bytes? as f64, share);
        let (one, _, share) = self.timed(|| requests(1));
        let one = one?;
        let [p50, p99] = [0.5, 0.99].map(|it| (one.value_at_quantile(it) as f64 / 1e3, share));
        Ok([messages, flows, bulk, p50, p99])
    }

    /// Returns also the CPU seconds of both gateways, and the share of their reporting threads.
    fn timed<T>(&self, work: impl FnOnce() -> T) -> (T, f64, f64) {
        let pids = [self.stack.pid("edge"), self.stack.pid("core")];
        let seconds = || {
            let mut all = 0.0;
            let mut reporting = 0.0;
            for (name, time) in thread_times(&pids) {
                all += time.as_secs_f64();
                if name == "ward-observer" || name == "ward-reporter" {
                    reporting += time.as_secs_f64();
                }
            }
            (all, reporting)
        };
        let before = seconds();
        let result = work();
        // The observer follows the load by up to a second.
        std::thread::sleep(Duration::from_millis(1_300));
        let after = seconds();
        let all = after.0 - before.0;
        (result, all, (after.1 - before.1) / all)
    }
}
