//! Puts Ward and its peers under the same load, interleaved, and prints medians as a table.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "printing is its job"
)]

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bench::BenchArguments;
use bench::gateway::byte_counts::{self, ByteCounts};
use bench::gateway::clients::{Dicom, Hl7};
use bench::gateway::counts::{self, Counts};
use bench::gateway::disk::Disk;
use bench::gateway::figures::{CONNECTIONS, Column, Figures, RequestFigures};
use bench::gateway::load::{self, WARM_UP, gbit};
use bench::gateway::peers::{Pair, Peer};
use bench::gateway::{
    archive, datagrams, handshake, instructions, mixed, observe, plot, reporting, sessions, table,
};
use clap::Parser;
use cluster_harness::peers::echo::Echo;
use cluster_harness::peers::hl7::AckServer;
use cluster_harness::peers::sink;
use cluster_harness::process::tool::path_text;
use cluster_harness::process::usage;
use cluster_harness::site::Site;
use tokio::runtime::Runtime;

#[derive(Parser)]
struct Args {
    #[command(flatten)]
    common: BenchArguments,
    /// The products to compare; all that are installed by default.
    #[arg(long, value_enum, value_delimiter = ',')]
    peers: Vec<Peer>,
    /// The loads; all by default.
    #[arg(long, value_enum, value_delimiter = ',')]
    loads: Vec<Load>,
    /// What Ward's routes take the requests for; with `hl7`, each is an object of the archive.
    #[arg(long, default_value = "hl7")]
    protocol: String,
    /// Where to write a plot of rate and p99 over the number of connections, as SVG.
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Idle flows, in the first round only; each takes two descriptors of every process.
    #[arg(long, default_value_t = 9_000)]
    idle: usize,
    /// Devices that connect at once, with certificates of their own where the product has them; in
    /// the first round only.
    #[arg(long, default_value_t = 5_000)]
    storm: usize,
    /// Compare Ward with and without reports to a collector instead.
    #[arg(long, conflicts_with = "peers")]
    reporting: bool,
    /// Count the instructions of a message with callgrind instead.
    #[arg(long, conflicts_with_all = ["peers", "reporting"])]
    instructions: bool,
    /// Measure the memory of bare TLS sessions instead.
    #[arg(long, conflicts_with_all = ["peers", "reporting", "instructions"])]
    sessions: bool,
    /// Measure what the archive adds to the latency of one connection instead, also after bulk.
    #[arg(long, conflicts_with_all = ["peers", "reporting", "instructions", "sessions"])]
    #[arg(conflicts_with_all = ["compare", "seconds"])]
    observe: bool,
    /// Compare UDP with nginx's unencrypted proxy instead.
    #[arg(long, conflicts_with_all = ["peers", "reporting", "instructions", "sessions"])]
    #[arg(conflicts_with_all = ["compare", "observe"])]
    udp: bool,
}

/// What a pair is measured with. The last four take long, and are in the first round only.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Load {
    Bulk,
    FourStreams,
    /// Images by DCMTK.
    Dicom,
    Requests,
    /// A request every 2 ms while a scanner sends 1 Gbit/s, and right after that.
    Mixed,
    NewConnections,
    Idle,
    Storm,
    /// python-hl7.
    Clients,
    /// System calls, allocations, and what is done with each byte.
    Counts,
}

impl Args {
    fn has(&self, load: Load) -> bool {
        self.loads.is_empty() || self.loads.contains(&load)
    }

    /// The products that are installed, each with the build of Ward for it.
    fn columns(&self) -> Vec<(Column, &Path)> {
        let chosen = if self.peers.is_empty() {
            &Peer::DEFAULT[..]
        } else {
            &self.peers
        };
        let column = |name: String, peer| Column {
            name,
            peer,
            rounds: Vec::new(),
        };
        let peers = chosen.iter().copied();
        let peers = peers.filter(|peer| report_if_missing(peer.installed(), peer.name()));
        let mut columns = Vec::new();
        for peer in peers {
            columns.push((column(peer.name().to_owned(), peer), &*self.common.ward));
            // Earlier releases have no hybrid key exchange.
            let is_compared = peer.is_ward() && peer != Peer::WardHybrid;
            for build in self.common.compare.iter().filter(|_| is_compared) {
                let name = format!("{} ({})", peer.name(), build.display());
                columns.push((column(name, peer), &**build));
            }
        }
        columns.sort_by_key(|(column, _)| column.peer != Peer::WardObserve);
        columns
    }
}

