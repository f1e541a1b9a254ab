//! Puts Ward, its agent, a bare gRPC echo and Vault under the same load, interleaved, and prints
//! medians as a table. Where Vault is not installed, etcd is the peer.

#![expect(clippy::print_stdout, reason = "printing is its job")]

use std::io;
use std::path::PathBuf;

use bench::BenchArguments;
use bench::kms::agent::Agent;
use bench::kms::disk;
use bench::kms::echo::Echo;
use bench::kms::etcd::{self, Etcd};
use bench::kms::load::{Caller, run};
use bench::kms::pki::Pki;
use bench::kms::table::{self, Figures, Row};
use bench::kms::transit::{self, Transit};
use bench::kms::vault::Vault;
use bench::kms::ward::{self, Ward};
use clap::Parser;
use cluster_harness::process::usage;
use net::tls::KeyExchange;
use rustix::process::Pid;
use tokio::runtime::Runtime;

#[derive(Parser)]
struct Args {
    #[command(flatten)]
    common: BenchArguments,
    /// Keys that Ward has before it begins.
    #[arg(long, default_value_t = 0)]
    keys: usize,
    /// Only the rows of these names, each given by itself; the echo is measured always.
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Only data keys and encryptions, through `ward agent` and at Vault. A failed call ends the
    /// run.
    #[arg(long, conflicts_with_all = ["only", "no_peers"])]
    agent: bool,
    /// Start neither Vault nor etcd.
    #[arg(long)]
    no_peers: bool,
}

/// The system under load, and the operation.
#[derive(Clone, Copy)]
enum System {
    Echo,
    Minimal,
    Disk,
    Vault(transit::Op),
    /// `ward agent`, which chooses the node itself.
    Agent(transit::Op),
    Etcd(etcd::Op),
    Ward(ward::Op),
    /// Its clients have the hybrid key exchange. All others have X25519, as those of the peers.
    WardHybrid(ward::Op),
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
    /// Which of the builds of Ward.
    build: usize,
}

/// What is measured, under which name and where.
#[rustfmt::skip]
const ALL: [(&str, System, &[NodeRole]); 24] = [
    (table::ECHO, System::Echo, ONLY),
    ("append and fdatasync", System::Disk, ONLY),
    ("minimal node", System::Minimal, ONLY),
    (table::PEER_DATA_KEY[0], System::Vault(transit::Op::DataKey), LEADER),
    (table::AGENT_DATA_KEY, System::Agent(transit::Op::DataKey), ONLY),
    (table::PEER_DATA_KEY[1], System::Etcd(etcd::Op::Get), BOTH),
    (table::DATA_KEY, System::Ward(ward::Op::GenerateDataKey), BOTH),
    ("GenerateDataKey, hybrid", System::WardHybrid(ward::Op::GenerateDataKey), LEADER),
    ("New connection", System::Ward(ward::Op::ConnectAndDataKey), LEADER),
    ("New connection, hybrid", System::WardHybrid(ward::Op::ConnectAndDataKey), LEADER),
    (table::STREAM_DATA_KEY, System::Ward(ward::Op::StreamDataKey), LEADER),
    ("GenerateDataKey, 64 at once", System::Ward(ward::Op::GenerateDataKeys(64)), LEADER),
    (table::VAULT_ENCRYPT, System::Vault(transit::Op::Encrypt), LEADER),
    (table::AGENT_ENCRYPT, System::Agent(transit::Op::Encrypt), ONLY),
    ("Vault decrypt", System::Vault(transit::Op::Decrypt), LEADER),
    ("Decrypt", System::Ward(ward::Op::Decrypt), LEADER),
    ("Decrypt, one stream", System::Ward(ward::Op::StreamDecrypt), LEADER),
    ("Vault decrypt, 64 in a batch", System::Vault(transit::Op::DecryptBatch(64)), LEADER),
    ("Decrypt, 64 in a batch", System::Ward(ward::Op::DecryptBatch(64)), LEADER),
    ("Sign", System::Ward(ward::Op::Sign), LEADER),
    (table::PEER_CREATE_KEY[0], System::Vault(transit::Op::CreateKey), LEADER),
    (table::PEER_CREATE_KEY[1], System::Etcd(etcd::Op::Put), LEADER),
    (table::CREATE_KEY, System::Ward(ward::Op::CreateKey), LEADER),
    ("RotateKey", System::Ward(ward::Op::RotateKey), LEADER),
];
const ONLY: &[NodeRole] = &[NodeRole::Only];
const LEADER: &[NodeRole] = &[NodeRole::Leader];
const BOTH: &[NodeRole] = &[NodeRole::Leader, NodeRole::Follower];

