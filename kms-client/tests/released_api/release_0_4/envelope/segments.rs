//! The header and the entries of a segment.

use std::fmt::Debug;

use kms_client::envelope::FormatError;
use kms_client::envelope::id::{FlowId, KeyId, KeyVersion, ObjectId, SegmentId};
use kms_client::envelope::segment::{
    BODY_BYTES_MAX, CHECKSUM_BYTES, CloseCause, CommitMark, ENTRY_HEADER_BYTES, Entry, EntryHeader,
    EntryKind, FRAGMENT_BYTES_MAX, Flags, FlowClosed, FlowOpened, Fragment, Gap, GapCause,
    MerkleRoot, RECORD_BYTES_MAX, RUN_RECORDS_MAX, Range, SEGMENT_HEADER_BYTES, SEGMENT_RUNS_MAX,
    SIDE_CAR_BYTES_MAX, SIDE_CAR_KEYS_MAX, SegmentFormat, SegmentHeader, SegmentStatement,
    SignedStatement, Summary, TEXT_BYTES_MAX, TRAILER_BYTES, Trailer, UNKNOWN_OFFSET, append,
    append_fragment, checksum, decode, index_name, segment_name, sequence_of, side_car_name,
    signature_name,
};

use crate::any;

fn constants() {
    let _: usize = TRAILER_BYTES;
    let _: u64 = UNKNOWN_OFFSET;
    let _: usize = ENTRY_HEADER_BYTES;
    let _: usize = CHECKSUM_BYTES;
    let _: usize = SEGMENT_HEADER_BYTES;
    let _: usize = FRAGMENT_BYTES_MAX;
    let _: usize = BODY_BYTES_MAX;
    let _: usize = RECORD_BYTES_MAX;
    let _: u32 = RUN_RECORDS_MAX;
    let _: usize = SEGMENT_RUNS_MAX;
    let _: usize = TEXT_BYTES_MAX;
    let _: usize = SIDE_CAR_KEYS_MAX;
    let _: usize = SIDE_CAR_BYTES_MAX;
}

fn fields_of_trailer(it: Trailer) {
    let Trailer {
        plaintext_bytes: _,
        ended_ms: _,
        complete: _,
    } = it;
}

fn trailer_has() {
    let _: &u64 = &any::<&Trailer>().plaintext_bytes;
    let _: &u64 = &any::<&Trailer>().ended_ms;
    let _: &bool = &any::<&Trailer>().complete;
}

fn fields_of_flow_opened(it: FlowOpened) {
    let FlowOpened {
        continued: _,
        at_ms: _,
        covered: _,
        open: _,
        device: _,
        protocol: _,
        service: _,
    } = it;
}

fn flow_opened_has() {
    let _: &bool = &any::<&FlowOpened>().continued;
    let _: &u64 = &any::<&FlowOpened>().at_ms;
    let _: &[u64; 2] = &any::<&FlowOpened>().covered;
    let _: &[Option<ObjectId>; 2] = &any::<&FlowOpened>().open;
    let _: &String = &any::<&FlowOpened>().device;
    let _: &String = &any::<&FlowOpened>().protocol;
    let _: &String = &any::<&FlowOpened>().service;
}

fn variants_of_close_cause(it: &CloseCause) {
    match it {
        CloseCause::Finished | CloseCause::Aborted | CloseCause::Lost => {}
    }
}

fn fields_of_flow_closed(it: FlowClosed) {
    let FlowClosed {
        at_ms: _,
        cause: _,
        bytes: _,
    } = it;
}

fn flow_closed_has() {
    let _: &u64 = &any::<&FlowClosed>().at_ms;
    let _: &CloseCause = &any::<&FlowClosed>().cause;
    let _: &[u64; 2] = &any::<&FlowClosed>().bytes;
}

fn variants_of_gap_cause(it: &GapCause) {
    match it {
        GapCause::QueueFull
        | GapCause::NoDataKey
        | GapCause::Storage
        | GapCause::UncleanStop
        | GapCause::Shutdown => {}
    }
}

