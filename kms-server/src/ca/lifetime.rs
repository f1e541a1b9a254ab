//! How long certificates are valid.

use common::time::DAY_MS;
use net::identity::Role;

/// The authority itself. A new one overlaps with the old: the state holds several certificates.
pub(super) const AUTHORITY_MS: u64 = 20 * 365 * DAY_MS;
/// How long before its issuance a certificate is valid, so that peers with slow clocks accept it at
/// once.
pub(super) const BACKDATE_MS: u64 = 60 * 60 * 1_000;

/// The lifetime of a new certificate.
///
/// One day for clients of the cluster: they renew by themselves, and the cluster checks their
/// status on every request anyway. One year for nodes: they must serve again after weeks without
/// power, when nobody could renew.
pub(crate) const fn of(role: Role) -> u64 {
    match role {
        Role::Node => 365 * DAY_MS,
        Role::Gateway | Role::Device | Role::App | Role::Operator => DAY_MS,
    }
}
