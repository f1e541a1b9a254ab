//! What keys, data keys, quotas and approvals tell of themselves.

use std::time::Duration;

use envelope::id::{KeyId, KeyVersion};
use kms_client::Client;
use kms_client::data_keys::Lease;
use kms_client::error::Error;
use kms_client::identity::Role;
use kms_client::model::{
    Approval, ImportParameters, Key, KeyType, KnownArchive, PublicKey, Quota, QuotaLimit,
};

use crate::any;

fn public_key_is_made_of(
    der: Vec<u8>,
    key_type: KeyType,
    key_id: KeyId,
    key_version: KeyVersion,
) -> PublicKey {
    PublicKey {
        der,
        key_type,
        key_id,
        key_version,
    }
}
const _: &str = ImportParameters::SUITE;
async fn verbs() {
    let _: Result<(Quota, Vec<String>), Error> = any::<&Client>()
        .put_quota_with_warnings(any::<Role>(), any::<Option<&str>>(), any::<&[QuotaLimit]>())
        .await;
}
fn lease() {
    let _: () = any::<&Lease>().refund(any::<u64>());
}
fn approval() {
    let _: &str = any::<&Approval>().request_name();
}
fn key() {
    let _: &'static str = any::<&Key>().origin();
    let _: Option<u64> = any::<&Key>().last_rotation_ms();
    let _: bool = any::<&Key>().is_rotation_overdue(any::<u64>());
}
fn quota() {
    let _: String = any::<&Quota>().subject();
}
fn known_archive() {
    let _: Option<Duration> = any::<&KnownArchive>().age(any::<u64>());
    let _: bool = any::<&KnownArchive>().is_current(any::<u64>());
}