fn fields_of_range(it: Range) {
    let Range { from: _, to: _ } = it;
}

fn range_has() {
    let _: &u64 = &any::<&Range>().from;
    let _: &u64 = &any::<&Range>().to;
}

fn range() {
    let _: Range = Range::EMPTY;
    let _: bool = any::<&Range>().is_empty();
}

fn fields_of_gap(it: Gap) {
    let Gap {
        cause: _,
        from_ms: _,
        to_ms: _,
        ranges: _,
        flows: _,
        device: _,
    } = it;
}

fn gap_has() {
    let _: &GapCause = &any::<&Gap>().cause;
    let _: &u64 = &any::<&Gap>().from_ms;
    let _: &u64 = &any::<&Gap>().to_ms;
    let _: &[Range; 2] = &any::<&Gap>().ranges;
    let _: &u32 = &any::<&Gap>().flows;
    let _: &String = &any::<&Gap>().device;
}

fn fields_of_commit_mark(it: CommitMark) {
    let CommitMark { at_ms: _ } = it;
}

fn commit_mark_has() {
    let _: &u64 = &any::<&CommitMark>().at_ms;
}

fn gap() {
    let _: bool = any::<&Gap>().is_omission();
}

fn variants_of_entry_kind(it: &EntryKind) {
    match it {
        EntryKind::Fragment
        | EntryKind::FlowOpened
        | EntryKind::FlowClosed
        | EntryKind::Gap
        | EntryKind::Mark => {}
    }
}

fn fields_of_flags(it: Flags) {
    let Flags { first: _, last: _ } = it;
}

fn flags_has() {
    let _: &bool = &any::<&Flags>().first;
    let _: &bool = &any::<&Flags>().last;
}

fn fields_of_entry_header(it: EntryHeader) {
    let EntryHeader {
        kind: _,
        flags: _,
        body_bytes: _,
        id: _,
    } = it;
}

fn entry_header_has() {
    let _: &EntryKind = &any::<&EntryHeader>().kind;
    let _: &Flags = &any::<&EntryHeader>().flags;
    let _: &usize = &any::<&EntryHeader>().body_bytes;
    let _: &[u8; 16] = &any::<&EntryHeader>().id;
}

fn fields_of_fragment(it: Fragment<'_>) {
    let Fragment {
        object: _,
        first: _,
        bytes: _,
        trailer: _,
    } = it;
}

fn fragment_has() {
    let _: &ObjectId = &any::<&Fragment<'_>>().object;
    let _: &bool = &any::<&Fragment<'_>>().first;
    let _: &&[u8] = &any::<&Fragment<'_>>().bytes;
    let _: &Option<Trailer> = &any::<&Fragment<'_>>().trailer;
}

fn variants_of_entry(it: &Entry<'_>) {
    match it {
        Entry::Fragment(..)
        | Entry::FlowOpened(..)
        | Entry::FlowClosed(..)
        | Entry::Gap(..)
        | Entry::Mark(..) => {}
    }
}

fn entry() {
    let _: Entry<'_> = Entry::Fragment(any::<Fragment<'_>>());
    let _: Entry<'_> = Entry::FlowOpened(any::<FlowId>(), any::<FlowOpened>());
    let _: Entry<'_> = Entry::FlowClosed(any::<FlowId>(), any::<FlowClosed>());
    let _: Entry<'_> = Entry::Gap(any::<FlowId>(), any::<Gap>());
    let _: Entry<'_> = Entry::Mark(any::<CommitMark>());
}

fn entry_header() {
    let _: Result<EntryHeader, FormatError> =
        EntryHeader::parse(any::<&[u8; ENTRY_HEADER_BYTES]>());
    let _: usize = any::<&EntryHeader>().entry_bytes();
    let _: Result<Entry<'_>, FormatError> = any::<&EntryHeader>().entry(any::<&[u8]>());
}

