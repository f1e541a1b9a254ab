//! Objects, streams, blobs and their contexts.

use std::fmt::{Debug, Display};
use std::hash::Hash;

use kms_client::envelope::blob::{BlobHeader, PLAINTEXT_MAX, Purpose};
use kms_client::envelope::context::{EncryptionContext, reserved};
use kms_client::envelope::id::{DataKeyId, KeyId, KeyVersion, ObjectId};
use kms_client::envelope::object::{
    HEADER_MAX, LastChunk, Opener, PROLOGUE_BYTES_MAX, Prologue, RandomOpener,
    SALT_AND_COMMITMENT_BYTES, SEALED_CHUNK_BYTES, Sealer, open,
};
use kms_client::envelope::secret::{SecretBytes, SecretKey, SecretVec};
use kms_client::envelope::stream::{HEADER_BYTES_MAX, StreamHeader};
use kms_client::envelope::{FormatError, OpenFailed, blob};

use crate::any;

fn constants() {
    let _: usize = PLAINTEXT_MAX;
    let _: usize = SALT_AND_COMMITMENT_BYTES;
    let _: usize = SEALED_CHUNK_BYTES;
    let _: usize = HEADER_MAX;
    let _: usize = PROLOGUE_BYTES_MAX;
    let _: usize = HEADER_BYTES_MAX;
}

fn variants_of_purpose(it: &Purpose) {
    match it {
        Purpose::WrappedDataKey | Purpose::Data => {}
    }
}

fn fields_of_blob_header(it: BlobHeader) {
    let BlobHeader {
        purpose: _,
        key_id: _,
        key_version: _,
    } = it;
}

fn blob_header_has() {
    let _: &Purpose = &any::<&BlobHeader>().purpose;
    let _: &KeyId = &any::<&BlobHeader>().key_id;
    let _: &KeyVersion = &any::<&BlobHeader>().key_version;
}

fn blob_header() {
    let _: Result<BlobHeader, FormatError> = BlobHeader::parse(any::<&[u8]>());
}

fn functions() {
    let _: Result<Vec<u8>, FormatError> = blob::seal(
        any::<&SecretKey>(),
        any::<KeyId>(),
        any::<KeyVersion>(),
        any::<Purpose>(),
        any::<&EncryptionContext>(),
        any::<&[u8]>(),
    );
    let _: Result<SecretBytes, OpenFailed> = blob::open(
        any::<&SecretKey>(),
        any::<Purpose>(),
        any::<&EncryptionContext>(),
        any::<&[u8]>(),
    );
    let _: Result<(Prologue, SecretBytes), OpenFailed> = open(any::<&SecretKey>(), any::<&[u8]>());
}

fn encryption_context() {
    let _: EncryptionContext = EncryptionContext::new();
    let _: Result<(), FormatError> =
        any::<&mut EncryptionContext>().write_reserved(any::<&str>(), any::<&dyn Display>());
    let _: Option<&str> = any::<&EncryptionContext>().get(any::<&str>());
    let _: &dyn ExactSizeIterator<Item = (&str, &str)> = &any::<&EncryptionContext>().iter();
    let _: usize = any::<&EncryptionContext>().len();
    let _: bool = any::<&EncryptionContext>().is_empty();
    let _: bool = any::<&EncryptionContext>().includes(any::<&EncryptionContext>());
    let _: Vec<u8> = any::<&EncryptionContext>().encode();
    let _: Result<EncryptionContext, FormatError> = EncryptionContext::decode(any::<&[u8]>());
}

fn encryption_context_insert(key: impl Into<String>, value: impl Into<String>) {
    let _: Result<(), FormatError> = any::<&mut EncryptionContext>().insert(key, value);
}

fn encryption_context_insert_reserved(key: impl Into<String>, value: impl Into<String>) {
    let _: Result<(), FormatError> = any::<&mut EncryptionContext>().insert_reserved(key, value);
}

fn opener() {
    let _: Result<Opener, OpenFailed> = Opener::new(
        any::<&SecretKey>(),
        any::<&[u8]>(),
        any::<&[u8; SALT_AND_COMMITMENT_BYTES]>(),
    );
    let _: &Prologue = any::<&Opener>().prologue();
    let _: Result<(), OpenFailed> =
        any::<&mut Opener>().update(any::<&[u8]>(), any::<&mut SecretVec>());
    let _: Result<u64, OpenFailed> = any::<Opener>().finish(any::<&mut SecretVec>());
}

