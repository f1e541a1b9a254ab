//! Generates a P-256 key in a token, and signs with it.

use cryptoki::mechanism::Mechanism;
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::Session;
use ring::digest::{SHA256, digest};

use super::cipher::Bytes;
use super::error::TokenError;
use super::settings::TokenSettings;

/// Returns the public point of the new key.
pub(super) fn generate(
    settings: &TokenSettings,
    session: &Session,
    label: &str,
) -> Result<Bytes, TokenError> {
    let public = [
        Attribute::Label(label.into()),
        Attribute::Id(label.into()),
        Attribute::Token(true),
        Attribute::EcParams(P256.to_vec()),
        Attribute::Verify(true),
    ];
    let private = [
        Attribute::Label(label.into()),
        Attribute::Id(label.into()),
        Attribute::Token(true),
        Attribute::Private(true),
        Attribute::Sensitive(true),
        Attribute::Extractable(false),
        Attribute::Sign(true),
    ];
    session
        .generate_key_pair(&Mechanism::EccKeyPairGen, &public, &private)
        .map_err(|error| settings.describe(&error))?;
    public_point(settings, session, label)
}

pub(super) fn public_point(
    settings: &TokenSettings,
    session: &Session,
    label: &str,
) -> Result<Bytes, TokenError> {
    let key = find(settings, session, ObjectClass::PUBLIC_KEY, label)?;
    let attributes = session.get_attributes(key, &[AttributeType::EcPoint]);
    let attributes = attributes.map_err(|error| settings.describe(&error))?;
    // The standard wraps the point in an OCTET STRING, and some modules do not.
    if let [Attribute::EcPoint(point)] = attributes.as_slice()
        && let Some(point) = point.last_chunk::<POINT_BYTES>()
        && point[0] == UNCOMPRESSED
    {
        return Ok(point.to_vec().into());
    }
    Err(settings.failed(&"its public key is no point of P-256"))
}

pub(super) fn sign(
    settings: &TokenSettings,
    session: &Session,
    label: &str,
    message: &[u8],
) -> Result<Bytes, TokenError> {
    let key = find(settings, session, ObjectClass::PRIVATE_KEY, label)?;
    // Hashed here: not every token has the mechanism that includes the hash.
    let signature = session.sign(&Mechanism::Ecdsa, key, digest(&SHA256, message).as_ref());
    let signature = signature.map_err(|error| settings.describe(&error))?;
    if signature.len() != 2 * SCALAR_BYTES {
        return Err(settings.failed(&"its signature is not one of P-256"));
    }
    let der = yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            for scalar in signature.chunks(SCALAR_BYTES) {
                writer.next().write_bigint_bytes(scalar, true);
            }
        });
    });
    Ok(der.into())
}

pub(super) fn find(
    settings: &TokenSettings,
    session: &Session,
    class: ObjectClass,
    label: &str,
) -> Result<ObjectHandle, TokenError> {
    let found = session.find_objects(&[
        Attribute::Class(class),
        Attribute::KeyType(KeyType::EC),
        Attribute::Label(label.into()),
    ]);
    let found = found.map_err(|error| settings.describe(&error))?;
    let first = found.first().copied();
    first.ok_or_else(|| TokenError::NoSigningKey(label.to_owned()))
}

/// The curve's object identifier, 1.2.840.10045.3.1.7, in DER.
const P256: &[u8] = &[0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07];
const SCALAR_BYTES: usize = 32;
const POINT_BYTES: usize = 1 + 2 * SCALAR_BYTES;
const UNCOMPRESSED: u8 = 4;
