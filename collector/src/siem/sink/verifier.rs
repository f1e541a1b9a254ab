//! Verifies a server that is no process of Ward: a SIEM, a feed, or the receiver of a replay.

use std::sync::Arc;

use common::tls::PinnedCertificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// The usual verification, which also accepts a certificate that the user has named itself,
/// whoever has issued it (RFC 5425, 5.1). Its alternative names are checked if it has any.
#[derive(Debug)]
pub struct ServerVerifier {
    webpki: Arc<WebPkiServerVerifier>,
    named: Vec<PinnedCertificate>,
}

impl ServerVerifier {
    /// Trusts the certificates that the user has named, or else those of the system. None if not
    /// one of them is usable.
    #[must_use]
    pub fn new(
        named: Option<Vec<CertificateDer<'static>>>,
        system: impl FnOnce() -> Vec<CertificateDer<'static>>,
    ) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(named.clone().unwrap_or_else(system));
        let provider = common::crypto_provider::provider();
        let webpki = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build();
        Some(Self {
            webpki: webpki.ok()?,
            named: named
                .iter()
                .flatten()
                .filter_map(PinnedCertificate::read)
                .collect(),
        })
    }

    fn pinned(&self, server: &CertificateDer<'_>) -> Option<&PinnedCertificate> {
        self.named.iter().find(|it| it.der == *server)
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        server: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(pinned) = self.pinned(server) else {
            return self
                .webpki
                .verify_server_cert(server, issuers, name, ocsp, now);
        };
        pinned.check_dates(now)?;
        if pinned.has_names {
            verify_server_name(&ParsedCertificate::try_from(server)?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.pinned(server) {
            Some(pinned) => pinned.verify_tls12(message, signature),
            None => self
                .webpki
                .verify_tls12_signature(message, server, signature),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        server: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.pinned(server) {
            Some(pinned) => pinned.verify_tls13(message, signature),
            None => self
                .webpki
                .verify_tls13_signature(message, server, signature),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}