/// The rows of `--agent`.
const AGENT_ROWS: [&str; 4] = [
    table::PEER_DATA_KEY[0],
    table::AGENT_DATA_KEY,
    table::VAULT_ENCRYPT,
    table::AGENT_ENCRYPT,
];

struct Systems {
    dir: PathBuf,
    echo: Echo,
    minimal: Echo,
    vault: Option<Vault>,
    etcd: Option<Etcd>,
    /// That of `--ward` alone: earlier releases have none.
    agent: Option<Agent>,
    /// That of `--ward`, then those of `--compare`.
    builds: Vec<Ward>,
}

fn main() -> io::Result<()> {
    let mut args = Args::parse();
    if args.agent {
        args.only = AGENT_ROWS.map(str::to_owned).to_vec();
    }
    KeyExchange::Classical.set_for_process();
    let runtime = Runtime::new()?;
    let dir = tempfile::tempdir()?;
    let systems = Systems::start(&runtime, &args, dir.path().to_owned())?;
    let mut rows = rows(&systems, &args);
    for round in 1..=args.common.rounds {
        for (row, load) in &mut rows {
            println!("round {round}: {}, {} clients", row.name, row.clients);
            let seen = measure(&runtime, &systems, *load, &args);
            row.rounds.push(seen.map_err(io::Error::other)?);
        }
    }
    let rows: Vec<Row> = rows.into_iter().map(|(row, _)| row).collect();
    println!("{}", table::markdown(&rows));
    println!("Key exchange of the clients: X25519MLKEM768 in rows with \"hybrid\", else X25519.");
    if let Some(agent) = systems.agent {
        println!("Vault is called over mutual TLS. The agent is called over plain HTTP, and calls");
        println!("the nodes over mutual TLS. Its rows count its own CPU and that of all nodes.");
        agent.stop();
    }
    systems.builds.into_iter().for_each(Ward::stop);
    Ok(())
}

impl Args {
    fn selects(&self, name: &str) -> bool {
        name == table::ECHO || self.only.is_empty() || self.only.iter().any(|it| it == name)
    }
}

impl Systems {
    fn start(runtime: &Runtime, args: &Args, dir: PathBuf) -> io::Result<Self> {
        let pki = Pki::create(&dir.join("pki"))?;
        let mut vault = None;
        let mut etcd = None;
        if !args.no_peers {
            if Vault::installed() {
                vault = Some(Vault::start(runtime, &dir.join("vault"), &pki)?);
            } else if Etcd::installed() {
                println!("skipped: vault (not in the PATH); etcd is the peer");
                etcd = Some(Etcd::start(runtime, &dir.join("etcd"), &pki)?);
            } else {
                println!("skipped: vault, etcd (not installed)");
            }
        }
        let builds = std::iter::once(&args.common.ward).chain(&args.common.compare);
        let builds = builds.enumerate().map(|(number, path)| {
            let ward = Ward::start(runtime, path, &dir.join(format!("ward-{number}")));
            ward.fill(runtime, args.keys, &mut |step: &str| println!("{step}"));
            ward
        });
        let builds: Vec<Ward> = builds.collect();
        let needs_agent = args.selects(table::AGENT_DATA_KEY) || args.selects(table::AGENT_ENCRYPT);
        let echo = Echo::start(&pki, None)?;
        Ok(Self {
            agent: needs_agent.then(|| Agent::start(&builds[0])).transpose()?,
            builds,
            minimal: bench::kms::minimal::start(runtime, &pki, &echo, &dir)?,
            echo,
            dir,
            vault,
            etcd,
        })
    }

