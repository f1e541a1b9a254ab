//! A device's connection that is open for days, and seldom used.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use fastrand::Rng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::Fault;
use crate::process::wait;

pub(super) struct Association {
    pub(super) protocol: &'static str,
    /// The faults since it was last used.
    pub(super) faults: BTreeSet<Fault>,
    address: SocketAddr,
    stream: Option<TcpStream>,
    random: Rng,
}

/// The result of one use.
#[derive(Default)]
pub(super) struct ExchangeResult {
    /// Bytes that came back unchanged.
    pub(super) bytes: u64,
    /// The worst fault since the last use, if the connection was lost.
    pub(super) lost: Option<Fault>,
}

impl Association {
    /// Through the port at `address`; it connects when it speaks first.
    pub(super) fn new(protocol: &'static str, address: SocketAddr, seed: u64) -> Self {
        Self {
            protocol,
            faults: BTreeSet::new(),
            address,
            stream: None,
            random: Rng::with_seed(seed),
        }
    }

    /// Sends a few messages and compares what comes back. A lost connection is replaced, as a
    /// device does.
    ///
    /// # Panics
    /// When something else comes back, or no new connection is accepted.
    pub(super) async fn exchange(&mut self) -> ExchangeResult {
        let mut result = ExchangeResult::default();
        if let Some(stream) = &mut self.stream {
            match exchange_messages(stream, self.protocol, &mut self.random).await {
                Ok(bytes) => result.bytes += bytes,
                Err(_) => {
                    // The worst of it: they are in that order.
                    let cause = self.faults.last().copied();
                    result.lost = Some(cause.unwrap_or(Fault::Nothing));
                    self.stream = None;
                }
            }
        }
        if self.stream.is_none() {
            let connected = timeout(wait::DEADLINE, self.connect()).await;
            result.bytes += connected.expect("a device is served again");
        }
        self.faults.clear();
        result
    }

    async fn connect(&mut self) -> u64 {
        loop {
            if let Ok(mut stream) = TcpStream::connect(self.address).await
                && let Ok(bytes) =
                    exchange_messages(&mut stream, self.protocol, &mut self.random).await
            {
                self.stream = Some(stream);
                return bytes;
            }
            tokio::time::sleep(RETRY).await;
        }
    }
}

async fn exchange_messages(
    stream: &mut TcpStream,
    protocol: &str,
    random: &mut Rng,
) -> io::Result<u64> {
    let mut bytes = 0;
    for _ in 0..MESSAGES {
        let message = message(protocol, random);
        let (mut from, mut to) = stream.split();
        let mut answer = vec![0; message.len()];
        let exchanged =
            async { tokio::try_join!(to.write_all(&message), from.read_exact(&mut answer)) };
        timeout(answer_timeout(protocol), exchanged).await??;
        assert!(answer == message, "{protocol}: something else came back");
        bytes += 2 * message.len() as u64;
    }
    Ok(bytes)
}

/// As the protocol frames it; what is in it is noise.
fn message(protocol: &str, random: &mut Rng) -> Vec<u8> {
    let length = random.u32(10..MESSAGE_BYTES_MAX);
    let noise: String = (0..length).map(|_| random.alphanumeric()).collect();
    let (head, end): (Vec<u8>, &[u8]) = match protocol {
        "hl7" => (b"\x0bMSH|^~\\&|".to_vec(), b"\x1c\r"),
        // P-DATA-TF (PS3.8, 9.3.5).
        "dicom" => ([&[4, 0], &length.to_be_bytes()[..]].concat(), b""),
        _ => (Vec::new(), b""),
    };
    [&head, noise.as_bytes(), end].concat()
}

/// Longer than a gateway may need for another tunnel. Flows of other protocols are not resumed, so
/// that there is nothing to wait for.
fn answer_timeout(protocol: &str) -> Duration {
    match protocol {
        "tcp" => Duration::from_secs(10),
        _ => 2 * wait::DEADLINE,
    }
}

/// Of one conversation.
const MESSAGES: usize = 5;
const MESSAGE_BYTES_MAX: u32 = 100_000;
const RETRY: Duration = Duration::from_millis(100);
