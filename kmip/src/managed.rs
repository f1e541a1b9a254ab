//! The value of an object: an AES key, Secret Data or an Opaque Object (KMIP 1.4, section 2.2).
//!
//! It is stored as the client has sent it, so that Get returns the same bytes.

use common::kmip::ObjectKind;
use ring::digest::{SHA256, digest};

use crate::failure::{Refusal, ResultReason, unsupported};
use crate::fields::{Fields, read};
use crate::object::object_type;
use crate::ttlv::{Field, Item, Value};

pub(crate) struct Managed {
    item: Item,
    /// The secret bytes alone.
    pub(crate) material: Vec<u8>,
    /// None for an Opaque Object.
    format: Option<u32>,
}

impl Managed {
    pub(crate) fn aes_key(material: Vec<u8>) -> Self {
        Self {
            item: symmetric_key(RAW, &material),
            material,
            format: Some(RAW),
        }
    }

    pub(crate) fn read(kind: ObjectKind, item: &Item) -> Result<Self, Refusal> {
        let fields: Fields<'_> = read(item)?;
        let (format, material) = match kind {
            ObjectKind::SymmetricKey => aes_material(fields.required(Field::KeyBlock)?)?,
            ObjectKind::SecretData => {
                fields.required::<u32>(Field::SecretDataType)?;
                key_material(fields.required(Field::KeyBlock)?, [RAW, OPAQUE])?
            }
            ObjectKind::OpaqueObject => {
                fields.required::<u32>(Field::OpaqueDataType)?;
                (None, fields.required(Field::OpaqueDataValue)?)
            }
        };

        Ok(Self {
            item: item.clone(),
            material: material.to_vec(),
            format,
        })
    }

    pub(crate) fn from_stored(kind: ObjectKind, bytes: &[u8]) -> Option<Self> {
        Self::read(kind, &Item::decode(bytes).ok()?).ok()
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        self.item.encode()
    }

    /// The item for Get, in the format that the client has asked for.
    pub(crate) fn into_format(self, format: Option<u32>) -> Result<Item, Refusal> {
        // An Opaque Object has no format, and some clients name one in every request.
        let Some((_, format)) = self.format.zip(format).filter(|(own, other)| own != other) else {
            return Ok(self.item);
        };

        let is_key = self.item.tag == Field::SymmetricKey;
        match format {
            RAW | TRANSPARENT if is_key => Ok(symmetric_key(format, &self.material)),
            RAW | OPAQUE if !is_key => {
                let data_type = read::<Fields<'_>>(&self.item)?.item(Field::SecretDataType)?;
                let block = key_block(format, &self.material, []);
                Ok(Item::structure(
                    Field::SecretData,
                    [data_type.clone(), block],
                ))
            }
            _ => Err(unsupported_format()),
        }
    }

    /// The attribute Digest. Version 1.0 has no format in it.
    pub(crate) fn digest(&self, with_format: bool) -> Value {
        let hash = digest(&SHA256, &self.material);
        let format = match self.format {
            Some(OPAQUE) | None => OPAQUE,
            Some(_) => RAW,
        };

        let mut items = vec![
            Item::enumeration(Field::HashingAlgorithm, SHA_256),
            Item::bytes(Field::DigestValue, hash.as_ref()),
        ];
        items.extend(with_format.then(|| Item::enumeration(Field::KeyFormatType, format)));
        Value::Structure(items)
    }
}

/// The kind of an Object Type, and the field that has such an object.
pub(crate) fn kind_of(number: u32) -> Result<(ObjectKind, Field), Refusal> {
    let found = KINDS
        .into_iter()
        .find(|(kind, _)| object_type(*kind) == number);
    found.ok_or_else(|| {
        let name = match number {
            1 => "certificates",
            3 | 4 => "key pairs",
            5 => "split keys",
            6 => "templates",
            _ => "this object type",
        };
        unsupported(format_args!(
            "{name}, only AES keys, Secret Data and Opaque Objects"
        ))
    })
}

