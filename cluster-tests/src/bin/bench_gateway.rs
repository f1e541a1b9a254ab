//! Puts Ward and its peers under the same load, interleaved, and prints medians as a table.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "printing is its job"
)]

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use clap::Parser;
use cluster_tests::bench::BenchArguments;
use cluster_tests::bench::gateway::clients::{Dicom, Hl7};
use cluster_tests::bench::gateway::counts::{self, Counts};
use cluster_tests::bench::gateway::peers::{Pair, Peer};
use cluster_tests::bench::gateway::table::{self, Figures};
use cluster_tests::bench::gateway::{handshake, load, reporting};
use cluster_tests::peers::echo::Echo;
use cluster_tests::peers::hl7::AckServer;
use cluster_tests::peers::sink;
use cluster_tests::process::usage;
use cluster_tests::site::Site;
use tokio::runtime::Runtime;

#[derive(Parser)]
struct Args {
    #[command(flatten)]
    common: BenchArguments,
    /// The products to compare; all that are installed by default.
    #[arg(long, value_enum, value_delimiter = ',')]
    peers: Vec<Peer>,
    /// Idle flows, in the first round only; each takes two descriptors of every process.
    #[arg(long, default_value_t = 9_900)]
    idle: usize,
    /// Devices that connect at once, with certificates of their own where the product has them; in
    /// the first round only.
    #[arg(long, default_value_t = 5_000)]
    storm: usize,
    /// Compare Ward with and without reports to a collector instead.
    #[arg(long, conflicts_with = "peers")]
    reporting: bool,
}

/// What all pairs lead to.
struct Upstreams {
    echo: Echo,
    sink: SocketAddr,
    received: Arc<AtomicU64>,
    acks: AckServer,
    hl7: Option<Hl7>,
    dicom: Option<Dicom>,
    /// Whether `perf` can count on this machine.
    counts: bool,
}

/// One pair after the other, of one peer.
struct Bench<'a> {
    runtime: &'a Runtime,
    args: &'a Args,
    upstreams: &'a Upstreams,
    peer: Peer,
    dir: &'a Path,
}

