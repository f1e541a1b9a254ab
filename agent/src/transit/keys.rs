//! `keys`: list, read, create, rotate and configure.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kms_client::Client;
use kms_client::internal::time;
use kms_client::model::{Key, KeyState, KeyType, KeyVersion, KeyVersionInfo, Labels, NewKey};
use kms_client::reason::Reason;
use serde_json::{Map, Value, json};

use super::encryption::CHOSEN_NONCES;
use super::facts::{DERIVED_LABEL, describe, is_derived};
use crate::fields::Fields;
use crate::health::confirm_identity;
use crate::request::{Operation, Request};
use crate::response::{Answer, Refusal, Result};

pub(super) async fn list(client: &Client, prefix: &str, request: &Request) -> Result {
    request.require(Operation::List)?;
    confirm_identity(client).await?;
    let keys = client.list_keys(prefix).await?;
    let names = keys.iter().filter_map(|key| key.name.strip_prefix(prefix));
    // No path of transit can name the others.
    let names = Vec::from_iter(names.filter(|name| !name.contains('/')));
    if names.is_empty() {
        return Err(Refusal::not_found());
    }
    Answer::new("transit", &json!({ "keys": names })).ok()
}

/// `name` is Ward's, which begins with `prefix`; `path` is what follows it.
pub(super) async fn respond(
    client: &Client,
    name: &str,
    prefix: &str,
    path: &[&str],
    request: &Request,
) -> Result {
    let fields = &request.fields;
    let (key, known) = match (path, request.operation) {
        ([], Operation::Read) => (describe(client, name).await.map_err(Refusal::of_read)?, ""),
        ([], Operation::Write) => (create(client, name, fields).await?, CREATE_PARAMETERS),
        (["rotate"], Operation::Write) => (client.rotate_key(name, None).await?, ""),
        (["config"], Operation::Write) => (configure(client, name, fields).await?, SETTINGS),
        ([], Operation::Delete) => return Err(Refusal::unsupported("deleting a key", DESTROY)),
        ([] | ["rotate" | "config"], _) => return Err(Refusal::wrong_method("POST or PUT")),
        (["trim"], _) => return Err(Refusal::unsupported("trim", "set min_decryption_version")),
        ([what @ ("import" | "import_version" | "csr" | "set-certificate")], _) => {
            let remedy = "an operator imports a key with `ward key import`";
            return Err(Refusal::unsupported(what, remedy));
        }
        _ => {
            return Err(Refusal::unknown_path(
                "a key has the paths rotate and config",
            ));
        }
    };
    let mut data = settings_of(&key, name.strip_prefix(prefix).unwrap_or(name));
    if key.key_type != KeyType::HmacSha256 {
        data["keys"] = versions(client, &key).await?.into();
    }
    let answer = Answer::new("transit", &data).with_warning(surprise(&key, path, fields));
    answer
        .with_warning(fields.ignored(known))
        .with_backup_warning(client)
        .ok()
}

/// How the key differs from what the caller will expect after this request.
fn surprise(key: &Key, path: &[&str], fields: &Fields) -> Option<String> {
    let is_given = |name| fields.get(name).is_some();
    let has_other_type = is_given("type") && key_type(fields).ok() != Some(key.key_type);
    let has_other_use = is_given("derived") && fields.flag("derived").ok() != Some(is_derived(key));
    let sets_one_minimum =
        is_given("min_decryption_version") && !is_given("min_encryption_version");
    let text = if key.state == KeyState::Disabled {
        "the key is disabled"
    } else if path.is_empty() && (has_other_type || has_other_use) {
        "the key exists with another type or derivation, and was not changed"
    } else if sets_one_minimum && key.minimum_encrypt > key.minimum_decrypt {
        "min_encryption_version is still higher; set it to 0 to sign with the older versions"
    } else {
        return None;
    };
    Some(text.to_owned())
}

/// As in Vault, a key that exists is returned as it is.
async fn create(client: &Client, name: &str, fields: &Fields) -> Result<Key> {
    fields.refuse(&CHOSEN_NONCES)?;
    fields.refuse(&UNSUPPORTED)?;
    let period = rotation_period(fields)?.flatten();
    let key_type = match key_type(fields) {
        Ok(key_type) => key_type,
        Err(refusal) => return describe(client, name).await.map_err(|_| refusal),
    };
    let size = fields.number("key_size")?.unwrap_or(0);
    if size != 0 && (key_type, size) != (KeyType::HmacSha256, HMAC_KEY_BYTES) {
        return Err(Refusal::unsupported("this key_size", "omit it"));
    }
    let mut labels = Labels::new();
    if fields.flag("derived")? {
        if key_type != KeyType::Aes256Gcm {
            let what = "a derived key of this type";
            return Err(Refusal::unsupported(what, "only aes256-gcm96 is derived"));
        }
        labels.insert(DERIVED_LABEL.0.into(), DERIVED_LABEL.1.into());
    }
    let new = NewKey {
        key_type,
        labels,
        ..name.into()
    };
    let key = match client.create_key(new).await {
        // The name of a destroyed key stays taken.
        Err(error) if error.reason() == Reason::NameTaken => {
            describe(client, name).await.map_err(|_| error)?
        }
        created => created?,
    };
    // Also for a key that exists: the first attempt may have ended between the two calls.
    if period.is_some() && key.rotation.is_none() {
        return Ok(client.set_key_rotation(name, period).await?);
    }
    Ok(key)
}