fn fields_of_prologue(it: Prologue) {
    let Prologue {
        object_id: _,
        data_key_id: _,
        context: _,
    } = it;
}

fn prologue_has() {
    let _: &ObjectId = &any::<&Prologue>().object_id;
    let _: &DataKeyId = &any::<&Prologue>().data_key_id;
    let _: &EncryptionContext = &any::<&Prologue>().context;
}

fn prologue() {
    let _: Vec<u8> = any::<&Prologue>().encode();
    let _: Result<Option<(Prologue, usize)>, FormatError> = Prologue::parse(any::<&[u8]>());
    let _: Result<(), OpenFailed> =
        any::<&Prologue>().check_belongs_to(any::<&EncryptionContext>());
    let _: Result<(), FormatError> = any::<&Prologue>().check_data_key();
}

fn random_opener() {
    let _: Result<RandomOpener, OpenFailed> = RandomOpener::new(
        any::<&SecretKey>(),
        any::<&[u8]>(),
        any::<&[u8; SALT_AND_COMMITMENT_BYTES]>(),
    );
    let _: &Prologue = any::<&RandomOpener>().prologue();
    let _: (u64, usize) = RandomOpener::chunk_of(any::<u64>());
    let _: Option<u64> = any::<&RandomOpener>().sealed_offset(any::<u64>());
    let _: Result<LastChunk, OpenFailed> = any::<&RandomOpener>().last_chunk(any::<u64>());
    let _: Result<SecretBytes, OpenFailed> =
        any::<&RandomOpener>().open_chunk(any::<u64>(), any::<&[u8]>(), any::<bool>());
    let _: u64 = RandomOpener::len_from_last(any::<&LastChunk>(), any::<&SecretBytes>());
}

fn sealer() {
    let _: Result<Sealer, FormatError> = Sealer::new(any::<&SecretKey>(), any::<&Prologue>());
    let _: &[u8] = any::<&Sealer>().header();
    let _: Result<(), FormatError> =
        any::<&mut Sealer>().update(any::<&[u8]>(), any::<&mut Vec<u8>>());
    let _: Result<u64, FormatError> = any::<Sealer>().finish(any::<&mut Vec<u8>>());
}

fn fields_of_stream_header(it: StreamHeader) {
    let StreamHeader { wrapped: _ } = it;
}

fn stream_header_has() {
    let _: &Vec<u8> = &any::<&StreamHeader>().wrapped;
}

fn stream_header() {
    let _: Result<Vec<u8>, FormatError> = any::<&StreamHeader>().write();
    let _: Result<Option<(StreamHeader, usize)>, FormatError> = StreamHeader::parse(any::<&[u8]>());
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<EncryptionContext>();
    is::<Prologue>();
    is::<StreamHeader>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<BlobHeader>();
}

fn are_copy_debug_send_sync() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<Purpose>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<EncryptionContext>();
}

fn are_hash() {
    fn is<T: Hash>() {}
    is::<Purpose>();
}

fn are_ord() {
    fn is<T: Ord>() {}
    is::<Purpose>();
}

fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<Opener>();
    is::<RandomOpener>();
    is::<Sealer>();
}

fn reserved_names() {
    let _: &str = reserved::PREFIX;
    let _: &str = reserved::DATA_KEY;
    let _: &str = reserved::KIND;
    let _: &str = reserved::DEVICE;
    let _: &str = reserved::DIRECTION;
    let _: &str = reserved::PROTOCOL;
    let _: &str = reserved::FLOW;
    let _: &str = reserved::OFFSET;
    let _: &str = reserved::TIME;
    let _: &str = reserved::INCARNATIONS;
    let _: &str = reserved::MESSAGE;
    let _: &str = reserved::STATUS;
    let _: &str = reserved::SENDING_APPLICATION;
    let _: &str = reserved::CALLING_AE;
    let _: &str = reserved::CALLED_AE;
    let _: &str = reserved::SOP_CLASS;
    let _: &str = reserved::ABSTRACT_SYNTAXES;
}
