//! Keys, the records that store them, and what they sign.

use std::fmt::Debug;
use std::hash::Hash;

use kms_client::envelope::hpke::{OVERHEAD_BYTES, PUBLIC_KEY_BYTES};
use kms_client::envelope::id::{ClusterId, KeyId, KeyVersion};
use kms_client::envelope::import::IMPORT_ID_BYTES;
use kms_client::envelope::mac::MAC_BYTES;
use kms_client::envelope::record::{KeyType, RecordHeader, RecordPurpose};
use kms_client::envelope::secret::{SecretBytes, SecretKey, SecretVec};
use kms_client::envelope::signature::Algorithm;
use kms_client::envelope::{
    FormatError, OpenFailed, VerifyFailed, hierarchy, hpke, import, mac, passphrase, record,
    signature,
};

use crate::any;

fn functions() {
    let _: SecretKey = hierarchy::wrapping_key(any::<&SecretKey>(), any::<&SecretKey>());
    let _: SecretKey = hierarchy::seal_private_key(any::<&SecretKey>());
    let _: [u8; PUBLIC_KEY_BYTES] = hpke::public_key(any::<&SecretKey>());
    let _: Result<Vec<u8>, FormatError> = hpke::seal(
        any::<&[u8; PUBLIC_KEY_BYTES]>(),
        any::<&[u8]>(),
        any::<&[u8]>(),
    );
    let _: Result<SecretBytes, OpenFailed> =
        hpke::open(any::<&SecretKey>(), any::<&[u8]>(), any::<&[u8]>());
    let _: Vec<u8> = import::info(
        any::<&ClusterId>(),
        any::<&[u8; IMPORT_ID_BYTES]>(),
        any::<KeyType>(),
        any::<&str>(),
    );
    let _: [u8; 32] = import::fingerprint(any::<&SecretKey>(), any::<KeyType>(), any::<&[u8]>());
    let _: [u8; MAC_BYTES] = mac::generate(any::<&SecretKey>(), any::<&[u8]>());
    let _: Result<(), VerifyFailed> =
        mac::verify(any::<&SecretKey>(), any::<&[u8]>(), any::<&[u8]>());
    let _: Vec<u8> = passphrase::seal(any::<&[u8]>(), any::<&[u8]>());
    let _: Result<SecretBytes, OpenFailed> = passphrase::open(any::<&[u8]>(), any::<&[u8]>());
    let _: Result<Vec<u8>, FormatError> =
        record::seal(any::<&SecretKey>(), any::<&RecordHeader>(), any::<&[u8]>());
    let _: Result<(RecordHeader, SecretBytes), OpenFailed> =
        record::open(any::<&SecretKey>(), any::<&[u8]>());
    let _: SecretBytes = signature::generate(any::<Algorithm>());
    let _: Result<SecretBytes, FormatError> = signature::import(any::<Algorithm>(), any::<&[u8]>());
    let _: Result<Vec<u8>, FormatError> =
        signature::public_key(any::<Algorithm>(), any::<&SecretBytes>());
    let _: Result<Vec<u8>, FormatError> =
        signature::sign(any::<Algorithm>(), any::<&SecretBytes>(), any::<&[u8]>());
    let _: Result<(), VerifyFailed> = signature::verify(
        any::<Algorithm>(),
        any::<&[u8]>(),
        any::<&[u8]>(),
        any::<&[u8]>(),
    );
}

fn constants() {
    let _: usize = PUBLIC_KEY_BYTES;
    let _: usize = OVERHEAD_BYTES;
    let _: usize = IMPORT_ID_BYTES;
    let _: usize = MAC_BYTES;
}

fn variants_of_record_purpose(it: &RecordPurpose) {
    match it {
        RecordPurpose::RootWrap
        | RecordPurpose::KeyRing
        | RecordPurpose::KeyVersion
        | RecordPurpose::CaKey
        | RecordPurpose::Policy
        | RecordPurpose::DeviceMetadata
        | RecordPurpose::ImportKey
        | RecordPurpose::Approval
        | RecordPurpose::EraseKey
        | RecordPurpose::SealKey
        | RecordPurpose::BackupKey
        | RecordPurpose::Document
        | RecordPurpose::Secret => {}
    }
}

fn variants_of_key_type(it: &KeyType) {
    match it {
        KeyType::NotAKey
        | KeyType::Aes256Gcm
        | KeyType::HmacSha256
        | KeyType::Ed25519
        | KeyType::EcdsaP256 => {}
    }
}

fn fields_of_record_header(it: RecordHeader) {
    let RecordHeader {
        purpose: _,
        key_type: _,
        cluster_id: _,
        key_id: _,
        key_version: _,
        term: _,
        erase_epoch: _,
        revision: _,
        created_ms: _,
        tree: _,
        record_id: _,
        attributes: _,
    } = it;
}

fn record_header_has() {
    let _: &RecordPurpose = &any::<&RecordHeader>().purpose;
    let _: &KeyType = &any::<&RecordHeader>().key_type;
    let _: &ClusterId = &any::<&RecordHeader>().cluster_id;
    let _: &KeyId = &any::<&RecordHeader>().key_id;
    let _: &KeyVersion = &any::<&RecordHeader>().key_version;
    let _: &u32 = &any::<&RecordHeader>().term;
    let _: &u64 = &any::<&RecordHeader>().erase_epoch;
    let _: &u64 = &any::<&RecordHeader>().revision;
    let _: &u64 = &any::<&RecordHeader>().created_ms;
    let _: &String = &any::<&RecordHeader>().tree;
    let _: &String = &any::<&RecordHeader>().record_id;
    let _: &Vec<u8> = &any::<&RecordHeader>().attributes;
}

fn record_header() {
    let _: Result<RecordHeader, FormatError> = RecordHeader::parse(any::<&[u8]>());
}

fn secret_key() {
    let _: usize = SecretKey::BYTES;
    let _: SecretKey = SecretKey::generate();
    let _: Result<SecretKey, FormatError> = SecretKey::from_slice(any::<&[u8]>());
    let _: &[u8; SecretKey::BYTES] = any::<&SecretKey>().expose();
}

fn secret_bytes() {
    let _: SecretBytes = SecretBytes::new(any::<Vec<u8>>());
    let _: &[u8] = any::<&SecretBytes>().expose();
    let _: usize = any::<&SecretBytes>().len();
    let _: bool = any::<&SecretBytes>().is_empty();
}

fn secret_vec() {
    let _: SecretVec = SecretVec::new();
    let _: SecretVec = SecretVec::with_capacity(any::<usize>());
    let _: &[u8] = any::<&SecretVec>().expose();
    let _: usize = any::<&SecretVec>().len();
    let _: bool = any::<&SecretVec>().is_empty();
    let _: () = any::<&mut SecretVec>().clear();
    let _: () = any::<&mut SecretVec>().extend_from_slice(any::<&[u8]>());
    let _: SecretBytes = any::<SecretVec>().into_bytes();
}

fn variants_of_algorithm(it: &Algorithm) {
    match it {
        Algorithm::Ed25519 | Algorithm::EcdsaP256 => {}
    }
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<RecordHeader>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<Algorithm>();
}

fn are_copy_debug_send_sync() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<RecordPurpose>();
    is::<KeyType>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<SecretVec>();
}

fn are_hash() {
    fn is<T: Hash>() {}
    is::<RecordPurpose>();
    is::<KeyType>();
    is::<Algorithm>();
}

fn are_ord() {
    fn is<T: Ord>() {}
    is::<RecordPurpose>();
    is::<KeyType>();
}

fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<SecretKey>();
    is::<SecretBytes>();
    is::<SecretVec>();
}
