//! Ids, tokens, fingerprints, approvals, limits and errors.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::str::FromStr;

use kms_client::envelope::approval::{APPROVAL_ID_BYTES, ApprovalStatement};
use kms_client::envelope::fingerprint::{FingerprintMalformed, KeyFingerprint};
use kms_client::envelope::id::{
    ArchiveId, ClusterId, DataKeyId, FlowId, Id, KeyId, KeyVersion, ObjectId, SegmentId, kind,
};
use kms_client::envelope::limits::{
    BLOB_BYTES_MAX, BLOB_PLAINTEXT_BYTES_MAX, CHUNK_BYTES, CHUNKS_MAX, CONTEXT_BYTES_MAX,
    CONTEXT_PAIRS_MAX, RECORD_ATTRIBUTES_BYTES_MAX, RECORD_NAME_BYTES_MAX,
    RECORD_PLAINTEXT_BYTES_MAX, TOKEN_ID_BYTES_MAX, TOKEN_TEXT_BYTES_MAX,
};
use kms_client::envelope::object::LastChunk;
use kms_client::envelope::secret::SecretKey;
use kms_client::envelope::token::{JoinToken, PREFIX, role};
use kms_client::envelope::{FormatError, OpenFailed, VerifyFailed, approval};
use serde::Serialize;
use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use crate::any;

fn constants() {
    let _: usize = APPROVAL_ID_BYTES;
    let _: usize = CONTEXT_PAIRS_MAX;
    let _: usize = CONTEXT_BYTES_MAX;
    let _: usize = BLOB_PLAINTEXT_BYTES_MAX;
    let _: usize = BLOB_BYTES_MAX;
    let _: usize = RECORD_NAME_BYTES_MAX;
    let _: usize = RECORD_ATTRIBUTES_BYTES_MAX;
    let _: usize = RECORD_PLAINTEXT_BYTES_MAX;
    let _: usize = CHUNK_BYTES;
    let _: u64 = CHUNKS_MAX;
    let _: usize = TOKEN_ID_BYTES_MAX;
    let _: usize = TOKEN_TEXT_BYTES_MAX;
    let _: &str = PREFIX;
}

fn fields_of_approval_statement(it: ApprovalStatement<'_>) {
    let ApprovalStatement {
        cluster_id: _,
        approval_id: _,
        proposer: _,
        request_sha256: _,
        target_revision: _,
        expires_ms: _,
    } = it;
}

fn approval_statement_has() {
    let _: &&ClusterId = &any::<&ApprovalStatement<'_>>().cluster_id;
    let _: &&[u8; APPROVAL_ID_BYTES] = &any::<&ApprovalStatement<'_>>().approval_id;
    let _: &&str = &any::<&ApprovalStatement<'_>>().proposer;
    let _: &&[u8; 32] = &any::<&ApprovalStatement<'_>>().request_sha256;
    let _: &u64 = &any::<&ApprovalStatement<'_>>().target_revision;
    let _: &u64 = &any::<&ApprovalStatement<'_>>().expires_ms;
}

fn approval_statement() {
    let _: Vec<u8> = any::<&ApprovalStatement<'_>>().encode();
}

fn functions() {
    let _: [u8; APPROVAL_ID_BYTES] = approval::approval_id(any::<&str>(), any::<&[u8; 32]>());
    let _: [u8; 32] = approval::request_sha256(any::<&str>(), any::<&[u8]>());
}

fn fields_of_last_chunk(it: LastChunk) {
    let LastChunk {
        number: _,
        sealed_offset: _,
        sealed_bytes: _,
    } = it;
}

fn last_chunk_has() {
    let _: &u64 = &any::<&LastChunk>().number;
    let _: &u64 = &any::<&LastChunk>().sealed_offset;
    let _: &usize = &any::<&LastChunk>().sealed_bytes;
}

fn variants_of_format_error(it: &FormatError) {
    match it {
        FormatError::Truncated { .. }
        | FormatError::TrailingBytes { .. }
        | FormatError::Magic { .. }
        | FormatError::Version { .. }
        | FormatError::Suite { .. }
        | FormatError::UnknownValue { .. }
        | FormatError::NotCanonical { .. }
        | FormatError::NotUtf8 { .. }
        | FormatError::TooLong { .. }
        | FormatError::TooMany { .. }
        | FormatError::ContextKeyTwice
        | FormatError::ContextKeyReserved
        | FormatError::ContextKeyNotReserved
        | FormatError::Id
        | FormatError::KeyLength
        | FormatError::SigningKey
        | FormatError::PublicKey
        | FormatError::DataKeyNotNamed
        | FormatError::EraseEpoch
        | FormatError::JoinToken => {}
    }
}

