//! Converts between messages of the contract and types of this crate, for handlers.

use bytes::Bytes;
use envelope::context::EncryptionContext;
use ward_proto::v1::{self as proto, ContextPair};

use crate::api::error::ApiError;
use crate::crypto;
use crate::state::{
    AliasRecord, Index, KeyRecord, KeyState, KeyType, LABELS_MAX, Labels, SecretDetails, is_id,
    is_label,
};

/// Reads an encryption context. The crypto engine decides whether reserved pairs are allowed in it.
///
/// # Errors
/// INVALID_ARGUMENT for a name given twice, or beyond the limits.
pub(crate) fn context(pairs: Vec<ContextPair>) -> Result<EncryptionContext, ApiError> {
    let mut context = EncryptionContext::new();
    for ContextPair { key, value } in pairs {
        if key.len() > CONTEXT_KEY_BYTES_MAX || value.len() > CONTEXT_VALUE_BYTES_MAX {
            return Err(ApiError::invalid(
                "a context key has at most 256 bytes, a value 2 048",
            ));
        }
        let added = if key.starts_with(envelope::context::reserved::PREFIX) {
            context.insert_reserved(key, value)
        } else {
            context.insert(key, value)
        };
        added.map_err(|error| ApiError::invalid(error.to_string()))?;
    }
    Ok(context)
}

pub(crate) fn custom_metadata(details: &SecretDetails) -> Vec<proto::SecretMetadataEntry> {
    let entry = |(key, value)| proto::SecretMetadataEntry { key, value };
    details
        .custom_metadata
        .clone()
        .into_iter()
        .map(entry)
        .collect()
}

pub(crate) fn context_pairs(context: &EncryptionContext) -> Vec<ContextPair> {
    let pair = |(key, value): (&str, &str)| ContextPair {
        key: key.into(),
        value: value.into(),
    };
    context.iter().map(pair).collect()
}

/// Writes a key without its material.
pub(crate) fn key(index: &Index, key: &KeyRecord) -> proto::Key {
    let traits = index.key_traits(&key.key_id);
    let versions = index
        .key_versions(&key.key_id)
        .map(|version| proto::KeyVersion {
            version: version.version,
            state: key_state(version.state).into(),
            created_ms: version.created_ms,
        });
    proto::Key {
        key_id: Bytes::copy_from_slice(key.key_id.as_bytes()),
        name: key.name.clone(),
        state: key_state(key.state).into(),
        primary_version: key.primary,
        versions: versions.collect(),
        revision: key.revision,
        epoch: key.epoch,
        key_type: key_type(traits.key_type).into(),
        minimum_encrypt_version: traits.minimum_encrypt,
        minimum_decrypt_version: traits.minimum_decrypt,
        labels: index
            .key_labels(&key.key_id)
            .map(labels)
            .unwrap_or_default(),
        aliases: index.aliases_of(key.key_id).map(str::to_owned).collect(),
        rotation: index
            .key_rotation(&key.key_id)
            .map(|rotation| proto::KeyRotation {
                period_s: rotation.period_s,
                due_ms: rotation.due_ms,
            }),
        origin: if index.is_imported(&key.key_id) {
            proto::KeyOrigin::Imported.into()
        } else {
            proto::KeyOrigin::Unspecified.into()
        },
    }
}

fn labels(labels: &Labels) -> Vec<proto::Label> {
    let label = |(key, value): (&String, &String)| proto::Label {
        key: key.clone(),
        value: value.clone(),
    };
    labels.iter().map(label).collect()
}

/// Reads labels.
///
/// # Errors
/// INVALID_ARGUMENT for one given twice, or beyond the limits.
pub(crate) fn parse_labels(given: &[proto::Label]) -> Result<Labels, ApiError> {
    let mut labels = Labels::new();
    for proto::Label { key, value } in given {
        if !is_label(key, value) {
            return Err(ApiError::invalid(
                "a label has 1 to 64 of `a-z 0-9 - . _` and a value of at most 128 bytes of text",
            ));
        }
        if labels.insert(key.clone(), value.clone()).is_some() {
            return Err(ApiError::invalid("a label is given twice; name each once"));
        }
    }
    if labels.len() <= LABELS_MAX {
        Ok(labels)
    } else {
        Err(ApiError::invalid("a key has at most 16 labels"))
    }
}

pub(crate) fn alias(alias: &AliasRecord, key: &KeyRecord) -> proto::Alias {
    proto::Alias {
        name: alias.name.clone(),
        key_id: Bytes::copy_from_slice(key.key_id.as_bytes()),
        key_name: key.name.clone(),
        revision: alias.revision,
    }
}

pub(crate) fn key_type(key_type: KeyType) -> proto::KeyType {
    match key_type {
        KeyType::Aes256Gcm => proto::KeyType::Aes256Gcm,
        KeyType::HmacSha256 => proto::KeyType::HmacSha256,
        KeyType::Ed25519 => proto::KeyType::Ed25519,
        KeyType::EcdsaP256 => proto::KeyType::EcdsaP256,
    }
}

/// Reads the type of a new key.
///
/// # Errors
/// INVALID_ARGUMENT for one that this version does not know.
pub(crate) fn parse_key_type(key_type: i32) -> Result<KeyType, ApiError> {
    match proto::KeyType::try_from(key_type) {
        Ok(proto::KeyType::Unspecified) => Ok(KeyType::default()),
        Ok(proto::KeyType::Aes256Gcm) => Ok(KeyType::Aes256Gcm),
        Ok(proto::KeyType::HmacSha256) => Ok(KeyType::HmacSha256),
        Ok(proto::KeyType::Ed25519) => Ok(KeyType::Ed25519),
        Ok(proto::KeyType::EcdsaP256) => Ok(KeyType::EcdsaP256),
        Err(_) => Err(ApiError::invalid(
            "no such type of key; the contract lists them under KeyType",
        )),
    }
}

pub(crate) fn key_state(state: KeyState) -> proto::KeyState {
    match state {
        KeyState::Enabled => proto::KeyState::Enabled,
        KeyState::Disabled => proto::KeyState::Disabled,
    }
}

/// Writes the index that a response depends on.
pub(crate) fn applied(index: u64) -> Option<proto::Applied> {
    Some(proto::Applied { index })
}

/// Checks an id of a device, a gateway or a policy.
///
/// # Errors
/// INVALID_ARGUMENT, with the alphabet.
pub(crate) fn check_id(id: &str) -> Result<(), ApiError> {
    let message = "an id has 1 to 64 lower-case letters, digits and `- . _`";
    is_id(id)
        .then_some(())
        .ok_or_else(|| ApiError::invalid(message))
}

/// How long and how many data keys a client may cache.
pub(crate) fn cache_limits() -> Option<proto::CacheLimits> {
    let crypto::CacheLimits {
        max_age_ms,
        max_objects,
        max_bytes,
    } = crypto::CACHE_LIMITS;
    Some(proto::CacheLimits {
        max_age_ms,
        max_objects,
        max_bytes,
    })
}

/// A context pair's name (types.proto).
const CONTEXT_KEY_BYTES_MAX: usize = 256;
/// A context pair's value (types.proto).
const CONTEXT_VALUE_BYTES_MAX: usize = 2_048;
