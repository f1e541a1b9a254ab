//! Verifies RSASSA-PSS with a salt of any length (RFC 8017, sections 8.1.2 and 9.1.2).
//!
//! `ring` accepts only a salt as long as the hash, and OpenSSL 3.0 signs with the longest one that
//! fits. All inputs are public, so nothing here needs constant time.

use ring::digest::{Algorithm, digest};
use x509_parser::num_bigint::BigUint;

use crate::cms::elements;

/// `key` is an RSAPublicKey in DER. The mask is MGF1 with the same hash.
pub(super) fn verifies(
    key: &[u8],
    hash: &'static Algorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let Some((encoded, bits)) = encoded_message(key, signature) else {
        return false;
    };
    let Some((salt, expected)) = decode(&encoded, bits, hash) else {
        return false;
    };

    let mut salted = vec![0; 8];
    salted.extend_from_slice(digest(hash, message).as_ref());
    salted.extend(salt);
    digest(hash, &salted).as_ref() == expected
}

/// The result of the public operation, and the number of bits that it has space for.
fn encoded_message(key: &[u8], signature: &[u8]) -> Option<(Vec<u8>, usize)> {
    let fields = elements(key)?.first()?.children()?;
    let modulus = BigUint::from_bytes_be(fields.first()?.content);
    let exponent = BigUint::from_bytes_be(fields.get(1)?.content);
    let value = BigUint::from_bytes_be(signature);

    // The limits that `ring` has for the other paddings.
    let is_strong =
        modulus.bits() >= 2_048 && exponent.bit(0) && (2..=33).contains(&exponent.bits());
    let has_length = signature.len() as u64 == modulus.bits().div_ceil(8);
    if !is_strong || !has_length || value >= modulus {
        return None;
    }

    let result = value.modpow(&exponent, &modulus);
    if result.bits() == modulus.bits() {
        return None;
    }

    let bits = modulus.bits() as usize - 1;
    let mut encoded = result.to_bytes_le();
    encoded.resize(bits.div_ceil(8), 0);
    encoded.reverse();
    Some((encoded, bits))
}

/// The salt and the digest in `masked(00 … 00 01 salt) digest bc`.
fn decode<'a>(
    encoded: &'a [u8],
    bits: usize,
    hash: &'static Algorithm,
) -> Option<(Vec<u8>, &'a [u8])> {
    let body = encoded.strip_suffix(&[0xbc])?;
    let (masked, seed) = body.split_at(body.len().checked_sub(hash.output_len())?);

    let mut block = masked.to_vec();
    for (counter, part) in (0_u32..).zip(block.chunks_mut(hash.output_len())) {
        let mask = digest(hash, &[seed, counter.to_be_bytes().as_slice()].concat());
        for (byte, mask) in part.iter_mut().zip(mask.as_ref()) {
            *byte ^= mask;
        }
    }
    *block.first_mut()? &= u8::MAX >> (8 * encoded.len() - bits);

    let separator = block.iter().position(|byte| *byte != 0)?;
    let salt = block[separator..].strip_prefix(&[1])?;
    Some((salt.to_vec(), seed))
}