/// What all pairs lead to.
struct Upstreams {
    echo: Echo,
    sink: SocketAddr,
    received: Arc<AtomicU64>,
    mixed: mixed::Server,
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
    ward: &'a Path,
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
    if args.observe {
        for table in observe::TABLES {
            println!("{}", table.run(&runtime, &args.common, home.path())?);
        }
        return Ok(());
    }
    if args.udp {
        println!("{}", datagrams::run(&args.common, home.path())?);
        return Ok(());
    }
    if args.sessions {
        let kib = sessions::memory_kib(home.path());
        let kib = kib.map_err(|error| io::Error::other(error.to_string()))?;
        println!("{kib:.1} KiB for both ends of an idle TLS session");
        return Ok(());
    }
    if args.instructions {
        return print_instructions(&args.common);
    }
    compare(&runtime, &args, home.path())
}

/// Measures each product in each round, and prints the tables.
fn compare(runtime: &Runtime, args: &Args, home: &Path) -> io::Result<()> {
    let upstreams = Upstreams::start(runtime, home)?;
    let mut columns = args.columns();
    let mut disks = Vec::new();
    let has_archive = columns.iter().any(|(column, _)| column.peer.has_archive());
    for round in 1..=args.common.rounds {
        for (index, (column, ward)) in columns.iter_mut().enumerate() {
            println!("round {round}: {}", column.name);
            let dir = tempfile::tempdir()?;
            let ward = handshake::program(column.peer, ward, dir.path())?;
            let bench = Bench {
                runtime,
                args,
                upstreams: &upstreams,
                peer: column.peer,
                ward: &ward,
                dir: dir.path(),
            };
            column.rounds.push(bench.measure(round).inspect_err(|_| {
                eprintln!("kept {} to look into", dir.keep().display());
            })?);
            // After the first column, which would otherwise use the disk right after this load.
            if has_archive && index == 0 {
                let disk = Disk::measure(runtime, home)?;
                println!("round {round}: the disk, {:.1} Gbit/s", disk.gbit);
                disks.push(disk);
            }
        }
    }
    let columns: Vec<Column> = columns.into_iter().map(|(column, _)| column).collect();
    println!("{}", table::markdown(&columns, Disk::medians(&disks)));
    if !disks.is_empty() {
        println!("Each archive passed `ward archive verify`, and none has a gap.");
    }
    let classical = handshake::X25519.name;
    let hybrid = handshake::HYBRID.name;
    println!("Key exchange: {hybrid} for \"hybrid\", {classical} for all others with TLS.");
    if let Some(path) = &args.plot {
        let svg = plot::svg(&columns).map_err(|error| io::Error::other(error.to_string()))?;
        std::fs::write(path, svg)?;
    }
    Ok(())
}

fn print_instructions(args: &BenchArguments) -> io::Result<()> {
    let server = AckServer::start();
    for ward in std::iter::once(&args.ward).chain(&args.compare) {
        let dir = tempfile::tempdir()?;
        let count = instructions::per_message(ward, dir.path(), server.address)?;
        println!("{}: {count} instructions an HL7 message", ward.display());
    }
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
        let dicom = Dicom::start(&dir.join("dicom"))?;
        report_if_missing(dicom.is_some(), "DCMTK");
        let counts = counts::is_available() && byte_counts::is_available();
        report_if_missing(
            counts,
            "perf as root, which counts system calls and allocations",
        );
        Ok(Self {
            echo: Echo::start(runtime.handle()),
            sink,
            received: sunk,
            mixed: mixed::Server::start()?,
            acks: AckServer::start(),
            hl7,
            dicom,
            counts,
        })
    }
}

