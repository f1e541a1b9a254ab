//! Secrets of the cluster: what is known of them, and their values.

use std::collections::BTreeMap;

use common::error::Error;
use common::secret::{HiddenCause, PasswordRules};
use envelope::secret::SecretBytes;
use ward_proto::v1;

use super::malformed_answer;

/// A secret without its values.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Secret {
    /// The secret's name, such as `device/pump-7/admin`.
    pub name: String,
    /// The person or team that is responsible for it.
    pub owner: String,
    /// The readable versions, oldest first.
    pub versions: Vec<SecretVersion>,
    /// The version that was put or confirmed last, unless it is deleted. No rotation displaces it.
    pub version_in_use: Option<u32>,
    /// The rules of the last generated version.
    pub rules: Option<PasswordRules>,
    /// The version that applications get: the one in use, also if it is deleted, or the oldest
    /// while none is confirmed.
    pub current_version: Option<u32>,
    /// The versions that can be brought back, oldest first. Only the description of a single secret
    /// has them.
    pub hidden_versions: Vec<HiddenSecretVersion>,
    /// How many versions can be brought back.
    pub hidden_count: u32,
    /// Whether the whole secret is deleted.
    pub removed: bool,
    /// A write displaces the oldest versions beyond this number; 0 if it is not set.
    pub max_versions: u32,
    /// Whether adding a version needs the expected one.
    pub cas_required: bool,
    /// Notes, which are not encrypted.
    pub custom_metadata: BTreeMap<String, String>,
    /// When its settings were last changed, in milliseconds since 1970-01-01 UTC; 0 for never.
    pub configured_ms: u64,
}

/// A version that cannot be read, and is erased after seven days of confirmed time.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct HiddenSecretVersion {
    /// The version as it was.
    pub version: SecretVersion,
    /// When the seven days began, in milliseconds since 1970-01-01 UTC.
    pub hidden_ms: u64,
    /// Why it is hidden. A cause that this library does not know is `Destroyed`.
    pub cause: HiddenCause,
}

/// A change of a secret's settings. The default changes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecretSettingsChange {
    /// How many versions stay readable, from the next write on; 0 removes the setting.
    pub max_versions: Option<u32>,
    /// Whether adding a version needs the expected one.
    pub cas_required: Option<bool>,
    /// Whether all custom metadata is removed first.
    pub clear_metadata: bool,
    /// The keys of custom metadata to remove.
    pub remove_metadata: Vec<String>,
    /// The custom metadata to add or replace.
    pub set_metadata: BTreeMap<String, String>,
}

/// One version of a secret, without its value.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecretVersion {
    /// From 1 on; never given twice for one name.
    pub version: u32,
    /// When it was written, in milliseconds since 1970-01-01 UTC.
    pub written_ms: u64,
    /// The id of the operator who wrote it, or `app:ID`.
    pub author: String,
    /// Whether the cluster generated the value.
    pub generated: bool,
}

/// The result of writing a new version of a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecretWritten {
    /// The number of the version that was written.
    pub version: u32,
    /// The secret after the write.
    pub secret: Secret,
}

/// The value of one version.
#[non_exhaustive]
pub struct SecretValue {
    /// The bytes that were stored; wiped on drop.
    pub value: SecretBytes,
    /// The number of the version that this value belongs to.
    pub version: u32,
    /// The secret's version that was put or confirmed last; `None` if there is none.
    pub version_in_use: Option<u32>,
    /// When this version was written, in milliseconds since 1970-01-01 UTC; 0 from an older node.
    pub written_ms: u64,
    /// The custom metadata of the secret.
    pub custom_metadata: BTreeMap<String, String>,
}

pub(crate) fn secret_metadata_from_wire(secret: Option<v1::Secret>) -> Result<Secret, Error> {
    let secret = secret.ok_or_else(|| malformed_answer("secret"))?;
    let rules = secret.rules.map(PasswordRules::try_from).transpose();
    let hidden = secret.hidden_versions.into_iter().map(hidden_from_wire);

    // An older node names no current version.
    let oldest = secret.versions.first().map_or(0, |it| it.version);
    let candidates = [secret.current_version, secret.version_in_use, oldest];

    Ok(Secret {
        name: secret.name,
        owner: secret.owner,
        versions: secret.versions.into_iter().map(version_from_wire).collect(),
        version_in_use: Some(secret.version_in_use).filter(|version| *version != 0),
        rules: rules.map_err(|_| malformed_answer("rule for passwords"))?,
        current_version: candidates.into_iter().find(|version| *version != 0),
        hidden_versions: hidden.collect::<Result<_, _>>()?,
        hidden_count: secret.hidden_count,
        removed: secret.removed,
        max_versions: secret.max_versions,
        cas_required: secret.cas_required,
        custom_metadata: custom_metadata_from_wire(secret.custom_metadata),
        configured_ms: secret.configured_ms,
    })
}

pub(crate) fn custom_metadata_from_wire(
    entries: Vec<v1::SecretMetadataEntry>,
) -> BTreeMap<String, String> {
    entries.into_iter().map(|it| (it.key, it.value)).collect()
}

fn version_from_wire(stored: v1::SecretVersion) -> SecretVersion {
    SecretVersion {
        version: stored.version,
        written_ms: stored.written_ms,
        author: stored.author,
        generated: stored.generated,
    }
}

fn hidden_from_wire(hidden: v1::HiddenSecretVersion) -> Result<HiddenSecretVersion, Error> {
    let version = hidden.version.ok_or_else(|| malformed_answer("version"))?;
    Ok(HiddenSecretVersion {
        version: version_from_wire(version),
        hidden_ms: hidden.hidden_ms,
        cause: HiddenCause::from_name(&hidden.cause).unwrap_or(HiddenCause::Destroyed),
    })
}
