//! What must stay: the holds, archives and retention periods of the cluster's register (ADR 0114).
//!
//! Nodes store the types that derive `Serialize` by position, so their fields keep their order.

pub mod census;
pub mod end;
pub mod hold;
pub mod retention;

use serde::{Deserialize, Serialize};

/// Where a core gateway has an archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLocation {
    pub archive_id: [u8; 16],
    /// On the gateway's host.
    pub folder: String,
    /// The URL or folder of its copy; empty without one.
    pub store: String,
}

/// What a core gateway tells the register about an archive that it maintains.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registration {
    pub location: ArchiveLocation,
    pub role: ArchiveRole,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ArchiveRole {
    #[default]
    Written,
    /// It is written, but lacks what the cluster has anchored: the original stays a former archive.
    OlderCopy,
    Adopted {
        ledger_entries: u64,
        /// Whether it may lack a part of the original.
        accepts_loss: bool,
    },
}
