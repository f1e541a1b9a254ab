//! The audit logs of a cluster, wherever they are: read from `cluster` (running nodes), `folders`
//! (files of stopped ones) or `export` (one file), and handed to a [`LogVisitor`], which checks
//! them (`verify`) or writes them down (`export`). `search` reads only the files of a period.

mod cluster;
pub(crate) mod export;
mod folders;
pub(crate) mod search;
pub(crate) mod verify;

use std::path::{Path, PathBuf};

pub(crate) use cluster::{bound_to, members};
use kms_server::audit::Expired;

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::layout::LOCK_FILE;

/// What takes the evidence, in this order: all documents, then node after node with its files.
pub(crate) trait LogVisitor {
    /// An anchors document, as a node returned it.
    fn document(&mut self, json: &[u8]) -> Result<(), Failure>;
    /// The files of this node follow.
    fn node(&mut self, node: u64) -> Result<(), Failure>;
    /// That node's log is a copy whose first files have expired. An export cannot say so: it lacks
    /// the beginning.
    fn expired(&mut self, _node: u64, _expired: Expired) {}
    /// A file follows, of this many bytes.
    fn file(&mut self, name: &str, bytes: u64) -> Result<(), Failure>;
    fn data(&mut self, data: &[u8]) -> Result<(), Failure>;
    /// A node whose log could not be read.
    fn missing(&mut self, node: u64, why: Failure) -> Result<(), Failure>;
    fn end(&mut self) -> Result<(), Failure>;
}

pub(crate) enum LogSource {
    Cluster,
    /// In these nodes' data directories, by node id; they are not running, or do not matter.
    Folders(Vec<(u64, PathBuf)>, Option<sys::file::Lock>),
    Export(PathBuf),
}

impl LogSource {
    /// The running cluster of the data directory, or its files when nothing runs there; a
    /// directory that is an identity alone always means a running cluster.
    pub(crate) fn of(global: &GlobalOptions) -> Result<Self, Failure> {
        let dir = &global.data_dir;
        let Some(folders) = folders::of_data_dir(dir)? else {
            return Ok(Self::Cluster);
        };
        match sys::file::Lock::acquire(&dir.join(LOCK_FILE)) {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => Ok(Self::Cluster),
            // Nothing starts while its files are read.
            Ok(lock) => Ok(Self::Folders(folders, Some(lock))),
            // A copy that cannot be written cannot be running either.
            Err(_) => Ok(Self::Folders(folders, None)),
        }
    }

    /// Data directories of nodes, named one by one.
    pub(crate) fn folders(dirs: &[PathBuf]) -> Result<Self, Failure> {
        let named = |dir: &PathBuf| Ok((folders::node_of(dir)?, dir.clone()));
        let folders: Result<Vec<_>, Failure> = dirs.iter().map(named).collect();
        Ok(Self::Folders(folders?, None))
    }

    pub(crate) async fn read(
        &self,
        global: &GlobalOptions,
        sink: &mut impl LogVisitor,
    ) -> Result<(), Failure> {
        match self {
            Self::Cluster => cluster::read(global, sink).await?,
            Self::Folders(folders, _lock) => folders::read(folders, sink)?,
            Self::Export(path) => export::read(path, sink)?,
        }
        sink.end()
    }
}

fn io_failure(what: &str, path: &Path) -> impl Fn(std::io::Error) -> Failure {
    let what = format!("cannot {what} {}", path.display());
    move |error| Failure::io(&what, &error)
}

fn broken(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::AUDIT_BROKEN, sentence)
}
