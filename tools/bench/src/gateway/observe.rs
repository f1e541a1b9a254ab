//! What the archive adds to the latency of one connection. That can be less than the machine varies
//! between two rounds of the large table, so here the pairs run side by side and get the load in
//! many short turns. A second pair without an archive shows the error of the method.

use std::fmt::Write as _;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use tokio::runtime::Runtime;

use super::load::{self, MESSAGE_BYTES};
use super::minimal::{Records, bulk_sealer, root_hasher};
use super::mixed;
use super::peers::{Pair, Peer};
use crate::BenchArguments;
use crate::goal::heading;
use cluster_harness::peers::echo::Echo;
use cluster_harness::statistics::median;

/// Pairs that are compared with the first of them.
pub struct Table {
    title: &'static str,
    rows: &'static [Row],
    /// Whether another device sends bulk until each turn begins.
    is_after_bulk: bool,
}

type Row = (&'static str, Peer, Setup);

#[rustfmt::skip]
pub const TABLES: [Table; 2] = [
    Table { title: "one connection right after bulk", is_after_bulk: true, rows: &[
        ("archive off", Peer::Ward, Setup::Echo),
        ("archive off, beside a minimal archive", Peer::Ward, Setup::MinimalArchive),
        ("observe", Peer::WardObserve, Setup::Echo),
        ("stunnel", Peer::Stunnel, Setup::Echo),
        ("haproxy", Peer::Haproxy, Setup::Echo),
        ("nginx", Peer::Nginx, Setup::Echo),
    ] },
    Table { title: "one connection", is_after_bulk: false, rows: &[
        ("archive off", Peer::Ward, Setup::Echo),
        ("archive off, another pair", Peer::Ward, Setup::Echo),
        ("archive off, beside a minimal archive", Peer::Ward, Setup::MinimalArchive),
        ("observe", Peer::WardObserve, Setup::Echo),
        ("archive off, the server syncs", Peer::Ward, Setup::SyncingServer),
        ("durable", Peer::WardDurable, Setup::Echo),
        ("archive off, the server takes 1 ms", Peer::Ward, Setup::SlowServer),
        ("durable, the server takes 1 ms", Peer::WardDurable, Setup::SlowServer),
    ] },
];

/// What a pair leads to, and what runs beside it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Setup {
    Echo,
    /// The echo, and [`minimal_archive`].
    MinimalArchive,
    /// The minimal program for `durable`: an echo that first appends to a file and syncs it.
    SyncingServer,
    SlowServer,
}

/// What the archive writes for a request and its answer.
const EXCHANGE_BYTES: usize = 1_450;

/// The archive's commit interval.
const COMMIT_INTERVAL: Duration = Duration::from_millis(50);

/// What the archive's queue holds of a device that sends faster than the disk writes.
const BACKLOG_MIB: usize = 24;

const TURN: Duration = Duration::from_millis(400);

/// p50 and p99 in µs, and the requests a second.
type Figures = [f64; 3];

impl Table {
    /// Runs it, and returns it in Markdown: medians over all turns, and over their differences to
    /// the first row.
    ///
    /// # Errors
    /// When a flow is cut, or an archive has gaps.
    pub fn run(
        &self,
        runtime: &Runtime,
        arguments: &BenchArguments,
        dir: &Path,
    ) -> io::Result<String> {
        let echo = Echo::start(runtime.handle());
        let mixed = mixed::Server::start()?;
        let mut file = tempfile::tempfile_in(dir)?;
        let syncing = echo_after(move || {
            file.write_all(&[0x5a; EXCHANGE_BYTES])?;
            sys::durable::sync_data(&file)
        })?;
        let slow = echo_after(|| {
            std::thread::park_timeout(Duration::from_millis(1));
            Ok(())
        })?;
        let (rows, missing): (Vec<Row>, _) = self.rows.iter().partition(|row| row.1.installed());
        let mut turns = Vec::new();
        // Each round has new processes, each with a layout in memory of its own.
        for _ in 0..arguments.rounds {
            let home = tempfile::tempdir_in(dir)?;
            let start = |(row, &(_, peer, setup)): (usize, &Row)| {
                let server = match setup {
                    Setup::Echo | Setup::MinimalArchive if self.is_after_bulk => mixed.address,
                    Setup::Echo | Setup::MinimalArchive => echo.address,
                    Setup::SyncingServer => syncing,
                    Setup::SlowServer => slow,
                };
                let dir = home.path().join(row.to_string());
                Pair::start(peer, &arguments.ward, &dir, ("hl7", server))
            };
            let pairs = rows.iter().enumerate().map(start);
            let pairs = pairs.collect::<io::Result<Vec<Pair>>>()?;
            let warm_up = pairs.iter().map(|pair| measure(runtime, pair.address));
            let rate = warm_up.collect::<io::Result<Vec<Figures>>>()?[0][2];
            for turn in 0..rows.len() {
                let mut figures = vec![Figures::default(); rows.len()];
                // Each is first as often as the others.
                for row in (0..rows.len()).map(|row| (row + turn) % rows.len()) {
                    let pair = &pairs[row];
                    let archive = (rows[row].2 == Setup::MinimalArchive).then_some((dir, rate));
                    figures[row] = if self.is_after_bulk {
                        let monitor = runtime.block_on(load::connect(pair.address, 1))?;
                        mixed.bulk(pair, TURN)?;
                        let load = || requests(runtime, monitor, arguments.duration());
                        beside(archive, BACKLOG_MIB, load)?
                    } else {
                        beside(archive, 0, || measure(runtime, pair.address))?
                    };
                }
                turns.push(figures);
            }
            pairs.into_iter().try_for_each(Pair::finish)?;
        }
        let mut text = self.markdown(&rows, &turns);
        for (name, ..) in missing {
            writeln!(text, "skipped: {name} (not installed)").expect("a string grows");
        }
        Ok(text)
    }

