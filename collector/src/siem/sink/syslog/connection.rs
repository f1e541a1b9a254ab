//! One connection to a syslog receiver, and how the receiver ends it.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use futures::FutureExt;
use rustix::net::sockopt;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::unconstrained;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use crate::siem::blocking::blocking;
use crate::siem::config::SyslogConfig;
use crate::siem::limits::{POLL, REFUSAL_WAIT};
use crate::siem::sink::tls;

/// With TLS, or on loopback without.
pub(super) struct Connection {
    config: Arc<SyslogConfig>,
    connector: Option<TlsConnector>,
    /// The name may have other addresses, with other receivers.
    peer: SocketAddr,
    stream: Either<Box<TlsStream<TcpStream>>, TcpStream>,
}

/// What a receiver does after we have closed our side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Orderly,
    Reset,
    Open,
}

impl Connection {
    /// Reads the certificates again, so that renewed ones need no restart.
    pub(super) async fn first(config: &Arc<SyslogConfig>) -> Result<Self, Error> {
        let files = Arc::clone(config);
        let connector = move || files.has_tls.then(|| tls::connector(&files)).transpose();
        let connector = blocking(connector).await?;
        Box::pin(Self::open(config, connector, config.address.to_string())).await
    }

    /// Another one to the same address.
    pub(super) async fn next(&self) -> Result<Self, Error> {
        let connector = self.connector.clone();
        let address = self.peer.to_string();
        Box::pin(Self::open(&self.config, connector, address)).await
    }

    async fn open(
        config: &Arc<SyslogConfig>,
        connector: Option<TlsConnector>,
        address: String,
    ) -> Result<Self, Error> {
        let tcp = in_time(config, Failure::Unreachable, sys::connect::tcp(&address)).await?;
        let peer = set_options(&tcp, config.timeout).and_then(|()| tcp.peer_addr());
        let peer = peer.map_err(|error| failed(config, Failure::Closed, &error))?;
        let stream = match &connector {
            Some(connector) => {
                let handshake = connector.connect(config.server_name.clone(), tcp);
                let tls = in_time(config, Failure::Handshake, handshake).await?;
                Either::Left(Box::new(tls))
            }
            None if peer.ip().is_loopback() => Either::Right(tcp),
            None => {
                let error = io::Error::other("without TLS it must be on loopback");
                return Err(failed(config, Failure::Unreachable, &error));
            }
        };
        Ok(Self {
            config: Arc::clone(config),
            connector,
            peer,
            stream,
        })
    }

    pub(super) async fn write(&mut self, frames: &str) -> Result<(), Error> {
        let write = async {
            self.stream.write_all(frames.as_bytes()).await?;
            self.stream.flush().await
        };
        in_time(&self.config, Failure::NotTaken, write).await
    }

    /// Fails if the receiver has closed or reset the connection. It does not wait.
    pub(super) fn check_open(&mut self) -> Result<(), Error> {
        if self.has_ended()? {
            return Err(failed(
                &self.config,
                Failure::Closed,
                &ErrorKind::UnexpectedEof.into(),
            ));
        }
        Ok(())
    }

    /// Whether the receiver has closed its side; a reset is an error. It does not wait.
    pub(super) fn has_ended(&mut self) -> Result<bool, Error> {
        match unconstrained(self.stream.read(&mut [0; 512])).now_or_never() {
            None | Some(Ok(1..)) => Ok(false),
            Some(Ok(0)) => Ok(true),
            Some(Err(error)) if error.kind() == ErrorKind::UnexpectedEof => Ok(true),
            Some(Err(error)) => Err(failed(&self.config, Failure::Closed, &error)),
        }
    }

    /// Whether the receiver's kernel has all that was written.
    pub(super) fn is_acknowledged(&mut self) -> bool {
        sys::tcp::progress(&*self.tcp()).is_ok_and(|it| !it.in_flight && !it.waiting)
    }

    /// Whether a reset has followed what seemed an orderly end.
    pub(super) fn was_reset(&mut self) -> bool {
        !matches!(self.tcp().take_error(), Ok(None))
    }

