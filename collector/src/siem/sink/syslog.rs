//! Syslog (RFC 5424) over TLS (RFC 5425), which has no acknowledgements (ADR 0061).
//!
//! A receiver closes a connection only after it has read up to our `close_notify`. It may still
//! have the records only in memory then. So they count as delivered when a chain of overlapping
//! connections shows that the same receiver has run for `confirm` after that:
//!
//! ```text
//! connection 1   ├─ records A ─────┤ closed: A was read
//! connection 2                  ├──── records B ────┤ closed: A is delivered, B was read
//! connection 3                     ◀── confirm ─▶├──────────────────┤ closed: B is delivered
//! ```

use std::collections::VecDeque;
use std::io;
use std::mem::take;
use std::time::Instant;

use common::error::Error;
use common::reason::Reason;
use futures::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::unconstrained;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::tls;
use crate::siem::blocking::blocking;
use crate::siem::config::SyslogConfig;
use crate::siem::format::Format;
use crate::siem::limits::{BATCH_RECORDS, CLOSE_FAST, CONNECTION_RECORDS_MAX};
use crate::siem::record::{Record, Severity};
use crate::store::{Cursor, Cursors};

/// The sink of a destination with `syslog`.
pub(in crate::siem) struct SyslogSink {
    config: SyslogConfig,
    format: Format,
    host_name: String,
    /// None while everything is delivered.
    chain: Option<Chain>,
}

/// Connections of which each was opened before the one before it was closed.
struct Chain {
    connector: TlsConnector,
    /// `IP:PORT`. The name may have other addresses, with other receivers.
    peer: String,
    connection: TlsStream<TcpStream>,
    /// After the records of `connection`.
    written: Cursors,
    records: usize,
    /// Begins small, so that a slow receiver reads all of a connection within the timeout.
    records_max: usize,
    /// The connection before. It has been reset by now if the receiver closed it with data unread.
    previous: Option<TcpStream>,
    /// What closed connections had, and when the receiver closed each; the oldest first.
    read: VecDeque<(Instant, Cursors)>,
}

impl SyslogSink {
    pub(super) fn new(config: SyslogConfig, format: Format) -> Self {
        let system = rustix::system::uname();
        let name = system.nodename().to_string_lossy();
        let name: String = name.chars().filter(char::is_ascii_graphic).collect();
        Self {
            config,
            format,
            host_name: if name.is_empty() { "-".into() } else { name },
            chain: None,
        }
    }

    pub(super) async fn send(
        &mut self,
        records: &[Record],
        after: (String, Cursor),
    ) -> Result<(), Error> {
        let mut chain = match self.chain.take() {
            Some(chain) => chain,
            None => self.begin_chain().await?,
        };
        let frames: String = records.iter().map(|record| self.frame(record)).collect();
        let write = async {
            chain.connection.write_all(frames.as_bytes()).await?;
            chain.connection.flush().await
        };
        self.in_time("does not take the records", write).await?;
        chain.written.extend([after]);
        chain.records += records.len();
        self.chain = Some(chain);
        Ok(())
    }

    pub(super) async fn confirm(&mut self) -> Result<Cursors, Error> {
        let mut delivered = Cursors::new();
        let Some(mut chain) = self.chain.take() else {
            return Ok(delivered);
        };
        self.check_open(&mut chain.connection)?;
        let (now, confirm) = (sys::clock::monotonic(), self.config.confirm);
        let is_due = |(read_at, _): &(Instant, Cursors)| now >= *read_at + confirm;
        if chain.records < chain.records_max && !chain.read.back().is_none_or(is_due) {
            self.chain = Some(chain);
            return Ok(delivered);
        }
        let next = match chain.written.is_empty() {
            true => None,
            false => Some(self.connect(&chain.connector, &chain.peer).await?),
        };
        self.check_open(&mut chain.connection)?;
        let closing = sys::clock::monotonic();
        let close = close(chain.connection, chain.previous);
        let closed = self.in_time("does not read the records", close).await?;
        while let Some((_, cursors)) = chain.read.pop_front_if(|read| is_due(read)) {
            delivered.extend(cursors);
        }
        let read_at = sys::clock::monotonic();
        chain.read.push_back((read_at, take(&mut chain.written)));
        let records_max = match closing.elapsed() < CLOSE_FAST {
            true => chain.records_max.max(chain.records * 2),
            false => chain.records_max / 2,
        };
        self.chain = next.map(|connection| Chain {
            connector: chain.connector,
            peer: chain.peer,
            connection,
            written: Cursors::new(),
            records: 0,
            records_max: records_max.clamp(BATCH_RECORDS, CONNECTION_RECORDS_MAX),
            previous: Some(closed),
            read: chain.read,
        });
        Ok(delivered)
    }

