//! Identities, certificates and join tokens, as the cluster hands them out.

use common::error::Error;
use common::operator_role::OperatorRole;
use envelope::token::JoinToken;
use net::identity::Role;
use rustls_pki_types::CertificateDer;
use ward_proto::admin::v1 as admin;

use super::{malformed_answer, time_from_wire};

/// A new certificate and its issuer, as returned by `issue_certificate`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedCertificate {
    /// For the public key of the request.
    pub certificate: CertificateDer<'static>,
    /// The certificates of the cluster's certificate authority, in DER.
    pub ca: Vec<CertificateDer<'static>>,
    /// Its last moment, in milliseconds since 1970-01-01 UTC.
    pub not_after_ms: u64,
}

/// A new join token and its expiry, as returned by `create_join_token`.
pub struct CreatedJoinToken {
    /// The token; it is shown this once.
    pub token: JoinToken,
    /// Its last moment, in milliseconds since 1970-01-01 UTC.
    pub expires_ms: u64,
}

/// An operator, application or gateway that has joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownIdentity {
    /// Whether the identity is an operator, an application or a gateway.
    pub role: Role,
    /// The identity's id, unique within its role.
    pub id: String,
    /// Whether it is revoked.
    pub revoked: bool,
    /// The roles of an operator.
    pub operator_roles: Vec<OperatorRole>,
    /// When its newest certificate was issued, in milliseconds since 1970-01-01 UTC.
    pub issued_ms: Option<u64>,
    /// The last moment of that certificate.
    pub not_after_ms: Option<u64>,
}

impl TryFrom<admin::Identity> for KnownIdentity {
    type Error = Error;

    fn try_from(identity: admin::Identity) -> Result<Self, Error> {
        let roles = identity.operator_roles.iter().map(|role| role.parse());
        let roles: Result<_, _> = roles.collect();
        Ok(Self {
            role: identity
                .role
                .parse()
                .map_err(|_| malformed_answer("role"))?,
            id: identity.id,
            revoked: identity.revoked,
            operator_roles: roles.map_err(|_| malformed_answer("role"))?,
            issued_ms: time_from_wire(identity.issued_ms),
            not_after_ms: time_from_wire(identity.not_after_ms),
        })
    }
}
