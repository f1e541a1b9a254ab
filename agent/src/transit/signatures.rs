//! `sign`, `hmac` and `verify`.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use kms_client::model::{BatchResult, KeyType, KeyVersion};
use kms_client::reason::Reason;
use kms_client::{Batch, KeyStream};
use serde_json::{Value, json};

use super::batch::{self, Shape};
use super::facts::KeyFacts;
use super::text;
use crate::fields::{Fields, decode_base64};
use crate::limits::SIGNED_BYTES_MAX;
use crate::request::Request;
use crate::response::{Refusal, Result};

/// `hash` is the algorithm in the path, if there is one.
pub(super) async fn respond(
    stream: &KeyStream,
    key: &KeyFacts,
    verb: &str,
    hash: Option<&str>,
    Request { fields, .. }: Request,
) -> Result {
    check_hash(key, hash, &fields)?;
    let version = fields.number("key_version")?.filter(|it| *it != 0);
    let signer = &Signer {
        stream,
        key,
        version: version.map(KeyVersion),
        is_jws: is_jws(&fields)?,
        is_batch: fields.get("batch_input").is_some(),
    };
    let shape = |failed| Shape {
        parameters: "input signature hmac key_version hash_algorithm algorithm prehashed context \
                     marshaling_algorithm signature_algorithm salt_length name reference",
        failed,
        fails_with_an_item: false,
    };
    let unsigned = || json!({ "key_version": 0 });
    let invalid = || json!({ "valid": false });
    match verb {
        "sign" => batch::respond(&shape(unsigned), fields, |item| signer.sign(item)).await,
        "hmac" => batch::respond(&shape(invalid), fields, |item| signer.hmac(item)).await,
        _ => batch::respond(&shape(invalid), fields, |item| signer.verify(item)).await,
    }
}

/// What all items of a request have in common.
struct Signer<'a> {
    stream: &'a KeyStream,
    key: &'a KeyFacts,
    version: Option<KeyVersion>,
    /// Whether signatures are written as in JSON Web Signatures.
    is_jws: bool,
    is_batch: bool,
}

impl Signer<'_> {
    async fn sign(&self, item: Fields) -> Result<Value> {
        let mut batch = Batch::new();
        batch.sign(self.key.id, &input(&item)?, self.version);
        let BatchResult::Signature(signature) = self.stream.single(batch).await? else {
            return Err(Refusal::unexpected_answer());
        };
        let encoded = match (self.is_jws, self.key.key_type == KeyType::EcdsaP256) {
            (false, _) => STANDARD.encode(&signature.bytes),
            (true, false) => URL_SAFE_NO_PAD.encode(&signature.bytes),
            (true, true) => URL_SAFE_NO_PAD
                .encode(fixed_from_der(&signature.bytes).ok_or_else(Refusal::unexpected_answer)?),
        };
        let text = text::join(signature.key_version, &encoded);
        Ok(json!({ "signature": text, "key_version": signature.key_version.0 }))
    }

    async fn hmac(&self, item: Fields) -> Result<Value> {
        self.check_hmac_key()?;
        let mut batch = Batch::new();
        batch.generate_mac(self.key.id, &input(&item)?, self.version);
        let BatchResult::Mac(mac) = self.stream.single(batch).await? else {
            return Err(Refusal::unexpected_answer());
        };
        let text = text::join(mac.key_version, &STANDARD.encode(&mac.bytes));
        let mut result = json!({ "hmac": text });
        if self.is_batch {
            result["valid"] = false.into();
        }
        Ok(result)
    }

    async fn verify(&self, item: Fields) -> Result<Value> {
        let mut batch = Batch::new();
        match (item.text("signature")?, item.text("hmac")?) {
            (Some(signature), None) => {
                let (version, encoded) = text::split("signature", signature)?;
                batch.verify(self.key.id, version, &input(&item)?, &self.decode(encoded)?);
            }
            (None, Some(hmac)) => {
                self.check_hmac_key()?;
                let (version, encoded) = text::split("HMAC to verify", hmac)?;
                let mac = short(decode_base64(encoded))?;
                batch.verify_mac(self.key.id, version, &input(&item)?, &mac);
            }
            (None, None) | (Some(_), Some(_)) => {
                return Err(Refusal::invalid("give either 'signature' or 'hmac'"));
            }
        }
        match self.stream.single(batch).await {
            Ok(BatchResult::Verified) => Ok(json!({ "valid": true })),
            Ok(_) => Err(Refusal::unexpected_answer()),
            Err(error) if error.reason() == Reason::VerifyFailed => Ok(json!({ "valid": false })),
            Err(error) => Err(error.into()),
        }
    }

    /// A signature as the KMS takes it.
    fn decode(&self, encoded: &str) -> Result<Vec<u8>> {
        if !self.is_jws {
            return short(decode_base64(encoded));
        }
        let bytes = URL_SAFE_NO_PAD.decode(encoded).ok();
        if self.key.key_type == KeyType::EcdsaP256 {
            return short(bytes.and_then(|bytes| der_from_fixed(&bytes)));
        }
        short(bytes)
    }

    fn check_hmac_key(&self) -> Result<()> {
        if self.key.key_type == KeyType::HmacSha256 {
            return Ok(());
        }
        let what = "an HMAC with a key that encrypts or signs";
        Err(Refusal::unsupported(what, "create a key of the type hmac"))
    }
}

