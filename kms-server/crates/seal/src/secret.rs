//! The secret of a seal: 32 bytes, whatever its kind.

use envelope::secret::SecretKey;

/// A seal's secret, wiped when dropped.
pub struct SealSecret {
    /// As [`kms_server_state::SealKind::as_str`].
    kind: &'static str,
    key: SecretKey,
}

impl SealSecret {
    pub(super) fn of_file(key: SecretKey) -> Self {
        Self { kind: "file", key }
    }

    pub(super) fn of_shares(key: SecretKey) -> Self {
        Self {
            kind: "shares",
            key,
        }
    }

    pub(super) fn of_token(key: SecretKey) -> Self {
        Self {
            kind: "pkcs11",
            key,
        }
    }

    /// The seal's name: its kind and a one-way fingerprint. Not secret.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}:{}", self.kind, hex::encode(self.fingerprint()))
    }

    pub(super) fn fingerprint(&self) -> [u8; 8] {
        let label = format!("ward/seal/{}/id/v1", self.kind);
        let tag = hmac_sha256(self.key.expose(), label.as_bytes());
        *tag.as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }

    pub(super) fn key(&self) -> &SecretKey {
        &self.key
    }
}

pub(super) fn hmac_sha256(key: &[u8], message: &[u8]) -> ring::hmac::Tag {
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, key);
    ring::hmac::sign(&key, message)
}
