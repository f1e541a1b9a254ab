//! A private key under a passphrase: `EncryptedPrivateKeyInfo` of PKCS#8 (RFC 5958), with PBES2 and
//! PBKDF2-HMAC-SHA-512 (RFC 8018) and AES-256-GCM (RFC 5084).

use std::num::NonZeroU32;

use yasna::models::ObjectIdentifier;
use yasna::{
    ASN1Error, ASN1ErrorKind, ASN1Result, BERReader, BERReaderSeq, DERWriter, DERWriterSeq,
};
use zeroize::Zeroizing;

use crate::aead::{MessageKey, TAG_BYTES};
use crate::secret::SecretBytes;
use crate::{OpenFailed, derive, random};

/// Encrypts a private key in PKCS#8, under a new salt. The result is DER.
pub fn seal(passphrase: &[u8], private_key: &[u8]) -> Vec<u8> {
    let parameters = Parameters {
        salt: random::array::<16>().to_vec(),
        iterations: ITERATIONS,
        nonce: random::array(),
    };
    let mut body = Zeroizing::new(private_key.to_vec());
    let tag = parameters.key(passphrase).seal_chunk(0, &[], &mut body);
    let sealed = [body.as_slice(), tag.as_slice()].concat();
    yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            parameters.write(writer.next());
            writer.next().write_bytes(&sealed);
        });
    })
}

/// Decrypts what [`seal`] returned.
///
/// # Errors
///
/// The passphrase is wrong, the bytes were changed, or they name other algorithms.
pub fn open(passphrase: &[u8], der: &[u8]) -> Result<SecretBytes, OpenFailed> {
    let parsed = yasna::parse_der(der, |reader| {
        reader.read_sequence(|reader| {
            let parameters = Parameters::read(reader.next())?;
            Ok((parameters, reader.next().read_bytes()?))
        })
    });
    let (parameters, sealed) = parsed.map_err(|_| OpenFailed)?;
    let mut body = Zeroizing::new(sealed);
    let private_key = parameters.key(passphrase).open_chunk(0, &[], &mut body)?;
    Ok(SecretBytes::new(private_key.to_vec()))
}

struct Parameters {
    salt: Vec<u8>,
    iterations: NonZeroU32,
    nonce: [u8; 12],
}

impl Parameters {
    fn key(&self, passphrase: &[u8]) -> MessageKey {
        let key = derive::passphrase(passphrase, &self.salt, self.iterations);
        MessageKey::new(&key, self.nonce)
    }

    fn write(&self, writer: DERWriter<'_>) {
        write_algorithm(writer, PBES2, |writer| {
            write_algorithm(writer.next(), PBKDF2, |writer| {
                writer.next().write_bytes(&self.salt);
                writer.next().write_u32(self.iterations.get());
                writer.next().write_der(HMAC_SHA512);
            });
            write_algorithm(writer.next(), AES_256_GCM, |writer| {
                writer.next().write_bytes(&self.nonce);
                writer.next().write_u64(TAG_BYTES as u64);
            });
        });
    }

    fn read(reader: BERReader<'_, '_>) -> ASN1Result<Self> {
        read_algorithm(reader, PBES2, |reader| {
            let (salt, iterations) = read_algorithm(reader.next(), PBKDF2, |reader| {
                let salt = reader.next().read_bytes()?;
                let iterations = reader.next().read_u32()?;
                require(iterations <= ITERATIONS_MAX && reader.next().read_der()? == HMAC_SHA512)?;
                Ok((salt, NonZeroU32::new(iterations).ok_or_else(invalid)?))
            })?;
            let nonce = read_algorithm(reader.next(), AES_256_GCM, |reader| {
                let nonce = reader.next().read_bytes()?;
                require(reader.next().read_u64()? == TAG_BYTES as u64)?;
                <[u8; 12]>::try_from(nonce).map_err(|_| invalid())
            })?;
            Ok(Self {
                salt,
                iterations,
                nonce,
            })
        })
    }
}

/// Writes an `AlgorithmIdentifier` whose parameters are a sequence.
fn write_algorithm(writer: DERWriter<'_>, id: &[u64], fields: impl FnOnce(&mut DERWriterSeq<'_>)) {
    writer.write_sequence(|writer| {
        writer.next().write_oid(&ObjectIdentifier::from_slice(id));
        writer.next().write_sequence(fields);
    });
}

fn read_algorithm<'a, T>(
    reader: BERReader<'a, '_>,
    id: &[u64],
    fields: impl for<'c> FnOnce(&mut BERReaderSeq<'a, 'c>) -> ASN1Result<T>,
) -> ASN1Result<T> {
    reader.read_sequence(|reader| {
        require(reader.next().read_oid()? == ObjectIdentifier::from_slice(id))?;
        reader.next().read_sequence(fields)
    })
}

fn require(holds: bool) -> ASN1Result<()> {
    holds.then_some(()).ok_or_else(invalid)
}

fn invalid() -> ASN1Error {
    ASN1Error::new(ASN1ErrorKind::Invalid)
}

/// Each file names its own number, so this one can be raised.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(250_000).expect("it is not zero");
/// Bounds the time that a damaged file costs.
const ITERATIONS_MAX: u32 = 10_000_000;
const PBES2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 13];
const PBKDF2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 12];
const AES_256_GCM: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 1, 46];
/// The `AlgorithmIdentifier` of 1.2.840.113549.2.11, in DER.
const HMAC_SHA512: &[u8] = b"\x30\x0c\x06\x08\x2a\x86\x48\x86\xf7\x0d\x02\x0b\x05\x00";

#[cfg(test)]
mod tests {
    use super::*;

    /// Made with Python's `hashlib` and `cryptography`, with 1 000 iterations.
    const VECTOR: &str = "\
        3079306006092a864886f70d01050d3053303106092a864886f70d01050c30240410000102030405\
        060708090a0b0c0d0e0f020203e8300c06082a864886f70d020b0500301e06096086480165030401\
        2e3011040c000102030405060708090a0b0201100415b2dc8333be330e02548eb063bd1cf0563cd4\
        18d2a8";

    #[test]
    fn a_key_of_another_implementation_opens_only_unchanged_and_with_its_passphrase() {
        let der = hex::decode(VECTOR).unwrap();
        assert_eq!(open(b"correct horse", &der).unwrap().expose(), b"a key");
        assert!(open(b"correct house", &der).is_err());
        for position in 0..der.len() {
            let mut changed = der.clone();
            changed[position] ^= 1;
            assert!(open(b"correct horse", &changed).is_err(), "{position}");
            assert!(open(b"correct horse", &der[..position]).is_err());
        }
    }

    #[test]
    fn each_encryption_has_a_salt_of_its_own() {
        let der = seal(b"correct horse", b"a key");
        assert_ne!(seal(b"correct horse", b"a key"), der);
        assert_eq!(open(b"correct horse", &der).unwrap().expose(), b"a key");
    }
}
