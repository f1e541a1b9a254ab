//! Commands for tests: small, valid, and different where ids must be.

use envelope::id::{ClusterId, KeyId, KeyVersion};
use envelope::record::RecordHeader;
use envelope::secret::SecretKey;

use super::{Command, CreateKey, CreateTypedKey, Genesis};
use crate::{
    Addresses, FIRST_ERASABLE_TERM, FORMAT_VERSION, KeyType, Labels, NodeId, NodeRecord,
    RecordPath, SealWrap,
};

pub fn key_id(number: u64) -> KeyId {
    let mut bytes = [0; 16];
    bytes[8..].copy_from_slice(&number.to_be_bytes());
    KeyId::from_bytes(bytes)
}

/// A sealed record of the cluster that [`begin`] begins.
pub fn record(path: &RecordPath, revision: u64) -> Vec<u8> {
    record_of(CLUSTER, path, revision)
}

/// A sealed record of any cluster, under the first term and [`term_key`].
pub(crate) fn record_of(cluster: ClusterId, path: &RecordPath, revision: u64) -> Vec<u8> {
    let header = RecordHeader {
        term: FIRST_ERASABLE_TERM,
        erase_epoch: FIRST_ERASABLE_TERM.into(),
        ..path.header(cluster, revision, 1)
    };
    let plaintext = format!("revision {revision}");
    envelope::record::seal(&term_key(), &header, plaintext.as_bytes()).expect("a small record")
}

/// The key that opens these records.
pub(crate) fn term_key() -> SecretKey {
    SecretKey::from_slice(&[7; SecretKey::BYTES]).expect("the length of a key")
}

/// Begins a cluster whose first node is 1.
pub fn begin() -> Command {
    Command::Genesis(Box::new(genesis()))
}

pub fn genesis() -> Genesis {
    Genesis {
        cluster_id: CLUSTER,
        trust_domain: "ward.test".to_owned(),
        format_version: FORMAT_VERSION,
        seal_wraps: vec![SealWrap {
            seal: "file".to_owned(),
            record: record(&RecordPath::root_wrap("file"), 1),
        }],
        key_ring: record(&RecordPath::ring(), 1),
        ca_key: record(&RecordPath::ca_key(), 1),
        ca_certificates: vec![b"certificate".to_vec()],
        node: NodeRecord {
            node_id: NodeId(1),
            addresses: Addresses::default(),
            public_key: b"public key 1".to_vec(),
            replaces: None,
        },
        identities: Vec::new(),
        policies: Vec::new(),
    }
}

pub fn create_key(name: &str, number: u64) -> Command {
    let path = RecordPath::key_version(KeyType::Aes256Gcm, key_id(number), KeyVersion(1), name);
    Command::CreateKey(CreateKey {
        key_id: key_id(number),
        name: name.to_owned(),
        sealed: record(&path, 1),
    })
}

/// Makes a key of a type of its own, with a public key where it has one.
pub fn create_typed_key(name: &str, number: u64, key_type: KeyType) -> CreateTypedKey {
    let path = RecordPath::key_version(key_type, key_id(number), KeyVersion(1), name);
    CreateTypedKey {
        key: CreateKey {
            key_id: key_id(number),
            name: name.to_owned(),
            sealed: record(&path, 1),
        },
        key_type,
        public_key: public_key(key_type, 1),
        labels: Labels::new(),
    }
}

/// A placeholder for the public key of a version; empty for types that have none.
pub fn public_key(key_type: KeyType, version: u32) -> Vec<u8> {
    match key_type.algorithm() {
        Some(_) => format!("public key {version}").into_bytes(),
        None => Vec::new(),
    }
}

const CLUSTER: ClusterId = ClusterId::from_bytes([1; 16]);

/// A ring without seals and terms, which no cluster has; a test fills in what it needs.
pub fn empty_key_ring() -> crate::KeyRingRecord {
    crate::KeyRingRecord {
        revision: 0,
        root_version: 0,
        seals: Vec::new(),
        pending_seal: None,
        oldest_term: 0,
        middle_terms: Vec::new(),
        active_term: 0,
        staged_term: None,
        records: 0,
        rewrapped: 0,
        erase_through: 0,
        unerasable_until_ms: 0,
        erased_below: 0,
        erased_by: Vec::new(),
    }
}
