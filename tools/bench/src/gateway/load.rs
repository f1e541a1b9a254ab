//! The load: bulk, requests on persistent connections, new flows, idle flows.

use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, TryStreamExt};
use hdrhistogram::Histogram;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use cluster_harness::peers::hl7::{END, Hl7Client, message};
use cluster_harness::process::wait;
use cluster_harness::site::source_address;

/// Bytes of a request, and of its answer.
pub const MESSAGE_BYTES: usize = 256;

/// Before a load is measured.
pub const WARM_UP: Duration = Duration::from_millis(200);

pub(super) const BULK_CHUNK: usize = 256 << 10;

/// So many bytes in `length`, as Gbit/s.
pub fn gbit(bytes: u64, length: Duration) -> f64 {
    bytes as f64 * 8.0 / 1e9 / length.as_secs_f64()
}

/// Sends one stream for `length`; returns the bytes that arrived at `sink` in it.
///
/// # Errors
/// When the flow is cut.
pub fn bulk(address: SocketAddr, sink: &AtomicU64, length: Duration) -> io::Result<u64> {
    let mut stream = std::net::TcpStream::connect(address)?;
    let chunk = vec![0x5a; BULK_CHUNK];
    let before = sink.load(Ordering::Relaxed);
    let end = sys::clock::monotonic() + length;
    while sys::clock::monotonic() < end {
        stream.write_all(&chunk)?;
    }
    Ok(sink.load(Ordering::Relaxed) - before)
}

/// The same with so many streams at once.
///
/// # Errors
/// When a flow is cut.
///
/// # Panics
/// When a sender panicked.
pub fn bulk_streams(
    address: SocketAddr,
    sink: &AtomicU64,
    length: Duration,
    streams: usize,
) -> io::Result<u64> {
    std::thread::scope(|scope| {
        let send = move || bulk(address, sink, length);
        let others: Vec<_> = (1..streams).map(|_| scope.spawn(send)).collect();
        // The sink counts the bytes of all streams.
        let bytes = send()?;
        for other in others {
            other.join().expect("a sender does not panic")?;
        }
        Ok(bytes)
    })
}

/// Sends so many MiB on one stream and waits until all have arrived at `sink`.
///
/// # Errors
/// When the flow is cut.
pub fn send_mebibytes(address: SocketAddr, sink: &AtomicU64, count: usize) -> io::Result<()> {
    let end = sink.load(Ordering::Relaxed) + ((count as u64) << 20);
    let mut stream = std::net::TcpStream::connect(address)?;
    let chunk = vec![0x5a; 1 << 20];
    for _ in 0..count {
        stream.write_all(&chunk)?;
    }
    wait::until("all has arrived", || {
        (sink.load(Ordering::Relaxed) >= end).then_some(())
    });
    Ok(())
}

/// Sends HL7 messages of 2 KiB on one connection, each after the answer to the last one.
///
/// # Errors
/// When the flow is cut.
pub fn hl7(address: SocketAddr, count: usize) -> io::Result<()> {
    let mut client = Hl7Client::open(address)?;
    let message = message("M1", &"X".repeat(1900));
    for _ in 0..count {
        client.exchange(&message, wait::DEADLINE)?;
    }
    Ok(())
}

/// Opens so many persistent connections, each with a first request.
///
/// # Errors
/// When a flow is cut.
pub async fn connect(address: SocketAddr, count: usize) -> io::Result<Vec<TcpStream>> {
    let opened = futures::stream::iter(0..count).map(async |_| {
        let mut stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        exchange(&mut stream).await?;
        Ok(stream)
    });
    opened.buffered(CONNECTING_MAX).try_collect().await
}

/// Connections that [`connect`] opens at a time.
const CONNECTING_MAX: usize = 16;

/// Sends one request after the other on each connection for `length`. Returns the latencies in ns,
/// and the connections, which are still open.
///
/// # Errors
/// When a flow is cut.
///
/// # Panics
/// When a worker panicked.
pub async fn requests(
    connections: Vec<TcpStream>,
    length: Duration,
) -> io::Result<(Histogram<u64>, Vec<TcpStream>)> {
    let end = sys::clock::monotonic() + length;
    let workers = connections.into_iter().map(|mut stream| {
        sys::task::spawn("requests", async move {
            // No histogram: one for each connection would not fit into the processor's caches.
            let mut latencies = Vec::new();
            let mut begun = sys::clock::monotonic();
            while begun < end {
                exchange(&mut stream).await?;
                let answered = sys::clock::monotonic();
                latencies.push((answered - begun).as_nanos() as u64);
                begun = answered;
            }
            io::Result::Ok((latencies, stream))
        })
    });
    let mut all = histogram();
    let mut connections = Vec::new();
    for worker in join_all(workers).await {
        let (latencies, stream) = worker.expect("a worker does not panic")?;
        for latency in latencies {
            all.saturating_record(latency);
        }
        connections.push(stream);
    }
    Ok((all, connections))
}

