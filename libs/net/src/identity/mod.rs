//! One's own identity: the private key, its certificate, the cluster's authority, and where the
//! nodes are. Nodes, gateways, operators and applications each have such a folder.

mod certificate;
mod dir;
pub mod endpoints;
mod incarnation;
mod pem;
mod protected;
mod spiffe;

use std::sync::Arc;

/// The name of the first release.
pub use certificate::CertificateInfo as CertificateFacts;
pub use certificate::{CertificateInfo, has_name_constraints, not_after_ms, spki_sha256};
pub use dir::{IDENTITY_FILE_BYTES_MAX, IdentityDir, LOGIN_FILE};
pub use endpoints::{ENDPOINTS_MAX, Endpoint, NodeId};
pub use incarnation::{FormerIncarnations, Incarnation, Lineage};
pub use pem::certificates as certificates_pem;
pub use protected::{KeyFile, ProtectedKey, set_key_opener};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
pub use spiffe::{Role, SpiffeId};

use common::error::Error;
use common::reason::Reason;

/// A private key with its certificate, ready to sign handshakes; the key itself cannot be got
/// back out.
#[derive(Clone)]
pub struct Identity {
    certified: Arc<CertifiedKey>,
    ca: Vec<CertificateDer<'static>>,
    facts: CertificateInfo,
}

impl Identity {
    /// Puts an identity together.
    ///
    /// # Errors
    ///
    /// [`Reason::CertificateForeign`] when the certificate is not one of Ward or is for another
    /// key; [`Reason::Storage`] when the key is malformed.
    pub fn new(
        key: PrivateKeyDer<'static>,
        certificate: CertificateDer<'static>,
        ca: Vec<CertificateDer<'static>>,
    ) -> Result<Self, Error> {
        let signing_key = crate::crypto_provider::provider()
            .key_provider
            .load_private_key(key)
            .map_err(|error| {
                let message = "the private key cannot be used; get a new identity by joining";
                Error::new(Reason::Storage, message).with_source(error)
            })?;
        Self::with_key(signing_key, certificate, ca)
    }

    fn with_key(
        signing_key: Arc<dyn SigningKey>,
        certificate: CertificateDer<'static>,
        ca: Vec<CertificateDer<'static>>,
    ) -> Result<Self, Error> {
        let facts = CertificateInfo::read(&certificate)?;
        let certified = CertifiedKey::new(vec![certificate], signing_key);
        certified.keys_match().map_err(|error| {
            let message = "the certificate is for another private key; get a new one by joining";
            Error::new(Reason::CertificateForeign, message).with_source(error)
        })?;
        Ok(Self {
            certified: Arc::new(certified),
            ca,
            facts,
        })
    }

    /// Returns the SPIFFE id in this identity's certificate.
    #[must_use]
    pub fn id(&self) -> &SpiffeId {
        &self.facts.id
    }

    /// The content of the certificate.
    #[must_use]
    pub fn facts(&self) -> &CertificateInfo {
        &self.facts
    }

    /// Returns this identity's own certificate, in DER.
    #[must_use]
    pub fn certificate(&self) -> &CertificateDer<'static> {
        // Made with exactly one certificate.
        &self.certified.cert[0]
    }

    /// Returns the certificates of the cluster's certificate authority, in DER.
    #[must_use]
    pub fn ca(&self) -> &[CertificateDer<'static>] {
        &self.ca
    }

    /// The same identity with other authorities.
    ///
    /// # Security
    ///
    /// With retired authorities, use it only to verify what was signed in the past.
    #[must_use]
    pub fn with_ca(&self, ca: Vec<CertificateDer<'static>>) -> Self {
        Self { ca, ..self.clone() }
    }

    /// Signs `message` with this identity's key: ECDSA over P-256 with SHA-256, ASN.1. The message
    /// must begin with its purpose, so that no signature is valid for two.
    ///
    /// # Errors
    ///
    /// [`Reason::Storage`] when the key is of another kind.
    pub fn sign_p256(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let unable = || {
            let message = "the private key cannot sign; get a new identity by joining";
            Error::new(Reason::Storage, message)
        };
        let offered = [rustls::SignatureScheme::ECDSA_NISTP256_SHA256];
        let signer = self.certified.key.choose_scheme(&offered);
        let signer = signer.ok_or_else(unable)?;
        signer.sign(message).map_err(|error| {
            let message = format!("the private key has not signed ({error})");
            Error::new(Reason::Storage, message)
        })
    }

    /// The public key of the certificate, a SubjectPublicKeyInfo in DER.
    ///
    /// # Errors
    ///
    /// [`Reason::CertificateForeign`] when the certificate cannot be read.
    pub fn public_key(&self) -> Result<Vec<u8>, Error> {
        certificate::spki(self.certificate())
    }

    pub(crate) fn certified(&self) -> &Arc<CertifiedKey> {
        &self.certified
    }
}
