//! Pinned leases of data keys.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use kms_client::EncryptionContext;
use kms_client::data_keys::{DataKeyCache, Lease, LeaseKey};
use kms_client::model::KeySelector;

use crate::any;

fn lease_key() {
    let _: LeaseKey = LeaseKey::new(any::<&KeySelector>(), any::<&EncryptionContext>());
}

fn data_key_cache() {
    let _: Option<Arc<Lease>> = any::<&DataKeyCache>().try_get_by(any::<&LeaseKey>(), any::<u64>());
    let _: bool = any::<&DataKeyCache>().is_denied(any::<&KeySelector>());
    let _: () = any::<&DataKeyCache>().pin(any::<&KeySelector>(), any::<&EncryptionContext>());
    let _: () = any::<&DataKeyCache>().unpin(any::<&KeySelector>(), any::<&EncryptionContext>());
    let _: usize = any::<&DataKeyCache>().pinned_leases();
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<LeaseKey>();
}

fn are_hash() {
    fn is<T: Hash>() {}
    is::<LeaseKey>();
}
