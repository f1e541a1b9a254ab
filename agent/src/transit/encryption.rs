//! `encrypt`, `decrypt`, `rewrap` and `datakey`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kms_client::ciphertext::Ciphertext;
use kms_client::model::{BatchResult, DataKeyKind};
use kms_client::{Batch, EncryptionContext, KeyStream};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::batch::{self, Shape};
use super::facts::KeyFacts;
use super::{random, text};
use crate::fields::{Fields, decode_base64};
use crate::limits::PLAINTEXT_BYTES_MAX;
use crate::request::Request;
use crate::response::{Answer, Refusal, Result};

pub(super) async fn encrypt(stream: &KeyStream, key: &KeyFacts, request: Request) -> Result {
    const SHAPE: Shape = Shape {
        parameters: "plaintext context associated_data key_version nonce type name reference \
                     convergent_encryption padding_scheme partial_failure_response_code",
        failed: || json!({}),
        fails_with_an_item: true,
    };
    batch::respond(&SHAPE, checked(request)?, |item| async move {
        let plaintext = item.bytes("plaintext")?;
        let plaintext =
            plaintext.ok_or_else(|| Refusal::invalid("missing plaintext to encrypt"))?;
        if plaintext.len() > PLAINTEXT_BYTES_MAX {
            return Err(Refusal::invalid(
                "a plaintext has at most 23 MiB, so that its ciphertext fits into a request; \
                 encrypt larger data under a key from datakey/plaintext",
            ));
        }
        let sealed = stream
            .seal(key.id, &plaintext, &context(key, &item)?)
            .await?;
        encrypted(&sealed, &item)
    })
    .await
}

pub(super) async fn decrypt(stream: &KeyStream, key: &KeyFacts, request: Request) -> Result {
    const SHAPE: Shape = Shape {
        parameters: "ciphertext context associated_data nonce name reference padding_scheme \
                     partial_failure_response_code",
        failed: || json!({ "plaintext": "" }),
        fails_with_an_item: true,
    };
    batch::respond(&SHAPE, checked(request)?, |item| async move {
        let sealed = ciphertext(key, &item)?;
        let context = context(key, &item)?;
        let plaintext = stream.open(&sealed, &context).await?;
        Ok(json!({ "plaintext": STANDARD.encode(plaintext.expose()) }))
    })
    .await
}

pub(super) async fn rewrap(stream: &KeyStream, key: &KeyFacts, request: Request) -> Result {
    const SHAPE: Shape = Shape {
        parameters: "ciphertext context associated_data key_version nonce name reference",
        failed: || json!({}),
        fails_with_an_item: false,
    };
    batch::respond(&SHAPE, checked(request)?, |item| async move {
        let sealed = ciphertext(key, &item)?;
        let context = context(key, &item)?;
        encrypted(&stream.rewrap(sealed, &context).await?, &item)
    })
    .await
}

/// `form` is `plaintext` or `wrapped`.
pub(super) async fn data_key(
    stream: &KeyStream,
    key: &KeyFacts,
    form: &str,
    fields: &Fields,
) -> Result {
    if !["plaintext", "wrapped"].contains(&form) {
        let message = "Invalid path, must be 'plaintext' or 'wrapped'";
        return Err(Refusal::invalid(message));
    }
    let context = context(key, fields)?;
    let has_plaintext = form == "plaintext";
    let (sealed, plaintext) = match fields.number("bits")?.unwrap_or(256) {
        256 => generate_data_key(stream, key, &context, has_plaintext).await?,
        // The data keys of the KMS have 256 bits.
        bits @ (128 | 512) => {
            let secret = Box::pin(random::bytes(stream, bits / 8)).await?;
            let sealed = stream.seal(key.id, &secret, &context).await?;
            (sealed, has_plaintext.then(|| STANDARD.encode(secret)))
        }
        _ => return Err(Refusal::invalid("invalid bit length: use 128, 256 or 512")),
    };
    let mut data = encrypted(&sealed, fields)?;
    if let Some(plaintext) = plaintext {
        data["plaintext"] = plaintext.into();
    }
    let known = "bits context associated_data key_version nonce name plaintext padding_scheme";
    let warning = fields.ignored(known);
    Answer::new("transit", &data).with_warning(warning).ok()
}

