//! Uploads to S3-compatible stores, and trials of a store.

use std::fmt::{Debug, Display};
use std::io;
use std::sync::Arc;

use kms_client::archive::{S3Store, S3Upload, Store, StoreSettings, Trial};
use kms_client::error::Error;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::any;

fn trial_has(it: &Trial) {
    let _: &bool = &it.replaces;
    let _: &bool = &it.keeps_versions;
}
fn are_clone_debug_eq() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<StoreSettings>();
}
fn are_copy_debug_eq() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<Trial>();
}
fn are_debug() {
    fn is<T: Debug + Send + Sync>() {}
    is::<S3Store>();
}
fn are_default() {
    fn is<T: Default>() {}
    is::<StoreSettings>();
}
fn are_display() {
    fn is<T: Display>() {}
    is::<S3Store>();
}
fn are_send() {
    fn is<T: Send>() {}
    is::<S3Upload>();
}
fn are_serialize_deserialize() {
    fn is<T: Serialize + DeserializeOwned>() {}
    is::<StoreSettings>();
}
fn traits() {
    let _: &dyn Store = any::<&S3Store>();
    let _: &dyn io::Write = any::<&S3Upload>();
}
fn s3_store() {
    let _: io::Result<usize> = any::<&S3Store>().abort_uploads(any::<&str>(), any::<&str>());
    let _: Result<(), Error> = any::<&S3Store>().probe();
    let _: Result<Trial, Error> = any::<&S3Store>().trial();
    let _: io::Result<bool> = any::<&S3Store>().replaces();
    let _: io::Result<Vec<(String, bool)>> = any::<&S3Store>().entries(any::<&str>());
    let _: io::Result<u64> = any::<&S3Store>().length(any::<&str>());
}
fn s3_upload() {
    any::<&S3Upload>();
    let _: S3Upload = S3Upload::new(any::<Arc<S3Store>>(), any::<String>());
    let _: io::Result<()> = any::<S3Upload>().finish();
}