fn main() -> io::Result<()> {
    let args = Args::parse();
    for warning in sys::harden::process() {
        println!("note: {warning}");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let home = tempfile::tempdir()?;
    if args.reporting {
        println!("{}", reporting::run(&runtime, &args.common, home.path())?);
        return Ok(());
    }
    let upstreams = Upstreams::start(&runtime, home.path())?;
    let chosen = if args.peers.is_empty() {
        Peer::ALL.to_vec()
    } else {
        args.peers.clone()
    };
    let peers: Vec<Peer> = chosen
        .into_iter()
        .filter(|peer| report_if_missing(peer.installed(), peer.name()))
        .collect();
    let mut columns: Vec<(&str, Vec<Figures>)> =
        peers.iter().map(|peer| (peer.name(), Vec::new())).collect();
    for round in 1..=args.common.rounds {
        for (peer, column) in peers.iter().zip(&mut columns) {
            println!("round {round}: {}", peer.name());
            let dir = tempfile::tempdir()?;
            let bench = Bench {
                runtime: &runtime,
                args: &args,
                upstreams: &upstreams,
                peer: *peer,
                dir: dir.path(),
            };
            column.1.push(bench.measure(round == 1).inspect_err(|_| {
                eprintln!("kept {} to look into", dir.keep().display());
            })?);
        }
    }
    println!("{}", table::markdown(&columns));
    Ok(())
}

/// Reports what is left out.
fn report_if_missing(installed: bool, what: &str) -> bool {
    if !installed {
        println!("skipped: {what} (not installed)");
    }
    installed
}

impl Upstreams {
    fn start(runtime: &Runtime, dir: &Path) -> io::Result<Self> {
        let (sink, sunk) = sink::sink_server()?;
        let hl7 = Hl7::start(&dir.join("hl7"))?;
        report_if_missing(hl7.is_some(), "python-hl7");
        let dicom = Dicom::start(&dir.join("dicom"));
        report_if_missing(dicom.is_some(), cluster_tests::peers::dicom::TOOLS);
        let counts = counts::is_available();
        report_if_missing(
            counts,
            "perf as root, which counts system calls and allocations",
        );
        Ok(Self {
            echo: Echo::start(runtime.handle()),
            sink,
            received: sunk,
            acks: AckServer::start(),
            hl7,
            dicom,
            counts,
        })
    }
}

impl Bench<'_> {
    fn measure(&self, is_first: bool) -> io::Result<Figures> {
        let mut figures = Figures {
            idle_flow_kib: f64::NAN,
            storm_served: f64::NAN,
            storm_seconds: f64::NAN,
            ..Figures::default()
        };
        self.bulk(&mut figures)?;
        self.requests(&mut figures)?;
        if is_first {
            // Some products take minutes for either.
            self.idle(&mut figures)?;
            self.storm(&mut figures)?;
        }
        self.clients(&mut figures)?;
        Ok(figures)
    }

    fn pair(&self, name: &str, protocol: &str, upstream: SocketAddr) -> io::Result<Pair> {
        let (ward, dir) = (&self.args.common.ward, self.dir.join(name));
        Pair::start(self.peer, ward, &dir, (protocol, upstream))
    }

    fn bulk(&self, figures: &mut Figures) -> io::Result<()> {
        let length = self.args.common.duration();
        let pair = self.pair("bulk", "tcp", self.upstreams.sink)?;
        let before = usage::cpu_time(&pair.pids());
        let bytes = load::bulk(pair.address, &self.upstreams.received, length)? as f64;
        let used = usage::cpu_time(&pair.pids()) - before;
        figures.bulk_gbit = bytes * 8.0 / 1e9 / length.as_secs_f64();
        figures.cpu_seconds_per_gb = used.as_secs_f64() / (bytes / 1e9);
        let mebibytes = 1000;
        figures.mebibyte = self.counted(&pair, mebibytes, || {
            load::send_mebibytes(pair.address, &self.upstreams.received, mebibytes)
        })?;
        Ok(())
    }

    fn requests(&self, figures: &mut Figures) -> io::Result<()> {
        let length = self.args.common.duration();
        let pair = self.pair("echo", "tcp", self.upstreams.echo.address)?;
        if self.peer.has_tls() {
            let some = load::new_flows(pair.address, 4, Duration::from_millis(300));
            handshake::expect_x25519(|| self.runtime.block_on(some))?;
        }
        self.runtime.block_on(async {
            let one = load::requests(pair.address, 1, length).await?;
            figures.latency_p50_us = one.value_at_quantile(0.5) as f64 / 1e3;
            figures.latency_p99_us = one.value_at_quantile(0.99) as f64 / 1e3;
            let many = load::requests(pair.address, 64, length).await?;
            figures.requests_per_second = many.len() as f64 / length.as_secs_f64();
            let before = usage::cpu_time(&pair.pids());
            let (flows, cut) = load::new_flows(pair.address, 16, length).await;
            if cut > 0 {
                println!("  {cut} new flows were cut");
            }
            let used = usage::cpu_time(&pair.pids()) - before;
            figures.flows_per_second = flows as f64 / length.as_secs_f64();
            figures.cpu_per_flow_us = used.as_secs_f64() * 1e6 / flows as f64;
            Ok(())
        })
    }

    /// On a pair that has not been stretched by other loads.
    fn idle(&self, figures: &mut Figures) -> io::Result<()> {
        let pair = self.pair("idle", "tcp", self.upstreams.echo.address)?;
        let before = usage::memory_bytes(&pair.pids());
        let idle = load::idle(&pair.addresses, self.args.idle);
        let flows = match self.runtime.block_on(idle) {
            Ok(flows) => flows,
            // Some products cannot hold that many.
            Err(error) => {
                println!("  does not hold {} idle flows: {error}", self.args.idle);
                return Ok(());
            }
        };
        let grown = usage::memory_bytes(&pair.pids()).saturating_sub(before);
        figures.idle_flow_kib = grown as f64 / 1024.0 / flows.len() as f64;
        Ok(())
    }

    /// Of Ward twice: when all were cut, it knows every device, and has a tunnel for none.
    fn storm(&self, figures: &mut Figures) -> io::Result<()> {
        let (runtime, devices) = (self.runtime, self.args.storm);
        let storm = |address| runtime.block_on(load::reconnect_all(address, devices));
        let seen = match self.peer {
            // Its cluster archives.
            Peer::WardObserve => {
                let dir = self.dir.join("storm");
                std::fs::create_dir_all(&dir)?;
                let mut site = Site::start(runtime.handle(), &self.args.common.ward, &dir);
                let address =
                    site.many_devices(runtime.handle(), devices, self.upstreams.echo.address);
                storm(address);
                storm(address)
            }
            Peer::Ward | Peer::WardDurable => return Ok(()),
            Peer::Splice | Peer::Stunnel | Peer::Haproxy | Peer::Nginx | Peer::Spiped => storm(
                self.pair("storm", "tcp", self.upstreams.echo.address)?
                    .address,
            ),
        };
        figures.storm_served = seen.served as f64;
        figures.storm_seconds = seen.took.as_secs_f64();
        Ok(())
    }

    fn clients(&self, figures: &mut Figures) -> io::Result<()> {
        let upstreams = self.upstreams;
        let pair = self.pair("acks", "hl7", upstreams.acks.address)?;
        let messages = 2000;
        let work = || load::hl7(pair.address, messages);
        figures.message = self.counted(&pair, messages, work)?;
        drop(pair);
        (figures.hl7_per_second, figures.images_per_second) = (f64::NAN, f64::NAN);
        if let Some(hl7) = &upstreams.hl7 {
            let pair = self.pair("hl7", "hl7", hl7.server.address)?;
            figures.hl7_per_second = hl7.measure(pair.address, &self.dir.join("client"))?;
        }
        if let Some(dicom) = &upstreams.dicom {
            let pair = self.pair("dicom", "dicom", dicom.address)?;
            figures.images_per_second = dicom.measure(pair.address)?;
        }
        Ok(())
    }

    /// What both halves did for each of `times`, where that can be counted.
    fn counted(
        &self,
        pair: &Pair,
        times: usize,
        work: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<Option<Counts>> {
        if !self.upstreams.counts {
            return Ok(None);
        }
        let dir = self.dir.join(format!("counts-{times}"));
        let all = counts::count(&pair.pids(), &dir, work)?;
        Ok(Some(all.per_operation(times)))
    }
}
