//! Snapshots, checks and retention of archives.

use kms_client::archive::{
    Archive, DataKeySource, ObjectInfo, Query, Stats, StructureReport, VerifyReport,
};
use kms_client::{Client, Error};

use crate::{any, sendable};

async fn archive_verify_all(
    keys: &impl DataKeySource,
    is_explained: impl FnMut(&ObjectInfo, &Error) -> bool,
) {
    let _: Result<(StructureReport, VerifyReport), Error> =
        any::<&Archive>().verify_all(keys, is_explained).await;
}
fn query() {
    let _: bool = any::<&Query>().selects_kind(any::<&str>());
}
fn archive() {
    let _: Result<Archive, Error> = any::<&Archive>().snapshot();
    let _: Option<(u64, u64)> = any::<&Archive>().snapshot_end();
    let _: Result<(Stats, Option<Error>), Error> = any::<&Archive>().stats_and_damage();
    let _: Result<Vec<u64>, Error> = any::<&Archive>().unclosed_segments();
}
async fn verbs() {
    let _: Result<u64, Error> =
        sendable(any::<&Client>().report_retention(any::<Option<Vec<String>>>(), any::<u64>()))
            .await;
}
