//! Certificates that Ward has not issued. Appliances and `openssl x509 -req` make some of X.509
//! version 1, which the TLS library does not read.

use std::net::IpAddr;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, DigitallySignedStruct, Error, InconsistentKeys, PeerMisbehaved};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer, UnixTime};
use x509_parser::der_parser::asn1_rs::{FromDer as _, Sequence};
use x509_parser::prelude::{GeneralName, X509Certificate};
use x509_parser::public_key::PublicKey;

use crate::crypto_provider::provider;

/// A certificate of any version that is trusted by itself, and not by its issuer.
#[derive(Debug)]
pub struct PinnedCertificate {
    /// The whole certificate, in DER.
    pub der: CertificateDer<'static>,
    /// The size of its key, if that is for RSA.
    pub rsa_bits: Option<usize>,
    /// Whether it has subject alternative names.
    pub has_names: bool,
    /// The DNS names and IP addresses among those.
    pub host_names: Vec<String>,
    /// Its subject as text, which may have any character.
    pub subject: String,
    /// Whether it is that of an authority.
    pub is_authority: bool,
    /// Whether it names itself as its issuer, as a root does.
    pub is_self_issued: bool,
    /// Whether its extended key usage, if it has one, permits a TLS server.
    pub is_for_servers: bool,
    /// Its first and last second since 1970.
    validity_s: (i64, i64),
    key_info: SubjectPublicKeyInfoDer<'static>,
    /// Of that, which algorithm the key is for, as the TLS library has it.
    algorithm: Vec<u8>,
    /// The raw public key from `key_info`.
    key: Vec<u8>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl PinnedCertificate {
    /// Returns none if it is malformed.
    #[must_use]
    pub fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let info = parsed.public_key();
        let validity = parsed.validity();
        let (_, sequence) = Sequence::from_der(info.raw).ok()?;
        let (_, algorithm) = Sequence::from_der(&sequence.content).ok()?;
        let usage = parsed.extended_key_usage().ok().flatten();

        Some(Self {
            der: der.clone().into_owned(),
            rsa_bits: match info.parsed() {
                Ok(PublicKey::RSA(key)) => Some(key.key_size()),
                Ok(_) | Err(_) => None,
            },
            has_names: !matches!(parsed.subject_alternative_name(), Ok(None)),
            host_names: host_names(&parsed),
            subject: parsed.subject().to_string(),
            is_authority: parsed.is_ca(),
            is_self_issued: parsed.subject() == parsed.issuer(),
            is_for_servers: usage.is_none_or(|it| it.value.server_auth || it.value.any),
            validity_s: (
                validity.not_before.timestamp(),
                validity.not_after.timestamp(),
            ),
            key_info: info.raw.to_vec().into(),
            algorithm: algorithm.content.to_vec(),
            key: info.subject_public_key.data.to_vec(),
            algorithms: provider().signature_verification_algorithms,
        })
    }

    /// Whether signatures of its kind of key can be verified.
    #[must_use]
    pub fn is_supported(&self) -> bool {
        let mut known = self.algorithms.all.iter();
        known.any(|it| *it.public_key_alg_id() == *self.algorithm)
    }

    /// SHA-256 of its SubjectPublicKeyInfo, which stays the same in a renewal with the same key.
    #[must_use]
    pub fn key_sha256(&self) -> [u8; 32] {
        let hash = ring::digest::digest(&ring::digest::SHA256, &self.key_info);
        hash.as_ref().try_into().expect("SHA-256 has 32 bytes")
    }

    /// Checks its dates.
    ///
    /// # Errors
    ///
    /// When it has expired or is not valid yet.
    pub fn check_dates(&self, now: UnixTime) -> Result<(), CertificateError> {
        let now_s = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        match self.validity_s {
            (first_s, _) if now_s < first_s => Err(CertificateError::NotValidYet),
            (_, last_s) if now_s > last_s => Err(CertificateError::Expired),
            _ => Ok(()),
        }
    }

    /// Verifies the signature of a handshake of TLS 1.2.
    ///
    /// # Errors
    ///
    /// When its key has not made it.
    pub fn verify_tls12(
        &self,
        message: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let mut schemes = self.algorithms.mapping.iter();
        let (_, algorithms) = schemes
            .find(|(scheme, _)| *scheme == signed.scheme)
            .ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
        let is_signed = algorithms.iter().any(|algorithm| {
            *algorithm.public_key_alg_id() == *self.algorithm
                && algorithm
                    .verify_signature(&self.key, message, signed.signature())
                    .is_ok()
        });
        if !is_signed {
            return Err(CertificateError::BadSignature.into());
        }
        Ok(HandshakeSignatureValid::assertion())
    }

    /// Verifies the signature of a handshake of TLS 1.3.
    ///
    /// # Errors
    ///
    /// When its key has not made it.
    pub fn verify_tls13(
        &self,
        message: &[u8],
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &self.key_info, signed, &self.algorithms)
    }
}

fn host_names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(names)) = certificate.subject_alternative_name() else {
        return Vec::new();
    };

    let host_name = |name: &GeneralName<'_>| {
        if let GeneralName::DNSName(name) = name {
            return Some((*name).to_owned());
        }
        let GeneralName::IPAddress(bytes) = name else {
            return None;
        };
        let ipv4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
        let address = ipv4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
        Some(address.ok()?.to_string())
    };
    Vec::from_iter(names.value.general_names.iter().filter_map(host_name))
}

/// Joins a chain, whose first certificate may have any version, with its private key.
///
/// # Errors
///
/// When the certificate is malformed, or the key is unusable or another certificate's.
pub fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, Error> {
    let first = chain.first().and_then(PinnedCertificate::read);
    let first = first.ok_or(CertificateError::BadEncoding)?;
    let key = provider().key_provider.load_private_key(key)?;
    if key.public_key().is_some_and(|own| *own != *first.key_info) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(CertifiedKey::new(chain, key))
}
