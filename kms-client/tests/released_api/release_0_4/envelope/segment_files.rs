//! The files beside a segment: index, sidecar, signature and ledger.

use std::fmt::Debug;

use kms_client::envelope::FormatError;
use kms_client::envelope::context::EncryptionContext;
use kms_client::envelope::id::{ArchiveId, DataKeyId, FlowId, ObjectId, SegmentId};
use kms_client::envelope::segment::{
    Deletion, DeviceShare, Entry, INDEX_BYTES_MAX, INDEX_HEADER_BYTES, INDEX_ID_BYTES,
    IndexBuilder, IndexHeader, IndexedEntry, IndexedItem, Item, LEDGER_ENTRY_BYTES,
    LEDGER_HEADER_BYTES, LEDGER_PART_ENTRIES, LEDGER_RECORD_BYTES, LedgerChain, LedgerEntry,
    LedgerEvent, MerkleRoot, MerkleTree, OpenObject, SUMMARY_BYTES_MAX, SUMMARY_ITEMS_MAX,
    SegmentFormat, SegmentHeader, SideCar, SideCarAppend, SideCarAppender, SideCarKey, Summary,
    index_id, ledger_header, ledger_of,
};

use crate::any;

fn constants() {
    let _: usize = INDEX_HEADER_BYTES;
    let _: usize = INDEX_ID_BYTES;
    let _: usize = INDEX_BYTES_MAX;
    let _: usize = LEDGER_PART_ENTRIES;
    let _: usize = LEDGER_HEADER_BYTES;
    let _: usize = LEDGER_ENTRY_BYTES;
    let _: usize = LEDGER_RECORD_BYTES;
    let _: usize = SUMMARY_ITEMS_MAX;
    let _: usize = SUMMARY_BYTES_MAX;
}

fn fields_of_indexed_item(it: IndexedItem<'_>) {
    let IndexedItem {
        offset: _,
        item: _,
        fragment_bytes: _,
    } = it;
}

fn indexed_item_has() {
    let _: &u64 = &any::<&IndexedItem<'_>>().offset;
    let _: &Item<'_> = &any::<&IndexedItem<'_>>().item;
    let _: &usize = &any::<&IndexedItem<'_>>().fragment_bytes;
}

fn fields_of_indexed_entry(it: IndexedEntry<'_>) {
    let IndexedEntry {
        offset: _,
        entry: _,
        fragment_bytes: _,
    } = it;
}

fn indexed_entry_has() {
    let _: &u64 = &any::<&IndexedEntry<'_>>().offset;
    let _: &Entry<'_> = &any::<&IndexedEntry<'_>>().entry;
    let _: &usize = &any::<&IndexedEntry<'_>>().fragment_bytes;
}

fn index_header() {
    let _: Result<IndexHeader, FormatError> =
        IndexHeader::parse(any::<&[u8; INDEX_HEADER_BYTES]>());
    let _: bool = any::<&IndexHeader>().has_full_outline();
    let _: usize = any::<&IndexHeader>().objects();
    let _: usize = any::<&IndexHeader>().front_bytes();
    let _: usize = any::<&IndexHeader>().index_bytes();
    let _: Result<Summary, FormatError> = any::<&IndexHeader>().summary(any::<&[u8]>());
    let _: Result<&[u8], FormatError> = any::<&IndexHeader>().outline(any::<&[u8]>());
}

fn functions() {
    let _: (ObjectId, u64) = index_id(any::<&[u8; INDEX_ID_BYTES]>());
    let _: [u8; LEDGER_HEADER_BYTES] = ledger_header(any::<ArchiveId>());
    let _: Result<ArchiveId, FormatError> = ledger_of(any::<&[u8; LEDGER_HEADER_BYTES]>());
}

