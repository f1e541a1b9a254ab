//! What the verbs take and answer, as plain types without the wire format. `json` prints them.

mod anchor;
mod answer;
mod approval;
mod approval_fields;
mod archive_report;
mod archive_status;
mod audit;
mod authority;
mod backup;
mod cluster;
mod containment_detail;
mod data_key;
mod decision;
mod destruction;
mod device;
mod device_traits;
mod document;
mod edge_groups;
mod gateway_health;
mod identity;
mod import;
#[cfg(feature = "json")]
mod json;
mod key;
mod login;
mod operator_key;
mod path;
mod policy;
mod quota;
mod register;
mod reverse_route;
mod rewrap;
mod route;
mod seal;
mod secret;
mod security;
mod signature;
mod watch;

/// Names of the first release.
pub use self::{
    AccessQuery as Question, BatchResult as Used, DecisionOutcome as Ruling,
    LedgerBatch as LedgerPart, NodeProblem as Ailment, RewrapProgress as ToldRewrap,
};

pub use anchor::LEDGER_PART_ENTRIES;
pub(crate) use anchor::{archives_from_wire, batch_to_wire, chain_from_wire};
pub use answer::BatchResult;
pub(crate) use answer::signature_from_wire;
pub use approval::{Approval, ApprovalId, ApprovalRequest};
pub use archive::kms::{
    AnchoredArchive, AnchoredArchives, ArchiveReport, CensusRange, LedgerBatch, RewrapItem,
    RewrapProgress, Rewrapped, RunningRewrap,
};
pub(crate) use archive_report::{
    item_to_wire, report_to_wire, rewrapped_from_wire, running_from_wire,
};
#[doc(hidden)]
pub use archive_status::ArchiveStatus;
pub use audit::AuditFile;
pub use authority::{
    Authority, AuthorityRotation, AuthorityState, AuthorityStep, CertificateAdvice,
    PendingIdentity, RenewalProgress, RotationOptions,
};
pub(crate) use authority::{authorities_from_wire, authority_rotation_from_wire};
pub(crate) use backup::backup_from_wire;
pub use backup::{Backup, BackupStatus};
use bytes::Bytes;
pub use cluster::{
    ClusterHealth, ClusterReport, ClusterStatus, GatewayRole, GatewayStatus, ManualSeal,
    NodeProblem, NodeRole, NodeStatus, Transfer,
};
pub(crate) use cluster::{cluster_report_from_wire, status_from_wire};
pub use common::archive_read::{ArchiveRead, Purpose};
pub use common::case_id::case_label;
pub use common::criticality::Criticality;
pub use common::decision::{Decision, DecisionOutcome};
pub use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::error::Error;
pub use common::key_protection::KeyProtection;
pub use common::offline_allowance::NO_LIMIT as NO_OFFLINE_LIMIT;
pub use common::operator_role::OperatorRole;
use common::reason::Reason;
pub use common::register::ArchiveLocation;
pub use common::register::hold::{Hold, HoldId};
pub use common::secret::{CharacterClass, HiddenCause, PasswordRules, SECRET_BYTES_MAX};
pub use common::signature::{KeyType, PublicKey, Signature};
pub use containment_detail::{BypassedRoute, ContainmentDetail};
pub(crate) use containment_detail::{detail_from_wire, statements_from_wire};
pub use data_key::{
    CacheLimits, DataKey, DataKeyKind, DataKeys, UnwrappedDataKey, WrappedDataKey, WrappedDataKeys,
};
pub(crate) use data_key::{data_key_from_wire, limits_from_wire, wrapped_from_wire};
pub(crate) use decision::decision_from_wire;
pub use decision::{AccessQuery, Resource};
pub(crate) use destruction::destruction_from_wire;
pub use destruction::{Destruction, DestructionCertificate, DestructionStage};
pub use device::{
    ContainLevel, ContainOrder, Containment, ContainmentReport, Device, DeviceChange, DeviceState,
    Inventory, Lease, NewDevice, PendingGateway,
};
pub(crate) use device::{device_from_wire, inventory_to_wire, level_to_wire};
pub use device_traits::DeviceTraits;
pub(crate) use device_traits::traits_from_wire;
pub use document::{Absence, Absences, CollectorAction, CollectorEndpoint, Document};
pub use edge_groups::EdgeGroups;
use envelope::context::{EncryptionContext, reserved};
pub use envelope::fingerprint::{FingerprintMalformed, KeyFingerprint};
use envelope::id::Id;
pub use envelope::id::{KeyId, KeyVersion, ObjectId};
use envelope::secret::SecretKey;
pub use gateway_health::{
    FloatingReport, GatewayCondition, GatewayFault, GatewayHealth, HostReport,
};
pub(crate) use gateway_health::{condition_to_wire, health_from_wire};
pub use identity::{CreatedJoinToken, IssuedCertificate, KnownIdentity};
pub use import::ImportParameters;
pub use key::{
    Alias, Decrypted, Encrypted, Key, KeyRotation, KeySelector, KeyState, KeyVersionInfo, Labels,
    NewKey,
};
pub(crate) use key::{
    alias_from_wire, key_from_wire, key_ref, labels_to_wire, type_from_wire, type_to_wire,
    version_to_wire,
};
pub(crate) use login::roles_from_wire;
pub use login::{LoginProvider, LoginSession, Person};
use net::identity::NodeId;
pub use operator_key::{Identities, KeyLimit, OperatorKey};
pub use path::{FileRoute, GatewayFile, GatewaySettings, MissingPath};
pub(crate) use path::{gateway_file_from_wire, gateway_settings_to_wire, missing_paths_from_wire};
pub use policy::Policy;
pub use quota::{Quota, QuotaClass, QuotaLimit, Quotas};
pub(crate) use register::register_from_wire;
pub use register::{
    ArchiveState, HoldAnswer, HoldAtCore, HoldReport, Register, RegisteredArchive, RegisteredHold,
};
pub use reverse_route::StoredReverseRoute;
pub(crate) use reverse_route::reverse_route_from_wire;
pub use rewrap::{
    Census, GatewayRewrap, KeyCensus, KnownArchive, LostVersion, Rewrap, RewrapState, VersionCensus,
};
pub(crate) use rewrap::{archive_from_wire, key_census_from_wire, rewrap_from_wire};
pub(crate) use route::route_from_wire;
pub use route::{
    EntryStatus, GatewayRoutes, RouteChanges, RouteList, RoutesChanged, RoutesChecked,
};
pub use routes::{
    ChangingRoute, EntryError, EntryName, ReverseRoute, Route, RouteProgress, RouteReport,
    RouteTable, RouteUpdate, Service,
};
pub use seal::{
    KeyRingStatus, NewSeal, PendingSeal, ProvedSeal, RotationStage, Seal, SealKind, Seals,
};
pub(crate) use seal::{key_ring_from_wire, seal_from_wire};
pub use secret::{
    HiddenSecretVersion, Secret, SecretSettingsChange, SecretValue, SecretVersion, SecretWritten,
};
pub(crate) use secret::{custom_metadata_from_wire, secret_metadata_from_wire};
pub use security::{Administrator, SecurityReview, SecurityWarning};
pub use signature::Mac;
use ward_proto::v1;
pub use watch::{KeyChange, WatchDetails, WatchEvent, WatchEventKind};
pub(crate) use watch::{details_from_wire, event_from_wire, former_from_wire};

