//! The two derived keys of the key hierarchy (docs/reference/formats.md).

use zeroize::Zeroizing;

use crate::secret::SecretKey;
use crate::{derive, wipe};

/// Returns the key that the records of a term are sealed under. It needs both keys, so overwriting
/// the erase key makes every copy of those records unreadable.
pub fn wrapping_key(term_key: &SecretKey, erase_key: &SecretKey) -> SecretKey {
    derived(erase_key, &[b"ward/wrapping/v1\0", term_key.expose()])
}

/// Returns the X25519 private key of a seal, to whose public half the root key is wrapped.
pub fn seal_private_key(secret: &SecretKey) -> SecretKey {
    derived(secret, &[b"ward/seal-key/v1\0"])
}

fn derived(prk: &SecretKey, info: &[&[u8]]) -> SecretKey {
    let mut bytes = Zeroizing::new([0; SecretKey::BYTES]);
    derive::expand(prk.expose(), info, bytes.as_mut_slice())
        .expect("32 bytes are far below HKDF's limit of 255 hashes");
    let key = SecretKey::from_slice(bytes.as_slice()).expect("it has the length of a key");
    wipe::wipe_stack();
    key
}
