//! The replicated state: its records, the commands that change them, and the memory index that
//! reads are served from. No I/O, clock or randomness: the crate `kms-server-raft` stores it.
//!
//! # Where to change what
//!
//! * What the cluster stores: `records/`
//! * What surrounds every command: `apply.rs`
//! * The table of commands: `commands/mod.rs`
//! * What a command does: its noun's file in `commands/`
//! * Who is a member of an edge group: `commands/groups.rs`
//! * The steps of a rotation of the authority: `commands/authorities.rs`
//! * When operators' keys expire: `commands/operator_keys.rs`
//! * Which roles a login gets: `commands/login.rs`
//! * Aliases and labels of keys: `commands/key_names.rs`
//! * Offline allowances: `commands/allowances.rs`
//! * Confirming that a lost gateway is off: `commands/statements.rs`
//! * How a version of a secret ends: `commands/secret_draft.rs`
//! * Setting the cluster's time back: `commands/time.rs`

#[cfg(all(feature = "rehearse-upgrade", not(debug_assertions)))]
compile_error!("rehearse-upgrade is for a test alone: no other build opens what it writes");

mod apply;
mod change;
pub mod commands;
mod context;
mod index;
pub mod limits;
mod names;
mod proposal;
mod record_path;
mod records;
mod refusal;
pub mod restore;
mod wire;
mod writes;

pub use apply::{ApplyEffect, apply, check_format};
pub use change::{Change, Event};
pub use context::Precondition;
pub use index::Index;
pub use index::approvers::ApprovalRelation;
pub use index::register::{ArchiveState, KnownArchive};
pub use index::renewals::{PendingIdentity, RenewalProgress};
pub use names::{
    ALIAS_PREFIX, LABELS_MAX, is_alias, is_case_id, is_id, is_key_name, is_label, is_service,
};
pub use proposal::{Idempotency, Proposal};
pub use record_path::RecordPath;
pub use record_path::sealed_type;
pub use records::approvals::{APPROVAL_TTL_MS, ApprovalId, ApprovalRecord, Approver, Operators};
pub use records::archives::{
    ARCHIVE_FORMAT_SERIES, ARCHIVES_MAX, AnchoredArchive, AnchoredArchives, ArchiveReport,
    CensusRange, KeyCensus, REWRAP_RATE_DEFAULT, REWRAP_RATE_MAX, RewrapProgress, RewrapRecord,
    RewrapState,
};
pub use records::audit::{Anchor, AuditAnchors, AuditKey};
pub use records::authorities::{
    AuthoritiesInUse, AuthoritiesRecord, AuthorityId, AuthorityStage, CertificateTrust,
    ImportedChain, NextAuthority, Renewal, StoredCertificate,
};
pub use records::backups::{BackupId, BackupPoint, BackupRecord, VersionFloor};
pub use records::cluster::{ClusterRecord, Counters, SealWrap};
pub use records::containment::{
    ALLOWANCE_DEFAULT_S, ALLOWANCE_OF_CLUSTER, ContainLevel, ContainmentRecord, FormerGroup,
    RevokedGateway, Statement,
};
pub use records::destructions::{
    DESTRUCTION_WAIT_MAX_S, DESTRUCTION_WAIT_MIN_S, Deletion, DestructionRecord,
};
pub use records::documents::{DocumentKey, DocumentRecord};
pub use records::id::{Addresses, GatewayRole, NodeId, Role};
pub use records::idempotency::{IdempotencyRecord, RETENTION_MS as IDEMPOTENCY_RETENTION_MS};
pub use records::identities::{
    Binding, Consumption, DeviceRecord, DeviceState, GatewayRecord, IdentityKey, IdentityRecord,
    IdentityState, NodeRecord, SpkiHash, TokenRecord,
};
pub use records::imports::{IMPORT_TTL_MAX_MS, ImportId, ImportRecord};
pub use records::incarnations::{HeldKey, IncarnationRecord};
pub use records::key_ring::{
    DepartedNode, FIRST_ERASABLE_TERM, KeyRingRecord, ManualSeal, PendingSeal, RootWrap, SealKind,
    SealRecord,
};
pub use records::keys::{
    AliasRecord, EARLY_DIVISOR, KeyRecord, KeyRotation, KeyState, KeyTraits, KeyType, KeyUsage,
    Labels, PERIOD_MAX_S, PERIOD_MIN_S, VersionRecord,
};
pub use records::kmip::{
    KmipCertificate, KmipClient, KmipDestruction, KmipKeyOwner, KmipObject, KmipScope, PinnedKey,
};
pub use records::logins::{
    ConsoleLink, LoginProvider, PersonLink, PersonRecord, ProviderRecord, Session, SessionState,
};
pub use records::operator_keys::{NEVER, OperatorKey};
pub use records::outcome::Outcome;
pub use records::policies::{POLICY_TTL_MAX_MS, PolicyRecord};
pub use records::quotas::{QuotaClass, QuotaLimit, QuotaRecord};
pub use records::register::{AcceptedLoss, ArchiveRecord, Custody, HoldRecord};
pub use records::roles::OperatorRoles;
pub use records::routes::{
    EntryRecord, ReportedError, RouteKey, RouteProgressRecord, RouteReportRecord,
};
pub use records::runs::{GatewayRun, GatewayRuns, RunAcknowledgements};
pub use records::sealed::Sealed;
pub use records::secrets::{
    HiddenVersion, SecretDetails, SecretErasure, SecretRecord, SecretVersion,
};
pub use records::{Record, RecordId};
pub use refusal::Refusal;
pub use writes::{Write, Writes};

