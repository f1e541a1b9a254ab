//! Where formatted records are written, and when they count as delivered.

mod file;
mod syslog;
mod tls;

use common::error::Error;

use self::file::FileSink;
use self::syslog::SyslogSink;
use super::config::{DestinationConfig, Target};
use super::limits::BATCH_RECORDS;
use super::record::Record;
use crate::store::{Cursor, Cursors};

/// It must be restarted after an error.
pub(super) enum Sink {
    Syslog(Box<SyslogSink>),
    File(FileSink),
}

impl Sink {
    /// Opens nothing before the first records.
    pub(super) fn new(config: &DestinationConfig) -> Self {
        match config.target.clone() {
            Target::Syslog(to) => Self::Syslog(Box::new(SyslogSink::new(config, to))),
            Target::File(to) => Self::File(FileSink::new(config, to)),
        }
    }

    /// Forgets what is unconfirmed. `is_repeating` if the next records were sent before.
    pub(super) fn restart(&mut self, is_repeating: bool) {
        match self {
            Self::Syslog(sink) => sink.restart(is_repeating),
            Self::File(_) => {}
        }
    }

    /// How many records the next batch may have; 0 while too many are unconfirmed.
    pub(super) fn capacity(&self) -> usize {
        match self {
            Self::Syslog(sink) => sink.capacity().min(BATCH_RECORDS),
            Self::File(_) => BATCH_RECORDS,
        }
    }

    /// Why nothing is confirmed although records can be written.
    pub(super) fn problem(&self) -> Option<Error> {
        match self {
            Self::Syslog(sink) => sink.problem(),
            Self::File(_) => None,
        }
    }

    /// Writes records of one stream; `after` has its name and the cursor after them.
    pub(super) async fn send(
        &mut self,
        records: &[Record],
        after: (String, Cursor),
    ) -> Result<(), Error> {
        match self {
            Self::Syslog(sink) => Box::pin(sink.send(records, after)).await,
            Self::File(sink) => sink.send(records, after).await,
        }
    }

    /// The cursors that have come to count as delivered. Call it after each batch, and often when
    /// there is none.
    pub(super) async fn confirm(&mut self) -> Result<Cursors, Error> {
        match self {
            Self::Syslog(sink) => Box::pin(sink.confirm()).await,
            Self::File(sink) => Ok(sink.confirm()),
        }
    }
}

/// Checks the files that a destination's settings name. It changes nothing and does not connect.
///
/// # Errors
///
/// When a certificate or key cannot be used, or the file cannot be written.
pub fn check_destination(config: &DestinationConfig) -> Result<(), Error> {
    match &config.target {
        Target::Syslog(syslog) if !syslog.has_tls => Ok(()),
        Target::Syslog(syslog) => tls::connector(syslog).map(drop),
        Target::File(file) => file::check(&file.path),
    }
}
