//! Accepts the one certificate of a server that made its own, or one of a few while it is being
//! replaced. Its name and dates were checked when it was written into the settings, so only its key
//! counts: such certificates are often of version 1, or have expired long ago.

use std::path::{Path, PathBuf};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::{CertificateError, DigitallySignedStruct, PeerMisbehaved, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use x509_parser::der_parser::asn1_rs::{FromDer as _, Sequence};
use x509_parser::prelude::X509Certificate;
use x509_parser::public_key::PublicKey;

use super::files::{FilesError, certificates};

/// See the module.
#[derive(Debug)]
pub(super) struct Pinned {
    certificates: Vec<Certificate>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// A pinned certificate, with its key.
#[derive(Debug)]
struct Certificate {
    whole: CertificateDer<'static>,
    /// Its SubjectPublicKeyInfo, DER.
    key_info: Vec<u8>,
    /// Of that, which algorithm the key is for, as the TLS library has it.
    algorithm: Vec<u8>,
    /// The key itself.
    key: Vec<u8>,
}

/// Makes sure that a server can be known by each certificate in a file. Returns how many there are.
///
/// # Errors
/// The first that is of no use, and why.
pub fn check(path: &Path) -> Result<usize, FilesError> {
    let all = certificates(path)?;
    let algorithms = common::crypto_provider::provider().signature_verification_algorithms;
    let read = |whole| Certificate::read(path, whole, &algorithms).map(drop);
    let count = all.len();
    all.into_iter().try_for_each(read)?;
    Ok(count)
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
        let all = all.map(|whole| Certificate::read(path, whole, &algorithms));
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

    fn find(&self, shown: &CertificateDer<'_>) -> Result<&Certificate, rustls::Error> {
        let mut pinned = self.certificates.iter();
        pinned
            .find(|pinned| pinned.whole == *shown)
            .ok_or_else(|| CertificateError::ApplicationVerificationFailure.into())
    }
}

impl Certificate {
    fn read(
        path: &Path,
        whole: CertificateDer<'static>,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<Self, FilesError> {
        let unusable = |error: CertificateError| FilesError::Unusable {
            path: path.to_owned(),
            source: error.into(),
        };
        let malformed = || unusable(CertificateError::BadEncoding);
        let (_, parsed) = X509Certificate::from_der(&whole).map_err(|_| malformed())?;
        let info = parsed.public_key();
        if let Ok(PublicKey::RSA(key)) = info.parsed()
            && key.key_size() < RSA_BITS_MIN
        {
            return Err(FilesError::SmallKey {
                path: PathBuf::from(path),
                bits: key.key_size(),
            });
        }
        let (_, sequence) = Sequence::from_der(info.raw).map_err(|_| malformed())?;
        let (_, algorithm) = Sequence::from_der(&sequence.content).map_err(|_| malformed())?;
        let algorithm = algorithm.content.to_vec();
        let known = algorithms.all.iter();
        let mut known = known.map(|it| it.public_key_alg_id());
        if !known.any(|it| *it == *algorithm) {
            return Err(FilesError::UnknownKey {
                path: PathBuf::from(path),
            });
        }
        Ok(Self {
            key_info: info.raw.to_vec(),
            key: info.subject_public_key.data.to_vec(),
            algorithm,
            whole,
        })
    }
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

    /// The TLS library would read the certificate for that, and takes none of version 1.
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let pinned = self.find(certificate)?;
        let mut schemes = self.algorithms.mapping.iter();
        let (_, algorithms) = schemes
            .find(|(scheme, _)| *scheme == signed.scheme)
            .ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        let is_signed = algorithms.iter().any(|algorithm| {
            *algorithm.public_key_alg_id() == *pinned.algorithm
                && algorithm
                    .verify_signature(&pinned.key, message, signed.signature())
                    .is_ok()
        });
        match is_signed {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let pinned = self.find(certificate)?;
        let key = SubjectPublicKeyInfoDer::from(pinned.key_info.as_slice());
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// A pin says which key is the server's, and not that no attacker has it: smaller ones have been
/// factored, or could be.
const RSA_BITS_MIN: usize = 2_048;
