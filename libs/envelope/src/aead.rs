//! AES-256-GCM under a key that belongs to one message, or to one run of archived messages.
//!
//! The only file that touches the cipher. Its keys come from `derive` alone. A message's nonces are
//! its derived base nonce XOR the number of the chunk. A run's nonces are random, and drawn in
//! `segment/entry_buffer.rs`. No user of this crate chooses one.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use crate::{OpenFailed, wipe};

/// Bytes of an authentication tag.
pub(crate) const TAG_BYTES: usize = 16;

/// Bytes of a nonce.
pub(crate) const NONCE_BYTES: usize = 12;

/// The key and the base nonce of one message.
pub(crate) struct MessageKey {
    /// ring's expanded key, on the heap, so that moving this struct leaves no copies.
    slot: Box<LessSafeKey>,
    base_nonce: [u8; 12],
}

impl MessageKey {
    pub(crate) fn new(key: &[u8; 32], base_nonce: [u8; 12]) -> Self {
        let slot = expand(key);
        wipe::wipe_stack();
        Self { slot, base_nonce }
    }

    /// Encrypts chunk `number` where it lies and returns its tag.
    pub(crate) fn seal_chunk(
        &self,
        number: u64,
        aad: &[u8],
        plaintext: &mut [u8],
    ) -> [u8; TAG_BYTES] {
        seal(&self.slot, self.nonce(number), aad, plaintext)
    }

    /// Decrypts `ciphertext ‖ tag` of chunk `number` where it lies; the plaintext is at its front.
    ///
    /// When it fails, `sealed` holds nothing of the plaintext: ring overwrites it.
    pub(crate) fn open_chunk<'a>(
        &self,
        number: u64,
        aad: &[u8],
        sealed: &'a mut [u8],
    ) -> Result<&'a [u8], OpenFailed> {
        open(&self.slot, self.nonce(number), aad, sealed)
    }

    /// The base nonce XOR the chunk's number as a 96-bit big-endian integer.
    fn nonce(&self, number: u64) -> Nonce {
        let mut nonce = self.base_nonce;
        for (byte, mask) in nonce[4..].iter_mut().zip(number.to_be_bytes()) {
            *byte ^= mask;
        }
        Nonce::assume_unique_for_key(nonce)
    }
}

/// ring does not wipe its keys, so another key is written over this one.
impl Drop for MessageKey {
    fn drop(&mut self) {
        *self.slot = ring_key(&[0; 32]);
        // Without a reader the compiler may leave out a write to memory that is about to be freed.
        zeroize::optimization_barrier(self.slot.as_ref());
    }
}

/// The key of a run. It hides the base nonce, so that no key has both random and counted nonces.
pub(crate) struct RunKey(MessageKey);

impl RunKey {
    pub(crate) fn new(key: MessageKey) -> Self {
        Self(key)
    }

    /// Encrypts a record where it lies and returns its tag. The nonce must have been drawn after
    /// `aad` and `plaintext` were fixed.
    pub(crate) fn seal(
        &self,
        nonce: [u8; NONCE_BYTES],
        aad: &[u8],
        plaintext: &mut [u8],
    ) -> [u8; TAG_BYTES] {
        let nonce = Nonce::assume_unique_for_key(nonce);
        seal(&self.0.slot, nonce, aad, plaintext)
    }

    /// Decrypts a record, as [`MessageKey::open_chunk`] does a chunk.
    pub(crate) fn open<'a>(
        &self,
        nonce: [u8; NONCE_BYTES],
        aad: &[u8],
        sealed: &'a mut [u8],
    ) -> Result<&'a [u8], OpenFailed> {
        let nonce = Nonce::assume_unique_for_key(nonce);
        open(&self.0.slot, nonce, aad, sealed)
    }
}

fn seal(key: &LessSafeKey, nonce: Nonce, aad: &[u8], plaintext: &mut [u8]) -> [u8; TAG_BYTES] {
    let tag = key
        .seal_in_place_separate_tag(nonce, Aad::from(aad), plaintext)
        .expect("AES-GCM takes 64 GiB; chunks, blobs and records are far smaller");
    tag.as_ref().try_into().expect("a GCM tag is 16 bytes")
}

fn open<'a>(
    key: &LessSafeKey,
    nonce: Nonce,
    aad: &[u8],
    sealed: &'a mut [u8],
) -> Result<&'a [u8], OpenFailed> {
    match key.open_in_place(nonce, Aad::from(aad), sealed) {
        Ok(plaintext) => Ok(plaintext),
        Err(ring::error::Unspecified) => Err(OpenFailed),
    }
}

/// Expands a key into its slot; a call of its own, so that its frame lies where the wipe reaches.
#[inline(never)]
fn expand(key: &[u8; 32]) -> Box<LessSafeKey> {
    Box::new(ring_key(key))
}

fn ring_key(key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("an AES-256 key is 32 bytes"))
}
