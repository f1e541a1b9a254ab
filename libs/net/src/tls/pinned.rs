//! Knows a peer by its public key and ignores dates: how nodes know each other, so that a cluster
//! finds its quorum with a wrong clock and after its certificates have expired.

use std::fmt;
use std::sync::Arc;

use rustls::DistinguishedName;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::authority::refused;
use super::signatures::{Signatures, signature_methods};
use crate::identity::spki_sha256;

/// Returns whether the owner of a key may connect, by the SHA-256 of its SubjectPublicKeyInfo.
/// Called in every handshake, so membership may change meanwhile.
pub type TrustedKeys = Arc<dyn Fn(&[u8; 32]) -> bool + Send + Sync>;

/// Verifies that the peer owns a trusted key: the pin here, the possession by the handshake's
/// signature.
pub(super) struct PinnedVerifier {
    trusted: TrustedKeys,
    signatures: Signatures,
}

impl PinnedVerifier {
    pub(super) fn new(trusted: TrustedKeys) -> Self {
        Self {
            trusted,
            signatures: Signatures::new(),
        }
    }

    fn check(&self, certificate: &CertificateDer<'_>) -> Result<(), rustls::Error> {
        let key = spki_sha256(certificate).map_err(|_| refused())?;
        if (self.trusted)(&key) {
            Ok(())
        } else {
            Err(refused())
        }
    }
}

impl fmt::Debug for PinnedVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PinnedVerifier").finish_non_exhaustive()
    }
}

impl ServerCertVerifier for PinnedVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.check(end_entity)
            .map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for PinnedVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.check(end_entity)
            .map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}
