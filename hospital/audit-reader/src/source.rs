//! Where audit logs are read from.

use std::path::PathBuf;

use crate::error::Error;
use crate::visitor::LogVisitor;
use crate::{cluster, export, folders};

pub enum LogSource {
    /// These running nodes, called with the identity in a directory.
    Cluster {
        identity_dir: PathBuf,
        nodes: Vec<u64>,
    },
    /// These nodes' data directories or copies in a backup target, by node id. The lock keeps the
    /// nodes from starting.
    Folders(Vec<(u64, PathBuf)>, Option<sys::file::Lock>),
    Export(PathBuf),
}

impl LogSource {
    /// Hands all evidence to `sink`.
    ///
    /// # Errors
    /// The evidence cannot be read, or `sink` fails. A node that does not answer at all is no
    /// error: `sink` learns of it.
    pub async fn read(&self, sink: &mut impl LogVisitor) -> Result<(), Error> {
        match self {
            Self::Cluster {
                identity_dir,
                nodes,
            } => cluster::read(identity_dir, nodes, sink).await?,
            Self::Folders(folders, _lock) => folders::read(folders, sink)?,
            Self::Export(path) => export::read(path, sink)?,
        }
        sink.end()
    }
}