async fn configure(client: &Client, name: &str, fields: &Fields) -> Result<Key> {
    fields.refuse(&UNSUPPORTED)?;
    let period = rotation_period(fields)?;
    let encrypt = fields.number("min_encryption_version")?;
    let decrypt = fields.number("min_decryption_version")?;
    let mut key = describe(client, name).await?;
    let newest = key.primary_version.0;
    if encrypt.max(decrypt) > Some(newest) {
        let message = format!("a minimum version is at most the newest version, which is {newest}");
        return Err(Refusal::invalid(message));
    }
    if encrypt.or(decrypt).is_some() {
        let decrypt = decrypt.map(|version| KeyVersion(version.max(1)));
        // In Vault, 0 sets no minimum of its own.
        let encrypt = encrypt.map(|version| match version {
            0 => decrypt.unwrap_or(key.minimum_decrypt),
            version => KeyVersion(version),
        });
        key = client.set_key_minimum(name, encrypt, decrypt).await?;
    }
    if let Some(period) = period {
        key = client.set_key_rotation(name, period).await?;
    }
    Ok(key)
}

fn key_type(fields: &Fields) -> Result<KeyType> {
    let Some(named) = fields.text("type")? else {
        return Ok(KeyType::Aes256Gcm);
    };
    let found = TYPES.into_iter().find(|it| type_name(*it) == named);
    found.ok_or_else(|| {
        let remedy = format!("use one of {}", TYPES.map(type_name).join(", "));
        Refusal::unsupported(&format!("the key type {named}"), &remedy)
    })
}

/// `Some(None)` ends the rotation. Checked here, so that no key is created for a wrong period.
fn rotation_period(fields: &Fields) -> Result<Option<Option<Duration>>> {
    match fields.seconds("auto_rotate_period")? {
        None => Ok(None),
        Some(0) => Ok(Some(None)),
        Some(seconds @ 3600..=315_360_000) => Ok(Some(Some(Duration::from_secs(seconds)))),
        Some(_) => Err(Refusal::invalid(
            "auto rotate period must be 0 to disable or at least an hour, and at most ten years",
        )),
    }
}

fn settings_of(key: &Key, name: &str) -> Value {
    let encrypts = key.key_type == KeyType::Aes256Gcm;
    let minimum_encrypt = Some(key.minimum_encrypt.0).filter(|version| *version > 1);
    let mut data = json!({
        "allow_plaintext_backup": false,
        "auto_rotate_period": key.rotation.map_or(0, |it| it.period.as_secs()),
        "deletion_allowed": false, "derived": is_derived(key), "exportable": false,
        "imported_key": key.imported, "latest_version": key.primary_version.0,
        "min_available_version": 0, "min_decryption_version": key.minimum_decrypt.0,
        "min_encryption_version": minimum_encrypt.unwrap_or(0), "name": name,
        "supports_decryption": encrypts, "supports_derivation": encrypts,
        "supports_encryption": encrypts,
        "supports_signing": !encrypts && key.key_type != KeyType::HmacSha256,
        "type": type_name(key.key_type),
    });
    if is_derived(key) {
        (data["convergent_encryption"], data["kdf"]) = (false.into(), "hkdf_sha512".into());
    }
    if key.key_type == KeyType::HmacSha256 {
        data["key_size"] = HMAC_KEY_BYTES.into();
    }
    data
}

/// The versions from the minimum on, by their numbers.
async fn versions(client: &Client, key: &Key) -> Result<Map<String, Value>> {
    let mut versions = Map::new();
    for info in &key.versions {
        if info.version >= key.minimum_decrypt {
            versions.insert(
                info.version.0.to_string(),
                version(client, key, info).await?,
            );
        }
    }
    Ok(versions)
}

async fn version(client: &Client, key: &Key, info: &KeyVersionInfo) -> Result<Value> {
    if key.key_type == KeyType::Aes256Gcm {
        return Ok((info.created_ms / 1000).into());
    }
    let public = client.public_key(key.id, Some(info.version)).await?;
    let (name, text) = if key.key_type == KeyType::Ed25519 {
        let raw = public.der.last_chunk::<32>();
        let raw = raw.ok_or_else(Refusal::unexpected_answer)?;
        ("ed25519", STANDARD.encode(raw))
    } else {
        ("P-256", public.to_pem())
    };
    Ok(json!({
        "certificate_chain": "", "creation_time": time::rfc3339_or_unknown(info.created_ms),
        "hybrid_public_key": "", "name": name, "public_key": text,
    }))
}

fn type_name(key_type: KeyType) -> &'static str {
    match key_type {
        KeyType::Aes256Gcm => "aes256-gcm96",
        KeyType::Ed25519 => "ed25519",
        KeyType::EcdsaP256 => "ecdsa-p256",
        KeyType::HmacSha256 => "hmac",
    }
}

const TYPES: [KeyType; 4] = [
    KeyType::Aes256Gcm,
    KeyType::Ed25519,
    KeyType::EcdsaP256,
    KeyType::HmacSha256,
];
const HMAC_KEY_BYTES: u32 = 32;
const CREATE_PARAMETERS: &str = "type derived key_size auto_rotate_period convergent_encryption \
                                 exportable allow_plaintext_backup context name";
const SETTINGS: &str = "min_decryption_version min_encryption_version auto_rotate_period \
                        deletion_allowed exportable allow_plaintext_backup name";
const DESTROY: &str = "an operator destroys a key with `ward key destroy`, after a waiting period";
const NO_EXPORT: &str = "a key never leaves the cluster; see `ward backup`";
const UNSUPPORTED: [(&str, &str); 3] = [
    ("exportable", NO_EXPORT),
    ("allow_plaintext_backup", NO_EXPORT),
    ("deletion_allowed", DESTROY),
];
