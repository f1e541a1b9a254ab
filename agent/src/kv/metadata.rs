//! Lists and describes secrets and their versions in Vault's terms.

use std::collections::{BTreeMap, BTreeSet};

use kms_client::Client;
use kms_client::internal::time::rfc3339_or_unknown;
use kms_client::model::{HiddenCause, Secret};
use kms_client::reason::Reason;
use serde_json::{Map, Value, json};

use crate::fields::Fields;
use crate::response::{Answer, Refusal, Result};

/// A version as Vault's clients know it.
pub(super) struct Version {
    pub(super) number: u32,
    written_ms: u64,
    deleted_ms: Option<u64>,
    is_destroyed: bool,
}

impl Version {
    pub(super) fn readable(number: u32, written_ms: u64) -> Self {
        Self {
            number,
            written_ms,
            deleted_ms: None,
            is_destroyed: false,
        }
    }

    /// Oldest first. As in Vault, displaced versions and those of a removed secret are left out.
    ///
    /// A current version that cannot be read always has a time of deletion. Percona's keyring reads
    /// every listed secret when it starts, and fails on one that has neither a value nor that time.
    pub(super) fn all_of(secret: &Secret) -> Vec<Self> {
        let mut all = BTreeMap::new();
        for stored in &secret.versions {
            all.insert(
                stored.version,
                Self::readable(stored.version, stored.written_ms),
            );
        }

        for hidden in &secret.hidden_versions {
            let number = hidden.version.version;
            let is_current = secret.current_version == Some(number);
            let has_deletion_time = is_current || hidden.cause == HiddenCause::Deleted;

            if has_deletion_time || hidden.cause == HiddenCause::Destroyed {
                let version = Self {
                    number,
                    written_ms: hidden.version.written_ms,
                    deleted_ms: has_deletion_time.then_some(hidden.hidden_ms),
                    is_destroyed: hidden.cause.needs_operator(),
                };
                all.insert(number, version);
            }
        }

        if let Some(number) = secret.current_version {
            all.entry(number).or_insert_with(|| Self::erased(number));
        }
        all.into_values().collect()
    }

    pub(super) fn is_readable(&self) -> bool {
        self.deleted_ms.is_none() && !self.is_destroyed
    }

    /// What an answer of `data/PATH` says about this version.
    pub(super) fn metadata(&self, custom_metadata: &BTreeMap<String, String>) -> Value {
        let mut metadata = self.state();
        metadata["custom_metadata"] = object_or_null(custom_metadata);
        metadata["version"] = self.number.into();
        metadata
    }

    /// Its times were erased with it.
    fn erased(number: u32) -> Self {
        Self {
            number,
            written_ms: 0,
            deleted_ms: Some(0),
            is_destroyed: true,
        }
    }

    fn state(&self) -> Value {
        json!({
            "created_time": rfc3339_or_unknown(self.written_ms),
            "deletion_time": self.deleted_ms.map(rfc3339_or_unknown).unwrap_or_default(),
            "destroyed": self.is_destroyed,
        })
    }
}

/// Lists the secrets and folders directly below `folder`.
pub(super) async fn list(client: &Client, folder: &str, fields: &Fields) -> Result {
    let excludes_deleted = fields.flag("exclude_deleted")?;
    let folder = format!("{}/", folder.trim_end_matches('/'));
    let secrets = client.list_all_secrets(&folder).await?;

    let mut keys = BTreeSet::new();
    for secret in secrets.iter().filter(|secret| !secret.removed) {
        let below = secret.name.strip_prefix(&folder).unwrap_or_default();
        let Some(key) = below.split_inclusive('/').next() else {
            continue;
        };

        // As in Vault, a folder stays although all its secrets are deleted.
        if key.ends_with('/') || !(excludes_deleted && is_deleted(secret)) {
            keys.insert(key);
        }
    }
    if keys.is_empty() {
        return Err(Refusal::not_found());
    }
    Answer::new("kv", &json!({ "keys": keys })).ok()
}

/// Whether its current version has a time of deletion in its metadata.
fn is_deleted(secret: &Secret) -> bool {
    let is_readable = |number| secret.versions.iter().any(|it| it.version == number);
    secret.current_version.is_some_and(|it| !is_readable(it))
}

pub(super) async fn read(client: &Client, name: &str) -> Result {
    let secret = describe(client, name).await?;
    let versions = Version::all_of(&secret);

    let written_ms = |version: &Version| version.written_ms;
    let created_ms = versions.first().map_or(secret.configured_ms, written_ms);
    let updated_ms = versions
        .iter()
        .map(written_ms)
        .fold(secret.configured_ms, u64::max);

    // Vault reports 0 until it has dropped a version.
    let oldest = versions.first().filter(|version| version.number > 1);
    let entry = |version: &Version| (version.number.to_string(), version.state());

    let data = json!({
        "cas_required": secret.cas_required,
        "created_time": rfc3339_or_unknown(created_ms),
        "current_version": secret.current_version.unwrap_or_default(),
        "custom_metadata": object_or_null(&secret.custom_metadata),
        "delete_version_after": "0s",
        "max_versions": secret.max_versions,
        "oldest_version": oldest.map_or(0, |version| version.number),
        "updated_time": rfc3339_or_unknown(updated_ms),
        "versions": Map::from_iter(versions.iter().map(entry)),
    });
    Answer::new("kv", &data).ok()
}

/// Describes a secret that exists for Vault's clients, which a removed one does not.
pub(super) async fn describe(client: &Client, name: &str) -> Result<Secret> {
    let described = client.describe_any_secret(name).await;
    let secret = described.map_err(Refusal::of_read)?;
    if secret.removed {
        return Err(Refusal::not_found());
    }
    Ok(secret)
}

/// Describes a secret, also a removed one, for a request that must work without `ListSecrets`.
pub(super) async fn describe_if_permitted(client: &Client, name: &str) -> Result<Option<Secret>> {
    match client.describe_any_secret(name).await {
        Err(error) if matches!(error.reason(), Reason::ObjectNotFound | Reason::Denied) => Ok(None),
        described => Ok(Some(described?)),
    }
}

fn object_or_null(entries: &BTreeMap<String, String>) -> Value {
    if entries.is_empty() {
        return Value::Null;
    }
    json!(entries)
}
