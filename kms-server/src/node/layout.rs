//! The files in a node's data directory.

use std::path::{Path, PathBuf};

use crate::node::NodeError;
use crate::node::error::file_error;

/// A node's data directory. The replica uses `log/`, `state/` and `snapshots/`.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    root: PathBuf,
}

impl Layout {
    /// The directory at `root`, which need not exist.
    pub(crate) fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
        }
    }

    /// Makes the directory, for its owner alone.
    pub(crate) fn create(&self) -> Result<(), NodeError> {
        sys::file::create_dirs(&self.root, 0o700)
            .map_err(|error| file_error(self.root.clone(), "cannot be made", error))
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// The node's key and certificates.
    pub(crate) fn tls(&self) -> PathBuf {
        self.root.join("tls")
    }

    pub(crate) fn audit(&self) -> PathBuf {
        self.root.join("audit")
    }

    /// Signs the audit log's checkpoints; not in its directory, which others may read.
    pub(crate) fn audit_key(&self) -> PathBuf {
        self.root.join("audit-key.der")
    }

    /// What this node knows of all audit logs, so that they can be verified while it is stopped.
    pub(crate) fn anchors(&self) -> PathBuf {
        self.root.join("anchors.json")
    }

    /// What the first node proposes first; removed once it is applied.
    pub(crate) fn genesis(&self) -> PathBuf {
        self.root.join("genesis.bin")
    }

    /// The first operator's certificate, so that a repeated `init` can answer it again.
    pub(crate) fn first_operator(&self) -> PathBuf {
        self.root.join("operator.der")
    }

    /// Whether a replica has ever run in the directory.
    pub(crate) fn has_log(&self) -> bool {
        self.root.join("log").exists()
    }

    /// Takes the lock that is held while a node runs in the directory, or is restored into it.
    ///
    /// # Errors
    /// When another process has it.
    pub(crate) fn acquire_lock(&self) -> Result<sys::file::Lock, NodeError> {
        let path = self.root.join("node.lock");
        sys::file::Lock::acquire(&path).map_err(|error| {
            if error.kind() == std::io::ErrorKind::WouldBlock {
                NodeError::Locked {
                    path: self.root.clone(),
                }
            } else {
                file_error(path, "cannot be locked", error)
            }
        })
    }
}
