//! Documents: texts that people write and the cluster does not interpret.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::records::sealed::Sealed;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DocumentKey {
    pub kind: String,
    pub name: String,
}

impl fmt::Display for DocumentKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.name)
    }
}

/// A document. A deleted one remains without its body, so that no revision is given twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentRecord {
    /// Rises with each write and deletion; not when a rotation seals the body again.
    pub revision: u64,
    /// By the state's clock.
    pub written_ms: u64,
    /// The operator's id.
    pub author: String,
    pub sealed: Sealed,
}

impl DocumentRecord {
    /// Whether it has a body.
    pub fn exists(&self) -> bool {
        !self.sealed.is_destroyed()
    }

    /// What it counts towards the limit of all documents: its body, its name and the index's entry.
    pub fn bytes(&self) -> u64 {
        self.sealed.record.len() as u64 + 256
    }
}
