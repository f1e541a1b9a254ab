//! Signatures, message authentication codes and public keys.

use envelope::id::{KeyId, KeyVersion};

/// What `generate_mac` answers. The version belongs to it: keep both, `verify_mac` asks for both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mac {
    /// 32 bytes.
    pub bytes: Vec<u8>,
    /// Which key was used.
    pub key_id: KeyId,
    /// Which version was used.
    pub key_version: KeyVersion,
}
