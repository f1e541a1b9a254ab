//! The connection to the receiver of a replay, with a timeout on every step.

use std::io;
use std::time::Duration;

use net::address::HostPort;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::ReplayArguments;
use super::tls::TlsClient;
use crate::error::{Failure, Reason};

pub(super) struct Receiver {
    address: HostPort,
    tls: Option<TlsClient>,
    pub(super) timeout: Duration,
}

pub(super) struct Connection {
    stream: Box<dyn Stream>,
    timeout: Duration,
    /// What was received and not taken yet.
    received: Vec<u8>,
    /// Whether the receiver has closed it, without a reset.
    pub(super) is_closed: bool,
    /// Whether the receiver has reset it.
    pub(super) is_reset: bool,
}

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

impl Receiver {
    /// Reads the files of TLS; connects to nothing.
    pub(super) fn new(arguments: &ReplayArguments) -> Result<Self, Failure> {
        let tls = (!arguments.plaintext).then(|| TlsClient::new(arguments));
        Ok(Self {
            address: arguments.to.clone(),
            tls: tls.transpose()?,
            timeout: Duration::from_secs(arguments.timeout),
        })
    }

    pub(super) async fn connect(&self) -> Result<Connection, Failure> {
        let address = &self.address;
        let failed = |error: io::Error| {
            let sentence = format!("cannot connect to {address}: {error}; check --to");
            Failure::new(Reason::UNAVAILABLE, sentence)
        };
        let tcp = timeout(self.timeout, TcpStream::connect(address.to_string())).await;
        let tcp = tcp.map_err(io::Error::from).flatten().map_err(failed)?;
        tcp.set_nodelay(true).map_err(failed)?;
        let stream: Box<dyn Stream> = match &self.tls {
            Some(tls) => Box::new(Box::pin(tls.handshake(tcp, self.timeout)).await?),
            None => Box::new(tcp),
        };
        Ok(Connection {
            stream,
            timeout: self.timeout,
            received: Vec::new(),
            is_closed: false,
            is_reset: false,
        })
    }
}

impl Connection {
    pub(super) async fn send(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        for chunk in bytes.chunks(CHUNK_BYTES) {
            let write = async {
                self.stream.write_all(chunk).await?;
                self.stream.flush().await
            };
            let written = timeout(self.timeout, write).await;
            written
                .map_err(|_| timed_out(self.timeout))?
                .map_err(lost)?;
        }
        Ok(())
    }

    /// Receives the next unit of a protocol; `length` answers how long it is once that is known.
    /// Nothing is lost when the future is dropped.
    pub(super) async fn receive(
        &mut self,
        length: impl Fn(&[u8]) -> Option<usize>,
    ) -> Result<Vec<u8>, Failure> {
        loop {
            match length(&self.received) {
                Some(length) if length <= self.received.len() => {
                    return Ok(self.received.drain(..length).collect());
                }
                length if length.unwrap_or(self.received.len()) > ANSWER_BYTES_MAX => {
                    return Err(unexpected("more than an answer"));
                }
                Some(_) | None => {}
            }
            self.received.reserve(CHUNK_BYTES);
            let read = self.stream.read_buf(&mut self.received).await;
            self.is_reset = read
                .as_ref()
                .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionReset);
            self.is_closed = match read {
                // Many servers end TLS without their last alert.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => true,
                read => read.map_err(lost)? == 0,
            };
            if self.is_closed {
                let sentence = "the receiver closed the connection without an answer";
                return Err(Failure::new(Reason::UNAVAILABLE, sentence));
            }
        }
    }

    /// Whether text has come that is no whole unit.
    pub(super) fn has_unread_text(&self) -> bool {
        self.received.iter().any(u8::is_ascii_graphic)
    }

    /// Ends the sending direction; answers can still be received. Returns whether that worked.
    pub(super) async fn close(&mut self) -> bool {
        matches!(
            timeout(self.timeout, self.stream.shutdown()).await,
            Ok(Ok(()))
        )
    }
}

/// The receiver took too long.
pub(super) fn timed_out(after: Duration) -> Failure {
    let seconds = after.as_secs();
    let sentence = format!("the receiver did not answer within {seconds} s (--timeout)");
    Failure::new(Reason::DEADLINE, sentence)
}

/// The receiver does not follow the protocol.
pub(super) fn unexpected(what: &str) -> Failure {
    let sentence = format!("the receiver sent {what}: check its port, and whether it expects TLS");
    Failure::new(Reason::CHECK_FAILED, sentence)
}

fn lost(error: io::Error) -> Failure {
    let sentence = format!("the connection to the receiver was lost: {error}");
    Failure::new(Reason::UNAVAILABLE, sentence)
}

/// So many bytes are written within one timeout, or read at once.
const CHUNK_BYTES: usize = 64 * 1024;

/// The longest answer; that to a query may have many results.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;
