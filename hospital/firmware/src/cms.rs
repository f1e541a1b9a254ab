//! Reads the signers and certificates of a detached CMS signature (RFC 5652, section 5).

use common::error::Error;
use ring::digest::{Algorithm, SHA256, SHA384, SHA512};
use x509_parser::asn1_rs::{Any, FromBer};

/// One signature with what it covers.
pub(super) struct Signer {
    pub(super) hash: &'static Algorithm,
    /// Without them, the signature is of the content itself.
    pub(super) attributes: Option<SignedAttributes>,
    pub(super) value: Vec<u8>,
}

pub(super) struct SignedAttributes {
    /// As they were signed.
    pub(super) der: Vec<u8>,
    pub(super) content_digest: Vec<u8>,
}

/// One value of ASN.1.
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    pub(super) tag: u8,
    pub(super) content: &'a [u8],
    /// With tag and length.
    encoded: &'a [u8],
}

impl<'a> Element<'a> {
    pub(super) fn children(self) -> Option<Vec<Element<'a>>> {
        elements(self.content)
    }

    fn child(self, position: usize) -> Option<Element<'a>> {
        self.children()?.get(position).copied()
    }
}

/// The values that follow each other in `bytes`; `None` if one is malformed.
pub(super) fn elements(mut bytes: &[u8]) -> Option<Vec<Element<'_>>> {
    let mut all = Vec::new();
    while let Some(&tag) = bytes.first() {
        let (rest, any) = Any::from_ber(bytes).ok()?;
        all.push(Element {
            tag,
            content: any.data,
            encoded: &bytes[..bytes.len() - rest.len()],
        });
        bytes = rest;
    }
    Some(all)
}

/// Whether it begins as a CMS signature does, even if it is truncated.
pub(super) fn is_cms(der: &[u8]) -> bool {
    let mut windows = der.windows(SIGNED_DATA.len()).take(10);
    windows.any(|window| window == SIGNED_DATA)
}

/// Whether these bytes are what a signer with attributes signs. That signature is also a valid one
/// without attributes of a file with these bytes, which the vendor has never seen.
pub(super) fn is_signed_attributes(content: &[u8]) -> bool {
    content.first() == Some(&SET)
        && content.len() <= ATTRIBUTES_BYTES_MAX
        && content
            .windows(MESSAGE_DIGEST.len())
            .any(|window| window == MESSAGE_DIGEST)
}

/// The signers that use SHA-256, SHA-384 or SHA-512; at least one.
pub(super) fn signers(der: &[u8]) -> Result<Vec<Signer>, Error> {
    let damaged = || Error::invalid("the CMS signature is truncated or damaged; download it again");
    let (content, infos) = signed_data(der).ok_or_else(damaged)?;
    if !matches!(content[..], [kind] if kind.content == DATA) {
        return Err(Error::invalid(
            "the signature contains what it signs, as those of Authenticode do; use a detached \
             one, or approve the image with --sha256 and --evidence",
        ));
    }
    let mut signers = Vec::new();
    let mut refused = "no hash";
    for info in infos {
        let algorithm = info.child(2).and_then(|field| field.child(0));
        match algorithm.ok_or_else(damaged)?.content {
            ID_SHA256 => signers.push(signer(info, &SHA256).ok_or_else(damaged)?),
            ID_SHA384 => signers.push(signer(info, &SHA384).ok_or_else(damaged)?),
            ID_SHA512 => signers.push(signer(info, &SHA512).ok_or_else(damaged)?),
            ID_SHA1 => refused = "SHA-1, which can be forged",
            _ => refused = "a hash that Ward does not verify",
        }
    }
    if signers.is_empty() {
        return Err(Error::invalid(format!(
            "the signature uses {refused}; get one with SHA-256 or SHA-384 from the vendor"
        )));
    }
    Ok(signers)
}

/// The certificates that it includes, in DER. Nothing of them is verified yet.
pub(super) fn certificates(der: &[u8]) -> Vec<Vec<u8>> {
    let fields = signed_data_fields(der).unwrap_or_default();
    let set = fields.into_iter().find(|field| field.tag == CONTEXT_0);
    let all = set.and_then(Element::children).unwrap_or_default();
    all.iter().map(|it| it.encoded.to_vec()).collect()
}

fn signed_data_fields(der: &[u8]) -> Option<Vec<Element<'_>>> {
    elements(der)?.first()?.child(1)?.child(0)?.children()
}

/// The fields of `encapContentInfo`, and the `signerInfos`.
fn signed_data(der: &[u8]) -> Option<(Vec<Element<'_>>, Vec<Element<'_>>)> {
    let fields = signed_data_fields(der)?;
    Some((fields.get(2)?.children()?, fields.last()?.children()?))
}

fn signer(info: Element<'_>, hash: &'static Algorithm) -> Option<Signer> {
    let fields = info.children()?;
    let (attributes, value) = match *fields.get(3..)? {
        [set, _, value, ..] if set.tag == CONTEXT_0 => (Some(signed_attributes(set)?), value),
        [_, value, ..] => (None, value),
        _ => return None,
    };
    Some(Signer {
        hash,
        attributes,
        value: value.content.to_vec(),
    })
}

fn signed_attributes(set: Element<'_>) -> Option<SignedAttributes> {
    let attributes = set.children()?;
    let value_of = |id: &[u8]| {
        let has_id = |pair: &&Element<'_>| pair.child(0).is_some_and(|own| own.content == id);
        let value = attributes.iter().find(has_id)?.child(1)?.child(0)?;
        Some(value.content.to_vec())
    };
    if value_of(CONTENT_TYPE)? != DATA {
        return None;
    }
    // They are signed with the tag of a set, and sent with an implicit one (section 5.4).
    let mut der = set.encoded.to_vec();
    *der.first_mut()? = SET;
    Some(SignedAttributes {
        der,
        content_digest: value_of(MESSAGE_DIGEST)?,
    })
}

const ATTRIBUTES_BYTES_MAX: usize = 64 << 10;

pub(super) const INTEGER: u8 = 0x02;
const SET: u8 = 0x31;
const CONTEXT_0: u8 = 0xa0;

const DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const SIGNED_DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
const CONTENT_TYPE: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x03";
const MESSAGE_DIGEST: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x04";
const ID_SHA1: &[u8] = b"\x2b\x0e\x03\x02\x1a";
const ID_SHA256: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02\x01";
const ID_SHA384: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02\x02";
const ID_SHA512: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02\x03";
