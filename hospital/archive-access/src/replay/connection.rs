//! The connection to the receiver of a replay, with a timeout on every step. `ward test-message`
//! uses it too.

use std::io;
use std::time::Duration;

use net::address::HostPort;
use rustls::{AlertDescription, CertificateError};
use rustls_pki_types::{ServerName, UnixTime};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::error::{DateProblem, ReplayError};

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
    /// Whether the sender has a client certificate for TLS.
    has_certificate: bool,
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
        Ok(Connection {
            has_certificate: self.tls.as_ref().is_some_and(TlsClient::has_certificate),
            ..Connection::new(stream, self.timeout)
        })
    }
}

impl TlsClient {
    async fn handshake(
        &self,
        tcp: TcpStream,
        wait: Duration,
    ) -> Result<TlsStream<TcpStream>, ReplayError> {
        let stream = timeout(wait, self.connector.connect(self.name.clone(), tcp)).await;
        let stream = stream.map_err(io::Error::from).flatten();
        stream.map_err(|error| handshake_error(error, self.has_certificate()))
    }

    fn has_certificate(&self) -> bool {
        self.connector
            .config()
            .client_auth_cert_resolver
            .has_certs()
    }
}

fn handshake_error(error: io::Error, has_certificate: bool) -> ReplayError {
    match tls_error(&error) {
        Some(rustls::Error::InvalidCertificate(problem)) => match date_problem(problem) {
            Some(dates) => ReplayError::CertificateDates(dates),
            None => ReplayError::ForeignCertificate(error),
        },
        Some(_) if has_certificate && refuses_certificate(&error) => {
            ReplayError::OwnCertificateRefused(error)
        }
        Some(rustls::Error::AlertReceived(_)) => ReplayError::TlsAlert(error),
        Some(_) | None => ReplayError::NoTls(error),
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the others are not about dates"
)]
fn date_problem(problem: &CertificateError) -> Option<DateProblem> {
    let in_ms = |time: &UnixTime| time.as_secs().saturating_mul(1000);
    match problem {
        CertificateError::Expired => Some(DateProblem::Expired),
        CertificateError::NotValidYet => Some(DateProblem::NotValidYet),
        CertificateError::ExpiredContext { not_after, .. } => {
            Some(DateProblem::ExpiredAt(in_ms(not_after)))
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            Some(DateProblem::NotValidBefore(in_ms(not_before)))
        }
        _ => None,
    }
}

/// In TLS 1.3 the receiver refuses a certificate after the sender's handshake has ended.
fn read_error(error: io::Error, has_certificate: bool) -> ReplayError {
    if has_certificate && refuses_certificate(&error) {
        ReplayError::OwnCertificateRefused(error)
    } else {
        ReplayError::Lost(error)
    }
}

fn refuses_certificate(error: &io::Error) -> bool {
    matches!(
        tls_error(error),
        Some(rustls::Error::AlertReceived(
            AlertDescription::BadCertificate
                | AlertDescription::UnsupportedCertificate
                | AlertDescription::CertificateRevoked
                | AlertDescription::CertificateExpired
                | AlertDescription::CertificateUnknown
                | AlertDescription::UnknownCA
        ))
    )
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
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
            has_certificate: false,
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
                read => read.map_err(|error| read_error(error, self.has_certificate))? == 0,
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

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(error: impl Into<rustls::Error>) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error.into())
    }

    #[test]
    fn the_dates_of_a_certificate_are_named_without_advising_an_authority() {
        let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        let expired = CertificateError::ExpiredContext {
            time: at(100_000),
            not_after: at(86_400),
        };

        let text = handshake_error(failure(expired), false).to_string();
        assert!(
            text.contains("expired at 1970-01-02") && !text.contains("--ca"),
            "{text}"
        );
    }

    #[test]
    fn only_a_certificate_that_was_given_can_be_refused() {
        for explain in [handshake_error, read_error] {
            for has_certificate in [false, true] {
                let alert = failure(rustls::Error::AlertReceived(AlertDescription::UnknownCA));
                let error = explain(alert, has_certificate);
                let is_refused = matches!(error, ReplayError::OwnCertificateRefused(_));
                assert_eq!(is_refused, has_certificate, "{error}");
            }
        }
    }
}
