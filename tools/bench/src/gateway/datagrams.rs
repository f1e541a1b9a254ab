//! UDP through Ward's pair, beside two of nginx's unencrypted proxies and beside no proxy: the
//! latency of one device, and the loss when several send at a fixed rate.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_harness::process::usage;
use cluster_harness::statistics::median;
use hdrhistogram::Histogram;

use super::load::MESSAGE_BYTES;
use super::peers::{Pair, Peer};
use crate::BenchArguments;
use crate::goal::{cell, heading, line};

const ROWS: [Option<Peer>; 4] = [
    None,
    Some(Peer::Nginx),
    Some(Peer::Ward),
    Some(Peer::WardObserve),
];

/// Each sends one datagram a millisecond, which is half of what Ward allows a device.
const DEVICES: usize = 20;
const INTERVAL: Duration = Duration::from_millis(1);

/// The first byte of a datagram that the server sends back. It only counts the others.
const ECHOED: u8 = 1;

/// After so long without a datagram, the rest is lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Round trip p50 and p99 in µs, datagrams sent a second, lost ones, and CPU µs for each.
type Figures = [f64; 5];

/// Runs it, and returns a table in Markdown: medians of the rounds, and the sum of their losses.
///
/// # Errors
/// When a pair does not start, a single datagram gets no answer, or an archive has gaps.
pub fn run(arguments: &BenchArguments, dir: &Path) -> io::Result<String> {
    let (server, received) = start_server()?;
    let mut rows = ROWS.map(|_| Vec::<Figures>::new());
    for round in 0..arguments.rounds {
        for (row, peer) in ROWS.into_iter().enumerate() {
            let dir = dir.join(format!("{round}-{row}"));
            let start = |peer| Pair::start_udp(peer, &arguments.ward, &dir, (server, DEVICES));
            let pair = peer.map(start).transpose()?;
            let (addresses, pids) = match &pair {
                Some(pair) => (pair.addresses.clone(), pair.pids()),
                None => (vec![server; DEVICES], Vec::new()),
            };
            let devices = addresses.into_iter().map(connect);
            let devices = devices.collect::<io::Result<Vec<_>>>()?;
            let [p50, p99] = latency(&devices[0], arguments.duration())?;
            let before = usage::cpu_time(&pids);
            let (sent, rate, lost) = load(&devices, &received, arguments.duration())?;
            let cpu = (usage::cpu_time(&pids) - before).as_secs_f64() * 1e6 / sent as f64;
            rows[row].push([p50, p99, rate, lost as f64, cpu]);
            pair.map_or(Ok(()), Pair::finish)?;
        }
    }
    let names = ["p50, µs", "p99, µs", "datagrams/s", "lost", "CPU each, µs"];
    let mut text = heading(&[&["UDP"][..], &names].concat());
    for (peer, rounds) in ROWS.into_iter().zip(rows) {
        let column = |at: usize| rounds.iter().map(move |figures| figures[at]);
        let mut cells = [0, 1, 2, 3, 4].map(|at| cell(median(column(at))));
        cells[3] = column(3).sum::<f64>().to_string();
        let name = peer.map_or("no proxy", Peer::name).to_owned();
        text += &line([name].into_iter().chain(cells));
    }
    Ok(text)
}

/// A server for as long as the process runs, and how many datagrams it has counted.
fn start_server() -> io::Result<(SocketAddr, Arc<AtomicU64>)> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    rustix::net::sockopt::set_socket_recv_buffer_size(&socket, 8 << 20)?;
    let address = socket.local_addr()?;
    let received = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&received);
    std::thread::Builder::new().spawn(move || {
        let mut datagram = [0; MESSAGE_BYTES];
        while let Ok((_, from)) = socket.recv_from(&mut datagram) {
            if datagram[0] == ECHOED {
                socket.send_to(&datagram, from).expect("loopback takes it");
            } else {
                counter.fetch_add(1, Ordering::Relaxed);
            }
        }
    })?;
    Ok((address, received))
}

/// A device whose session is open.
fn connect(address: SocketAddr) -> io::Result<UdpSocket> {
    let device = UdpSocket::bind("127.0.0.1:0")?;
    device.connect(address)?;
    device.set_read_timeout(Some(IDLE_TIMEOUT))?;
    round_trip(&device)?;
    Ok(device)
}

fn round_trip(device: &UdpSocket) -> io::Result<Duration> {
    let mut datagram = [ECHOED; MESSAGE_BYTES];
    let start = sys::clock::monotonic();
    device.send(&datagram)?;
    device.recv(&mut datagram)?;
    Ok(start.elapsed())
}

fn latency(device: &UdpSocket, duration: Duration) -> io::Result<[f64; 2]> {
    let mut latencies = Histogram::<u64>::new(3).map_err(io::Error::other)?;
    let start = sys::clock::monotonic();
    while start.elapsed() < duration {
        latencies += round_trip(device)?.as_nanos() as u64;
        std::thread::sleep(INTERVAL);
    }
    Ok([0.5, 0.99].map(|it| latencies.value_at_quantile(it) as f64 / 1e3))
}

/// Returns how many datagrams were sent, how many a second, and how many did not arrive.
fn load(
    devices: &[UdpSocket],
    received: &AtomicU64,
    duration: Duration,
) -> io::Result<(u64, f64, u64)> {
    received.store(0, Ordering::Relaxed);
    let start = sys::clock::monotonic();
    let turns = duration.div_duration_f64(INTERVAL);
    for turn in 1..=turns as u32 {
        for device in devices {
            device.send(&[0; MESSAGE_BYTES])?;
        }
        std::thread::sleep((INTERVAL * turn).saturating_sub(start.elapsed()));
    }
    let sent = turns as u64 * devices.len() as u64;
    let rate = sent as f64 / start.elapsed().as_secs_f64();
    let end = sys::clock::monotonic();
    while received.load(Ordering::Relaxed) < sent && end.elapsed() < IDLE_TIMEOUT {
        std::thread::sleep(10 * INTERVAL);
    }
    Ok((sent, rate, sent - received.load(Ordering::Relaxed)))
}
