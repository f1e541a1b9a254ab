//! The connection to the receiver of a replay, with a timeout on every step. `ward test-message`
//! uses it too.

use std::io;
use std::time::Duration;

use net::address::HostPort;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::error::ReplayError;

/// Where a replay goes.
pub struct Receiver {
    pub address: HostPort,
    /// `None` for plain text.
    pub tls: Option<TlsClient>,
    /// How long to wait for the connection and for each answer.
    pub timeout: Duration,
}

pub struct TlsClient {
    pub connector: TlsConnector,
    /// The name in the receiver's certificate.
    pub name: ServerName<'static>,
}

pub struct Connection {
    stream: Box<dyn Stream>,
    timeout: Duration,
    /// What was received and not taken yet.
    received: Vec<u8>,
    /// Whether the receiver has closed it, without a reset.
    pub(super) is_closed: bool,
    pub(super) is_reset: bool,
}

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

impl Receiver {
    pub async fn connect(&self) -> Result<Connection, ReplayError> {
        let address = &self.address;
        let failed = |error| ReplayError::Connect {
            address: address.clone(),
            error,
        };
        let tcp = timeout(self.timeout, TcpStream::connect(address.to_string())).await;
        let tcp = tcp.map_err(io::Error::from).flatten().map_err(failed)?;
        tcp.set_nodelay(true).map_err(failed)?;
        let stream: Box<dyn Stream> = match &self.tls {
            Some(tls) => Box::new(Box::pin(tls.handshake(tcp, self.timeout)).await?),
            None => Box::new(tcp),
        };
        Ok(Connection::new(stream, self.timeout))
    }
}

impl TlsClient {
    async fn handshake(
        &self,
        tcp: TcpStream,
        wait: Duration,
    ) -> Result<TlsStream<TcpStream>, ReplayError> {
        let stream = timeout(wait, self.connector.connect(self.name.clone(), tcp)).await;
        stream.map_err(io::Error::from).flatten().map_err(|error| {
            match error.get_ref().and_then(|it| it.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(_)) => {
                    ReplayError::ForeignCertificate(error)
                }
                Some(rustls::Error::AlertReceived(_)) => ReplayError::TlsAlert(error),
                Some(_) | None => ReplayError::NoTls(error),
            }
        })
    }
}

impl Connection {
    /// The receiver's end of a connection. `timeout` is for writing.
    #[must_use]
    pub fn accepted(tcp: TcpStream, timeout: Duration) -> Self {
        Self::new(Box::new(tcp), timeout)
    }

    fn new(stream: Box<dyn Stream>, timeout: Duration) -> Self {
        Self {
            stream,
            timeout,
            received: Vec::new(),
            is_closed: false,
            is_reset: false,
        }
    }

    pub async fn send(&mut self, bytes: &[u8]) -> Result<(), ReplayError> {
        for chunk in bytes.chunks(CHUNK_BYTES) {
            let write = async {
                self.stream.write_all(chunk).await?;
                self.stream.flush().await
            };
            let written = timeout(self.timeout, write).await;
            written
                .map_err(|_| ReplayError::TimedOut(self.timeout))?
                .map_err(ReplayError::Lost)?;
        }
        Ok(())
    }

    /// Receives the next unit of a protocol; `length` answers how long it is once that is known.
    /// Nothing is lost when the future is dropped.
    pub async fn receive(
        &mut self,
        length: impl Fn(&[u8]) -> Option<usize>,
    ) -> Result<Vec<u8>, ReplayError> {
        loop {
            match length(&self.received) {
                Some(length) if length <= self.received.len() => {
                    return Ok(self.received.drain(..length).collect());
                }
                length if length.unwrap_or(self.received.len()) > ANSWER_BYTES_MAX => {
                    return Err(ReplayError::Unexpected("more than an answer"));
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
                read => read.map_err(ReplayError::Lost)? == 0,
            };
            if self.is_closed {
                return Err(ReplayError::Closed);
            }
        }
    }

    /// Whether text has come that is no whole unit.
    pub fn has_unread_text(&self) -> bool {
        self.received.iter().any(u8::is_ascii_graphic)
    }

    /// Ends the sending direction; answers can still be received. Returns whether that worked.
    pub async fn close(&mut self) -> bool {
        matches!(
            timeout(self.timeout, self.stream.shutdown()).await,
            Ok(Ok(()))
        )
    }
}

/// So many bytes are written within one timeout, or read at once.
const CHUNK_BYTES: usize = 64 * 1024;

/// The longest answer; that to a query may have many results.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;