    /// Reads the certificates again, so that renewed ones need no restart.
    async fn begin_chain(&self) -> Result<Chain, Error> {
        let config = self.config.clone();
        let connector = blocking(move || tls::connector(&config)).await?;
        let connection = self
            .connect(&connector, &self.config.address.to_string())
            .await?;
        let peer = connection.get_ref().0.peer_addr();
        let peer = peer.map_err(|error| self.failed("has closed the connection", &error))?;
        Ok(Chain {
            connection,
            peer: peer.to_string(),
            connector,
            written: Cursors::new(),
            records: 0,
            records_max: BATCH_RECORDS,
            previous: None,
            read: VecDeque::new(),
        })
    }

    async fn connect(
        &self,
        connector: &TlsConnector,
        address: &str,
    ) -> Result<TlsStream<TcpStream>, Error> {
        let tcp = sys::connect::tcp(address);
        let tcp = self.in_time(UNREACHABLE, tcp).await?;
        drop(tcp.set_nodelay(true));
        let handshake = connector.connect(self.config.server_name.clone(), tcp);
        self.in_time("does not complete TLS", handshake).await
    }

    /// Fails if the receiver has closed or reset the connection. It does not wait.
    fn check_open(&self, connection: &mut TlsStream<TcpStream>) -> Result<(), Error> {
        let error = match unconstrained(connection.read(&mut [0; 512])).now_or_never() {
            None | Some(Ok(1..)) => return Ok(()),
            Some(Ok(0)) => io::ErrorKind::UnexpectedEof.into(),
            Some(Err(error)) => error,
        };
        Err(self.failed("has closed the connection", &error))
    }

    async fn in_time<T>(
        &self,
        failure: &str,
        step: impl Future<Output = io::Result<T>>,
    ) -> Result<T, Error> {
        let done = timeout(self.config.timeout, step).await;
        let done = done.map_err(io::Error::from).flatten();
        done.map_err(|error| self.failed(failure, &error))
    }

    fn failed(&self, failure: &str, error: &io::Error) -> Error {
        let remedy = match error.get_ref().and_then(|it| it.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(_)) => {
                "name its authority with `ca_file`, and the name in its certificate with \
                 `server_name`"
            }
            Some(rustls::Error::InvalidMessage(_)) => "check that this port has TLS",
            None if failure == UNREACHABLE => "check that it runs, its address, and firewalls",
            Some(_) | None => "see its log, and whether it needs `certificate_file`",
        };
        let cause = match error.kind() == io::ErrorKind::UnexpectedEof {
            true => "end of file".to_owned(),
            false => error.to_string(),
        };
        let message = format!("{} {failure} ({cause}): {remedy}", self.config.address);
        Error::new(Reason::Unavailable, message)
    }

    /// The length in octets, then the message. It has no byte order mark, which JSON forbids.
    fn frame(&self, record: &Record) -> String {
        let severity: u8 = match record.severity() {
            Severity::Informational => 6,
            Severity::Low => 5,
            Severity::Medium => 4,
            Severity::High => 3,
            Severity::Critical => 2,
        };
        let (priority, id) = match self.format {
            // IHE's transaction ITI-20 has the facility `authpriv`, with `warning` or `notice`.
            Format::Atna => (10 * 8 + severity.clamp(4, 5), "IHE+RFC-3881".to_owned()),
            // The facility `log audit`.
            Format::Ocsf | Format::Cef => (13 * 8 + severity, record.stream.to_string()),
        };
        let time = common::time::rfc3339(record.time_ms);
        let (time, host) = (time.as_deref().unwrap_or("-"), &self.host_name);
        let body = self.format.render(record);
        let message = format!("<{priority}>1 {time} {host} ward - {id} - {body}");
        format!("{} {message}", message.len())
    }
}

/// Sends `close_notify`, and waits until the receiver has closed its side.
async fn close(
    mut connection: TlsStream<TcpStream>,
    previous: Option<TcpStream>,
) -> io::Result<TcpStream> {
    connection.shutdown().await?;
    match tokio::io::copy(&mut connection, &mut tokio::io::sink()).await {
        // rsyslog with GnuTLS closes without a `close_notify` of its own.
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => return Err(error),
        Ok(_) | Err(_) => {}
    }
    match previous.map(|it| it.take_error()).transpose()?.flatten() {
        Some(reset) => Err(reset),
        None => Ok(connection.into_inner().0),
    }
}

const UNREACHABLE: &str = "cannot be reached";
