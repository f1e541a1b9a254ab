//! Knows a peer by the cluster's authority and its SPIFFE identity. Both halves of every
//! connection but those among nodes.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DistinguishedName, OtherError, RootCertStore};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::signatures::{Signatures, signature_methods};
use crate::crypto_provider::provider;
use crate::identity::{CertificateInfo, FormerIncarnations, Lineage, NodeId, Role, SpiffeId};
use common::error::Error;
use common::reason::Reason;

/// Which identities a peer may have.
#[derive(Debug, Clone)]
pub struct ExpectedPeer {
    trust_domain: String,
    roles: Vec<Role>,
    id: Option<String>,
    /// Nodes that may succeed this one are accepted as well.
    succeeded: Option<NodeId>,
    former: FormerIncarnations,
    waiver: Option<ExpiryWaiver>,
}

/// Decides at each handshake whether this peer is accepted with an expired certificate.
#[derive(Clone)]
struct ExpiryWaiver(Arc<dyn Fn(&SpiffeId) -> bool + Send + Sync>);

impl fmt::Debug for ExpiryWaiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ExpiryWaiver")
    }
}

impl PartialEq for ExpectedPeer {
    fn eq(&self, other: &Self) -> bool {
        let parts = |it: &Self| (it.trust_domain.clone(), it.roles.clone(), it.id.clone());
        parts(self) == parts(other)
            && self.succeeded == other.succeeded
            && self.former.all() == other.former.all()
    }
}

impl Eq for ExpectedPeer {}

impl ExpectedPeer {
    /// Any peer of this trust domain in one of these roles.
    #[must_use]
    pub fn of(trust_domain: &str, roles: &[Role]) -> Self {
        Self {
            trust_domain: trust_domain.into(),
            roles: roles.into(),
            id: None,
            succeeded: None,
            former: FormerIncarnations::default(),
            waiver: None,
        }
    }

    /// Only the one with this id.
    #[must_use]
    pub fn with_id(mut self, id: &str) -> Self {
        self.id = Some(id.into());
        self
    }

    /// Only this node, or one of a restored cluster that has taken over its address.
    #[must_use]
    pub fn with_node_or_successor(mut self, node: NodeId) -> Self {
        self.succeeded = Some(node);
        self.with_id(&node.0.to_string())
    }

    /// None of these incarnations, as they are known at each handshake.
    #[must_use]
    pub fn but_none_of(mut self, former: &FormerIncarnations) -> Self {
        self.former = former.clone();
        self
    }

    /// Also with an expired certificate, while `is_waived` says so for that peer (ADR 0108).
    #[must_use]
    pub fn also_expired_if(
        mut self,
        is_waived: impl Fn(&SpiffeId) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.waiver = Some(ExpiryWaiver(Arc::new(is_waived)));
        self
    }

    /// The incarnations that are refused.
    #[must_use]
    pub fn former(&self) -> &FormerIncarnations {
        &self.former
    }

    /// Whether this is such a peer.
    #[must_use]
    pub fn accepts(&self, peer: &SpiffeId) -> bool {
        peer.trust_domain() == self.trust_domain
            && self.roles.contains(&peer.role())
            && (self.id.as_ref().is_none_or(|id| id == peer.id()) || self.is_successor(peer))
    }

    /// The time at which the dates of this peer's certificate are checked.
    fn time_of_check(
        &self,
        certificate: &CertificateDer<'_>,
        now: UnixTime,
    ) -> Result<UnixTime, rustls::Error> {
        let facts = CertificateInfo::read(certificate).map_err(|_| refused())?;
        let [begins, ends] = [facts.not_before_ms, facts.not_after_ms]
            .map(|ms| UnixTime::since_unix_epoch(Duration::from_millis(ms)));

        // The revocation of a gateway does not reach a certificate that names none, as those of
        // 0.1.0 for devices. Only its end does.
        let is_revocable = || Lineage::read(certificate).is_ok_and(|it| it.gateway().is_some());
        let is_waived = |waiver: &ExpiryWaiver| waiver.0(&facts.id) && is_revocable();
        if now > ends && self.waiver.as_ref().is_some_and(is_waived) {
            return Ok(ends);
        }

        // Without a battery this machine is in 1970 after a power cut, and nobody may have to come
        // and set its clock.
        Ok(now.max(begins))
    }

    fn is_successor(&self, peer: &SpiffeId) -> bool {
        let nodes = peer.id().parse().ok().map(NodeId).zip(self.succeeded);
        nodes.is_some_and(|(node, former)| node.may_succeed(former))
    }
}

