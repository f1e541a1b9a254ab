//! Why the audit log cannot be written or read.

use std::io::{self};
use std::path::PathBuf;
use std::sync::Arc;

use crate::chain::ChainProblem;

/// Why nothing may be answered now.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AuditError {
    /// The disk refused; mostly it is full.
    #[error("the audit log cannot be written; free space on its disk or repair it")]
    Disk(#[source] Arc<io::Error>),
    /// Someone took the file away while it was in use.
    #[error("the audit log's file was deleted or moved; a new one is begun with the next call")]
    Lost,
    /// The former log cannot be read at the start.
    #[error("the audit log cannot be read; check its disk and its permissions")]
    Unreadable(#[source] Arc<ScanError>),
    /// The signing key cannot be used.
    #[error(
        "the audit log's signing key cannot be used; restore its file, or move it away so that a \
         new key is generated"
    )]
    Key(#[source] Arc<io::Error>),
    /// The log was closed: the node is stopping.
    #[error("the audit log is closed")]
    Closed,
}

/// Why a file cannot be gone on with.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error("cannot read {path}")]
    Read {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// A line that does not follow from the one before it.
    #[error("{path} line {line}: {problem}")]
    Broken {
        path: PathBuf,
        /// Counts from 1.
        line: u64,
        problem: ChainProblem,
    },
}
