//! Other older structs that programs may construct or destructure: they get no field.

use kms_client::JoinToken;
use kms_client::archive::{
    Counts, DeviceCounts, Exported, GapInfo, LedgerReport, SegmentScan, SignatureReport, Stats,
    StructureReport, VerifyFailure, VerifyReport,
};
use kms_client::identity::CertificateInfo;
use kms_client::join::{Joined, Member};
use kms_client::model::{
    AnchoredArchive, AnchoredArchives, Decision, Rewrapped, RunningRewrap, Signature,
};

fn ledger_report(it: LedgerReport) {
    let LedgerReport {
        archive_id: _,
        entries: _,
        damaged: _,
        good: _,
        changed: _,
        missing: _,
        untold: _,
        foreign: _,
        forged: _,
        anchor: _,
    } = it;
}
fn segment_scan(it: SegmentScan) {
    let SegmentScan {
        summary: _,
        index: _,
        damaged_at: _,
    } = it;
}
fn signature_report(it: SignatureReport) {
    let SignatureReport {
        good: _,
        missing: _,
        wrong: _,
    } = it;
}
fn structure_report(it: StructureReport) {
    let StructureReport {
        entries: _,
        objects: _,
        truncated: _,
        open: _,
        orphans: _,
        keyless: _,
        damaged: _,
        uncovered: _,
        gaps: _,
        deleted: _,
    } = it;
}
fn verify_failure(it: VerifyFailure) {
    let VerifyFailure {
        object: _,
        error: _,
    } = it;
}
fn verify_report(it: VerifyReport) {
    let VerifyReport {
        opened: _,
        bytes: _,
        truncated: _,
        failed: _,
        failures: _,
        withheld: _,
        withheld_why: _,
        stopped: _,
        gaps: _,
    } = it;
}
fn exported(it: Exported) {
    let Exported {
        objects: _,
        bytes: _,
        keys: _,
        damaged: _,
        damage: _,
    } = it;
}
fn gap_info(it: GapInfo) {
    let GapInfo { flow: _, gap: _ } = it;
}
fn counts(it: Counts) {
    let Counts {
        segments: _,
        objects: _,
        bytes: _,
        from_ms: _,
        to_ms: _,
    } = it;
}
fn device_counts(it: DeviceCounts) {
    let DeviceCounts {
        objects: _,
        bytes: _,
    } = it;
}
fn stats(it: Stats) {
    let Stats {
        held: _,
        deleted: _,
        devices: _,
    } = it;
}
fn joined(it: Joined) {
    let Joined {
        certificate: _,
        ca: _,
        cluster_id: _,
        trust_domain: _,
        node_id: _,
        members: _,
    } = it;
}
fn member(it: Member) {
    let Member {
        node_id: _,
        addresses: _,
        public_key_der: _,
    } = it;
}
fn anchored_archive(it: AnchoredArchive) {
    let AnchoredArchive {
        archive_id: _,
        chain: _,
        anchored_ms: _,
    } = it;
}
fn anchored_archives(it: AnchoredArchives) {
    let AnchoredArchives {
        gateway_id: _,
        archives: _,
    } = it;
}
fn rewrapped(it: Rewrapped) {
    let Rewrapped {
        wrapped: _,
        key_version: _,
    } = it;
}
fn running_rewrap(it: RunningRewrap) {
    let RunningRewrap {
        key_id: _,
        number: _,
        target: _,
        rate: _,
    } = it;
}
fn decision(it: Decision) {
    let Decision {
        ruling: _,
        policies: _,
    } = it;
}
fn signature(it: Signature) {
    let Signature {
        bytes: _,
        key_type: _,
        key_id: _,
        key_version: _,
    } = it;
}
fn join_token(it: JoinToken) {
    let JoinToken {
        cluster_id: _,
        role: _,
        id: _,
        secret: _,
        ca_spki_sha256: _,
        expires_ms: _,
    } = it;
}
fn certificate_info(it: CertificateInfo) {
    let CertificateInfo {
        id: _,
        spki_sha256: _,
        not_before_ms: _,
        not_after_ms: _,
    } = it;
}
