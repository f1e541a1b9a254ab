//! Deleted secrets, and the settings of secrets.

use std::collections::BTreeMap;
use std::fmt::Debug;

use kms_client::model::{
    HiddenCause, HiddenSecretVersion, Secret, SecretSettingsChange, SecretValue, SecretVersion,
};
use kms_client::{Client, Error};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{any, sendable};

async fn verbs() {
    let _: Result<Vec<Secret>, Error> =
        sendable(any::<&Client>().list_all_secrets(any::<&str>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().describe_any_secret(any::<&str>())).await;
    let _: Result<SecretValue, Error> =
        sendable(any::<&Client>().read_current_secret(any::<&str>(), any::<&str>())).await;
    let _: Result<bool, Error> =
        sendable(any::<&Client>().remove_secret(any::<&str>(), any::<Option<u32>>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().delete_secret_versions(any::<&str>(), any::<&[u32]>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().destroy_secret_versions(any::<&str>(), any::<&[u32]>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().undelete_secret(any::<&str>(), any::<&[u32]>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().erase_secret(any::<&str>(), any::<&[u32]>())).await;
    let _: Result<Secret, Error> =
        sendable(any::<&Client>().configure_secret(any::<&str>(), any::<SecretSettingsChange>()))
            .await;
}

fn secret_has() {
    let _: &Option<u32> = &any::<&Secret>().current_version;
    let _: &Vec<HiddenSecretVersion> = &any::<&Secret>().hidden_versions;
    let _: &u32 = &any::<&Secret>().hidden_count;
    let _: &bool = &any::<&Secret>().removed;
    let _: &u32 = &any::<&Secret>().max_versions;
    let _: &bool = &any::<&Secret>().cas_required;
    let _: &BTreeMap<String, String> = &any::<&Secret>().custom_metadata;
    let _: &u64 = &any::<&Secret>().configured_ms;
}

fn hidden_secret_version_has() {
    let _: &SecretVersion = &any::<&HiddenSecretVersion>().version;
    let _: &u64 = &any::<&HiddenSecretVersion>().hidden_ms;
    let _: &HiddenCause = &any::<&HiddenSecretVersion>().cause;
}

fn secret_settings_change_has() {
    let _: &Option<u32> = &any::<&SecretSettingsChange>().max_versions;
    let _: &Option<bool> = &any::<&SecretSettingsChange>().cas_required;
    let _: &bool = &any::<&SecretSettingsChange>().clear_metadata;
    let _: &Vec<String> = &any::<&SecretSettingsChange>().remove_metadata;
    let _: &BTreeMap<String, String> = &any::<&SecretSettingsChange>().set_metadata;
}

fn secret_value_has() {
    let _: &BTreeMap<String, String> = &any::<&SecretValue>().custom_metadata;
}

fn hidden_cause() {
    let _: HiddenCause = HiddenCause::Deleted;
    let _: HiddenCause = HiddenCause::Displaced;
    let _: HiddenCause = HiddenCause::Destroyed;
    let _: HiddenCause = HiddenCause::Removed;
    let _: Option<HiddenCause> = HiddenCause::from_name(any::<&str>());
    let _: &'static str = any::<HiddenCause>().as_str();
    let _: bool = any::<HiddenCause>().needs_operator();
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<HiddenSecretVersion>();
    is::<SecretSettingsChange>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<HiddenCause>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<SecretSettingsChange>();
}

fn are_deserialize() {
    fn is<T: DeserializeOwned>() {}
    is::<HiddenCause>();
}

fn are_serialize() {
    fn is<T: Serialize>() {}
    is::<HiddenCause>();
}
