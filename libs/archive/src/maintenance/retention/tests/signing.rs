//! A key signs the content of closed segments, so that later changes are noticed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use common::error::{Error, Result};
use common::generation::Generation;
use common::reason::Reason;
use common::signature::{KeyType, PublicKey, Signature};
use envelope::id::ArchiveId;
use envelope::id::{KeyId, KeyVersion};
use envelope::segment::{LedgerChain, append, index_name, segment_name, signature_name};
use envelope::signature::{self, Algorithm};

use super::*;
use crate::kms::{ArchiveReport, LedgerBatch, RewrapItem, RunningRewrap};
use crate::maintenance::kms::{Kms, RewrapResults};
use crate::maintenance::retention::sign::Signer;
use crate::reader::{PublicKeySource, SegmentReader, SignatureReport, Step};
use crate::writer::tests::fixture::block_on;

/// A key with one version, and whether it may be used.
#[derive(Clone)]
pub(crate) struct TestKey {
    pkcs8: Arc<envelope::secret::SecretBytes>,
    denied: Arc<AtomicBool>,
}

const KEY: KeyId = KeyId::from_bytes([0x11; 16]);

impl TestKey {
    pub(crate) fn new() -> Self {
        Self {
            pkcs8: Arc::new(signature::generate(Algorithm::Ed25519)),
            denied: Arc::default(),
        }
    }
}

impl Kms for TestKey {
    fn generation(&self) -> Generation {
        Generation::FIRST
    }

    fn sign(&self, _key: &str, message: &[u8]) -> Result<Signature> {
        if self.denied.load(Ordering::SeqCst) {
            return Err(Error::new(Reason::Denied, "as the test has it"));
        }
        Ok(Signature {
            bytes: signature::sign(Algorithm::Ed25519, &self.pkcs8, message).unwrap(),
            key_type: KeyType::Ed25519,
            key_id: KEY,
            key_version: KeyVersion(1),
        })
    }

    fn anchor(&self, _: ArchiveId, _: Option<&LedgerBatch>) -> Result<LedgerChain> {
        unreachable!("it only signs")
    }

    fn report(&self, _: Option<&ArchiveReport>) -> Result<Vec<RunningRewrap>> {
        unreachable!("it only signs")
    }

    fn rewrap(&self, _: KeyId, _: &[RewrapItem]) -> Result<RewrapResults> {
        unreachable!("it only signs")
    }

    fn holds_older(&self, _: KeyId, _: KeyVersion) -> bool {
        unreachable!("it only signs")
    }

    fn pause(&self, _: Duration) -> bool {
        unreachable!("it only signs")
    }
}

impl PublicKeySource for TestKey {
    async fn public_key(&self, version: Option<KeyVersion>) -> Result<PublicKey> {
        if version.is_some_and(|version| version.0 != 1) {
            return Err(Error::new(Reason::KeyNotFound, "as the test has it"));
        }
        Ok(PublicKey {
            der: signature::public_key(Algorithm::Ed25519, &self.pkcs8).unwrap(),
            key_type: KeyType::Ed25519,
            key_id: KEY,
            key_version: KeyVersion(1),
        })
    }
}

pub(super) fn signing(rig: &TestArchive, key: &TestKey) -> RetentionWorker {
    let signer = Some(Signer::new(key.clone(), "archive".to_owned()));
    RetentionWorker::new(
        rig.running().segments(),
        retention_clock(rig),
        Box::new(|_| true),
        signer,
    )
}

/// Indexes and signs all closed segments.
pub(crate) fn sign_all(rig: &TestArchive, key: &TestKey) {
    run_until_done(&mut signing(rig, key), 0);
}

pub(super) fn verified(rig: &TestArchive, key: &TestKey) -> SignatureReport {
    block_on(rig.reader().verify_signatures(key)).unwrap()
}

#[test]
fn closed_segments_are_signed_once_the_kms_permits_it() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let key = TestKey::new();
    key.denied.store(true, Ordering::SeqCst);
    let mut work = signing(&rig, &key);
    run_until_done(&mut work, 0);
    assert_eq!(verified(&rig, &key).missing, [1, 2]);
    key.denied.store(false, Ordering::SeqCst);
    work.next_signature = None;
    run_until_done(&mut work, 0);
    let found = verified(&rig, &key);
    assert!(found.are_sound() && found.good == 2, "{found:?}");
    let other = verified(&rig, &TestKey::new());
    assert_eq!(other.wrong, [1, 2], "another key than is expected");
}

// Mutation: a segment without an index is mistaken for a damaged one, and is never signed.
#[test]
fn a_segment_without_an_index_is_signed_too() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1", "x-1"]);
    let key = TestKey::new();
    // No file can replace a folder; and this one is damaged.
    let taken = rig.path().join(index_name(1));
    std::fs::create_dir(&taken).unwrap();
    std::fs::write(taken.join("inside"), b"x").unwrap();
    let damaged = rig.path().join(segment_name(2));
    let mut bytes = std::fs::read(&damaged).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&damaged, bytes).unwrap();
    run_until_done(&mut signing(&rig, &key), 0);
    std::fs::remove_dir_all(&taken).unwrap();
    let found = verified(&rig, &key);
    assert_eq!((found.good, found.missing), (2, vec![2]));
}

/// Leaves the last message out of a segment, with every checksum right.
fn shorten(rig: &TestArchive, sequence: u64) {
    let path = rig.path().join(segment_name(sequence));
    let mut reader = SegmentReader::open(&path).unwrap();
    let mut bytes = reader.header().encode().to_vec();
    while let Step::Entry(_) = reader.step().unwrap() {
        let entry = reader.entry();
        if !matches!(entry, envelope::segment::Entry::Fragment(_)) {
            append(&mut bytes, &entry);
        }
    }
    std::fs::write(path, bytes).unwrap();
}

// Mutation: the root of the index is compared instead of that of the segment.
#[test]
fn a_changed_segment_with_valid_checksums_fails_its_signature() {
    let rig = archived(RetentionRules::default(), &["mon-1", "ct-1"]);
    let key = TestKey::new();
    let mut work = signing(&rig, &key);
    run_until_done(&mut work, 0);
    shorten(&rig, 1);
    assert_eq!(verified(&rig, &key).wrong, [1]);
    // Nor is the signature of one segment valid for another.
    let signature = |sequence| rig.path().join(signature_name(sequence));
    std::fs::copy(signature(1), signature(2)).unwrap();
    let found = verified(&rig, &key);
    assert_eq!((found.missing, found.wrong), (vec![], vec![1, 2]));
}

#[test]
fn the_newest_segment_needs_an_intact_signature_once_it_is_closed() {
    let rig = archived(RetentionRules::default(), &[]);
    let key = TestKey::new();
    rig.end_segment();
    sign_all(&rig, &key);
    assert_eq!(files(&rig, ".seg"), [segment_name(1)]);
    assert_eq!(verified(&rig, &key).good, 1);

    let path = rig.path().join(signature_name(1));
    let intact = std::fs::read(&path).unwrap();
    for position in 0..intact.len() {
        let mut damaged = intact.clone();
        damaged[position] ^= 1;
        std::fs::write(&path, damaged).unwrap();
        assert_eq!(verified(&rig, &key).wrong, [1], "byte {position}");
    }

    std::fs::remove_file(path).unwrap();
    assert_eq!(verified(&rig, &key).missing, [1]);
}