fn input(item: &Fields) -> Result<Vec<u8>> {
    match item.bytes("input")? {
        None => Err(Refusal::invalid("missing input")),
        Some(input) if input.len() > SIGNED_BYTES_MAX => Err(Refusal::unsupported(
            "an input of more than 4096 bytes",
            "give its SHA-256 as the input, also to verify",
        )),
        Some(input) => Ok(input),
    }
}

/// A decoded signature or HMAC. A huge one would end the stream that all requests share.
fn short(decoded: Option<Vec<u8>>) -> Result<Vec<u8>> {
    let decoded = decoded.filter(|bytes| bytes.len() <= SIGNED_BYTES_MAX);
    decoded.ok_or_else(|| Refusal::invalid("invalid base64 signature value, or a wrong length"))
}

fn check_hash(key: &KeyFacts, in_path: Option<&str>, fields: &Fields) -> Result<()> {
    fields.refuse(&[("prehashed", "give the message itself")])?;
    let named = in_path.or(fields.text("hash_algorithm")?);
    match named.or(fields.text("algorithm")?) {
        None | Some("sha2-256") => Ok(()),
        // Ed25519 has its own hash, and Vault ignores the parameter too.
        Some(_) if key.key_type == KeyType::Ed25519 => Ok(()),
        Some(other) => Err(Refusal::unsupported(
            &format!("the hash algorithm {other}"),
            "use sha2-256",
        )),
    }
}

fn is_jws(fields: &Fields) -> Result<bool> {
    match fields.text("marshaling_algorithm")? {
        None | Some("asn1") => Ok(false),
        Some("jws") => Ok(true),
        Some(_) => Err(Refusal::invalid("invalid marshaling type: use asn1 or jws")),
    }
}

/// The two numbers of an ECDSA signature with 32 bytes each (RFC 7518, section 3.4).
fn fixed_from_der(der: &[u8]) -> Option<Vec<u8>> {
    let numbers = yasna::parse_der(der, |reader| {
        reader.collect_sequence_of(|number| Ok(number.read_bigint_bytes()?.0))
    });
    let mut fixed = Vec::new();
    for number in numbers.ok()? {
        let padded = [&[0; NUMBER_BYTES], number.as_slice()].concat();
        fixed.extend_from_slice(&padded[number.len()..]);
    }
    Some(fixed)
}

fn der_from_fixed(fixed: &[u8]) -> Option<Vec<u8>> {
    let write = |writer: &mut yasna::DERWriterSeq<'_>| {
        for number in fixed.chunks(NUMBER_BYTES) {
            writer.next().write_bigint_bytes(number, true);
        }
    };
    let der = || yasna::construct_der(|writer| writer.write_sequence(write));
    (fixed.len() == 2 * NUMBER_BYTES).then(der)
}

const NUMBER_BYTES: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_with_leading_zeros_or_a_high_bit_keep_their_width() {
        let mut fixed = vec![0xff; 64];
        fixed[..31].fill(0);
        fixed[31] = 5;
        let der = der_from_fixed(&fixed).unwrap();
        assert_eq!(der[..8], [0x30, 38, 2, 1, 5, 2, 33, 0]);
        assert_eq!(fixed_from_der(&der).unwrap(), fixed);
        assert_eq!(der_from_fixed(&fixed[1..]), None);
    }
}
