//! The floor of an idle connection's memory: both ends of a session of rustls with mutual TLS,
//! without buffers, sockets or tasks.

use std::error::Error;
use std::path::Path;

use rustls::client::UnbufferedClientConnection;
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, UnbufferedStatus};

use crate::kms::pki::Pki;
use cluster_harness::process::usage::memory_bytes;

const SESSIONS: usize = 5_000;

/// KiB for both ends of a session, from the growth of this process.
///
/// # Errors
/// When a handshake fails.
pub fn memory_kib(dir: &Path) -> Result<f64, Box<dyn Error>> {
    let pki = Pki::create(dir)?;
    let client = pki.client();
    let server = pki.server();
    let own = [rustix::process::getpid()];
    let mut sessions = Vec::with_capacity(SESSIONS);
    let before = memory_bytes(&own);
    for _ in 0..SESSIONS {
        let mut edge = UnbufferedClientConnection::new(client.clone(), "127.0.0.1".try_into()?)?;
        let mut core = UnbufferedServerConnection::new(server.clone())?;
        let mut to_edge = Vec::new();
        let mut to_core = Vec::new();
        while edge.is_handshaking() || core.is_handshaking() {
            let used = step(edge.process_tls_records(&mut to_edge), &mut to_core)?;
            to_edge.drain(..used);
            let used = step(core.process_tls_records(&mut to_core), &mut to_edge)?;
            to_core.drain(..used);
        }
        sessions.push((edge, core));
    }
    Ok(memory_bytes(&own).saturating_sub(before) as f64 / 1024.0 / sessions.len() as f64)
}

/// Appends what one end has to send; returns how many received bytes it is done with.
fn step<Data>(
    status: UnbufferedStatus<'_, '_, Data>,
    out: &mut Vec<u8>,
) -> Result<usize, Box<dyn Error>> {
    let state = status.state?;
    if let ConnectionState::EncodeTlsData(mut data) = state {
        let mut record = [0; 16 * 1024];
        let count = data.encode(&mut record)?;
        out.extend_from_slice(&record[..count]);
    } else if let ConnectionState::TransmitTlsData(data) = state {
        data.done();
    }
    Ok(status.discard)
}
