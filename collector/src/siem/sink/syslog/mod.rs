//! Syslog over TLS (RFC 5425) or TCP, which has no acknowledgements (ADR 0061).
//!
//! A receiver closes a connection only after it has read up to our close. It may still have the
//! records only in memory then. So they count as delivered when a chain of overlapping connections
//! shows that the same receiver has run for `confirm` after that:
//!
//! ```text
//! connection 1   ├─ records A ─────┤ closed: A was read
//! connection 2                  ├──── records B ────┤ closed: A is delivered, B was read
//! connection 3                     ◀── confirm ─▶├──────────────────┤ closed: B is delivered
//! ```

mod connection;
mod message;
mod window;

use std::collections::VecDeque;
use std::mem::{replace, take};
use std::sync::Arc;
use std::time::Instant;

use common::error::Error;
use common::reason::Reason;
use sys::clock::monotonic;

use self::connection::{Connection, Ending};
use self::message::Encoder;
use self::window::Window;
use crate::siem::config::{ConfirmBy, DestinationConfig, SyslogConfig};
use crate::siem::limits::{BATCH_RECORDS, CLOSE_FAST, CONNECTION_RECORDS_MAX};
use crate::siem::record::Record;
use crate::store::{Cursor, Cursors};

pub(in crate::siem) struct SyslogSink {
    config: Arc<SyslogConfig>,
    encoder: Encoder,
    window: Window,
    /// Of the last connection that we closed, also before a failure.
    ending: Ending,
    chain: Option<Chain>,
}

/// Connections of which each was opened before the one before it was closed.
struct Chain {
    connection: Connection,
    written: Written,
    /// Begins small, so that a slow receiver reads all of a connection within the timeout.
    records_max: usize,
    /// The connection before. It has been reset by now if the receiver closed it with data unread.
    previous: Option<Connection>,
    /// The connection before, while the receiver has not closed it; and when we did.
    unclosed: Option<(Connection, Written, Instant)>,
    /// What the receiver has read, and when; the oldest first.
    read: VecDeque<(Instant, Written)>,
}

/// A number of records, and the cursors after them.
#[derive(Default)]
struct Written {
    records: usize,
    cursors: Cursors,
}

impl SyslogSink {
    pub(super) fn new(destination: &DestinationConfig, config: SyslogConfig) -> Self {
        Self {
            encoder: Encoder::new(destination, config.framing),
            window: Window::new(config.confirm),
            config: Arc::new(config),
            ending: Ending::Orderly,
            chain: None,
        }
    }

    pub(super) fn restart(&mut self, is_repeating: bool) {
        self.chain = None;
        self.window.restart(is_repeating);
    }

    pub(super) fn capacity(&self) -> usize {
        self.window.free()
    }

    pub(super) fn problem(&self) -> Option<Error> {
        let is_unclosed = self.chain.as_ref()?.unclosed.is_some();
        is_unclosed.then(|| self.unconfirmed(Ending::Open))
    }

    pub(super) async fn send(
        &mut self,
        records: &[Record],
        after: (String, Cursor),
    ) -> Result<(), Error> {
        let mut chain = match self.chain.take() {
            Some(chain) => chain,
            None => Chain::new(Connection::first(&self.config).await?),
        };
        let frames: String = records.iter().map(|it| self.encoder.frame(it)).collect();
        chain.connection.write(&frames).await?;
        chain.written.cursors.extend([after]);
        chain.written.records += records.len();
        self.window.add(records.len());
        self.chain = Some(chain);
        Ok(())
    }

    pub(super) async fn confirm(&mut self) -> Result<Cursors, Error> {
        let Some(mut chain) = self.chain.take() else {
            return Ok(Cursors::new());
        };
        match chain.connection.check_open() {
            // The receiver may end an idle connection.
            Err(_) if self.window.is_empty() => return Ok(Cursors::new()),
            checked => checked?,
        }
        let delivered = match self.config.confirm_by {
            ConfirmBy::Tcp => self.confirm_by_tcp(&mut chain),
            ConfirmBy::Close if chain.unclosed.is_some() => self.confirm_late_close(&mut chain)?,
            ConfirmBy::Close if self.is_close_due(&chain) => return self.close(chain).await,
            ConfirmBy::Close => Cursors::new(),
        };
        self.chain = Some(chain);
        Ok(delivered)
    }

