//! A vendor's public key. Of its certificate, it retains only whether that is of a CA.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::error::Error;
use kms_client::documents::FirmwareKey;
use ring::digest::{self, SHA256, SHA384, SHA512};
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};

use crate::cms::{INTEGER, elements};
use crate::pss;

#[derive(Clone)]
pub(super) struct PublicKey {
    /// Its SubjectPublicKeyInfo in DER.
    spki: Vec<u8>,
    /// The point of the curve, or modulus and exponent.
    material: Vec<u8>,
    kind: Kind,
    /// Whether the signers that it certifies are trusted too.
    pub(super) is_authority: bool,
}

#[derive(Clone, Copy)]
enum Kind {
    P256,
    P384,
    Rsa,
    Ed25519,
}

impl PublicKey {
    /// Reads a public key or a certificate, as PEM or DER.
    pub(super) fn parse(file: &[u8]) -> Result<Self, Error> {
        let text = String::from_utf8_lossy(file);
        if text.contains("PRIVATE KEY") || is_private_der(file) {
            return Err(Error::invalid(
                "this is a private key, which only the vendor may have; Ward needs the public \
                 key or the certificate",
            ));
        }
        let der = match text.matches("-----BEGIN ").count() {
            0 => file.to_vec(),
            1 => pem_contents(file).ok_or_else(no_key)?,
            _ => {
                return Err(Error::invalid(
                    "the file has several keys or certificates; use only the one that signs the \
                     images, or only that of the vendor's CA",
                ));
            }
        };
        match X509Certificate::from_der(&der) {
            Ok((_, certificate)) => Ok(Self {
                is_authority: certificate.is_ca(),
                ..Self::from_spki(certificate.public_key().raw)?
            }),
            Err(_) => Self::from_spki(&der),
        }
    }

    pub(super) fn decode(stored: &FirmwareKey) -> Option<Self> {
        let der = STANDARD.decode(&stored.public_key).ok()?;
        Some(Self {
            is_authority: stored.is_authority,
            ..Self::from_spki(&der).ok()?
        })
    }

    pub(super) fn from_spki(der: &[u8]) -> Result<Self, Error> {
        let (_, info) = SubjectPublicKeyInfo::from_der(der).map_err(|_| no_key())?;
        let material = info.subject_public_key.data.to_vec();
        let curve = info.algorithm.parameters.as_ref().map(|any| any.data);
        let kind = match (info.algorithm.algorithm.as_bytes(), curve, material.len()) {
            (EC_PUBLIC_KEY, Some(P256), 65) => Kind::P256,
            (EC_PUBLIC_KEY, Some(P384), 97) => Kind::P384,
            (ED25519, _, 32) => Kind::Ed25519,
            // 2 048 to 8 192 bits, with the exponent and the headers of DER.
            (RSA_ENCRYPTION, _, 268..=1_040) => Kind::Rsa,
            _ => {
                return Err(Error::invalid(
                    "Ward verifies only Ed25519, ECDSA with P-256 or P-384, and RSA with 2048 to \
                     8192 bits; approve this vendor's images with --sha256 and --evidence",
                ));
            }
        };
        Ok(Self {
            spki: info.raw.to_vec(),
            material,
            kind,
            is_authority: false,
        })
    }

    pub(super) fn encode(&self) -> String {
        STANDARD.encode(&self.spki)
    }

    /// What `openssl pkey -pubin -outform DER | sha256sum` prints.
    pub(super) fn sha256(&self) -> String {
        hex::encode(digest::digest(&SHA256, &self.spki))
    }

    pub(super) fn algorithm(&self) -> &'static str {
        match self.kind {
            Kind::P256 => "ECDSA P-256",
            Kind::P384 => "ECDSA P-384",
            Kind::Rsa => "RSA",
            Kind::Ed25519 => "Ed25519",
        }
    }

    /// Whether it made the signature `value` of `message` with this hash.
    pub(super) fn verifies(
        &self,
        hash: &'static digest::Algorithm,
        message: &[u8],
        value: &[u8],
    ) -> bool {
        let with = |algorithm: &'static dyn VerificationAlgorithm| {
            let key = UnparsedPublicKey::new(algorithm, &self.material);
            key.verify(message, value).is_ok()
        };
        let is_sha384 = *hash == SHA384;
        let is_sha512 = *hash == SHA512;
        match self.kind {
            // Its own hash, which CMS names too (RFC 8419).
            Kind::Ed25519 => is_sha512 && with(&signature::ED25519),
            Kind::P256 | Kind::P384 if is_sha512 => false,
            Kind::P256 if is_sha384 => with(&signature::ECDSA_P256_SHA384_ASN1),
            Kind::P256 => with(&signature::ECDSA_P256_SHA256_ASN1),
            Kind::P384 if is_sha384 => with(&signature::ECDSA_P384_SHA384_ASN1),
            Kind::P384 => with(&signature::ECDSA_P384_SHA256_ASN1),
            Kind::Rsa if pss::verifies(&self.material, hash, message, value) => true,
            Kind::Rsa if is_sha512 => with(&signature::RSA_PKCS1_2048_8192_SHA512),
            Kind::Rsa if is_sha384 => with(&signature::RSA_PKCS1_2048_8192_SHA384),
            Kind::Rsa => with(&signature::RSA_PKCS1_2048_8192_SHA256),
        }
    }
}

/// The first block of a PEM file, whatever its label.
pub(super) fn pem_contents(file: &[u8]) -> Option<Vec<u8>> {
    Some(Pem::iter_from_buffer(file).next()?.ok()?.contents)
}

/// PKCS #1, PKCS #8, PKCS #12 and SEC 1 begin with a version; public keys and certificates do not.
fn is_private_der(file: &[u8]) -> bool {
    let fields = elements(file).and_then(|all| all.first()?.children());
    fields.is_some_and(|fields| {
        let first = fields.first();
        first.is_some_and(|field| field.tag == INTEGER && field.content.len() == 1)
    })
}

fn no_key() -> Error {
    Error::invalid("this is no public key (BEGIN PUBLIC KEY) and no certificate, as PEM or DER")
}

const EC_PUBLIC_KEY: &[u8] = b"\x2a\x86\x48\xce\x3d\x02\x01";
const ED25519: &[u8] = b"\x2b\x65\x70";
const P256: &[u8] = b"\x2a\x86\x48\xce\x3d\x03\x01\x07";
const P384: &[u8] = b"\x2b\x81\x04\x00\x22";
const RSA_ENCRYPTION: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01";
