//! Seals and the key ring.

use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::NodeId;
use kms_client::model::{
    KeyRingStatus, NewSeal, PendingSeal, ProvedSeal, RotationStage, Seal, SealKind, Seals,
};
use zeroize::Zeroizing;

use crate::any;

fn key_ring_status_has(it: &KeyRingStatus) {
    let _: &u64 = &it.root_version;
    let _: &u32 = &it.term;
    let _: &Option<RotationStage> = &it.stage;
    let _: &u64 = &it.rewrapped;
    let _: &u64 = &it.records;
    let _: &Vec<NodeId> = &it.erasure_pending;
}
fn variants_of_new_seal(it: &NewSeal) -> bool {
    matches!(
        it,
        NewSeal::File | NewSeal::Shares { .. } | NewSeal::Pkcs11 { .. }
    )
}
fn pending_seal_has(it: &PendingSeal) {
    let _: &Seal = &it.seal;
    let _: &Vec<Zeroizing<String>> = &it.shares;
}
fn proved_seal_has(it: &ProvedSeal) {
    let _: &Seal = &it.seal;
    let _: &Vec<String> = &it.removed;
}
fn variants_of_rotation_stage(it: &RotationStage) -> bool {
    matches!(
        it,
        RotationStage::Distributing
            | RotationStage::Rewrapping
            | RotationStage::Erasing
            | RotationStage::Other
    )
}
fn seal_has(it: &Seal) {
    let _: &String = &it.name;
    let _: &SealKind = &it.kind;
    let _: &Option<u32> = &it.threshold;
    let _: &Option<u32> = &it.count;
    let _: &Option<String> = &it.key_label;
    let _: &u64 = &it.added_ms;
    let _: &Option<u64> = &it.proved_ms;
    let _: &bool = &it.pending;
    let _: &Vec<NodeId> = &it.opens_at;
}
fn variants_of_seal_kind(it: &SealKind) -> bool {
    matches!(
        it,
        SealKind::File | SealKind::Shares | SealKind::Pkcs11 | SealKind::Other
    )
}
fn seals_has(it: &Seals) {
    let _: &Vec<Seal> = &it.seals;
    let _: &KeyRingStatus = &it.key_ring;
    let _: &Vec<NodeId> = &it.unreachable;
}
async fn verbs() {
    let _: Result<Seals, Error> = any::<&Client>().list_seals().await;
    let _: Result<PendingSeal, Error> = any::<&Client>().add_seal(any::<NewSeal>()).await;
    let _: Result<PendingSeal, Error> = any::<&Client>().replace_seal(any::<NewSeal>()).await;
    let _: Result<ProvedSeal, Error> = any::<&Client>()
        .prove_seal(any::<&str>(), any::<&[Zeroizing<String>]>())
        .await;
    let _: Result<KeyRingStatus, Error> = any::<&Client>()
        .remove_seal(any::<&str>(), any::<bool>())
        .await;
    let _: Result<KeyRingStatus, Error> = any::<&Client>().rotate_term().await;
    let _: Result<KeyRingStatus, Error> = any::<&Client>().rotate_root().await;
    let _: Result<(), Error> = any::<&Client>().seal_cluster().await;
    let _: Result<(), Error> = any::<&Client>().unseal_cluster().await;
}
fn rotation_stage() {
    let _: &'static str = any::<RotationStage>().as_str();
}
fn seal_kind() {
    let _: &'static str = any::<SealKind>().as_str();
}