/// The error for an answer that no node of this version would give.
pub(crate) fn malformed_answer(what: &str) -> Error {
    let message =
        format!("the node's answer has a malformed {what}; are all nodes of one version?");
    Error::new(Reason::Internal, message)
}

pub(crate) fn id_from_wire<K>(what: &str, bytes: &[u8]) -> Result<Id<K>, Error> {
    Id::try_from(bytes).map_err(|_| malformed_answer(what))
}

pub(crate) fn nodes_from_wire(ids: Vec<u64>) -> Vec<NodeId> {
    ids.into_iter().map(NodeId).collect()
}

/// A time in an answer, where 0 stands for none.
fn time_from_wire(ms: u64) -> Option<u64> {
    (ms != 0).then_some(ms)
}

pub(crate) fn secret_from_wire(bytes: &Bytes) -> Result<SecretKey, Error> {
    SecretKey::from_slice(bytes).map_err(|_| malformed_answer("data key"))
}

pub(crate) fn context_to_wire(context: &EncryptionContext) -> Vec<v1::ContextPair> {
    let pair = |(key, value): (&str, &str)| v1::ContextPair {
        key: key.into(),
        value: value.into(),
    };
    context.iter().map(pair).collect()
}

pub(crate) fn context_from_wire(pairs: Vec<v1::ContextPair>) -> Result<EncryptionContext, Error> {
    let mut context = EncryptionContext::new();
    for v1::ContextPair { key, value } in pairs {
        let inserted = if key.starts_with(reserved::PREFIX) {
            context.insert_reserved(key, value)
        } else {
            context.insert(key, value)
        };
        inserted.map_err(|_| malformed_answer("encryption context"))?;
    }
    Ok(context)
}
