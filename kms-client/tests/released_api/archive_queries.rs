//! The archive: searched, and read for a stated purpose.

use std::ops::Range;
use std::path::Path;

use envelope::id::{KeyId, KeyVersion, ObjectId};
use kms_client::Client;
use kms_client::archive::{
    Archive, ArchiveReader, DataKeySource, Direction, Exported, Filter, Gaps, ObjectInfo,
    ObjectOpener, Objects, Part, Query, SigningKey,
};
use kms_client::error::Error;
use kms_client::model::{ArchiveRead, CensusRange, Purpose, RewrapProgress};
use kms_client::reason::Reason;

use crate::any;

fn archive_reader_is_made_of<'a>(client: &'a Client, read: &'a ArchiveRead) -> ArchiveReader<'a> {
    ArchiveReader { client, read }
}
fn signing_key_is_made_of<'a>(client: &'a Client, name: &'a str) -> SigningKey<'a> {
    SigningKey { client, name }
}
fn query_has(it: &Query) {
    let _: &Option<String> = &it.device;
    let _: &Option<Range<u64>> = &it.period;
    let _: &Option<String> = &it.protocol;
    let _: &Option<Direction> = &it.direction;
    let _: &Vec<String> = &it.messages;
}
fn part_is_made_of(bytes: Vec<u8>, file_bytes: u64) -> Part {
    Part { bytes, file_bytes }
}
fn rewrap_progress_is_made_of(
    key_id: KeyId,
    number: u64,
    left: u64,
    leased: bool,
    cursor: Option<u64>,
    failed: u64,
    reason: Option<Reason>,
) -> RewrapProgress {
    RewrapProgress {
        key_id,
        number,
        left,
        leased,
        cursor,
        failed,
        reason,
    }
}
fn census_range_is_made_of(first: KeyVersion, last: KeyVersion, count: u64) -> CensusRange {
    CensusRange { first, last, count }
}
fn archive_read_is_made_of(
    id: String,
    purpose: Purpose,
    reason: String,
    objects: u64,
    from_ms: u64,
    to_ms: u64,
    destination: String,
    plaintext: bool,
) -> ArchiveRead {
    ArchiveRead {
        id,
        purpose,
        reason,
        objects,
        from_ms,
        to_ms,
        destination,
        plaintext,
    }
}
fn variants_of_purpose(it: &Purpose) -> bool {
    matches!(
        it,
        Purpose::Get | Purpose::Show | Purpose::Export | Purpose::Replay | Purpose::Verify
    )
}
fn conversions() {
    let _: Query = any::<Filter>().into();
}
fn sources() {
    fn is_source<T: DataKeySource>() {}
    is_source::<ArchiveReader<'_>>();
}
async fn object_opener() {
    any::<&ObjectOpener<'_, Client>>();
    let _: Result<ObjectInfo, Error> = any::<&mut ObjectOpener<'_, Client>>()
        .open(any::<&ObjectInfo>(), any::<&mut Vec<u8>>())
        .await;
}
fn archive() {
    let _: Result<Exported, Error> =
        any::<&Archive>().export_selected(any::<&Query>(), any::<&Path>());
    let _: ObjectOpener<'_, Client> = any::<&Archive>().opener(any::<&Client>());
    let _: Result<ObjectInfo, Error> = any::<&Archive>().locate(any::<ObjectId>());
    let _: Result<Objects, Error> = any::<&Archive>().query(any::<Query>());
    let _: Result<Gaps, Error> = any::<&Archive>().gaps_in(any::<Query>());
}
fn purpose() {
    let _: &'static str = any::<Purpose>().as_str();
    let _: Option<Purpose> = Purpose::parse(any::<&str>());
}