/// The newest version of everything stored that this program knows: records, log entries,
/// snapshots.
pub const FORMAT_VERSION: u32 = NEWEST + REHEARSED;

const NEWEST: u32 = 14;
/// The version that brought seals, backups and destruction.
pub const FORMAT_BACKUPS: u32 = 7;

/// The version that brought routes and roles.
pub const FORMAT_ROUTES: u32 = 8;

/// The version that brought the progress of changes of routes.
pub const FORMAT_ROUTE_PROGRESS: u32 = 11;

/// The version from which the time can be set back.
pub const FORMAT_TIME: u32 = 11;

/// The version that brought edge groups, and statements that a host is off.
pub const FORMAT_GROUPS: u32 = 12;

/// The version from which versions of secrets are hidden before they are erased.
pub const FORMAT_UNDELETE: u32 = 13;

/// The version from which an application can have several hosts.
pub const FORMAT_APP_HOSTS: u32 = 13;

/// The version from which an invitation can be bound to a key, or to the role of a gateway.
pub const FORMAT_BINDINGS: u32 = 13;

/// The version from which a person is the same for each client, and under each issuer.
pub const FORMAT_ACCOUNTS: u32 = 13;

/// The version from which programs report which certificates they have stored.
pub const FORMAT_STORED_CERTIFICATES: u32 = 13;

/// The version from which a new cluster's archives have series.
pub const FORMAT_SERIES: u32 = 13;

/// The version from which every node lists the documents of models.
pub const FORMAT_MODELS: u32 = 13;

/// The version from which the runs of gateways are recorded.
pub const FORMAT_RUNS: u32 = 13;

/// The version from which an order can be bound to giving no access back.
pub const FORMAT_TIGHTENING: u32 = 13;

/// The version from which devices can be served without the KMS for an unlimited time.
pub const FORMAT_NO_LIMIT: u32 = 14;

/// The version that brought the register of holds, archives and retention periods.
pub const FORMAT_REGISTER: u32 = 14;

/// The version from which every node lists the documents of VLANs.
pub const FORMAT_VLANS: u32 = 14;

/// The version that brought KMIP.
pub const FORMAT_KMIP: u32 = 14;

/// The version that every program knows: that of the first release.
pub const FORMAT_FIRST: u32 = 5;

/// A build that rehearses an upgrade knows one version more (`ward/tests/processes/upgrade.rs`).
const REHEARSED: u32 = if cfg!(feature = "rehearse-upgrade") {
    1
} else {
    0
};
