//! Keys, and what using one answers.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use common::error::Error;
use common::signature::KeyType;
use envelope::id::{KeyId, KeyVersion};
use envelope::secret::SecretBytes;
use ward_proto::v1;

use super::{id_from_wire, malformed_answer};

/// Names a key in a request. `"billing".into()` names it by its name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum KeySelector {
    /// By its id, which never changes hands.
    Id(KeyId),
    /// By its name, or an alias of it.
    Name(String),
}

impl KeySelector {
    /// Names the key of a device, `device/<id>`.
    #[must_use]
    pub fn device(device_id: &str) -> Self {
        Self::Name(format!("device/{device_id}"))
    }
}

impl From<&str> for KeySelector {
    fn from(name: &str) -> Self {
        Self::Name(name.into())
    }
}

impl From<String> for KeySelector {
    fn from(name: String) -> Self {
        Self::Name(name)
    }
}

impl From<KeyId> for KeySelector {
    fn from(id: KeyId) -> Self {
        Self::Id(id)
    }
}

impl From<&Self> for KeySelector {
    fn from(selector: &Self) -> Self {
        selector.clone()
    }
}

/// The state of a key or of one of its versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyState {
    /// The key or version is not disabled.
    Enabled,
    /// Refuses every use until it is enabled again.
    Disabled,
}

impl KeyState {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Enabled => "enabled",
            Self::Disabled => "disabled",
        }
    }
}

/// Pairs by which operators find keys: not secret; policies can refer to them.
pub type Labels = BTreeMap<String, String>;

/// Another name of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alias {
    /// The whole name, `alias/NAME`.
    pub name: String,
    /// The id of the key that the alias points to.
    pub key_id: KeyId,
    /// What that key is called.
    pub key_name: String,
    /// Previous plus one at each change; never comes twice.
    pub revision: u64,
}

/// A key to be made. `"billing".into()` asks for one of the usual type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewKey {
    /// 1 to 128 of `a-z A-Z 0-9 / - . _`; `device/` is reserved for devices.
    pub name: String,
    /// What it shall be for.
    pub key_type: KeyType,
    /// By which operators find it; at most 16.
    pub labels: Labels,
}

impl From<&str> for NewKey {
    fn from(name: &str) -> Self {
        name.to_owned().into()
    }
}

impl From<&String> for NewKey {
    fn from(name: &String) -> Self {
        name.clone().into()
    }
}

impl From<String> for NewKey {
    fn from(name: String) -> Self {
        Self {
            name,
            key_type: KeyType::default(),
            labels: Labels::new(),
        }
    }
}

/// One version of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyVersionInfo {
    /// The version number, starting at 1.
    pub version: KeyVersion,
    /// Its own state; it is usable only while the key is enabled too.
    pub state: KeyState,
    /// When it was made, in milliseconds since 1970-01-01 UTC, by the leader's clock.
    pub created_ms: u64,
}

/// The rotation of a key by period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyRotation {
    /// No version is the primary for longer.
    pub period: Duration,
    /// The next time, in milliseconds since 1970-01-01 UTC. Once it has passed, the rotation is
    /// overdue; that of a disabled key waits until the key is enabled.
    pub due_ms: u64,
}

/// A key, without its material.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    /// The key's id, which is never reused for another key.
    pub id: KeyId,
    /// Unique among the living; a device's key is `device/<id>`.
    pub name: String,
    /// What it is for; never changes.
    pub key_type: KeyType,
    /// Whether the key is enabled; disabling it blocks all its versions.
    pub state: KeyState,
    /// The version that new ciphertexts, signatures and MACs use by default.
    pub primary_version: KeyVersion,
    /// The lowest version that makes something new.
    pub minimum_encrypt: KeyVersion,
    /// The lowest version that is used at all.
    pub minimum_decrypt: KeyVersion,
    /// By which operators find it.
    pub labels: Labels,
    /// The aliases that point to this key, sorted.
    pub aliases: Vec<String>,
    /// How often the cluster rotates it, and when next.
    pub rotation: Option<KeyRotation>,
    /// Whether its first version was brought from elsewhere, where it may still be.
    pub imported: bool,
    /// All versions, oldest first.
    pub versions: Vec<KeyVersionInfo>,
    /// Previous revision plus one at each change.
    pub revision: u64,
    /// Moves whenever a use that was allowed becomes refused.
    pub epoch: u64,
}

impl Key {
    /// Where its first version comes from: `made` by the cluster, or `imported`.
    #[must_use]
    pub fn origin(&self) -> &'static str {
        if self.imported { "imported" } else { "made" }
    }

    /// When the key was last rotated, in milliseconds since 1970-01-01 UTC; `None` while its first
    /// version is the primary.
    #[must_use]
    pub fn last_rotation_ms(&self) -> Option<u64> {
        let mut later = self.versions.iter().filter(|it| it.version.0 > 1);
        let primary = later.find(|it| it.version == self.primary_version);
        primary.map(|version| version.created_ms)
    }

    /// Whether the cluster should have rotated the key by `now_ms`. That of a disabled key waits.
    #[must_use]
    pub fn is_rotation_overdue(&self, now_ms: u64) -> bool {
        let rotation = self.rotation.filter(|it| it.due_ms <= now_ms);
        rotation.is_some() && self.state == KeyState::Enabled
    }
}

