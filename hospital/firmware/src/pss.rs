//! Verifies RSASSA-PSS with a salt of any length (RFC 8017, sections 8.1.2 and 9.1.2).
//!
//! `ring` accepts only a salt as long as the hash, and OpenSSL 3.0 signs with the longest one that
//! fits. All inputs are public, so nothing here needs constant time.

use std::ops::RangeInclusive;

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

    let is_supported = MODULUS_BITS.contains(&modulus.bits())
        && EXPONENT_BITS.contains(&exponent.bits())
        && exponent.bit(0);
    let has_length = signature.len() as u64 == modulus.bits().div_ceil(8);
    if !is_supported || !has_length || value >= modulus {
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

/// The limits that `ring` has for the other paddings. They also bound the time of a verification.
const MODULUS_BITS: RangeInclusive<u64> = 2_048..=8_192;
const EXPONENT_BITS: RangeInclusive<u64> = 2..=33;

#[cfg(test)]
mod tests {
    use ring::digest::{SHA256, SHA384};

    use super::*;

    const KEY: &str = "\
        3082010a0282010100cbb4a71693c17226dd2e41aa82c35e5dbb7b090b48491b90b26dea4e8201142bd4fe06\
        9d51b2aa7a7bd1e70ffcef94b31ee3b22d54dac008c16f568a6e4834b5c4634898c764a123d353822b2aeeed\
        b831652d12f7558ceb5c98317d7805bb76c126b303611789b72cff10ca94fdcf341ccdd7464c07ed8e03a83c\
        4c3a05c8564ecb1c850e444688a04beebf35fc6d439e8b30f1d178418c8f460c7ea5e5ff1b6275fdaa058e66\
        6a22cce290407a4435ddb6f37b1db5d7b5a103b04fd1ab34fdf349659eec7fcaf2560c8ebe1d7f0f7623d0f8\
        0debcce5654e8c1b6ceef144edd005b54bf52a4ea190ef61ce73a9bef2f77edd450bf82e4378575a1a907cd2\
        d70203010001";
    /// Of `image`, made by OpenSSL with SHA-256 and the longest salt.
    const SIGNATURE: &str = "\
        c419f052787edff739da509b24fd17671ff2df830324b125b674f0214fa79f6b1d527c0b483770e5bdf900ff\
        01d05cbc09978c8540401ff210ecb5c081029021fca7821c89b6ea71afdadfae2f1c9f7d63e0558a3cda14e2\
        61b5ad8224161f1249af62018c76fc785bad47867d6d1094f6f638e0248df3da4af4fa3bbbba826f6a63e6cd\
        798b56c658275fcf871d0d887da4e63ac9191e5a19b6acedebdb476c5c05647f29e5e2f973bc21861c4731da\
        909d5c8f1bbd9d3a22f433ca00ee73f1e5509d161eb6fbf88d927cfc9170ac1a9a3a9a8ef27894e9cae35560\
        4057a71fa1aecd2f199c43d5b4bd2744e3f5321be7f0f65d3d1736457095c2791f82ac1e";

    /// A key whose modulus has all bits set.
    fn key_of(modulus_bytes: usize, exponent: &[u8]) -> Vec<u8> {
        let element = |tag: u8, content: &[u8]| {
            let mut encoded = vec![tag, 0x82];
            encoded.extend(u16::try_from(content.len()).unwrap().to_be_bytes());
            encoded.extend_from_slice(content);
            encoded
        };
        let modulus = [vec![0], vec![0xff; modulus_bytes]].concat();
        element(0x30, &[element(2, &modulus), element(2, exponent)].concat())
    }

    #[test]
    fn a_signature_counts_only_unchanged_and_for_its_message_hash_and_key() {
        let key = hex::decode(KEY).unwrap();
        let signature = hex::decode(SIGNATURE).unwrap();
        assert!(verifies(&key, &SHA256, b"image", &signature));
        assert!(!verifies(&key, &SHA256, b"other", &signature));
        assert!(!verifies(&key, &SHA384, b"image", &signature));
        assert!(!verifies(&key[..100], &SHA256, b"image", &signature));
        assert!(!verifies(&key_of(256, &[3]), &SHA256, b"image", &signature));

        let mut changed = signature.clone();
        changed[100] ^= 1;
        let padded = [vec![0], signature].concat();
        for wrong in [changed, padded, vec![0; 256], Vec::new()] {
            assert!(!verifies(&key, &SHA256, b"image", &wrong));
        }
    }

    #[test]
    fn numbers_outside_the_limits_are_refused() {
        for (bytes, exponent, expected) in [
            (255, vec![3], false),
            (256, vec![3], true),
            (1_024, vec![3], true),
            (1_025, vec![3], false),
            (256, vec![1], false),
            (256, vec![4], false),
            (256, vec![2, 0, 0, 0, 1], false),
        ] {
            let encoded = encoded_message(&key_of(bytes, &exponent), &vec![0; bytes]);
            assert_eq!(encoded.is_some(), expected, "{bytes} {exponent:?}");
        }

        let key = key_of(256, &[3]);
        let mut value = [0xff; 256];
        assert_eq!(encoded_message(&key, &value), None, "the modulus itself");
        value[255] = 0xfe;
        assert_eq!(encoded_message(&key, &value), None, "the top bit is set");
    }

    #[test]
    fn a_wrong_separator_or_trailer_is_refused() {
        let key = hex::decode(KEY).unwrap();
        let (encoded, bits) = encoded_message(&key, &hex::decode(SIGNATURE).unwrap()).unwrap();
        for position in [0, 255] {
            let mut changed = encoded.clone();
            changed[position] ^= 2;
            assert_eq!(decode(&changed, bits, &SHA256), None, "{position}");
        }
    }
}
