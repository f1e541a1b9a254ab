//! A monitor's paced requests while a scanner sends 1 Gbit/s through the pair, and right after.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use hdrhistogram::Histogram;

use super::figures::Figures;
use super::load::{self, WARM_UP, gbit};
use super::paced;
use super::peers::Pair;

/// The server of both devices, since the other products lead to only one. It returns what begins
/// like an HL7 message, and counts and discards all else.
pub struct Server {
    pub address: SocketAddr,
    received: Arc<AtomicU64>,
}

impl Server {
    /// Listens on loopback for as long as the process runs.
    ///
    /// # Errors
    /// When no port is free.
    pub fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let received = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&received);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let counter = Arc::clone(&counter);
                std::thread::spawn(move || serve(stream, &counter));
            }
        });
        Ok(Self { address, received })
    }

    /// Sends as the pair's scanner, unpaced; returns the bytes that arrived within `length`.
    pub(super) fn bulk(&self, pair: &Pair, length: Duration) -> io::Result<u64> {
        load::bulk(pair.scanner, &self.received, length)
    }

    /// Measures for `length` during the bulk, and as long after it, on a pair that leads here.
    ///
    /// # Errors
    /// When a flow is cut.
    ///
    /// # Panics
    /// When the sender of the bulk panicked.
    pub fn measure(&self, pair: &Pair, length: Duration, figures: &mut Figures) -> io::Result<()> {
        let is_over = AtomicBool::new(false);
        let scanner = pair.scanner;
        let (during, rate) = std::thread::scope(|scope| {
            let bulk = scope.spawn(|| paced::bulk(scanner, &is_over));
            let measured = self.monitor_during_bulk(pair.address, length);
            is_over.store(true, Ordering::Relaxed);
            bulk.join().expect("it does not panic").and(measured)
        })?;
        let after = paced::monitor(pair.address, length)?;

        figures.mixed_gbit = rate;
        figures.during_bulk_p50_us = during.value_at_quantile(0.5) as f64 / 1e3;
        figures.during_bulk_p99_us = during.value_at_quantile(0.99) as f64 / 1e3;
        figures.after_bulk_p99_us = after.value_at_quantile(0.99) as f64 / 1e3;
        figures.mixed_longest_us = during.max().max(after.max()) as f64 / 1e3;
        Ok(())
    }

    /// The monitor's latencies, and the Gbit/s of bulk that arrived meanwhile.
    fn monitor_during_bulk(
        &self,
        address: SocketAddr,
        length: Duration,
    ) -> io::Result<(Histogram<u64>, f64)> {
        paced::monitor(address, WARM_UP)?;

        let begun = sys::clock::monotonic();
        let before = self.received.load(Ordering::Relaxed);
        let latencies = paced::monitor(address, length)?;
        let bytes = self.received.load(Ordering::Relaxed) - before;
        Ok((latencies, gbit(bytes, begun.elapsed())))
    }
}

fn serve(mut stream: TcpStream, received: &AtomicU64) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut buffer = vec![0; load::BULK_CHUNK];
    stream.peek(&mut buffer[..1])?;
    let is_monitor = buffer[0] == MLLP_START;
    while let read @ 1.. = stream.read(&mut buffer)? {
        if is_monitor {
            stream.write_all(&buffer[..read])?;
        } else {
            received.fetch_add(read as u64, Ordering::Relaxed);
        }
    }
    Ok(())
}

const MLLP_START: u8 = 0x0b;
