//! The cluster's certificate authorities, and their rotation.

use bytes::Bytes;
use common::error::Error;
use rustls_pki_types::CertificateDer;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::malformed_answer;

/// One certificate authority of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Authority {
    /// Its self-signed certificate.
    pub certificate: CertificateDer<'static>,
    /// What it is used for.
    pub state: AuthorityState,
    /// The end of that certificate, in milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
    /// What another CA has issued for its key, and then the issuers; may be empty.
    pub chain: Vec<CertificateDer<'static>>,
    /// The earliest end in that chain.
    pub chain_not_after_ms: Option<u64>,
}

/// What an authority is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthorityState {
    /// It signs all certificates, except those that a former one signs.
    Active,
    /// It is trusted, and signs nothing yet.
    Next,
    /// It is trusted, and signs only for nodes.
    Former,
    /// Its key is deleted. It verifies only what was signed in the past.
    Retired,
}

/// A step of a rotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthorityStep {
    /// Makes the next authority. Each renewed certificate comes with both.
    Prepare,
    /// Lets it sign all certificates except those of nodes.
    Activate,
    /// Lets it sign for nodes, deletes the former key, and ends all join tokens.
    Retire,
}

/// How far a rotation is.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AuthorityRotation {
    /// The active one first, the retired ones last.
    pub authorities: Vec<Authority>,
    /// When the last step was taken, in milliseconds since 1970-01-01 UTC.
    pub step_ms: Option<u64>,
    /// Who has not renewed since, without devices.
    pub pending: Vec<PendingIdentity>,
    /// How many devices have a valid certificate from before that step.
    pub pending_devices: u64,
    /// Why the next step of a rotation that is under way would be refused.
    pub obstacles: Vec<String>,
}

/// An identity that has not renewed its certificate since the last step.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PendingIdentity {
    /// Such as `gateway/edge-1`.
    pub name: String,
    /// The end of its certificate, in milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
    /// Whether its last recorded certificate is of a retired authority. It then needs a new join
    /// token, unless a restore has lost the record of a later renewal.
    pub must_enroll: bool,
}

pub(crate) fn authorities_from_wire(all: Vec<v1::Authority>) -> Result<Vec<Authority>, Error> {
    let der = |bytes: Bytes| CertificateDer::from(Vec::from(bytes));
    let read = |wire: v1::Authority| {
        let state = match wire.state() {
            v1::AuthorityState::Active => AuthorityState::Active,
            v1::AuthorityState::Next => AuthorityState::Next,
            v1::AuthorityState::Former => AuthorityState::Former,
            v1::AuthorityState::Retired => AuthorityState::Retired,
            v1::AuthorityState::Unspecified => return Err(malformed_answer("authority")),
        };
        Ok(Authority {
            certificate: der(wire.certificate_der),
            state,
            not_after_ms: wire.not_after_ms,
            chain: wire.chain_der.into_iter().map(der).collect(),
            chain_not_after_ms: Some(wire.chain_not_after_ms).filter(|ms| *ms > 0),
        })
    };
    all.into_iter().map(read).collect()
}

pub(crate) fn authority_rotation_from_wire(
    wire: admin::DescribeAuthorityRotationResponse,
) -> Result<AuthorityRotation, Error> {
    let pending = wire.pending.into_iter().map(|identity| PendingIdentity {
        name: identity.name,
        not_after_ms: identity.not_after_ms,
        must_enroll: identity.must_enroll,
    });
    Ok(AuthorityRotation {
        authorities: authorities_from_wire(wire.authorities)?,
        step_ms: Some(wire.step_ms).filter(|ms| *ms > 0),
        pending: pending.collect(),
        pending_devices: wire.pending_devices,
        obstacles: wire.obstacles,
    })
}
