//! Runs, records and series, which came with segments of format 2.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::RangeInclusive;
use std::str::FromStr;

use kms_client::envelope::context::EncryptionContext;
use kms_client::envelope::id::{DataKeyId, FlowId, ObjectId};
use kms_client::envelope::secret::{SecretKey, SecretVec};
use kms_client::envelope::segment::{
    Entry, EntryBuffer, Item, MerkleRoot, RecordFields, RootHash, RootHasher, RunHeader, RunOpener,
    RunRecord, RunSealer, SegmentFormat, SegmentHeader, Series,
};
use kms_client::envelope::{FormatError, OpenFailed};

use crate::any;

fn entry_buffer() {
    let _: EntryBuffer = EntryBuffer::new(any::<SegmentFormat>());
    let _: SegmentFormat = any::<&EntryBuffer>().format();
    let _: usize = any::<&EntryBuffer>().len();
    let _: bool = any::<&EntryBuffer>().is_empty();
    let _: () = any::<&mut EntryBuffer>().append(any::<&Entry<'_>>());
    let _: () = any::<&mut EntryBuffer>().append_record(
        any::<&mut RunSealer>(),
        any::<&RecordFields>(),
        any::<&[u8]>(),
    );
    let _: &[u8] = any::<&mut EntryBuffer>().sealed();
    let _: Vec<u8> = any::<&EntryBuffer>().earlier_runs();
    let _: () = any::<&mut EntryBuffer>().clear(any::<usize>());
}

fn entry_buffer_append_with(write: impl FnOnce(&mut Vec<u8>) -> bool) {
    let _: bool = any::<&mut EntryBuffer>().append_with(write);
}

fn variants_of_segment_format(it: &SegmentFormat) {
    match it {
        SegmentFormat::V1 | SegmentFormat::V2(..) => {}
    }
}

fn segment_format() {
    let _: SegmentFormat = SegmentFormat::V2(any::<RootHash>());
}

fn variants_of_root_hash(it: &RootHash) {
    match it {
        RootHash::Sha256 | RootHash::Blake3 => {}
    }
}

fn root_hash() {
    let _: RootHash = RootHash::fastest();
}

fn variants_of_item(it: &Item<'_>) {
    match it {
        Item::Entry(..) | Item::Run(..) | Item::Record(..) => {}
    }
}

fn item() {
    let _: Item<'_> = Item::Entry(any::<Entry<'_>>());
    let _: Item<'_> = Item::Run(any::<RunHeader>());
    let _: Item<'_> = Item::Record(any::<RunRecord<'_>>());
    let _: Result<Option<usize>, FormatError> =
        Item::measure(any::<SegmentFormat>(), any::<&[u8]>());
    let _: Result<Option<(Item<'_>, usize)>, FormatError> =
        Item::decode(any::<SegmentFormat>(), any::<&[u8]>());
    let _: Result<Item<'_>, FormatError> = Item::parse(any::<SegmentFormat>(), any::<&[u8]>());
    let _: () = any::<&Item<'_>>().append(any::<SegmentFormat>(), any::<&mut Vec<u8>>());
}

fn root_hasher() {
    let _: RootHasher = RootHasher::new(any::<&SegmentHeader>(), any::<SegmentFormat>());
    let _: () = any::<&mut RootHasher>().push(any::<&[u8]>());
    let _: MerkleRoot = any::<RootHasher>().finish();
}

fn fields_of_run_header(it: RunHeader) {
    let RunHeader {
        slot: _,
        id: _,
        data_key_id: _,
        context: _,
        salt: _,
        commitment: _,
    } = it;
}

fn run_header_has() {
    let _: &u16 = &any::<&RunHeader>().slot;
    let _: &ObjectId = &any::<&RunHeader>().id;
    let _: &DataKeyId = &any::<&RunHeader>().data_key_id;
    let _: &EncryptionContext = &any::<&RunHeader>().context;
    let _: &[u8; 24] = &any::<&RunHeader>().salt;
    let _: &[u8; 32] = &any::<&RunHeader>().commitment;
}

fn run_header() {
    let _: ObjectId = any::<&RunHeader>().object_id(any::<u32>());
    let _: ObjectId = RunHeader::id_of(any::<ObjectId>());
}

fn run_sealer() {
    let _: Result<RunSealer, FormatError> = RunSealer::new(
        any::<&SecretKey>(),
        any::<DataKeyId>(),
        any::<EncryptionContext>(),
        any::<u16>(),
    );
    let _: bool = any::<&RunSealer>().is_full();
}

fn run_opener() {
    let _: Result<RunOpener, OpenFailed> = RunOpener::new(
        any::<&SecretKey>(),
        any::<&EncryptionContext>(),
        any::<&RunHeader>(),
    );
    let _: Result<(), OpenFailed> =
        any::<&RunOpener>().open(any::<&RunRecord<'_>>(), any::<&mut SecretVec>());
}

fn fields_of_record_fields(it: RecordFields) {
    let RecordFields {
        flow: _,
        offset: _,
        at_ms: _,
        complete: _,
    } = it;
}

fn record_fields_has() {
    let _: &FlowId = &any::<&RecordFields>().flow;
    let _: &u64 = &any::<&RecordFields>().offset;
    let _: &u64 = &any::<&RecordFields>().at_ms;
    let _: &bool = &any::<&RecordFields>().complete;
}

fn fields_of_run_record(it: RunRecord<'_>) {
    let RunRecord {
        slot: _,
        number: _,
        fields: _,
        plaintext_bytes: _,
        sealed: _,
    } = it;
}

fn run_record_has() {
    let _: &u16 = &any::<&RunRecord<'_>>().slot;
    let _: &u32 = &any::<&RunRecord<'_>>().number;
    let _: &RecordFields = &any::<&RunRecord<'_>>().fields;
    let _: &usize = &any::<&RunRecord<'_>>().plaintext_bytes;
    let _: &&[u8] = &any::<&RunRecord<'_>>().sealed;
}

fn run_record() {
    let _: u64 = any::<&RunRecord<'_>>().sealed_bytes();
}

fn series() {
    let _: Series = Series::DEFAULT;
    let _: Series = Series::new(any::<Option<u64>>(), any::<bool>());
    let _: Series = Series::of(any::<u64>());
    let _: u64 = any::<Series>().first();
    let _: RangeInclusive<u64> = any::<Series>().sequences();
}

fn series_group(sequences: impl IntoIterator<Item = u64>) {
    let _: BTreeMap<Series, Vec<u64>> = Series::group(sequences);
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<Item<'_>>();
    is::<RunHeader>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<SegmentFormat>();
    is::<RootHash>();
    is::<RecordFields>();
    is::<RunRecord<'_>>();
}

fn are_copy_debug_send_sync() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<Series>();
}

fn are_debug_send_sync() {
    fn is<T: Debug + Send + Sync>() {}
    is::<RootHasher>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<Series>();
}

fn are_display() {
    fn is<T: Display>() {}
    is::<Series>();
}

fn are_from_str() {
    fn is<T: FromStr>() {}
    is::<Series>();
}

fn are_hash() {
    fn is<T: Hash>() {}
    is::<Series>();
}

fn are_ord() {
    fn is<T: Ord>() {}
    is::<Series>();
}

fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<EntryBuffer>();
    is::<RunSealer>();
    is::<RunOpener>();
}