/// New flows for `length` by `workers`: connect, one request, one answer, close. Returns how many
/// succeeded and how many were cut.
///
/// # Panics
/// When a worker panicked.
pub async fn new_flows(address: SocketAddr, workers: usize, length: Duration) -> (u64, u64) {
    let workers = (0..workers).map(|_| {
        sys::task::spawn("new flows", async move {
            let mut done = 0;
            let mut cut = 0;
            let end = sys::clock::monotonic() + length;
            while sys::clock::monotonic() < end {
                match complete_flow(address).await {
                    Ok(()) => done += 1,
                    Err(_) => cut += 1,
                }
            }
            (done, cut)
        })
    });
    let mut all = (0, 0);
    for worker in workers.collect::<Vec<_>>() {
        let (done, cut) = worker.await.expect("a worker does not panic");
        all = (all.0 + done, all.1 + cut);
    }
    all
}

async fn complete_flow(address: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    exchange(&mut stream).await?;
    stream.shutdown().await?;
    // Wait for the other side's end, so that both directions ended cleanly.
    while stream.read(&mut [0; 64]).await? > 0 {}
    Ok(())
}

/// Opens `count` flows with one request each, and returns them open.
///
/// # Errors
/// When a flow is cut, or they are not there within a minute.
pub async fn idle(addresses: &[SocketAddr], count: usize) -> io::Result<Vec<TcpStream>> {
    let opened = async {
        let mut flows = Vec::with_capacity(count);
        for address in addresses.iter().cycle().take(count) {
            let mut stream = TcpStream::connect(address).await?;
            exchange(&mut stream).await?;
            flows.push(stream);
        }
        io::Result::Ok(flows)
    };
    tokio::time::timeout(IDLE_MAX, opened).await?
}

/// A server that polls its connections in turn needs longer with each of them.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// What became of devices that all connected at once.
pub struct ReconnectResult {
    /// How many had an answer within [`RECONNECT_MAX`].
    pub served: usize,
    /// When the last of them had it.
    pub took: Duration,
}

/// So many devices connect at once, each from its own address, and again until it is answered. Then
/// all are cut.
///
/// # Panics
/// When a device panicked.
pub async fn reconnect_all(address: SocketAddr, devices: usize) -> ReconnectResult {
    let begun = sys::clock::monotonic();
    let devices = (0..devices).map(|number| {
        sys::task::spawn("device", async move {
            while begun.elapsed() < RECONNECT_MAX {
                let arrived = connect_from(address, source_address(number));
                match tokio::time::timeout(ANSWER_TIMEOUT, arrived).await {
                    Ok(Ok(stream)) => return Some((stream, begun.elapsed())),
                    Ok(Err(_)) | Err(_) => tokio::time::sleep(RETRY).await,
                }
            }
            None
        })
    });
    let mut served = Vec::new();
    for device in devices.collect::<Vec<_>>() {
        served.extend(device.await.expect("a device does not panic"));
    }
    ReconnectResult {
        served: served.len(),
        took: served
            .iter()
            .map(|(_, took)| *took)
            .max()
            .unwrap_or_default(),
    }
}

/// How long the devices of a storm try.
pub const RECONNECT_MAX: Duration = Duration::from_secs(60);

/// How long a device of a storm waits for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long it waits before it tries again.
const RETRY: Duration = Duration::from_millis(100);

async fn connect_from(address: SocketAddr, from: Ipv4Addr) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let mut stream = socket.connect(address).await?;
    stream.set_zero_linger()?;
    exchange(&mut stream).await?;
    Ok(stream)
}

async fn exchange(stream: &mut TcpStream) -> io::Result<()> {
    let mut message = request();
    stream.write_all(&message).await?;
    stream.read_exact(&mut message).await?;
    Ok(())
}

/// An HL7 message, so that routes of that protocol have a header to read.
pub(super) fn request() -> [u8; MESSAGE_BYTES] {
    const HEADER: &[u8] = b"\x0bMSH|^~\\&|MON|ICU|EHR|HOSP|20261124120000||ORU^R01|1|P|2.5\rOBX|";
    let mut message = [0x5a; MESSAGE_BYTES];
    message[..HEADER.len()].copy_from_slice(HEADER);
    message[MESSAGE_BYTES - END.len()..].copy_from_slice(&END);
    message
}

pub(super) fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1_000, 60_000_000_000, 3).expect("valid bounds")
}