    /// How many of this system there are.
    fn count(&self, system: System) -> usize {
        match system {
            // Earlier releases have no hybrid key exchange.
            System::Echo | System::Minimal | System::Disk | System::WardHybrid(_) => 1,
            System::Vault(_) => self.vault.iter().len(),
            System::Agent(_) => self.agent.iter().len(),
            System::Etcd(_) => self.etcd.iter().len(),
            System::Ward(_) => self.builds.len(),
        }
    }

    /// The transit API of this system, if it has one.
    fn transit(&self, system: System) -> Option<&Transit> {
        match system {
            System::Vault(_) => self.vault.as_ref().map(|it| &it.transit),
            System::Agent(_) => self.agent.as_ref().map(|it| &it.transit),
            System::Echo
            | System::Minimal
            | System::Disk
            | System::Etcd(_)
            | System::Ward(_)
            | System::WardHybrid(_) => None,
        }
    }
}

fn rows(systems: &Systems, args: &Args) -> Vec<(Row, Load)> {
    let mut rows = Vec::new();
    for (name, system, roles) in ALL.into_iter().filter(|(name, ..)| args.selects(name)) {
        // With many clients, new connections would measure the node's limit of handshakes.
        let connects = matches!(
            system,
            System::Ward(ward::Op::ConnectAndDataKey)
                | System::WardHybrid(ward::Op::ConnectAndDataKey)
        );
        let clients = if connects || matches!(system, System::Disk) {
            &CLIENTS[..1]
        } else {
            &CLIENTS
        };
        let each = roles.iter();
        for (role, clients) in each.flat_map(|it| clients.iter().map(|count| (*it, *count))) {
            for build in 0..systems.count(system) {
                let other = build.checked_sub(1).map(|at| &args.common.compare[at]);
                let row = Row {
                    name: other.map_or(name.to_owned(), |it| format!("{name} ({})", it.display())),
                    clients,
                    node: role.name(),
                    rounds: Vec::new(),
                };
                let load = Load {
                    system,
                    role,
                    clients,
                    build,
                };
                rows.push((row, load));
            }
        }
    }
    rows
}

fn measure(
    runtime: &Runtime,
    systems: &Systems,
    load: Load,
    args: &Args,
) -> Result<Figures, String> {
    let pids: Vec<Pid> = match load.system {
        System::Echo | System::Minimal | System::Disk => Vec::new(),
        System::Vault(_) => systems.vault.as_ref().map(Vault::pids).unwrap_or_default(),
        System::Agent(_) => {
            let agent = systems.agent.iter().map(Agent::pid);
            agent.chain(systems.builds[0].pids()).collect()
        }
        System::Etcd(_) => systems.etcd.as_ref().map(Etcd::pids).unwrap_or_default(),
        System::Ward(_) | System::WardHybrid(_) => systems.builds[load.build].pids(),
    };
    // Required, so that a call fails if it cannot have the group that its row names.
    let key_exchange = if matches!(load.system, System::WardHybrid(_)) {
        KeyExchange::HybridRequired
    } else {
        KeyExchange::Classical
    };
    key_exchange.set_for_process();
    runtime.block_on(async {
        let mut callers = Vec::new();
        for own in 0..load.clients {
            let mut caller = caller(systems, load, own).await?;
            // Connects, where that is done with the first call.
            caller().await?;
            callers.push(caller);
        }
        let before = usage::cpu_time(&pids);
        let seen = run(callers, args.common.duration()).await;
        let used = usage::cpu_time(&pids) - before;
        if let Some(failure) = seen.failures.first() {
            println!("  {} calls failed: {failure}", seen.failures.len());
            if args.agent {
                return Err(failure.clone());
            }
        }
        if let Some(transit) = systems.transit(load.system) {
            transit.verify_samples().await?;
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
        System::Minimal => systems.minimal.caller().await,
        System::Disk => disk::caller(&systems.dir),
        System::Vault(op) | System::Agent(op) => {
            let transit = systems.transit(load.system).ok_or("it is not started")?;
            transit.caller(op).await
        }
        System::Etcd(op) => {
            let etcd = systems.etcd.as_ref().ok_or("etcd is not installed")?;
            etcd.caller(op, at_leader).await
        }
        System::Ward(op) | System::WardHybrid(op) => {
            Ok(systems.builds[load.build].caller(op, own, at_leader))
        }
    }
}

const CLIENTS: [usize; 2] = [1, ward::CLIENTS_MAX];