    fn markdown(&self, rows: &[Row], turns: &[Vec<Figures>]) -> String {
        let mut text = heading(&[self.title, "p50, µs", "added", "p99, µs", "added"]);
        for (row, (name, ..)) in rows.iter().enumerate() {
            let [p50, p99] = [0, 1].map(|at| {
                let added = median(turns.iter().map(|it| it[row][at] - it[0][at]));
                let own = median(turns.iter().map(|it| it[row][at]));
                format!("{own:.0} | {added:+.1}")
            });
            writeln!(text, "| {name} | {p50} | {p99} |").expect("a string grows");
        }
        text
    }
}

/// Starts a server for one connection at a time, which does `work` before it returns a request. A
/// failure ends the connection, and with that the measurement.
fn echo_after(mut work: impl FnMut() -> io::Result<()> + Send + 'static) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    let mut serve = move |mut stream: TcpStream| -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut request = [0; MESSAGE_BYTES];
        loop {
            stream.read_exact(&mut request)?;
            work()?;
            stream.write_all(&request)?;
        }
    };
    std::thread::spawn(move || listener.incoming().flatten().for_each(|it| drop(serve(it))));
    Ok(address)
}

fn measure(runtime: &Runtime, address: SocketAddr) -> io::Result<Figures> {
    let connections = runtime.block_on(load::connect(address, 1))?;
    // Until the archive of the turn before has ended its work, and this one has begun.
    let (_, connections) = runtime.block_on(load::requests(connections, 4 * COMMIT_INTERVAL))?;
    requests(runtime, connections, TURN)
}

fn requests(
    runtime: &Runtime,
    connections: Vec<tokio::net::TcpStream>,
    length: Duration,
) -> io::Result<Figures> {
    let (latencies, _) = runtime.block_on(load::requests(connections, length))?;
    let [p50, p99] = [0.5, 0.99].map(|it| latencies.value_at_quantile(it) as f64 / 1e3);
    Ok([p50, p99, latencies.len() as f64 / length.as_secs_f64()])
}

/// Runs `load`, and meanwhile [`minimal_archive`] if its folder and rate are given.
fn beside(
    archive: Option<(&Path, f64)>,
    backlog_mib: usize,
    load: impl FnOnce() -> io::Result<Figures>,
) -> io::Result<Figures> {
    let Some((dir, rate)) = archive else {
        return load();
    };
    std::thread::scope(|scope| {
        let (running, stopped) = mpsc::channel();
        let archive = scope.spawn(move || minimal_archive(dir, rate, backlog_mib, &stopped));
        let figures = load();
        drop(running);
        archive.join().expect("it does not panic")?;
        figures
    })
}

/// What the format demands for this many requests a second, and nothing else: each request and each
/// answer is sealed as a record, hashed, appended and synced. It is a thread of the benchmark,
/// and shares only the processors and the disk with the gateways. It first seals, hashes and writes
/// the backlog of a large transfer.
fn minimal_archive(
    dir: &Path,
    rate: f64,
    backlog_mib: usize,
    stopped: &Receiver<()>,
) -> io::Result<()> {
    sys::scheduling::set_batch()?;
    let mut file = tempfile::tempfile_in(dir)?;
    let mut records = Records::default();
    let mut sealed = Vec::new();
    let mut since = sys::clock::monotonic();
    let mut bulk = bulk_sealer();
    let piece = vec![0; 1 << 20];
    let mut root = root_hasher();
    for _ in 0..backlog_mib {
        sealed.clear();
        bulk.update(&piece, &mut sealed).map_err(io::Error::other)?;
        root.push(&sealed);
        file.write_all(&sealed)?;
    }
    while stopped.recv_timeout(COMMIT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let now = sys::clock::monotonic();
        let requests = rate * (now - std::mem::replace(&mut since, now)).as_secs_f64();
        file.write_all(records.commit(2 * requests as usize))?;
        sys::durable::sync_data(&file)?;
    }
    Ok(())
}
