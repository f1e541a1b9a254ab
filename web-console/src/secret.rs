//! Random secrets: tokens, the halves of a session, the values of a login.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use common::error::Error;
use common::reason::Reason;
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};
use zeroize::Zeroizing;

/// 256 random bits, as text for URLs, headers and cookies.
pub(crate) struct Secret(Zeroizing<String>);

/// The SHA-256 of a secret. Tables hold only this, so the time of a comparison reveals nothing.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct SecretHash([u8; 32]);

impl Secret {
    pub(crate) fn generate() -> Result<Self, Error> {
        let mut bytes = Zeroizing::new([0; 32]);
        let filled = SystemRandom::new().fill(&mut *bytes);
        filled.map_err(|_| Error::new(Reason::Internal, "the system has no random bytes"))?;
        Ok(Self(Zeroizing::new(
            URL_SAFE_NO_PAD.encode(bytes.as_slice()),
        )))
    }

    pub(crate) fn expose(&self) -> &str {
        &self.0
    }

    pub(crate) fn hash(&self) -> SecretHash {
        SecretHash::of(&self.0)
    }
}

impl SecretHash {
    pub(crate) fn of(text: &str) -> Self {
        let mut hash = [0; 32];
        hash.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
        Self(hash)
    }

    /// In base64url; of a PKCE verifier, this is its challenge (RFC 7636, section 4.2).
    pub(crate) fn encoded(self) -> String {
        URL_SAFE_NO_PAD.encode(self.0)
    }
}
