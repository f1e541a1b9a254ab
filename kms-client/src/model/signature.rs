//! Signatures, message authentication codes and public keys.

use envelope::id::{KeyId, KeyVersion};

/// What `generate_mac` answers. The version belongs to it: keep both, `verify_mac` asks for both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mac {
    /// The HMAC-SHA-256 tag, 32 bytes.
    pub bytes: Vec<u8>,
    /// The id of the key that made the MAC.
    pub key_id: KeyId,
    /// The version of the key that made the MAC; `verify_mac` needs it.
    pub key_version: KeyVersion,
}