/// The wrapped key and, if it is requested, the key itself in base64.
async fn generate_data_key(
    stream: &KeyStream,
    key: &KeyFacts,
    context: &EncryptionContext,
    has_plaintext: bool,
) -> Result<(Ciphertext, Option<String>)> {
    let mut batch = Batch::new();
    if has_plaintext {
        batch.generate_data_keys(key.id, context, DataKeyKind::Object, 1);
    } else {
        batch.generate_data_keys_without_plaintext(key.id, context, DataKeyKind::Object, 1);
    }
    let mut result = stream.single(batch).await?;
    if let BatchResult::DataKeys(made) = &mut result
        && let Some(made) = made.keys.pop()
    {
        let plaintext = STANDARD.encode(made.secret.expose());
        Ok((
            Ciphertext::of_data_key(made.id, made.wrapped)?,
            Some(plaintext),
        ))
    } else if let BatchResult::WrappedDataKeys(made) = &mut result
        && let Some(made) = made.keys.pop()
    {
        Ok((Ciphertext::of_data_key(made.id, made.wrapped)?, None))
    } else {
        Err(Refusal::unexpected_answer())
    }
}

/// Vault ignores these parameters beside a batch, while the caller relies on them.
fn checked(Request { fields, .. }: Request) -> Result<Fields> {
    fields.refuse(&CHOSEN_NONCES)?;
    if fields.get("batch_input").is_some() {
        let remedy = "it has no effect beside batch_input; put it into each item";
        fields.refuse(&[("associated_data", remedy), ("key_version", remedy)])?;
    }
    Ok(fields)
}

/// The result of an encryption, unless another version than the newest was requested.
fn encrypted(sealed: &Ciphertext, item: &Fields) -> Result<Value> {
    item.refuse(&CHOSEN_NONCES)?;
    let version = sealed.key_version();
    let requested = item.number("key_version")?;
    if requested.is_some_and(|requested| ![0, version.0].contains(&requested)) {
        let remedy = format!("omit key_version; the newest version is {}", version.0);
        let what = "encrypting with another version than the newest";
        return Err(Refusal::unsupported(what, &remedy));
    }
    let text = text::join(version, &STANDARD.encode(sealed.to_bytes()?));
    Ok(json!({ "ciphertext": text, "key_version": version.0 }))
}

/// The item's ciphertext, if it claims to be under this key and the version in its prefix.
fn ciphertext(key: &KeyFacts, item: &Fields) -> Result<Ciphertext> {
    let text = item.text("ciphertext")?;
    let text = text.ok_or_else(|| Refusal::invalid("missing ciphertext to decrypt"))?;
    let (version, encoded) = text::split("ciphertext", text)?;
    let bytes = decode_base64(encoded);
    let bytes =
        bytes.ok_or_else(|| Refusal::invalid("invalid ciphertext: could not decode base64"))?;
    let why = match Ciphertext::parse(bytes) {
        Ok(sealed) if sealed.key_id() != key.id => "it is of another key or another cluster",
        Ok(sealed) if sealed.key_version() != version => "its version was changed",
        Ok(sealed) => return Ok(sealed),
        Err(_) => {
            "it is damaged, or not Ward's. One that Vault made opens only there: decrypt it with \
             Vault, and encrypt it here"
        }
    };
    let message = format!("cipher: message authentication failed: {why}");
    Err(Refusal::invalid(message))
}

/// The encryption context. It has hashes, since Vault's parameters may be binary and of any size.
fn context(key: &KeyFacts, item: &Fields) -> Result<EncryptionContext> {
    let given = |name| Ok::<_, Refusal>(item.bytes(name)?.filter(|bytes| !bytes.is_empty()));
    // As in Vault, a key that is not derived ignores `context`.
    let derivation = given("context")?.filter(|_| key.is_derived);
    if key.is_derived && derivation.is_none() {
        return Err(Refusal::invalid(
            "missing 'context' for key derivation: this key is derived, so each use needs one",
        ));
    }
    let mut context = EncryptionContext::new();
    for (name, bytes) in [
        ("vault:context", derivation),
        ("vault:associated-data", given("associated_data")?),
    ] {
        if let Some(bytes) = bytes {
            let inserted = context.insert(name, hex::encode(digest(&SHA256, &bytes)));
            inserted.map_err(kms_client::Error::from)?;
        }
    }
    Ok(context)
}

const RANDOM: &str = "every encryption is randomized; search by an HMAC of the value";
pub(super) const CHOSEN_NONCES: [(&str, &str); 2] =
    [("nonce", RANDOM), ("convergent_encryption", RANDOM)];
