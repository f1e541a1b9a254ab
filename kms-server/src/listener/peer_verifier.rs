//! Verifies that a connecting node is a member, by the public key in the membership.
//!
//! Dates are ignored, so that nodes with wrong clocks find each other after a power cut. A node
//! that is unknown here, because it joined while this one was down, is admitted on the authority's
//! signature. Otherwise a lagging member could not vote for it, and two members of three would have
//! no quorum.

use std::fmt;
use std::sync::Arc;

use net::identity::{CertificateInfo, Role, SpiffeId};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::state::{NodeId, SpkiHash};

pub(crate) trait KnownPeers: Send + Sync + fmt::Debug {
    /// The status of a node with this key.
    fn status_of(&self, node: NodeId, key: &SpkiHash) -> PeerStatus;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerStatus {
    /// It is a member, and has this key.
    Member,
    /// It is a member with another key.
    Refused,
    Removed,
    Unknown,
}

/// Accepts the certificates of members.
#[derive(Debug)]
pub(crate) struct PeerVerifier {
    known: Arc<dyn KnownPeers>,
    /// Verifies the chain and the trust domain, but not the dates.
    authority: Arc<dyn ClientCertVerifier>,
}

impl PeerVerifier {
    /// Checks `known` first, and `authority` for ids that are unknown there.
    pub(crate) fn new(
        known: Arc<dyn KnownPeers>,
        authority: Arc<dyn ClientCertVerifier>,
    ) -> Arc<Self> {
        Arc::new(Self { known, authority })
    }
}

/// The id of a node's identity; none for other roles.
pub(crate) fn node_id(id: &SpiffeId) -> Option<NodeId> {
    (id.role() == Role::Node).then(|| id.id().parse().ok().map(NodeId))?
}

impl ClientCertVerifier for PeerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let facts = CertificateInfo::read(end_entity)
            .map_err(|_| CertificateError::ApplicationVerificationFailure)?;
        let node = node_id(&facts.id).ok_or(CertificateError::ApplicationVerificationFailure)?;
        match self.known.status_of(node, &facts.spki_sha256) {
            PeerStatus::Member => Ok(ClientCertVerified::assertion()),
            PeerStatus::Refused => Err(CertificateError::ApplicationVerificationFailure.into()),
            // A removed node may connect, but every request is refused with the reason.
            PeerStatus::Unknown | PeerStatus::Removed => {
                self.authority
                    .verify_client_cert(end_entity, intermediates, now)
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authority.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authority.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authority.supported_verify_schemes()
    }
}
