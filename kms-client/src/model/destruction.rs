//! The destruction of a key or of one of its versions.

use common::error::Error;
use envelope::id::{KeyId, KeyVersion};
use net::identity::NodeId;
use ward_proto::admin::v1 as admin;

use super::{id_from_wire, malformed_answer, nodes_from_wire, time_from_wire};

/// How far material is destroyed. Each stage includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[non_exhaustive]
#[strum(serialize_all = "snake_case")]
pub enum DestructionStage {
    /// It is disabled; the destruction can be cancelled.
    Scheduled,
    /// The state no longer has it. The disks of nodes still do.
    MaterialDeleted,
    /// No record is under a term that wrapped it.
    TermRetired,
    /// Every member has purged its log and overwritten the erase keys of those terms.
    LogPurged,
    /// No listed backup has those terms.
    BackupsExpired,
}

impl DestructionStage {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The destruction of a key or of one version.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Destruction {
    /// The id of the key that is destroyed, in whole or in one version.
    pub key_id: KeyId,
    /// The name of the key that is destroyed, in whole or in one version.
    pub key_name: String,
    /// The version; `None` for the whole key.
    pub version: Option<KeyVersion>,
    /// The stage that the destruction has reached.
    pub stage: DestructionStage,
    /// The operator who scheduled it.
    pub scheduled_by: String,
    /// The end of the waiting period, in milliseconds since 1970-01-01 UTC.
    pub due_ms: u64,
    /// What postpones it beyond that, each with what to do.
    pub postponed: Vec<String>,
    /// When the material was deleted.
    pub deleted_ms: Option<u64>,
    /// The members that have not confirmed the erasure.
    pub pending_nodes: Vec<NodeId>,
    /// Nodes that were removed or lost before they confirmed it. Their disks may still hold it.
    pub unconfirmed_nodes: Vec<NodeId>,
    /// The ids of the backups that still open it.
    pub backups: Vec<String>,
    /// Whether it was created before the cluster had erase keys: freed blocks of the nodes' disks
    /// may still hold it, readable with a seal of that time.
    pub predates_erase_keys: bool,
    /// Whether the last stage is reached, and neither exception applies.
    pub irrecoverable: bool,
    /// The signed statement of the destruction; `None` before the stage `LogPurged`.
    pub certificate: Option<DestructionCertificate>,
}

/// The cluster's signed statement of a destruction.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DestructionCertificate {
    /// The signed statement, as JSON text.
    pub document: String,
    /// Its ECDSA P-256 signature by the cluster's authority, DER.
    pub signature: Vec<u8>,
}

pub(crate) fn destruction_from_wire(
    destruction: Option<admin::Destruction>,
) -> Result<Destruction, Error> {
    let wire = destruction.ok_or_else(|| malformed_answer("destruction"))?;
    let stage = match admin::DestructionStage::try_from(wire.stage) {
        Ok(admin::DestructionStage::Scheduled) => DestructionStage::Scheduled,
        Ok(admin::DestructionStage::MaterialDeleted) => DestructionStage::MaterialDeleted,
        Ok(admin::DestructionStage::TermRetired) => DestructionStage::TermRetired,
        Ok(admin::DestructionStage::LogPurged) => DestructionStage::LogPurged,
        Ok(admin::DestructionStage::BackupsExpired) => DestructionStage::BackupsExpired,
        // A guess could claim more than is true.
        Ok(admin::DestructionStage::Unspecified) | Err(_) => {
            return Err(malformed_answer("stage of a destruction"));
        }
    };
    let certificate = (!wire.certificate.is_empty()).then(|| DestructionCertificate {
        document: wire.certificate,
        signature: wire.signature.into(),
    });
    Ok(Destruction {
        key_id: id_from_wire("key id", &wire.key_id)?,
        key_name: wire.key_name,
        version: (wire.key_version != 0).then_some(KeyVersion(wire.key_version)),
        stage,
        scheduled_by: wire.scheduled_by,
        due_ms: wire.due_ms,
        postponed: wire.postponed,
        deleted_ms: time_from_wire(wire.deleted_ms),
        pending_nodes: nodes_from_wire(wire.pending_nodes),
        unconfirmed_nodes: nodes_from_wire(wire.unconfirmed_nodes),
        backups: wire.backups,
        predates_erase_keys: wire.predates_erase_keys,
        irrecoverable: wire.irrecoverable,
        certificate,
    })
}
