//! Ciphertexts, keys and secrets.

use envelope::id::DataKeyId;
use envelope::secret::SecretBytes;
use kms_client::ciphertext::Ciphertext;
use kms_client::data_keys::DataKeyCache;
use kms_client::model::{
    BatchResult, Census, Destruction, KeyId, KeySelector, KeyVersion, LostVersion, SecretValue,
    SecretWritten,
};
use kms_client::reason::Reason;
use kms_client::{Batch, Client, EncryptionContext, Error, KeyStream};

use crate::{any, sendable};

async fn key_stream_seal(key: impl Into<KeySelector>) {
    let _: Result<Ciphertext, Error> = any::<&KeyStream>()
        .seal(key, any::<&[u8]>(), any::<&EncryptionContext>())
        .await;
}
fn ciphertext() {
    let _: Result<Ciphertext, Error> = Ciphertext::parse(any::<Vec<u8>>());
    let _: Result<Ciphertext, Error> =
        Ciphertext::of_data_key(any::<DataKeyId>(), any::<Vec<u8>>());
    let _: KeyId = any::<&Ciphertext>().key_id();
    let _: KeyVersion = any::<&Ciphertext>().key_version();
    let _: Result<Vec<u8>, Error> = any::<&Ciphertext>().to_bytes();
}
async fn key_stream() {
    let _: Result<SecretBytes, Error> =
        sendable(any::<&KeyStream>().open(any::<&Ciphertext>(), any::<&EncryptionContext>())).await;
    let _: Result<Ciphertext, Error> =
        sendable(any::<&KeyStream>().rewrap(any::<Ciphertext>(), any::<&EncryptionContext>()))
            .await;
    let _: Result<BatchResult, Error> = sendable(any::<&KeyStream>().single(any::<Batch>())).await;
}
async fn verbs() {
    let _: Result<(), Error> = sendable(any::<&Client>().confirm_time(any::<u64>())).await;
    let _: Result<(Census, Vec<LostVersion>), Error> =
        sendable(any::<&Client>().census_and_lost_versions(any::<Option<KeySelector>>())).await;
    let _: Result<SecretWritten, Error> = sendable(any::<&Client>().add_secret_version(
        any::<&str>(),
        any::<&[u8]>(),
        any::<Option<u32>>(),
    ))
    .await;
}
fn data_key_cache() {
    let _: Option<Reason> = any::<&DataKeyCache>().refusal(any::<&KeySelector>());
}
fn destruction_has() {
    let _: &Vec<String> = &any::<&Destruction>().postponed;
}
fn key_version_has() {
    let _: &u32 = &any::<&KeyVersion>().0;
}
fn lost_version_has() {
    let _: &String = &any::<&LostVersion>().name;
    let _: &KeyVersion = &any::<&LostVersion>().version;
    let _: &u64 = &any::<&LostVersion>().data_keys;
}
fn secret_value_has() {
    let _: &u64 = &any::<&SecretValue>().written_ms;
}