impl Bench<'_> {
    fn measure(&self, round: usize) -> io::Result<Figures> {
        type Step<'a> = fn(&Bench<'a>, &mut Figures) -> io::Result<()>;
        let is_first = round == 1;
        let mut steps: [(Load, bool, Step<'_>); 10] = [
            (Load::Bulk, true, Self::bulk),
            (Load::FourStreams, true, Self::four_streams),
            (Load::Dicom, true, Self::dicom),
            (Load::Requests, true, Self::requests),
            (Load::Mixed, true, Self::mixed),
            (Load::NewConnections, true, Self::new_connections),
            (Load::Idle, is_first, Self::idle),
            (Load::Storm, is_first, Self::storm),
            (Load::Clients, is_first, Self::clients),
            (
                Load::Counts,
                is_first && self.upstreams.counts,
                Self::counts,
            ),
        ];
        // Otherwise four streams would always get the disk right after the load of one.
        if round.is_multiple_of(2) {
            steps.swap(0, 1);
        }
        let mut figures = Figures::NONE;
        for (load, is_due, step) in steps {
            if is_due && self.args.has(load) {
                step(self, &mut figures)?;
            }
        }
        Ok(figures)
    }

    fn pair(&self, name: &str, protocol: &str, upstream: SocketAddr) -> io::Result<Pair> {
        let dir = self.dir.join(name);
        Pair::start(self.peer, self.ward, &dir, (protocol, upstream))
    }

    fn bulk(&self, figures: &mut Figures) -> io::Result<()> {
        let length = self.args.common.duration();
        let pair = self.pair("bulk", "tcp", self.upstreams.sink)?;
        let before = usage::cpu_time(&pair.pids());
        let received = &self.upstreams.received;
        let earlier = received.load(Ordering::Relaxed);
        let bytes = load::bulk(pair.address, received, length)?;
        let used = pair.cpu_time_when_idle() - before;
        let all_bytes = received.load(Ordering::Relaxed) - earlier;
        figures.bulk_gbit = gbit(bytes, length);
        figures.cpu_seconds_per_gb = used.as_secs_f64() / (all_bytes as f64 / 1e9);
        pair.finish()
    }

    fn four_streams(&self, figures: &mut Figures) -> io::Result<()> {
        let length = self.args.common.duration();
        let pair = self.pair("four-streams", "tcp", self.upstreams.sink)?;
        let bytes = load::bulk_streams(pair.address, &self.upstreams.received, length, 4)?;
        figures.four_streams_gbit = gbit(bytes, length);
        pair.finish()
    }

    fn dicom(&self, figures: &mut Figures) -> io::Result<()> {
        let Some(dicom) = &self.upstreams.dicom else {
            return Ok(());
        };
        let pair = self.pair("dicom", "dicom", dicom.address)?;
        let before = usage::cpu_time(&pair.pids());

        let begun = sys::clock::monotonic();
        let bytes = dicom.store(pair.address)?;
        figures.dicom_gbit = gbit(bytes, begun.elapsed());

        let used = pair.cpu_time_when_idle() - before;
        figures.dicom_cpu_seconds_per_gb = used.as_secs_f64() / (bytes as f64 / 1e9);
        pair.finish()
    }

    fn requests(&self, figures: &mut Figures) -> io::Result<()> {
        let runtime = self.runtime;
        let length = self.args.common.duration();
        let pair = self.pair("requests", &self.args.protocol, self.upstreams.echo.address)?;
        let mut connections = Vec::new();
        for (count, figures) in CONNECTIONS.into_iter().zip(&mut figures.requests) {
            let more = load::connect(pair.address, count - connections.len());
            connections.extend(runtime.block_on(more)?);
            (_, connections) = runtime.block_on(load::requests(connections, WARM_UP))?;
            let before = usage::cpu_time(&pair.pids());
            let latencies;
            (latencies, connections) = runtime.block_on(load::requests(connections, length))?;
            let used = usage::cpu_time(&pair.pids()) - before;
            *figures = RequestFigures {
                rate: latencies.len() as f64 / length.as_secs_f64(),
                p50_us: latencies.value_at_quantile(0.5) as f64 / 1e3,
                p99_us: latencies.value_at_quantile(0.99) as f64 / 1e3,
                cpu_us: used.as_secs_f64() * 1e6 / latencies.len() as f64,
            };
        }
        drop(connections);
        pair.finish()
    }

    fn mixed(&self, figures: &mut Figures) -> io::Result<()> {
        let server = &self.upstreams.mixed;
        let length = self.args.common.duration();
        let pair = self.pair("mixed", &self.args.protocol, server.address)?;
        server.measure(&pair, length, figures)?;
        pair.finish()
    }

    fn new_connections(&self, figures: &mut Figures) -> io::Result<()> {
        let runtime = self.runtime;
        let length = self.args.common.duration();
        let pair = self.pair("new", &self.args.protocol, self.upstreams.echo.address)?;
        let warm_up = || runtime.block_on(load::new_flows(pair.address, 16, WARM_UP));
        if self.peer.has_tls() {
            handshake::expect_group(self.peer, warm_up)?;
        } else {
            warm_up();
        }
        let before = usage::cpu_time(&pair.pids());
        let (flows, cut) = runtime.block_on(load::new_flows(pair.address, 16, length));
        if cut > 0 {
            println!("  {cut} new flows were cut");
        }
        let used = usage::cpu_time(&pair.pids()) - before;
        figures.flows_per_second = flows as f64 / length.as_secs_f64();
        figures.cpu_per_flow_us = used.as_secs_f64() * 1e6 / flows as f64;
        pair.finish()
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
                return pair.finish();
            }
        };
        let grown = usage::memory_bytes(&pair.pids()).saturating_sub(before);
        figures.idle_flow_kib = grown as f64 / 1024.0 / flows.len() as f64;
        drop(flows);
        pair.finish()
    }

    /// On a pair that has just started. Ward has neither tunnels nor data keys then, and makes a
    /// full handshake for each device; the others resume sessions of their one certificate.
    fn storm(&self, figures: &mut Figures) -> io::Result<()> {
        let runtime = self.runtime;
        let devices = self.args.storm;
        let storm = |address| runtime.block_on(load::reconnect_all(address, devices));
        let seen = match self.peer {
            Peer::Ward | Peer::WardHybrid | Peer::WardObserve => {
                let dir = self.dir.join("storm");
                std::fs::create_dir_all(&dir)?;
                let mut site = Site::start(runtime.handle(), self.ward, &dir);
                let server = self.upstreams.echo.address;
                let archives = self.peer.has_archive();
                let [edge] = site.many_devices(runtime.handle(), devices, server, archives)[..]
                else {
                    return Err(io::Error::other(
                        "these devices do not fit one edge; use 1 to 5000",
                    ));
                };
                let seen = storm(edge);
                if archives {
                    site.stop_gateways();
                    let folder = path_text(&site.home("core").join("archive"));
                    let verify = ["--archive-dir", &folder, "archive", "verify"];
                    archive::expect_complete(&site.cluster.tool.json(&verify))?;
                }
                seen
            }
            Peer::WardDurable => return Ok(()),
            Peer::Splice
            | Peer::Minimal
            | Peer::Stunnel
            | Peer::Haproxy
            | Peer::Nginx
            | Peer::Spiped => storm(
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
        if let Some(hl7) = &upstreams.hl7 {
            let pair = self.pair("hl7", "hl7", hl7.server.address)?;
            figures.hl7_per_second = hl7.measure(pair.address, &self.dir.join("client"))?;
            pair.finish()?;
        }
        Ok(())
    }

    fn counts(&self, figures: &mut Figures) -> io::Result<()> {
        let upstreams = self.upstreams;
        let mebibytes = 200;
        let messages = 2000;
        let pair = self.pair("mebibytes", "tcp", upstreams.sink)?;
        let work = || load::send_mebibytes(pair.address, &upstreams.received, mebibytes);
        figures.mebibyte = Some(self.counted(&pair, mebibytes, work)?);
        figures.byte = Some(self.byte_counts(&pair)?);
        pair.finish()?;
        let pair = self.pair("messages", "hl7", upstreams.acks.address)?;
        let work = || load::hl7(pair.address, messages);
        figures.message = Some(self.counted(&pair, messages, work)?);
        pair.finish()?;

        figures.calls_per_exchange = self.calls_per_exchange()?;
        Ok(())
    }

    /// Over several segments, and until the archive's jobs have seen them.
    fn byte_counts(&self, pair: &Pair) -> io::Result<ByteCounts> {
        let mebibytes = 500;
        let send = || {
            load::send_mebibytes(pair.address, &self.upstreams.received, mebibytes)?;
            // With probes on these functions, a gateway never seems idle.
            std::thread::sleep(Duration::from_secs(3));
            Ok(())
        };
        let dir = self.dir.join("byte-counts");
        byte_counts::count(&pair.pids(), &dir, (mebibytes as u64) << 20, send)
    }

    fn calls_per_exchange(&self) -> io::Result<f64> {
        let pair = self.pair("calls", &self.args.protocol, self.upstreams.echo.address)?;
        let connections = self.runtime.block_on(load::connect(pair.address, 64))?;
        let work = || {
            let requests = load::requests(connections, self.args.common.duration());
            Ok(self.runtime.block_on(requests)?.0.len())
        };

        let of_both = counts::calls_per_operation(&pair.pids(), &self.dir.join("counts"), work)?;
        pair.finish()?;
        Ok(of_both / 2.0)
    }

    /// What both halves did for each of `times`.
    fn counted(
        &self,
        pair: &Pair,
        times: usize,
        work: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<Counts> {
        let dir = self.dir.join(format!("counts-{times}"));
        Ok(counts::count(&pair.pids(), &dir, work)?.per_operation(times))
    }
}
