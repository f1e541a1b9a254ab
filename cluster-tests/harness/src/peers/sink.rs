//! A server that discards what it receives.

use std::io::{self, Read};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

/// Starts one with a thread for each connection; returns its address and the bytes that it has
/// read.
///
/// # Errors
/// When no port is free.
pub fn sink_server() -> io::Result<(SocketAddr, Arc<AtomicU64>)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    let bytes = Arc::new(AtomicU64::new(0));
    let count = bytes.clone();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let count = count.clone();
            thread::spawn(move || {
                let mut buffer = vec![0; BUFFER_BYTES];
                while let Ok(read @ 1..) = stream.read(&mut buffer) {
                    count.fetch_add(read as u64, Ordering::Relaxed);
                }
            });
        }
    });
    Ok((address, bytes))
}

const BUFFER_BYTES: usize = 256 << 10;