/// The bytes of an AES key of this Cryptographic Length.
pub(crate) fn aes_bytes(algorithm: u32, bits: i32) -> Result<usize, Refusal> {
    if algorithm != AES {
        return Err(unsupported("keys of other algorithms than AES"));
    }

    // XTS takes two keys as one.
    let bytes = [16, 24, 32, 64]
        .into_iter()
        .find(|bytes| length_bits(*bytes) == bits);
    bytes.ok_or_else(|| {
        ResultReason::InvalidField.because("an AES key has 128, 192, 256 or 512 bits")
    })
}

pub(crate) fn length_bits(bytes: usize) -> i32 {
    i32::try_from(bytes * 8).unwrap_or(i32::MAX)
}

fn aes_material(block: Fields<'_>) -> Result<(Option<u32>, &[u8]), Refusal> {
    let (format, material) = key_material(block, [RAW, TRANSPARENT])?;
    let algorithm = block.optional(Field::CryptographicAlgorithm)?;
    let bits = block.optional(Field::CryptographicLength)?;

    let bits = bits.unwrap_or(length_bits(material.len()));
    if aes_bytes(algorithm.unwrap_or(AES), bits)? != material.len() {
        let message = "the key does not have its Cryptographic Length";
        return Err(ResultReason::InvalidField.because(message));
    }
    Ok((format, material))
}

fn key_material(block: Fields<'_>, formats: [u32; 2]) -> Result<(Option<u32>, &[u8]), Refusal> {
    // Compression means something only for elliptic curves, and some clients always name one.
    let block = block.only(&[
        Field::KeyFormatType,
        Field::KeyCompressionType,
        Field::KeyValue,
        Field::CryptographicAlgorithm,
        Field::CryptographicLength,
    ])?;
    let format = block.required(Field::KeyFormatType)?;
    if !formats.contains(&format) {
        return Err(unsupported_format());
    }

    let value: Fields<'_> = block.required(Field::KeyValue)?;
    let material = if format == TRANSPARENT {
        value
            .required::<Fields<'_>>(Field::KeyMaterial)?
            .required(Field::Key)?
    } else {
        value.required(Field::KeyMaterial)?
    };
    Ok((Some(format), material))
}

fn symmetric_key(format: u32, material: &[u8]) -> Item {
    let algorithm = Item::enumeration(Field::CryptographicAlgorithm, AES);
    let length = Item::integer(Field::CryptographicLength, length_bits(material.len()));
    let block = key_block(format, material, [algorithm, length]);
    Item::structure(Field::SymmetricKey, [block])
}

fn key_block(format: u32, material: &[u8], more: impl IntoIterator<Item = Item>) -> Item {
    let material = if format == TRANSPARENT {
        Item::structure(Field::KeyMaterial, [Item::bytes(Field::Key, material)])
    } else {
        Item::bytes(Field::KeyMaterial, material)
    };

    let items = [
        Item::enumeration(Field::KeyFormatType, format),
        Item::structure(Field::KeyValue, [material]),
    ];
    Item::structure(Field::KeyBlock, items.into_iter().chain(more))
}

fn unsupported_format() -> Refusal {
    ResultReason::KeyFormatTypeNotSupported
        .because("an AES key is Raw or Transparent Symmetric Key, and Secret Data is Raw or Opaque")
}

pub(crate) const KINDS: [(ObjectKind, Field); 3] = [
    (ObjectKind::SymmetricKey, Field::SymmetricKey),
    (ObjectKind::SecretData, Field::SecretData),
    (ObjectKind::OpaqueObject, Field::OpaqueObject),
];

pub(crate) const AES: u32 = 3;
const SHA_256: u32 = 6;

const RAW: u32 = 1;
const OPAQUE: u32 = 2;
const TRANSPARENT: u32 = 7;
