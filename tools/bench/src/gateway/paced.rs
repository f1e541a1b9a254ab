//! Loads that follow a schedule, whatever the pair does: a monitor, and bulk at a fixed rate.
//!
//! They run on threads, since tokio's timers are only exact to a millisecond.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster_harness::process::wait;
use hdrhistogram::Histogram;

use super::load::{self, BULK_CHUNK};

/// Sends requests for about `length`, and returns their latencies in ns. It connects again and
/// again, since chance decides which thread of a proxy serves a connection.
pub(super) fn monitor(address: SocketAddr, length: Duration) -> io::Result<Histogram<u64>> {
    let connections = length.div_duration_f64(REQUEST_INTERVAL * REQUESTS_PER_CONNECTION);
    let mut latencies = load::histogram();

    for _ in 0..connections.ceil() as usize {
        let mut stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(wait::DEADLINE))?;
        let mut message = load::request();
        let mut exchange = || {
            stream.write_all(&message)?;
            stream.read_exact(&mut message)
        };

        // The first request waits for the handshake.
        exchange()?;
        record_requests(&mut latencies, exchange)?;
    }
    Ok(latencies)
}

/// Sends one stream at [`BULK_GBIT`] until `is_over`.
pub(super) fn bulk(address: SocketAddr, is_over: &AtomicBool) -> io::Result<()> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_write_timeout(Some(wait::DEADLINE))?;
    let chunk = vec![0x5a; BULK_CHUNK];

    let mut pace = BulkPace::start();
    while !is_over.load(Ordering::Relaxed) {
        stream.write_all(&chunk)?;
        pace.wait_after(BULK_CHUNK);
    }
    Ok(())
}

/// Slows work on bytes to 1 Gbit/s. It catches up after a stall.
pub struct BulkPace {
    planned: Instant,
}

impl BulkPace {
    pub fn start() -> Self {
        Self {
            planned: sys::clock::monotonic(),
        }
    }

    pub fn wait_after(&mut self, bytes: usize) {
        self.planned += Duration::from_secs_f64(bytes as f64 * 8.0 / (BULK_GBIT * 1e9));
        sleep_until(self.planned);
    }
}

/// A latency counts from the planned time, so a stall counts for every request that it delays.
fn record_requests(
    latencies: &mut Histogram<u64>,
    mut exchange: impl FnMut() -> io::Result<()>,
) -> io::Result<()> {
    let mut planned = sys::clock::monotonic();
    for _ in 0..REQUESTS_PER_CONNECTION {
        planned += REQUEST_INTERVAL;
        sleep_until(planned);

        exchange()?;
        latencies.saturating_record(planned.elapsed().as_nanos() as u64);
    }
    Ok(())
}

fn sleep_until(planned: Instant) {
    std::thread::sleep(planned.saturating_duration_since(sys::clock::monotonic()));
}

const BULK_GBIT: f64 = 1.0;
const REQUEST_INTERVAL: Duration = Duration::from_millis(2);
const REQUESTS_PER_CONNECTION: u32 = 100;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_stall_counts_for_every_request_that_it_delays() {
        let length = REQUEST_INTERVAL * REQUESTS_PER_CONNECTION;
        let mut stall = length;
        let exchange = || {
            std::thread::sleep(std::mem::take(&mut stall));
            Ok(())
        };

        let mut latencies = load::histogram();
        record_requests(&mut latencies, exchange).unwrap();

        // A lower bound, which holds on a machine of any speed.
        let median = Duration::from_nanos(latencies.value_at_quantile(0.5));
        assert!(median > length / 3, "{median:?}");
    }
}
