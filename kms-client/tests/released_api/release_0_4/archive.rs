//! Archives: segments of format 2, tallies and keys in batches.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::path::Path;

use kms_client::archive::{
    Archive, DataKeySource, Deletions, Exported, ItemReader, ObjectInfo, ObjectOpener,
    PREFETCH_OBJECTS, Query, Step, Tally,
};
use kms_client::envelope::id::ArchiveId;
use kms_client::envelope::secret::SecretKey;
use kms_client::envelope::segment::{Item, SegmentFormat, SegmentHeader, SideCarKey};
use kms_client::model::{ArchiveRead, ObjectId};
use kms_client::{Client, Error};

use crate::{any, sendable};

async fn verbs() {
    let _: Result<u64, Error> = sendable(any::<&Client>().report_checked_retention(
        any::<Option<ArchiveId>>(),
        any::<bool>(),
        any::<Vec<String>>(),
        any::<u64>(),
    ))
    .await;
    let _: Result<Vec<Result<SecretKey, Error>>, Error> =
        sendable(any::<&Client>().unwrap_archive_keys(any::<&[(&SideCarKey, ArchiveRead)]>()))
            .await;
}

fn archive() {
    let _: Result<Exported, Error> = any::<&Archive>().export_streaming(
        any::<&Query>(),
        any::<&Path>(),
        any::<Option<&dyn Fn(ObjectId) -> bool>>(),
        any::<&mut dyn FnMut(&SideCarKey) -> Result<(), Error>>(),
    );
    let _: bool = any::<&Archive>().is_in_store();
    let _: Result<Vec<u64>, Error> = any::<&Archive>().moved_segments();
    let _: Result<Deletions, Error> = any::<&Archive>().deletions();
    let _: Vec<(u64, u64)> = any::<&Archive>().snapshot_ends();
    let _: Result<BTreeMap<String, Tally>, Error> = any::<&Archive>().tally(any::<&Query>());
    let _: Result<BTreeMap<String, Tally>, Error> = any::<&Archive>().omissions(any::<&Query>());
}

fn item_reader() {
    let _: io::Result<ItemReader> = ItemReader::open(any::<&Path>());
    let _: &SegmentHeader = any::<&ItemReader>().header();
    let _: SegmentFormat = any::<&ItemReader>().format();
    let _: io::Result<u64> = any::<&ItemReader>().file_bytes();
    let _: () = any::<&mut ItemReader>().seek(any::<u64>());
    let _: io::Result<Step> = any::<&mut ItemReader>().step();
    let _: Item<'_> = any::<&ItemReader>().item();
    let _: &[u8] = any::<&ItemReader>().entry_bytes();
}

fn object_info() {
    let _: u64 = any::<&ObjectInfo>().time_ms();
}

fn constants() {
    let _: usize = PREFETCH_OBJECTS;
}

async fn object_opener_open_borrowed(out: &mut impl io::Write) {
    let _: Result<Cow<'_, ObjectInfo>, Error> = any::<&mut ObjectOpener<'_, Client>>()
        .open_borrowed(any::<&ObjectInfo>(), out)
        .await;
}

async fn object_opener() {
    let _: Result<(), Error> =
        sendable(any::<&mut ObjectOpener<'_, Client>>().prefetch(any::<&[&ObjectInfo]>())).await;
}

fn tally_has() {
    let _: &u64 = &any::<&Tally>().count;
    let _: &u64 = &any::<&Tally>().bytes;
    let _: &u64 = &any::<&Tally>().from_ms;
    let _: &u64 = &any::<&Tally>().to_ms;
}

fn are_clone_debug_send_sync() {
    fn is<T: Clone + Debug + Send + Sync>() {}
    is::<ItemReader>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<Tally>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<Tally>();
}

async fn unwrap_data_keys(source: &impl DataKeySource) {
    let _: Result<Vec<Result<SecretKey, Error>>, Error> =
        sendable(source.unwrap_data_keys(any::<&[SideCarKey]>())).await;
}
