//! Verbs for gateways: leases, acknowledgements of containment orders, and the ledgers of archives.
//! And their revocation, for operators.

pub(crate) mod anchor;
pub(crate) mod containment;
pub(crate) mod delivery;
pub(crate) mod local_orders;
pub(crate) mod orders;
pub(crate) mod revoke;
pub(crate) mod runs;
pub(crate) mod settings;