fn format_error() {
    let _: FormatError = FormatError::Truncated {
        what: any::<&'static str>(),
    };
    let _: FormatError = FormatError::TrailingBytes {
        what: any::<&'static str>(),
    };
    let _: FormatError = FormatError::Magic {
        what: any::<&'static str>(),
    };
    let _: FormatError = FormatError::Version {
        what: any::<&'static str>(),
        found: any::<u8>(),
    };
    let _: FormatError = FormatError::Suite {
        what: any::<&'static str>(),
        found: any::<u8>(),
    };
    let _: FormatError = FormatError::UnknownValue {
        what: any::<&'static str>(),
        field: any::<&'static str>(),
    };
    let _: FormatError = FormatError::NotCanonical {
        what: any::<&'static str>(),
    };
    let _: FormatError = FormatError::NotUtf8 {
        what: any::<&'static str>(),
    };
    let _: FormatError = FormatError::TooLong {
        what: any::<&'static str>(),
        max: any::<u64>(),
    };
    let _: FormatError = FormatError::TooMany {
        what: any::<&'static str>(),
        max: any::<usize>(),
    };
}

fn key_fingerprint() {
    let _: KeyFingerprint = KeyFingerprint::of(any::<&[u8; 32]>());
    let _: [u8; 32] = any::<&KeyFingerprint>().commitment();
}

fn aliases() {
    let _: ClusterId = any::<Id<kind::Cluster>>();
    let _: KeyId = any::<Id<kind::Key>>();
    let _: DataKeyId = any::<Id<kind::DataKey>>();
    let _: ObjectId = any::<Id<kind::Object>>();
    let _: SegmentId = any::<Id<kind::Segment>>();
    let _: ArchiveId = any::<Id<kind::Archive>>();
    let _: FlowId = any::<Id<kind::Flow>>();
}

fn key_version() {
    let _: KeyVersion = KeyVersion(any::<u32>());
}

fn id() {
    let _: usize = KeyId::BYTES;
    let _: KeyId = KeyId::random();
    let _: KeyId = KeyId::from_bytes(any::<[u8; 16]>());
    let _: &[u8; 16] = any::<&KeyId>().as_bytes();
    let _: Result<KeyId, FormatError> = any::<&[u8]>().try_into();
}

fn fields_of_join_token(it: JoinToken) {
    let JoinToken {
        cluster_id: _,
        role: _,
        id: _,
        secret: _,
        ca_spki_sha256: _,
        expires_ms: _,
    } = it;
}

fn join_token_has() {
    let _: &ClusterId = &any::<&JoinToken>().cluster_id;
    let _: &u8 = &any::<&JoinToken>().role;
    let _: &String = &any::<&JoinToken>().id;
    let _: &SecretKey = &any::<&JoinToken>().secret;
    let _: &[u8; 32] = &any::<&JoinToken>().ca_spki_sha256;
    let _: &u64 = &any::<&JoinToken>().expires_ms;
}

fn join_token() {
    let _: Result<Zeroizing<String>, FormatError> = any::<&JoinToken>().encode();
    let _: Result<JoinToken, FormatError> = JoinToken::decode(any::<&str>());
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<ApprovalStatement<'_>>();
    is::<LastChunk>();
    is::<OpenFailed>();
    is::<VerifyFailed>();
    is::<FormatError>();
    is::<KeyFingerprint>();
    is::<FingerprintMalformed>();
}

fn are_copy_debug_send_sync() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_deserialize() {
    fn is<T: DeserializeOwned>() {}
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_display() {
    fn is<T: Display>() {}
    is::<KeyFingerprint>();
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_from_str() {
    fn is<T: FromStr>() {}
    is::<KeyFingerprint>();
    is::<KeyId>();
}

fn are_hash() {
    fn is<T: Hash>() {}
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_ord() {
    fn is<T: Ord>() {}
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<JoinToken>();
}

fn are_serialize() {
    fn is<T: Serialize>() {}
    is::<KeyVersion>();
    is::<KeyId>();
}

fn are_error() {
    fn is<T: std::error::Error>() {}
    is::<OpenFailed>();
    is::<VerifyFailed>();
    is::<FormatError>();
    is::<FingerprintMalformed>();
}

fn roles() {
    let _: u8 = role::NODE;
    let _: u8 = role::GATEWAY;
    let _: u8 = role::APP;
    let _: u8 = role::OPERATOR;
}
