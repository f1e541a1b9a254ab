//! Accepts the one certificate of a server that made its own, or one of a few while it is being
//! replaced. Its name and dates were checked when it was written into the settings, so only its key
//! counts: such certificates are often of version 1, or have expired long ago.

use std::path::Path;

use net::tls::PinnedCertificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{CertificateError, DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use super::files::{FilesError, certificates};

#[derive(Debug)]
pub(super) struct Pinned {
    certificates: Vec<PinnedCertificate>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Makes sure that a server can be known by each certificate in a file. Returns how many there are.
///
/// # Errors
/// The first that is of no use, and why.
pub fn check(path: &Path) -> Result<usize, FilesError> {
    let all = certificates(path)?;
    all.iter().try_for_each(|der| usable(path, der).map(drop))?;
    Ok(all.len())
}

impl Pinned {
    /// Reads the certificates in a file, those that are of use.
    ///
    /// # Errors
    /// None of them is.
    pub(super) fn read(
        path: &Path,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Self, FilesError> {
        let all = certificates(path)?.into_iter();
        let all = all.map(|der| usable(path, &der));
        let (good, bad): (Vec<_>, Vec<_>) = all.partition(Result::is_ok);
        let certificates: Vec<_> = good.into_iter().flatten().collect();
        match bad.into_iter().find_map(Result::err) {
            Some(error) if certificates.is_empty() => Err(error),
            Some(_) | None => Ok(Self {
                certificates,
                algorithms,
            }),
        }
    }

    fn find(&self, shown: &CertificateDer<'_>) -> Result<&PinnedCertificate, rustls::Error> {
        let mut pinned = self.certificates.iter();
        pinned
            .find(|pinned| pinned.der == *shown)
            .ok_or_else(|| CertificateError::ApplicationVerificationFailure.into())
    }
}

fn usable(path: &Path, der: &CertificateDer<'_>) -> Result<PinnedCertificate, FilesError> {
    let path = path.to_owned();
    let Some(pinned) = PinnedCertificate::read(der) else {
        let source = CertificateError::BadEncoding.into();
        return Err(FilesError::Unusable { path, source });
    };
    if let Some(bits @ ..RSA_BITS_MIN) = pinned.rsa_bits {
        return Err(FilesError::SmallKey { path, bits });
    }
    if !pinned.is_supported() {
        return Err(FilesError::UnknownKey { path });
    }
    Ok(pinned)
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.find(end_entity)
            .map(|_| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.find(certificate)?.verify_tls12(message, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.find(certificate)?.verify_tls13(message, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// A pin says which key is the server's, and not that no attacker has it: smaller ones have been
/// factored, or could be.
const RSA_BITS_MIN: usize = 2_048;
