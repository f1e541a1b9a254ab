//! Backups and generations.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::time::Duration;

use bytes::Bytes;
use kms_client::error::Error;
use kms_client::identity::IdentityDir;
use kms_client::model::{Backup, BackupStatus, ClusterReport};
use kms_client::{BackupStream, Client};

use crate::any;

fn backup_has(it: &Backup) {
    let _: &String = &it.id;
    let _: &u64 = &it.index;
    let _: &u64 = &it.created_ms;
    let _: &String = &it.location;
    let _: &bool = &it.scheduled;
    let _: &Option<u64> = &it.bytes;
    let _: &Vec<String> = &it.seals;
    let _: &Option<u64> = &it.verified_ms;
    let _: &u32 = &it.increments;
    let _: &u64 = &it.through_index;
}
fn backup_status_has(it: &BackupStatus) {
    let _: &Option<u64> = &it.verified_through_ms;
    let _: &u64 = &it.unsaved_changes;
    let _: &Option<String> = &it.target;
    let _: &Option<String> = &it.failure;
    let _: &Vec<String> = &it.archives_without_store;
}
/// The library has no name for the type of a generation, so values stand in for it.
async fn generations() {
    fn is_value<T: Copy + Debug + Default + Display + Ord + Hash + Send + Sync>(_: T) {}
    let mut generation = any::<&Client>().generation();
    is_value(generation);
    let _: u32 = generation.number();
    let _: u64 = generation.first_index();
    generation = generation.next();
    generation = any::<&Client>().generation_after(generation).await;
    let _: () = any::<&Client>().drop_incarnations_before(generation);
    let _: Result<(), Error> = any::<&Client>()
        .acknowledge_containment_in(generation, any::<&str>(), any::<u64>())
        .await;
    let _: Result<(), Error> = any::<&IdentityDir>().store_generation(generation);
    let _: [Result<_, Error>; 2] = [any::<&IdentityDir>().load_generation(), Ok(generation)];
    let _: [_; 2] = [any::<&ClusterReport>().generation, generation];
}
async fn backup_stream() {
    any::<&BackupStream>();
    let _: Result<Option<Bytes>, Error> = any::<&mut BackupStream>().next().await;
}
async fn verbs() {
    let _: Result<BackupStream, Error> = any::<&Client>().save_backup(any::<&str>()).await;
    let _: Result<BackupStream, Error> = any::<&Client>().save_stale_backup().await;
    let _: Result<Vec<Backup>, Error> = any::<&Client>().list_backups().await;
    let _: Result<(), Error> = any::<&Client>().confirm_backup(any::<&str>()).await;
    let _: Result<(), Error> = any::<&Client>().delete_backup(any::<&str>()).await;
    let _: Result<(), Error> = any::<&Client>().forget_backup(any::<&str>()).await;
}
fn backup_status() {
    let _: Option<Duration> = any::<&BackupStatus>().verified_age(any::<u64>());
}