    /// Closes our side, and waits for the receiver's. Where a reset is `expected`, it must be the
    /// answer to our close and not to the records, so there is a pause between the two.
    pub(super) async fn close(&mut self, expected: Ending) -> Result<Ending, Error> {
        if expected == Ending::Reset {
            // The socket's user timeout ends this.
            while !self.is_acknowledged() {
                self.check_open()?;
                sleep(POLL).await;
            }
            sleep(REFUSAL_WAIT).await;
        }
        self.check_open()?;
        let limit = self.config.timeout;
        let close = async {
            self.stream.shutdown().await?;
            drain(&mut self.stream).await?;
            if expected != Ending::Reset {
                return Ok(());
            }
            // The reset may follow a `close_notify`.
            timeout(REFUSAL_WAIT, drain(self.tcp()))
                .await
                .unwrap_or(Ok(()))
        };
        match timeout(limit, close).await {
            Ok(Ok(())) => Ok(Ending::Orderly),
            Ok(Err(error)) if RESETS.contains(&error.kind()) => Ok(Ending::Reset),
            Ok(Err(error)) => Err(failed(&self.config, Failure::NotRead, &error)),
            Err(_) => Ok(Ending::Open),
        }
    }

    fn tcp(&mut self) -> &mut TcpStream {
        match &mut self.stream {
            Either::Left(tls) => tls.get_mut().0,
            Either::Right(tcp) => tcp,
        }
    }
}

/// A host that is away, or takes nothing, ends the connection also while nothing is written.
fn set_options(tcp: &TcpStream, timeout: Duration) -> io::Result<()> {
    sockopt::set_socket_keepalive(tcp, true)?;
    sockopt::set_tcp_keepidle(tcp, timeout)?;
    sockopt::set_tcp_keepintvl(tcp, timeout)?;
    sockopt::set_tcp_user_timeout(tcp, 3 * timeout.as_millis() as u32)?;
    tcp.set_nodelay(true)
}

async fn drain(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
    match tokio::io::copy(stream, &mut tokio::io::sink()).await {
        // rsyslog with GnuTLS closes without a `close_notify` of its own.
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// What has gone wrong with the receiver. Its text follows the receiver's address.
#[derive(Clone, Copy, PartialEq, Eq, strum::Display)]
enum Failure {
    #[strum(to_string = "cannot be reached")]
    Unreachable,
    #[strum(to_string = "does not complete TLS")]
    Handshake,
    #[strum(to_string = "has closed the connection")]
    Closed,
    #[strum(to_string = "does not take the records")]
    NotTaken,
    #[strum(to_string = "does not read the records")]
    NotRead,
}

async fn in_time<T>(
    config: &SyslogConfig,
    failure: Failure,
    step: impl Future<Output = io::Result<T>>,
) -> Result<T, Error> {
    let done = timeout(config.timeout, step).await;
    let done = done.map_err(io::Error::from).flatten();
    done.map_err(|error| failed(config, failure, &error))
}

fn failed(config: &SyslogConfig, failure: Failure, error: &io::Error) -> Error {
    use rustls::CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    let remedy = match error.get_ref().and_then(|it| it.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. },
        )) => "renew its certificate, or set this host's clock",
        Some(rustls::Error::InvalidCertificate(_)) => {
            "name its authority with `ca_file`, and an alternative name in its certificate with \
             `server_name`; if that has none, put the certificate itself into `ca_file`"
        }
        Some(rustls::Error::InvalidMessage(_)) => "check that this port has TLS",
        None if failure == Failure::Unreachable => "check that it runs, its address, and firewalls",
        Some(_) | None => "see its log, and whether it needs `certificate_file` or `framing`",
    };
    let cause = if error.kind() == ErrorKind::UnexpectedEof {
        "end of file".to_owned()
    } else {
        error.to_string()
    };
    let message = format!("{} {failure} ({cause}): {remedy}", config.address);
    Error::new(Reason::Unavailable, message)
}

/// A reset, as a read, a write and a shutdown report it.
const RESETS: [ErrorKind; 3] = [
    ErrorKind::ConnectionReset,
    ErrorKind::BrokenPipe,
    ErrorKind::NotConnected,
];
