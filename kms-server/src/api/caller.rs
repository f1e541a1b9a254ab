//! Who makes a request: the middleware identifies it, every handler reads it.

use net::identity::SpiffeId;

use crate::state::{Role, SpkiHash};

/// A caller with a verified certificate, whose identity the cluster accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) id: SpiffeId,
    /// Its role, in the state's terms.
    pub(crate) role: Role,
    /// The hash of its public key.
    pub(crate) spki_sha256: SpkiHash,
    /// Whether its certificate has expired; then it can only be renewed.
    pub(crate) expired: bool,
}

impl From<net::identity::Role> for Role {
    fn from(role: net::identity::Role) -> Self {
        match role {
            net::identity::Role::Node => Self::Node,
            net::identity::Role::Gateway => Self::Gateway,
            net::identity::Role::Device => Self::Device,
            net::identity::Role::App => Self::App,
            net::identity::Role::Operator => Self::Operator,
        }
    }
}

impl From<Role> for net::identity::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::Node => Self::Node,
            Role::Gateway => Self::Gateway,
            Role::Device => Self::Device,
            Role::App => Self::App,
            Role::Operator => Self::Operator,
        }
    }
}
