//! Types of keys, signatures and public keys: what the KMS signs and others verify.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use envelope::id::{KeyId, KeyVersion};

/// What a key is made of, and so what it is for. Fixed when the key is made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum KeyType {
    /// Encrypts, decrypts and wraps data keys.
    #[default]
    Aes256Gcm,
    /// Makes and verifies message authentication codes of 32 bytes.
    HmacSha256,
    /// Signs and verifies; a signature has 64 bytes (RFC 8032).
    Ed25519,
    /// Signs and verifies with SHA-256; a signature is DER, at most 72 bytes (FIPS 186-5).
    EcdsaP256,
}

impl KeyType {
    /// All key types.
    pub const ALL: [Self; 4] = [
        Self::Aes256Gcm,
        Self::HmacSha256,
        Self::Ed25519,
        Self::EcdsaP256,
    ];

    /// Returns the type's name in JSON, such as `aes-256-gcm`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Aes256Gcm => "aes-256-gcm",
            Self::HmacSha256 => "hmac-sha-256",
            Self::Ed25519 => "ed25519",
            Self::EcdsaP256 => "ecdsa-p256",
        }
    }
}

/// The result of `sign`. Store the version with the signature: `verify` needs both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signature {
    /// As any other program makes and verifies it: 64 bytes for Ed25519, DER for ECDSA P-256.
    pub bytes: Vec<u8>,
    /// The type of the signing key, which determines the signature algorithm.
    pub key_type: KeyType,
    /// The id of the key that made the signature.
    pub key_id: KeyId,
    /// The version of the key that made the signature; `verify` needs it.
    pub key_version: KeyVersion,
}

/// The public half of one version of a signing key, as returned by `public_key`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicKey {
    /// A SubjectPublicKeyInfo in DER.
    pub der: Vec<u8>,
    /// The type of the key, which determines the signature algorithm.
    pub key_type: KeyType,
    /// Which key it belongs to.
    pub key_id: KeyId,
    /// The key version that this public key belongs to.
    pub key_version: KeyVersion,
}

impl PublicKey {
    /// Writes it as PEM (RFC 7468), as most programs read it.
    #[must_use]
    pub fn to_pem(&self) -> String {
        let mut pem = "-----BEGIN PUBLIC KEY-----\n".to_owned();
        for line in STANDARD.encode(&self.der).as_bytes().chunks(64) {
            pem.extend(line.iter().copied().map(char::from));
            pem.push('\n');
        }
        pem.push_str("-----END PUBLIC KEY-----\n");
        pem
    }
}
