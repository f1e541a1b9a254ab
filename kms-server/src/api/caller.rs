//! Who makes a request: the middleware identifies it, every handler reads it.

use net::identity::SpiffeId;

use crate::state::{Role, SpkiHash};

/// A caller with a verified certificate, whose identity the cluster accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) id: SpiffeId,
    pub(crate) role: Role,
    pub(crate) spki_sha256: SpkiHash,
    /// Whether its certificate has expired; then it can only be renewed.
    pub(crate) expired: bool,
}
