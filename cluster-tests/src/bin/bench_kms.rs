//! Puts Ward, a bare gRPC echo and etcd under the same load, interleaved, and prints medians as a
//! table.

#![expect(clippy::print_stdout, reason = "printing is its job")]

use std::io;
use std::time::Duration;

use clap::Parser;
use cluster_tests::bench::BenchArguments;
use cluster_tests::bench::kms::echo::Echo;
use cluster_tests::bench::kms::etcd::{self, Etcd};
use cluster_tests::bench::kms::load::{Caller, run};
use cluster_tests::bench::kms::pki::Pki;
use cluster_tests::bench::kms::table::{self, Figures, Row};
use cluster_tests::bench::kms::ward::{self, Ward};
use cluster_tests::process::usage;
use rustix::process::Pid;
use tokio::runtime::Runtime;

#[derive(Parser)]
struct Args {
    #[command(flatten)]
    common: BenchArguments,
    /// Keys that Ward has before it begins.
    #[arg(long, default_value_t = 0)]
    keys: usize,
    /// Only rows whose name has this in it; the floor is measured always.
    #[arg(long, default_value = "")]
    only: String,
}

/// The system under load, and the operation.
#[derive(Clone, Copy)]
enum System {
    Echo,
    Etcd(etcd::Op),
    Ward(ward::Op),
}

/// The node that is called.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NodeRole {
    /// There is one.
    Only,
    Leader,
    Follower,
}

impl NodeRole {
    fn name(self) -> &'static str {
        match self {
            Self::Only => "-",
            Self::Leader => "leader",
            Self::Follower => "follower",
        }
    }
}

/// One row of the table.
#[derive(Clone, Copy)]
struct Load {
    system: System,
    role: NodeRole,
    clients: usize,
}

/// What is measured, under which name and where.
const ALL: [(&str, System, &[NodeRole]); 12] = [
    (table::ECHO, System::Echo, &[NodeRole::Only]),
    ("etcd get", System::Etcd(etcd::Op::Get), BOTH),
    (table::PUT, System::Etcd(etcd::Op::Put), &[NodeRole::Leader]),
    (
        "GenerateDataKey",
        System::Ward(ward::Op::GenerateDataKey),
        BOTH,
    ),
    (
        "GenerateDataKey, 64 at once",
        System::Ward(ward::Op::GenerateDataKeys(64)),
        BOTH,
    ),
    (
        "GenerateDataKey, one stream",
        System::Ward(ward::Op::StreamDataKey),
        BOTH,
    ),
    ("Decrypt", System::Ward(ward::Op::Decrypt), BOTH),
    (
        "Decrypt, one stream",
        System::Ward(ward::Op::StreamDecrypt),
        BOTH,
    ),
    (
        "Decrypt, 64 in a batch",
        System::Ward(ward::Op::DecryptBatch(64)),
        BOTH,
    ),
    ("Sign", System::Ward(ward::Op::Sign), BOTH),
    (
        "CreateKey",
        System::Ward(ward::Op::CreateKey),
        &[NodeRole::Leader],
    ),
    (
        "RotateKey",
        System::Ward(ward::Op::RotateKey),
        &[NodeRole::Leader],
    ),
];
const BOTH: &[NodeRole] = &[NodeRole::Leader, NodeRole::Follower];

struct Systems {
    echo: Echo,
    etcd: Option<Etcd>,
    ward: Ward,
}

fn main() -> io::Result<()> {
    let args = Args::parse();
    let runtime = Runtime::new()?;
    let dir = tempfile::tempdir()?;
    let pki = Pki::create(&dir.path().join("pki"))?;
    let etcd = match Etcd::installed() {
        true => Some(Etcd::start(&runtime, &dir.path().join("etcd"), &pki)?),
        false => {
            println!("skipped: etcd (not installed)");
            None
        }
    };
    let systems = Systems {
        echo: Echo::start(&pki)?,
        etcd,
        ward: Ward::start(&runtime, &args.common.ward, &dir.path().join("ward")),
    };
    let progress = &mut |step: &str| println!("{step}");
    systems.ward.fill(&runtime, args.keys, progress);
    let mut rows = rows(&systems, &args.only);
    for round in 1..=args.common.rounds {
        for (row, load) in &mut rows {
            println!("round {round}: {}, {} clients", row.name, row.clients);
            let length = args.common.duration();
            let seen = measure(&runtime, &systems, *load, length);
            row.rounds.push(seen.map_err(io::Error::other)?);
        }
    }
    let rows: Vec<Row> = rows.into_iter().map(|(row, _)| row).collect();
    println!("{}", table::markdown(&rows));
    systems.ward.stop();
    Ok(())
}

fn rows(systems: &Systems, only: &str) -> Vec<(Row, Load)> {
    let is_there = |what| !matches!(what, System::Etcd(_)) || systems.etcd.is_some();
    let is_selected = |name: &str| name == table::ECHO || name.contains(only);
    let mut rows = Vec::new();
    let all = ALL.into_iter();
    for (name, what, roles) in all.filter(|(name, what, _)| is_there(*what) && is_selected(name)) {
        for (role, clients) in roles
            .iter()
            .flat_map(|it| CLIENTS.map(|count| (*it, count)))
        {
            let row = Row {
                name: name.to_owned(),
                clients,
                node: role.name(),
                rounds: Vec::new(),
            };
            let load = Load {
                system: what,
                role,
                clients,
            };
            rows.push((row, load));
        }
    }
    rows
}

fn measure(
    runtime: &Runtime,
    systems: &Systems,
    load: Load,
    length: Duration,
) -> Result<Figures, String> {
    let pids: Vec<Pid> = match load.system {
        System::Echo => Vec::new(),
        System::Etcd(_) => systems.etcd.as_ref().map(Etcd::pids).unwrap_or_default(),
        System::Ward(_) => systems.ward.pids(),
    };
    runtime.block_on(async {
        let mut callers = Vec::new();
        for own in 0..load.clients {
            let mut caller = caller(systems, load, own).await?;
            // Connects, where that is done with the first call.
            caller().await?;
            callers.push(caller);
        }
        let before = usage::cpu_time(&pids);
        let seen = run(callers, length).await;
        let used = usage::cpu_time(&pids) - before;
        if let Some(failure) = seen.failures.first() {
            println!("  {} calls failed: {failure}", seen.failures.len());
        }
        let calls = seen.latencies.len() as f64;
        let at = |quantile: f64| seen.latencies.value_at_quantile(quantile) as f64 / 1e3;
        Ok(Figures {
            rate: calls / seen.time.as_secs_f64(),
            p50_us: at(0.5),
            p99_us: at(0.99),
            cpu_us: (!pids.is_empty()).then(|| used.as_secs_f64() * 1e6 / calls),
        })
    })
}

async fn caller(systems: &Systems, load: Load, own: usize) -> Result<Caller, String> {
    let at_leader = load.role == NodeRole::Leader;
    match load.system {
        System::Echo => systems.echo.caller().await,
        System::Etcd(op) => {
            let etcd = systems.etcd.as_ref().ok_or("etcd is not installed")?;
            etcd.caller(op, at_leader).await
        }
        System::Ward(op) => Ok(systems.ward.caller(op, own, at_leader)),
    }
}

const CLIENTS: [usize; 2] = [1, ward::CLIENTS_MAX];