    /// The one connection stays open.
    fn confirm_by_tcp(&mut self, chain: &mut Chain) -> Cursors {
        if chain.written.records > 0 && chain.connection.is_acknowledged() {
            chain
                .read
                .push_back((monotonic(), take(&mut chain.written)));
        }
        self.take_due(chain, monotonic())
    }

    fn confirm_late_close(&mut self, chain: &mut Chain) -> Result<Cursors, Error> {
        let Some((mut connection, written, closed_at)) = chain.unclosed.take() else {
            return Ok(Cursors::new());
        };
        if !connection.has_ended()? {
            chain.unclosed = Some((connection, written, closed_at));
            return Ok(Cursors::new());
        }
        chain.previous = Some(connection);
        chain.read.push_back((monotonic(), written));
        Ok(self.take_due(chain, closed_at))
    }

    fn is_close_due(&self, chain: &Chain) -> bool {
        let records = chain.written.records;
        let is_due = |(read_at, _): &(Instant, Written)| read_at.elapsed() >= self.config.confirm;
        records >= chain.records_max
            || (records > 0 && self.window.free() == 0)
            || chain.read.back().is_none_or(is_due)
    }

    /// Closes the connection. Another one follows, unless everything is then delivered.
    async fn close(&mut self, mut chain: Chain) -> Result<Cursors, Error> {
        let written = take(&mut chain.written);
        let mut next = None;
        if written.records > 0 || self.ending == Ending::Open {
            next = Some(chain.connection.next().await?);
        }
        let closed_at = monotonic();
        let ending = chain.connection.close(self.ending).await?;
        self.check_ending(&mut chain, ending)?;
        let Some(next) = next else {
            return Ok(self.take_due(&mut chain, closed_at));
        };
        let records_max = if closed_at.elapsed() < CLOSE_FAST {
            chain.records_max.max(written.records * 2)
        } else {
            chain.records_max / 2
        };
        chain.records_max = records_max.clamp(BATCH_RECORDS, CONNECTION_RECORDS_MAX);
        let closed = replace(&mut chain.connection, next);
        let mut delivered = Cursors::new();
        if ending == Ending::Open {
            // It may read without ever confirming. Then it gets more than the first batch.
            chain.unclosed = Some((closed, written, closed_at));
            self.window.maximize();
        } else {
            delivered = self.take_due(&mut chain, closed_at);
            chain.previous = (ending == Ending::Orderly).then_some(closed);
            chain.read.push_back((monotonic(), written));
        }
        self.chain = Some(chain);
        Ok(delivered)
    }

    /// A reset or a timeout is a failure the first time. If every connection ends like that, also
    /// an empty one, it is how this receiver closes.
    fn check_ending(&mut self, chain: &mut Chain, ending: Ending) -> Result<(), Error> {
        if chain.previous.take().is_some_and(|mut it| it.was_reset()) {
            self.ending = Ending::Reset;
            return Err(self.unconfirmed(Ending::Reset));
        }
        let former = replace(&mut self.ending, ending);
        match (former, ending) {
            (Ending::Reset, Ending::Orderly) if !chain.read.is_empty() => {
                Err(self.unconfirmed(former))
            }
            (_, Ending::Reset | Ending::Open) if ending != former => Err(self.unconfirmed(ending)),
            _ => Ok(()),
        }
    }

    /// Removes what was read `confirm` before a moment at which the receiver still ran.
    fn take_due(&mut self, chain: &mut Chain, running_at: Instant) -> Cursors {
        let mut delivered = Cursors::new();
        let confirm = self.config.confirm;
        while let Some((_, read)) = chain
            .read
            .pop_front_if(|(at, _)| running_at >= *at + confirm)
        {
            self.window.confirm(read.records);
            delivered.extend(read.cursors);
        }
        delivered
    }

    fn unconfirmed(&self, ending: Ending) -> Error {
        let problem = if ending == Ending::Open {
            "does not read the records, or does not close connections: see its log; if it has \
             the records, set `confirm_by = \"tcp\"`"
        } else {
            "has reset a connection, and may not have read it: see its log, and whether it needs \
             `certificate_file` or `framing`"
        };
        Error::new(
            Reason::Unavailable,
            format!("{} {problem}", self.config.address),
        )
    }
}

impl Chain {
    fn new(connection: Connection) -> Self {
        Self {
            connection,
            written: Written::default(),
            records_max: BATCH_RECORDS,
            previous: None,
            unclosed: None,
            read: VecDeque::new(),
        }
    }
}