/// Whether a certificate's dates count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpiryCheck {
    /// An expired certificate is refused in the handshake. One that begins later is not: only a
    /// clock that is behind meets it, and its authority vouches for it all the same.
    Checked,
    /// The handshake accepts it; the server checks the dates on each request, so that a peer whose
    /// certificate expired can still renew it, and gets a clear error otherwise.
    LeftToTheServer,
}

/// The certificate is genuine, but not of the peer that was expected here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the certificate is for another identity than expected")]
pub struct RefusedPeer;

/// Verifies a server: chain, expiry, identity. The host name does not matter: identity is not
/// address.
pub(super) struct ServerVerifier {
    roots: RootCertStore,
    expected: ExpectedPeer,
    signatures: Signatures,
}

impl ServerVerifier {
    pub(super) fn new(
        ca: &[CertificateDer<'static>],
        expected: ExpectedPeer,
    ) -> Result<Self, Error> {
        Ok(Self {
            roots: roots(ca)?,
            expected,
            signatures: Signatures::new(),
        })
    }
}

impl fmt::Debug for ServerVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerVerifier")
            .field("expected", &self.expected)
            .finish_non_exhaustive()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let parsed = ParsedCertificate::try_from(end_entity)?;
        let algorithms = self.signatures.certificate_algorithms();
        verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &self.roots,
            intermediates,
            self.expected.time_of_check(end_entity, now)?,
            algorithms,
        )?;
        check_identity(&self.expected, end_entity)?;
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!();
}

/// Verifies a client: chain, identity, and dates where they count.
pub(super) struct ClientVerifier {
    chain: Arc<dyn ClientCertVerifier>,
    expected: ExpectedPeer,
    dates: ExpiryCheck,
    signatures: Signatures,
}

impl ClientVerifier {
    pub(super) fn new(
        ca: &[CertificateDer<'static>],
        expected: ExpectedPeer,
        dates: ExpiryCheck,
    ) -> Result<Self, Error> {
        let roots = Arc::new(roots(ca)?);
        let chain = WebPkiClientVerifier::builder_with_provider(roots, provider())
            // A peer without a certificate learns nothing of the cluster.
            .clear_root_hint_subjects()
            .build()
            .map_err(|error| unusable_authority().with_source(error))?;
        Ok(Self {
            chain,
            expected,
            dates,
            signatures: Signatures::new(),
        })
    }
}

impl fmt::Debug for ClientVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientVerifier")
            .field("expected", &self.expected)
            .field("dates", &self.dates)
            .finish_non_exhaustive()
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chain.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let at = match self.dates {
            ExpiryCheck::Checked => self.expected.time_of_check(end_entity, now)?,
            ExpiryCheck::LeftToTheServer => within_validity(end_entity)?,
        };
        let verified = self
            .chain
            .verify_client_cert(end_entity, intermediates, at)?;
        check_identity(&self.expected, end_entity)?;
        Ok(verified)
    }

    signature_methods!();
}

pub(super) fn roots(ca: &[CertificateDer<'static>]) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    for certificate in ca {
        roots
            .add(certificate.clone())
            .map_err(|error| unusable_authority().with_source(error))?;
    }
    Ok(roots)
}

/// A moment at which the certificate is valid: its last one, since an authority outlives what it
/// issues, while a backdated certificate may begin before its authority.
pub(super) fn within_validity(certificate: &CertificateDer<'_>) -> Result<UnixTime, rustls::Error> {
    let facts = CertificateInfo::read(certificate).map_err(|_| refused())?;
    Ok(UnixTime::since_unix_epoch(Duration::from_millis(
        facts.not_after_ms,
    )))
}

pub(super) fn check_identity(
    expected: &ExpectedPeer,
    certificate: &CertificateDer<'_>,
) -> Result<(), rustls::Error> {
    let facts = CertificateInfo::read(certificate).map_err(|_| refused())?;
    let lineage = Lineage::read(certificate).map_err(|_| refused())?;
    if expected.accepts(&facts.id) && !expected.former.refuses(&lineage) {
        Ok(())
    } else {
        Err(refused())
    }
}

pub(super) fn refused() -> rustls::Error {
    rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(RefusedPeer))))
}

fn unusable_authority() -> Error {
    Error::new(
        Reason::Storage,
        "ca.pem holds no usable certificate; get it again by joining",
    )
}