fn indexed_entry() {
    let _: Result<(IndexedEntry<'_>, &[u8]), FormatError> = IndexedEntry::next(any::<&[u8]>());
}

fn indexed_item() {
    let _: Result<(IndexedItem<'_>, &[u8]), FormatError> = IndexedItem::next(any::<&[u8]>());
}

fn index_builder() {
    let _: IndexBuilder = IndexBuilder::new(any::<&SegmentHeader>(), any::<Option<&Summary>>());
    let _: IndexBuilder = IndexBuilder::with_format(
        any::<&SegmentHeader>(),
        any::<SegmentFormat>(),
        any::<Option<&Summary>>(),
    );
    let _: () = any::<&mut IndexBuilder>().item(any::<u64>(), any::<&[u8]>(), any::<&Item<'_>>());
    let _: () = any::<&mut IndexBuilder>().entry(any::<u64>(), any::<&[u8]>(), any::<&Entry<'_>>());
    let _: () = any::<&mut IndexBuilder>().damaged();
    let _: (Summary, Option<Vec<u8>>) = any::<IndexBuilder>().finish(any::<u64>());
}

fn fields_of_ledger_chain(it: LedgerChain) {
    let LedgerChain {
        entries: _,
        head: _,
    } = it;
}

fn ledger_chain_has() {
    let _: &u64 = &any::<&LedgerChain>().entries;
    let _: &[u8; 32] = &any::<&LedgerChain>().head;
}

fn fields_of_ledger_entry(it: LedgerEntry) {
    let LedgerEntry {
        event: _,
        sequence: _,
        segment_id: _,
        root: _,
    } = it;
}

fn ledger_entry_has() {
    let _: &LedgerEvent = &any::<&LedgerEntry>().event;
    let _: &u64 = &any::<&LedgerEntry>().sequence;
    let _: &SegmentId = &any::<&LedgerEntry>().segment_id;
    let _: &MerkleRoot = &any::<&LedgerEntry>().root;
}

fn variants_of_ledger_event(it: &LedgerEvent) {
    match it {
        LedgerEvent::Closed | LedgerEvent::Deleted => {}
    }
}

fn ledger_chain() {
    let _: LedgerChain = LedgerChain::begin(any::<ArchiveId>());
    let _: () = any::<&mut LedgerChain>().push(any::<&[u8; LEDGER_ENTRY_BYTES]>());
}

fn ledger_entry() {
    let _: LedgerEntry = LedgerEntry::of(any::<LedgerEvent>(), any::<u64>(), any::<&Summary>());
    let _: [u8; LEDGER_ENTRY_BYTES] = any::<&LedgerEntry>().encode();
    let _: Result<LedgerEntry, FormatError> =
        LedgerEntry::decode(any::<&[u8; LEDGER_ENTRY_BYTES]>());
}

fn aliases() {
    let _: MerkleRoot = any::<[u8; 32]>();
}

fn merkle_tree() {
    let _: () = any::<&mut MerkleTree>().push(any::<&[u8]>());
    let _: u64 = any::<&MerkleTree>().leaves();
    let _: MerkleRoot = any::<&MerkleTree>().root();
}

fn fields_of_side_car_key(it: SideCarKey) {
    let SideCarKey {
        data_key_id: _,
        wrapped: _,
        context: _,
    } = it;
}

fn side_car_key_has() {
    let _: &DataKeyId = &any::<&SideCarKey>().data_key_id;
    let _: &Vec<u8> = &any::<&SideCarKey>().wrapped;
    let _: &EncryptionContext = &any::<&SideCarKey>().context;
}

fn fields_of_side_car(it: SideCar) {
    let SideCar {
        segment_id: _,
        keys: _,
    } = it;
}

fn side_car_has() {
    let _: &SegmentId = &any::<&SideCar>().segment_id;
    let _: &Vec<SideCarKey> = &any::<&SideCar>().keys;
}

fn side_car() {
    let _: Vec<u8> = any::<&SideCar>().encode();
    let _: Result<SideCar, FormatError> = SideCar::decode(any::<&[u8]>());
    let _: Option<SideCar> = SideCar::salvage(any::<&[u8]>());
    let _: Option<&SideCarKey> = any::<&SideCar>().find(any::<&DataKeyId>());
}

fn fields_of_side_car_append(it: SideCarAppend) {
    let SideCarAppend {
        keys_at: _,
        keys: _,
        head_at: _,
        head: _,
    } = it;
}

fn side_car_append_has() {
    let _: &u64 = &any::<&SideCarAppend>().keys_at;
    let _: &Vec<u8> = &any::<&SideCarAppend>().keys;
    let _: &u64 = &any::<&SideCarAppend>().head_at;
    let _: &[u8; 8] = &any::<&SideCarAppend>().head;
}

fn side_car_appender() {
    let _: (SideCarAppender, Vec<u8>) = SideCarAppender::new(any::<&SideCar>());
    let _: SideCarAppend = any::<&mut SideCarAppender>().append(any::<&[SideCarKey]>());
}

fn fields_of_summary(it: Summary) {
    let Summary {
        segment_id: _,
        segment_bytes: _,
        begun_ms: _,
        last_ms: _,
        root: _,
        devices: _,
        open: _,
    } = it;
}

fn summary_has() {
    let _: &SegmentId = &any::<&Summary>().segment_id;
    let _: &u64 = &any::<&Summary>().segment_bytes;
    let _: &u64 = &any::<&Summary>().begun_ms;
    let _: &u64 = &any::<&Summary>().last_ms;
    let _: &MerkleRoot = &any::<&Summary>().root;
    let _: &Vec<DeviceShare> = &any::<&Summary>().devices;
    let _: &Vec<OpenObject> = &any::<&Summary>().open;
}

fn fields_of_device_share(it: DeviceShare) {
    let DeviceShare {
        device: _,
        objects: _,
        bytes: _,
    } = it;
}

fn device_share_has() {
    let _: &String = &any::<&DeviceShare>().device;
    let _: &u64 = &any::<&DeviceShare>().objects;
    let _: &u64 = &any::<&DeviceShare>().bytes;
}

fn fields_of_open_object(it: OpenObject) {
    let OpenObject {
        object: _,
        flow: _,
        device: _,
        bytes: _,
    } = it;
}

fn open_object_has() {
    let _: &ObjectId = &any::<&OpenObject>().object;
    let _: &FlowId = &any::<&OpenObject>().flow;
    let _: &u32 = &any::<&OpenObject>().device;
    let _: &u64 = &any::<&OpenObject>().bytes;
}

fn fields_of_deletion(it: Deletion) {
    let Deletion {
        sequence: _,
        deleted_ms: _,
        summary: _,
    } = it;
}

fn deletion_has() {
    let _: &u64 = &any::<&Deletion>().sequence;
    let _: &u64 = &any::<&Deletion>().deleted_ms;
    let _: &Summary = &any::<&Deletion>().summary;
}

fn deletion() {
    let _: () = any::<&Deletion>().append(any::<&mut Vec<u8>>());
    let _: Result<Option<(Deletion, usize)>, FormatError> = Deletion::decode(any::<&[u8]>());
    let _: bool = Deletion::is_whole(any::<&[u8]>());
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<IndexedItem<'_>>();
    is::<IndexedEntry<'_>>();
    is::<SideCarKey>();
    is::<SideCar>();
    is::<Summary>();
    is::<DeviceShare>();
    is::<Deletion>();
}

fn are_clone_debug_send_sync() {
    fn is<T: Clone + Debug + Send + Sync>() {}
    is::<MerkleTree>();
    is::<SideCarAppender>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<IndexHeader>();
    is::<LedgerChain>();
    is::<LedgerEntry>();
    is::<LedgerEvent>();
    is::<OpenObject>();
}

fn are_debug_send_sync() {
    fn is<T: Debug + Send + Sync>() {}
    is::<IndexBuilder>();
    is::<SideCarAppend>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<MerkleTree>();
    is::<DeviceShare>();
}