fn functions() {
    let _: Result<Option<(Entry<'_>, usize)>, FormatError> = decode(any::<&[u8]>());
    let _: () = append(any::<&mut Vec<u8>>(), any::<&Entry<'_>>());
    let _: u32 = checksum(any::<&[u8]>());
    let _: String = segment_name(any::<u64>());
    let _: String = side_car_name(any::<u64>());
    let _: String = index_name(any::<u64>());
    let _: String = signature_name(any::<u64>());
    let _: Option<u64> = sequence_of(any::<&str>());
}

fn call_append_fragment(write: impl FnOnce(&mut Vec<u8>)) {
    let _: () = append_fragment(
        any::<&mut Vec<u8>>(),
        any::<ObjectId>(),
        any::<bool>(),
        any::<Option<&Trailer>>(),
        write,
    );
}

fn fields_of_segment_header(it: SegmentHeader) {
    let SegmentHeader {
        segment_id: _,
        created_ms: _,
    } = it;
}

fn segment_header_has() {
    let _: &SegmentId = &any::<&SegmentHeader>().segment_id;
    let _: &u64 = &any::<&SegmentHeader>().created_ms;
}

fn segment_header() {
    let _: [u8; SEGMENT_HEADER_BYTES] = any::<&SegmentHeader>().encode();
    let _: [u8; SEGMENT_HEADER_BYTES] = any::<&SegmentHeader>().encode_as(any::<SegmentFormat>());
    let _: Result<SegmentHeader, FormatError> =
        SegmentHeader::parse(any::<&[u8; SEGMENT_HEADER_BYTES]>());
    let _: Result<(SegmentHeader, SegmentFormat), FormatError> =
        SegmentHeader::parse_any(any::<&[u8; SEGMENT_HEADER_BYTES]>());
}

fn fields_of_segment_statement(it: SegmentStatement) {
    let SegmentStatement {
        sequence: _,
        segment_id: _,
        segment_bytes: _,
        last_ms: _,
        root: _,
    } = it;
}

fn segment_statement_has() {
    let _: &u64 = &any::<&SegmentStatement>().sequence;
    let _: &SegmentId = &any::<&SegmentStatement>().segment_id;
    let _: &u64 = &any::<&SegmentStatement>().segment_bytes;
    let _: &u64 = &any::<&SegmentStatement>().last_ms;
    let _: &MerkleRoot = &any::<&SegmentStatement>().root;
}

fn fields_of_signed_statement(it: SignedStatement) {
    let SignedStatement {
        statement: _,
        key_id: _,
        key_version: _,
        signature: _,
    } = it;
}

fn signed_statement_has() {
    let _: &SegmentStatement = &any::<&SignedStatement>().statement;
    let _: &KeyId = &any::<&SignedStatement>().key_id;
    let _: &KeyVersion = &any::<&SignedStatement>().key_version;
    let _: &Vec<u8> = &any::<&SignedStatement>().signature;
}

fn segment_statement() {
    let _: SegmentStatement = SegmentStatement::of(any::<u64>(), any::<&Summary>());
    let _: Vec<u8> = any::<&SegmentStatement>().message();
}

fn signed_statement() {
    let _: Result<Vec<u8>, FormatError> = any::<&SignedStatement>().encode();
    let _: Result<SignedStatement, FormatError> = SignedStatement::decode(any::<&[u8]>());
}

fn are_clone_debug_eq_send_sync() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<FlowOpened>();
    is::<Gap>();
    is::<Entry<'_>>();
    is::<SignedStatement>();
}

fn are_copy_debug_eq_send_sync() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<Trailer>();
    is::<CloseCause>();
    is::<FlowClosed>();
    is::<GapCause>();
    is::<Range>();
    is::<CommitMark>();
    is::<EntryKind>();
    is::<Flags>();
    is::<EntryHeader>();
    is::<Fragment<'_>>();
    is::<SegmentHeader>();
    is::<SegmentStatement>();
}

fn are_default() {
    fn is<T: Default>() {}
    is::<Flags>();
}
