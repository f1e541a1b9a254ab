//! Destruction of keys.

use std::time::Duration;

use envelope::id::{KeyId, KeyVersion};
use kms_client::Client;
use kms_client::error::Error;
use kms_client::identity::NodeId;
use kms_client::model::{Destruction, DestructionCertificate, DestructionStage, KeySelector};

use crate::any;

fn destruction_has(it: &Destruction) {
    let _: &KeyId = &it.key_id;
    let _: &String = &it.key_name;
    let _: &Option<KeyVersion> = &it.version;
    let _: &DestructionStage = &it.stage;
    let _: &String = &it.scheduled_by;
    let _: &u64 = &it.due_ms;
    let _: &Option<u64> = &it.deleted_ms;
    let _: &Vec<NodeId> = &it.pending_nodes;
    let _: &Vec<NodeId> = &it.unconfirmed_nodes;
    let _: &Vec<String> = &it.backups;
    let _: &bool = &it.predates_erase_keys;
    let _: &bool = &it.irrecoverable;
    let _: &Option<DestructionCertificate> = &it.certificate;
}
fn destruction_certificate_has(it: &DestructionCertificate) {
    let _: &String = &it.document;
    let _: &Vec<u8> = &it.signature;
}
fn variants_of_destruction_stage(it: &DestructionStage) -> bool {
    matches!(
        it,
        DestructionStage::Scheduled
            | DestructionStage::MaterialDeleted
            | DestructionStage::TermRetired
            | DestructionStage::LogPurged
            | DestructionStage::BackupsExpired
    )
}
async fn verbs() {
    let _: Result<Destruction, Error> = any::<&Client>()
        .schedule_destruction(
            any::<KeySelector>(),
            any::<Option<KeyVersion>>(),
            any::<Duration>(),
            any::<bool>(),
        )
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .cancel_destruction(any::<KeySelector>(), any::<Option<KeyVersion>>())
        .await;
    let _: Result<Vec<Destruction>, Error> = any::<&Client>()
        .describe_destructions(any::<KeySelector>())
        .await;
}
fn destruction_stage() {
    let _: &'static str = any::<DestructionStage>().as_str();
}