/// What `encrypt` and `re_encrypt` answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encrypted {
    /// The ciphertext blob; it names its key.
    pub blob: Vec<u8>,
    /// The id of the key that encrypted the blob.
    pub key_id: KeyId,
    /// The version of the key that encrypted the blob.
    pub key_version: KeyVersion,
}

/// A plaintext and the key that opened it, as returned by `decrypt`.
pub struct Decrypted {
    /// The decrypted bytes; wiped on drop.
    pub plaintext: SecretBytes,
    /// The id of the key that decrypted the blob.
    pub key_id: KeyId,
    /// The version of the key that decrypted the blob.
    pub key_version: KeyVersion,
}

/// The field `key` of a request.
pub(crate) fn key_ref(key: impl Into<KeySelector>) -> Option<v1::KeyRef> {
    let by = match key.into() {
        KeySelector::Id(id) => v1::key_ref::By::KeyId(Bytes::copy_from_slice(id.as_bytes())),
        KeySelector::Name(name) => v1::key_ref::By::Name(name),
    };
    Some(v1::KeyRef { by: Some(by) })
}

/// A version in a request, where 0 stands for none.
pub(crate) fn version_to_wire(version: Option<KeyVersion>) -> u32 {
    version.map_or(0, |version| version.0)
}

pub(crate) fn key_from_wire(key: Option<v1::Key>) -> Result<Key, Error> {
    let key = key.ok_or_else(|| malformed_answer("key"))?;
    let versions = key
        .versions
        .into_iter()
        .map(version_from_wire)
        .collect::<Result<_, _>>()?;
    Ok(Key {
        id: id_from_wire("key id", &key.key_id)?,
        name: key.name,
        key_type: type_from_wire(key.key_type)?,
        state: state_from_wire(key.state)?,
        primary_version: KeyVersion(key.primary_version),
        // A node of a version without minima leaves them out.
        minimum_encrypt: KeyVersion(key.minimum_encrypt_version.max(1)),
        minimum_decrypt: KeyVersion(key.minimum_decrypt_version.max(1)),
        labels: key
            .labels
            .into_iter()
            .map(|it| (it.key, it.value))
            .collect(),
        aliases: key.aliases,
        rotation: key.rotation.map(|rotation| KeyRotation {
            period: Duration::from_secs(rotation.period_s.into()),
            due_ms: rotation.due_ms,
        }),
        imported: key.origin == i32::from(v1::KeyOrigin::Imported),
        versions,
        revision: key.revision,
        epoch: key.epoch,
    })
}

pub(crate) fn labels_to_wire(labels: &Labels) -> Vec<v1::Label> {
    let label = |(key, value): (&String, &String)| v1::Label {
        key: key.clone(),
        value: value.clone(),
    };
    labels.iter().map(label).collect()
}

pub(crate) fn alias_from_wire(alias: v1::Alias) -> Result<Alias, Error> {
    Ok(Alias {
        name: alias.name,
        key_id: id_from_wire("key id", &alias.key_id)?,
        key_name: alias.key_name,
        revision: alias.revision,
    })
}

pub(crate) fn type_to_wire(key_type: KeyType) -> v1::KeyType {
    match key_type {
        KeyType::Aes256Gcm => v1::KeyType::Aes256Gcm,
        KeyType::HmacSha256 => v1::KeyType::HmacSha256,
        KeyType::Ed25519 => v1::KeyType::Ed25519,
        KeyType::EcdsaP256 => v1::KeyType::EcdsaP256,
    }
}

/// A node of a version without other types leaves it out.
pub(crate) fn type_from_wire(key_type: i32) -> Result<KeyType, Error> {
    match v1::KeyType::try_from(key_type) {
        Ok(v1::KeyType::Unspecified | v1::KeyType::Aes256Gcm) => Ok(KeyType::Aes256Gcm),
        Ok(v1::KeyType::HmacSha256) => Ok(KeyType::HmacSha256),
        Ok(v1::KeyType::Ed25519) => Ok(KeyType::Ed25519),
        Ok(v1::KeyType::EcdsaP256) => Ok(KeyType::EcdsaP256),
        Err(_) => Err(malformed_answer("key type")),
    }
}

pub(super) fn state_from_wire(state: i32) -> Result<KeyState, Error> {
    match v1::KeyState::try_from(state) {
        Ok(v1::KeyState::Enabled) => Ok(KeyState::Enabled),
        Ok(v1::KeyState::Disabled) => Ok(KeyState::Disabled),
        Ok(v1::KeyState::Unspecified) | Err(_) => Err(malformed_answer("key state")),
    }
}

fn version_from_wire(version: v1::KeyVersion) -> Result<KeyVersionInfo, Error> {
    Ok(KeyVersionInfo {
        version: KeyVersion(version.version),
        state: state_from_wire(version.state)?,
        created_ms: version.created_ms,
    })
}
