//! Where a sealed record belongs: what it holds, and its name in the state. A record is opened only
//! for the place that it was sealed for, so records cannot be swapped. Apply stores it only there,
//! which it can check without any key.

use common::kmip::ObjectId;
use envelope::id::{ClusterId, KeyId, KeyVersion};
use envelope::record::{self, RecordHeader, RecordPurpose};

use crate::{ApprovalId, DocumentKey, ImportId, KeyType, KeyUsage, KmipKeyOwner};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordPath {
    pub(crate) purpose: RecordPurpose,
    pub(crate) key_type: record::KeyType,
    pub(crate) key_id: KeyId,
    pub(crate) key_version: KeyVersion,
    pub(crate) tree: &'static str,
    pub(crate) record_id: String,
    /// What never changes while the record exists, in the layout of its purpose.
    pub(crate) attributes: Vec<u8>,
}

impl RecordPath {
    /// The secret of one version of the key called `name`. The name is part of the place because
    /// policies decide by names: material cannot be opened under another name. So are the type and
    /// the usage: a signing key is never opened as one that encrypts.
    #[must_use]
    pub fn key_version(
        key_type: KeyType,
        key_id: KeyId,
        key_version: KeyVersion,
        name: &str,
    ) -> Self {
        Self {
            purpose: RecordPurpose::KeyVersion,
            key_type: sealed_type(key_type),
            key_id,
            key_version,
            tree: "keys",
            record_id: format!("{key_id}/{}", key_version.0),
            attributes: [&[sealed_usage(key_type.usage())], name.as_bytes()].concat(),
        }
    }

    #[must_use]
    pub fn ca_key() -> Self {
        Self {
            key_type: record::KeyType::EcdsaP256,
            ..Self::named(RecordPurpose::CaKey, "ca", "1")
        }
    }

    /// The key of the authority that is prepared or activated.
    #[must_use]
    pub fn next_ca_key() -> Self {
        Self {
            record_id: "next".to_owned(),
            ..Self::ca_key()
        }
    }

    #[must_use]
    pub fn policy(name: &str) -> Self {
        Self::named(RecordPurpose::Policy, "policies", name)
    }

    /// The inventory data of a device, which belongs to the device's key.
    #[must_use]
    pub fn device(id: &str, key_id: KeyId) -> Self {
        Self {
            key_id,
            ..Self::named(RecordPurpose::DeviceMetadata, "devices", id)
        }
    }

    #[must_use]
    pub fn document(key: &DocumentKey) -> Self {
        Self::named(RecordPurpose::Document, "documents", &key.to_string())
    }

    /// The value of one version of a secret.
    #[must_use]
    pub fn secret(name: &str, version: u32) -> Self {
        let id = format!("{name}#{version}");
        Self::named(RecordPurpose::Secret, "secrets", &id)
    }

    /// The value of a KMIP object. It opens in no other scope.
    #[must_use]
    pub fn kmip_value(scope: &str, id: ObjectId) -> Self {
        Self::named(RecordPurpose::Secret, "kmip", &format!("{scope}/{id}"))
    }

    #[must_use]
    pub fn kmip_private_key(owner: KmipKeyOwner) -> Self {
        let id = match owner {
            KmipKeyOwner::Listeners => "listeners",
            KmipKeyOwner::Authority => "authority",
        };
        Self::named(RecordPurpose::Secret, "kmip-tls", id)
    }

    /// The private half of the key pair of one import.
    #[must_use]
    pub fn import(id: &ImportId) -> Self {
        Self::named(RecordPurpose::ImportKey, "imports", &hex::encode(id))
    }

    /// A request that waits for a second operator.
    #[must_use]
    pub fn approval(id: &ApprovalId) -> Self {
        Self::named(RecordPurpose::Approval, "approvals", &hex::encode(id))
    }

    /// The root, wrapped by the seal of this name.
    pub fn root_wrap(seal: &str) -> Self {
        Self::named(RecordPurpose::RootWrap, "seal", seal)
    }

    /// The key ring itself, sealed under the root.
    pub fn ring() -> Self {
        Self::named(RecordPurpose::KeyRing, "ring", "1")
    }

    /// The erase key of a term, sealed under that term's key.
    pub fn erase_key(term: u32) -> Self {
        Self::named(RecordPurpose::EraseKey, "erase-keys", &term.to_string())
    }

    /// The public key of the seal of this name, sealed under the root.
    pub fn seal_key(seal: &str) -> Self {
        Self::named(RecordPurpose::SealKey, "seal", seal)
    }

    /// The key of a backup's file or of one of its increments, sealed under the root.
    pub fn backup_key(backup_id: &str, index: u64) -> Self {
        let id = format!("{backup_id}/{index}");
        Self::named(RecordPurpose::BackupKey, "backups", &id)
    }

    fn named(purpose: RecordPurpose, tree: &'static str, record_id: &str) -> Self {
        Self {
            purpose,
            key_type: record::KeyType::NotAKey,
            key_id: KeyId::from_bytes([0; 16]),
            key_version: KeyVersion(0),
            tree,
            record_id: record_id.to_owned(),
            attributes: Vec::new(),
        }
    }

    /// Whether a record with this header was sealed for this place.
    pub fn purpose(&self, header: &RecordHeader) -> bool {
        header.purpose == self.purpose
            && header.key_type == self.key_type
            && header.key_id == self.key_id
            && header.key_version == self.key_version
            && header.tree == self.tree
            && header.record_id == self.record_id
            && header.attributes == self.attributes
    }

    /// The header of a record at this path that is under no term.
    pub fn header(&self, cluster_id: ClusterId, revision: u64, created_ms: u64) -> RecordHeader {
        RecordHeader {
            purpose: self.purpose,
            key_type: self.key_type,
            cluster_id,
            key_id: self.key_id,
            key_version: self.key_version,
            term: 0,
            erase_epoch: 0,
            revision,
            created_ms,
            tree: self.tree.to_owned(),
            record_id: self.record_id.clone(),
            attributes: self.attributes.clone(),
        }
    }
}

/// The byte in the header of a key version's record.
pub fn sealed_type(key_type: KeyType) -> record::KeyType {
    match key_type {
        KeyType::Aes256Gcm => record::KeyType::Aes256Gcm,
        KeyType::HmacSha256 => record::KeyType::HmacSha256,
        KeyType::Ed25519 => record::KeyType::Ed25519,
        KeyType::EcdsaP256 => record::KeyType::EcdsaP256,
    }
}

/// The first attribute of a key version: what the key is for.
fn sealed_usage(usage: KeyUsage) -> u8 {
    match usage {
        KeyUsage::EncryptDecrypt => 1,
        KeyUsage::Mac => 2,
        KeyUsage::SignVerify => 3,
    }
}
