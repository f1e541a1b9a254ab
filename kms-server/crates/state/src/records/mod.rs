//! The one list of what the state holds: every record and the id it is found by.
//!
//! The memory index is a map from [`RecordId`] to [`Record`]; sled and snapshots hold the same
//! pairs. New variants go to the end: their numbers are stored.

pub(crate) mod approvals;
pub(crate) mod archives;
pub(crate) mod audit;
pub(crate) mod authorities;
pub(crate) mod backups;
pub(crate) mod cluster;
pub(crate) mod containment;
pub(crate) mod destructions;
pub(crate) mod documents;
pub(crate) mod id;
pub(crate) mod idempotency;
pub(crate) mod identities;
pub(crate) mod imports;
pub(crate) mod incarnations;
pub(crate) mod key_ring;
pub(crate) mod keys;
pub(crate) mod kmip;
pub(crate) mod logins;
pub(crate) mod operator_keys;
pub(crate) mod outcome;
pub(crate) mod policies;
pub(crate) mod quotas;
pub(crate) mod register;
pub(crate) mod roles;
pub(crate) mod routes;
pub(crate) mod runs;
pub(crate) mod sealed;
pub(crate) mod secrets;

use common::kmip::ObjectId;
use common::register::end::ArchiveEnd;
use common::register::hold::HoldId;
use common::register::retention::StoredSchedule;
use envelope::id::KeyId;
use serde::{Deserialize, Serialize};

use super::{
    AliasRecord, AnchoredArchives, ApprovalId, ApprovalRecord, ArchiveReport, AuditAnchors,
    BackupId, BackupRecord, ClusterRecord, ContainmentRecord, Counters, DepartedNode,
    DestructionRecord, DeviceRecord, DocumentKey, DocumentRecord, EntryRecord, GatewayRecord,
    HeldKey, IdempotencyRecord, IdentityRecord, ImportId, ImportRecord, IncarnationRecord,
    KeyCensus, KeyRecord, KeyRingRecord, KeyRotation, KeyTraits, Labels, ManualSeal, NodeId,
    NodeRecord, OperatorRoles, Operators, PolicyRecord, QuotaRecord, RevokedGateway,
    RewrapProgress, RewrapRecord, Role, RouteKey, RouteReportRecord, Sealed, SecretRecord,
    TokenRecord, VersionFloor, VersionRecord,
};

/// Where a record is found. The order of the variants is the order of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordId {
    Counters,
    Cluster,
    Key(#[serde(with = "super::wire::id16")] KeyId),
    KeyVersion(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// A key's id by its name.
    KeyName(String),
    Device(String),
    Identity(Role, String),
    Node(NodeId),
    /// A join token, by the first 16 bytes of SHA-256 of its secret.
    Token([u8; 16]),
    Gateway(String),
    Policy(String),
    /// An answer kept for repetitions, by SHA-256 of caller and idempotency key.
    Idempotency([u8; 32]),
    /// When such an answer may be forgotten.
    IdempotencyExpiry(u64, [u8; 32]),
    Containment(String),
    /// What a gateway has acknowledged of a device's containment: device, gateway.
    Acknowledgement(String, String),
    /// A gateway that is no longer accepted and may still forward.
    FormerGateway(String),
    AuditTrail(NodeId),
    /// What a key has beside its record; none of one that has nothing special.
    KeyTraits(#[serde(with = "super::wire::id16")] KeyId),
    /// The public key of a version that signs.
    PublicKey(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// The labels of a key; none of one that has none.
    KeyLabels(#[serde(with = "super::wire::id16")] KeyId),
    /// An alias, by its whole name.
    Alias(String),
    /// That a key has this alias.
    KeyAlias(#[serde(with = "super::wire::id16")] KeyId, String),
    /// How often a key is rotated; none of one that has no period.
    KeyRotation(#[serde(with = "super::wire::id16")] KeyId),
    /// When such a key is to be rotated next; none while it is disabled.
    RotationDue(u64, #[serde(with = "super::wire::id16")] KeyId),
    Import(ImportId),
    ImportExpiry(u64, ImportId),
    /// That a key was imported.
    KeyOrigin(#[serde(with = "super::wire::id16")] KeyId),
    /// That material of this fingerprint was imported.
    ImportedMaterial([u8; 32]),
    /// The quota of an identity; with an empty id, of a role.
    Quota(Role, String),
    /// A request that waits for a second operator, or was approved.
    Approval(ApprovalId),
    ApprovalExpiry(u64, ApprovalId),
    /// Who made a join token for an operator, by the token's id.
    TokenMakers([u8; 16]),
    Inviters(Role, String),
    /// When a policy ends by itself; none of one that does not.
    PolicyEnd(String),
    /// The same, by the time.
    PolicyEnding(u64, String),
    /// That there was a policy of this name.
    DeletedPolicy(String),
    /// The last job of a key that rewraps.
    Rewrap(#[serde(with = "super::wire::id16")] KeyId),
    RunningRewrap(#[serde(with = "super::wire::id16")] KeyId),
    /// How far a gateway is with it: key, gateway.
    RewrapProgress(#[serde(with = "super::wire::id16")] KeyId, String),
    /// How well the archive of a gateway is known.
    ArchiveReport(String),
    /// What the archive of a gateway holds under a key: key, gateway.
    KeyCensus(#[serde(with = "super::wire::id16")] KeyId, String),
    /// How far the ledgers of a gateway's archives were followed.
    AnchoredArchives(String),
    /// In which incarnation an identity is; none of one that is in its first.
    Incarnation(Role, String),
    /// The keys that gateways have for a device.
    HeldKeys(String),
    /// The seals and terms; none while they are as the cluster began.
    KeyRing,
    /// That the cluster is sealed by hand.
    ManualSeal,
    /// A node that was removed or lost.
    DepartedNode(NodeId),
    /// How many changes there were that a backup must have.
    Changes,
    Backup(BackupId),
    /// The destruction of a version; with version 0, of a whole key.
    Destruction(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// When the material of such a destruction is deleted.
    DestructionDue(u64, #[serde(with = "super::wire::id16")] KeyId, u32),
    /// That its material is deleted and it has no certificate yet.
    UncertifiedDestruction(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// When a version was last used.
    LastUse(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// That a gateway has not reported its orders since the restore.
    AwaitedOrders(String),
    /// The revision of all routes and services.
    RoutesRevision,
    /// A route or a service.
    RouteEntry(RouteKey),
    /// What a gateway has made of its routes and services.
    RouteReport(String),
    /// The roles of an operator; none of an administrator who was never given any.
    OperatorRoles(String),
    /// The roles that a join token gives, by the token's id.
    TokenRoles([u8; 16]),
    Document(DocumentKey),
    DocumentBytes,
    /// A secret without its values.
    Secret(String),
    SecretValue(String, u32),
    SecretBytes,
    /// The latest date of a document or enrolment, while it is after the state's time.
    LatestDate,
    /// Above which number new versions count; none before a restore.
    VersionFloor,
    /// What of its routes is still under way at a gateway.
    RouteProgress(String),
    /// The latest orders to end outdated flows.
    FlowEndOrders,
    /// The containment orders of a device before its present one.
    FormerOrders(String),
    /// The group of an edge gateway.
    GatewayGroup(String),
    /// The group that a join token gives, by the token's id.
    TokenGroup([u8; 16]),
    /// The groups that a device has left since its last settled order.
    FormerGroups(String),
    /// The revision of the last change of routes that concerns a group, or one member.
    GroupRevision(String),
    /// Who has stated that the former host of a gateway is off.
    HostOff(String),
    /// On whose statements the order of a device was settled.
    SettledByStatement(String),
    ReverseRoute(RouteKey),
    LoginProvider,
    /// Somebody who has logged in, by the operator's id.
    Person(String),
    /// The ends of an operator's key.
    OperatorKey(String),
    /// The end of the key that a join token gives, by the token's id.
    TokenKeyEnd([u8; 16]),
    /// How long keys of operators may be unused.
    UnusedLimit,
    /// How far the certificate authority was changed; none before the first change.
    Authorities,
    NextAuthority,
    /// Which steps of that the certificates of an identity have followed.
    Renewals(Role, String),
    /// What a secret has besides its record; none of one without settings and hidden versions.
    SecretDetails(String),
    /// A version of a secret that can be brought back.
    HiddenVersion(String, u32),
    /// The rotation of terms that erased versions wait for.
    SecretErasure,
    /// What a join token is bound to, by the token's id.
    TokenBinding([u8; 16]),
    /// What an identity's last invitation was bound to. An operator has it only if that invitation
    /// was approved.
    Binding(Role, String),
    /// The account of somebody who has logged in, by the operator's id.
    PersonLink(String),
    /// What the holders of an identity's keys have reported of their folders.
    StoredCertificates(Role, String),
    /// The steps of the authority's rotations that a cancellation has followed.
    CancelledSteps,
    /// The segment format that core gateways write; none while it is the first.
    ArchiveFormat,
    GatewayRuns(String),
    /// Which runs of a gateway have acknowledged a device's containment: device, gateway.
    RunAcknowledgements(String, String),
    /// The offline allowance of devices without one of their own; none while it is an hour.
    DefaultAllowance,
    /// A device whose offline allowance was chosen for it, and does not follow the default.
    OwnAllowance(String),
    /// From which epoch of its containment a device has no order for plain text any more.
    PlainTextEnd(String),
    /// What all former hosts of a gateway were; none if that is not known.
    FormerRole(String),
    /// The orders that were given on a gateway's own host, by its id.
    LocalOrders(String),
    /// What a gateway's settings file says about routes.
    GatewaySettings(String),
    /// Since when a core gateway has served without a trace on any disk, by its id.
    UnarchivedSince(String),
    Hold(Box<HoldId>),
    Archive([u8; 16]),
    /// Which archive a core gateway writes; none for one that does not follow the register.
    WrittenArchive(String),
    /// The retention periods of an archive.
    Schedule([u8; 16]),
    /// What the destruction of a version may make unreadable.
    AcceptedLoss(#[serde(with = "super::wire::id16")] KeyId, u32),
    /// The newest segments of an archive.
    ArchiveEnd([u8; 16]),
    /// The latest state that a leader has set out to write to the target of backups.
    AnnouncedBackup,
    /// The links that an operator has made for consoles, by the operator's id.
    ConsoleLinks(String),
    KmipScope(String),
    KmipClient(String),
    /// An object without its value, by its scope and its id.
    KmipObject(String, ObjectId),
    KmipValue(String, ObjectId),
    /// None for an object whose value no client has got.
    KmipLastUse(String, ObjectId),
    KmipCertificate,
    KmipPrivateKey(kmip::KmipKeyOwner),
    /// The highest count of changes that a backup has had; none before KMIP is used.
    EverSavedChanges,
}

/// What is found there. What is large and not one of millions is boxed: each record has the size of
/// the largest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    Counters(Counters),
    Cluster(Box<ClusterRecord>),
    Key(KeyRecord),
    KeyVersion(VersionRecord),
    /// A key's id by its name.
    KeyName(#[serde(with = "super::wire::id16")] KeyId),
    Device(Box<DeviceRecord>),
    Identity(IdentityRecord),
    Node(Box<NodeRecord>),
    Token(Box<TokenRecord>),
    Gateway(GatewayRecord),
    Policy(PolicyRecord),
    /// An answer kept for repetitions.
    Idempotency(IdempotencyRecord),
    IdempotencyExpiry,
    Containment(Box<ContainmentRecord>),
    /// The newest epoch that a gateway has acknowledged.
    Acknowledgement(u64),
    /// A gateway that is no longer accepted and may still forward.
    FormerGateway(RevokedGateway),
    AuditTrail(AuditAnchors),
    /// What a key has beside its record.
    KeyTraits(KeyTraits),
    /// A SubjectPublicKeyInfo in DER.
    PublicKey(#[serde(with = "serde_bytes")] Vec<u8>),
    KeyLabels(Labels),
    Alias(AliasRecord),
    KeyAlias,
    KeyRotation(KeyRotation),
    RotationDue,
    Import(Box<ImportRecord>),
    ImportExpiry,
    /// Nothing but its id: there is one other origin, and no record of it.
    KeyOrigin,
    /// Which key it became.
    ImportedMaterial(#[serde(with = "super::wire::id16")] KeyId),
    Quota(QuotaRecord),
    /// A request that waits for a second operator, or was approved.
    Approval(Box<ApprovalRecord>),
    ApprovalExpiry,
    TokenMakers(Operators),
    Inviters(Operators),
    /// By the state's clock.
    PolicyEnd(u64),
    PolicyEnding,
    /// The last revision.
    DeletedPolicy(u64),
    /// The last job of a key that rewraps.
    Rewrap(Box<RewrapRecord>),
    RunningRewrap,
    RewrapProgress(Box<RewrapProgress>),
    /// How well the archive of a gateway is known.
    ArchiveReport(Box<ArchiveReport>),
    /// What the archive of a gateway holds under a key.
    KeyCensus(Box<KeyCensus>),
    /// How far the ledgers of a gateway's archives were followed.
    AnchoredArchives(Box<AnchoredArchives>),
    Incarnation(IncarnationRecord),
    /// The keys that gateways have for a device, newest last.
    HeldKeys(Vec<HeldKey>),
    KeyRing(Box<KeyRingRecord>),
    /// Who sealed the cluster by hand.
    ManualSeal(ManualSeal),
    /// A node that was removed or lost.
    DepartedNode(DepartedNode),
    Changes(u64),
    Backup(Box<BackupRecord>),
    Destruction(Box<DestructionRecord>),
    DestructionDue,
    UncertifiedDestruction,
    /// Milliseconds since 1970-01-01 UTC.
    LastUse(u64),
    AwaitedOrders,
    RoutesRevision(u64),
    /// A route or a service.
    RouteEntry(Box<EntryRecord>),
    /// What a gateway has made of its routes and services.
    RouteReport(Box<RouteReportRecord>),
    /// The roles of an operator, or of a join token.
    OperatorRoles(OperatorRoles),
    Document(Box<DocumentRecord>),
    DocumentBytes(u64),
    /// A secret without its values.
    Secret(Box<SecretRecord>),
    /// The value of a secret or of a KMIP object, or a private key for KMIP.
    SecretValue(Sealed),
    SecretBytes(u64),
    /// Milliseconds since 1970-01-01 UTC.
    LatestDate(u64),
    /// Above which number new versions count.
    VersionFloor(VersionFloor),
    /// What of its routes is still under way at a gateway.
    RouteProgress(Box<routes::RouteProgressRecord>),
    /// Entries, each with the revision of its order; the oldest first.
    FlowEndOrders(Vec<(RouteKey, u64)>),
    /// Containment orders and releases, the oldest first.
    FormerOrders(Vec<ContainmentRecord>),
    /// The group of a gateway, or of a join token.
    Group(String),
    FormerGroups(Vec<containment::FormerGroup>),
    Statement(containment::Statement),
    /// Its message is a `ward.v1.ReverseRoute` without `edge`, so that a move can change that.
    ReverseRoute(Box<EntryRecord>),
    LoginProvider(Box<logins::ProviderRecord>),
    Person(Box<logins::PersonRecord>),
    OperatorKey(Box<operator_keys::OperatorKey>),
    /// Milliseconds since 1970-01-01 UTC.
    TokenKeyEnd(u64),
    /// Milliseconds.
    UnusedLimit(u64),
    Authorities(Box<authorities::AuthoritiesRecord>),
    NextAuthority(Box<authorities::NextAuthority>),
    Renewals(Vec<authorities::Renewal>),
    SecretDetails(Box<secrets::SecretDetails>),
    HiddenVersion(Box<secrets::HiddenVersion>),
    SecretErasure(secrets::SecretErasure),
    Binding(identities::Binding),
    PersonLink(Box<logins::PersonLink>),
    StoredCertificates(Vec<authorities::StoredCertificate>),
    CancelledSteps(Vec<u64>),
    ArchiveFormat(u32),
    GatewayRuns(Box<runs::GatewayRuns>),
    RunAcknowledgements(runs::RunAcknowledgements),
    /// Seconds.
    DefaultAllowance(u32),
    OwnAllowance,
    /// An epoch.
    PlainTextEnd(u64),
    FormerRole(id::GatewayRole),
    LocalOrders(Vec<common::local_order::LocalOrder>),
    /// The encoded message `ward.v1.GatewaySettings`. It stays after a revocation.
    GatewaySettings(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Milliseconds since 1970-01-01 UTC.
    UnarchivedSince(u64),
    Hold(Box<register::HoldRecord>),
    Archive(Box<register::ArchiveRecord>),
    /// `None` if it has no archive, or only an older copy of one.
    WrittenArchive(Option<[u8; 16]>),
    Schedule(Box<StoredSchedule>),
    AcceptedLoss(Box<register::AcceptedLoss>),
    ArchiveEnd(Box<ArchiveEnd>),
    /// A log index.
    AnnouncedBackup(u64),
    /// Oldest first.
    ConsoleLinks(Vec<logins::ConsoleLink>),
    KmipScope(kmip::KmipScope),
    KmipClient(Box<kmip::KmipClient>),
    KmipObject(Box<kmip::KmipObject>),
    KmipCertificate(Box<kmip::KmipCertificate>),
}

impl RecordId {
    /// Whether backups have this record. Tokens, approvals, imports, stored answers and reports on
    /// routes and runs are valid for a short time and in one generation only.
    pub fn is_backed_up(&self) -> bool {
        !matches!(
            self,
            Self::Idempotency(_)
                | Self::IdempotencyExpiry(..)
                | Self::Token(_)
                | Self::TokenMakers(_)
                | Self::TokenRoles(_)
                | Self::TokenGroup(_)
                | Self::TokenKeyEnd(_)
                | Self::TokenBinding(_)
                | Self::RouteReport(_)
                | Self::RouteProgress(_)
                | Self::FlowEndOrders
                | Self::GatewayRuns(_)
                | Self::RunAcknowledgements(..)
                | Self::Import(_)
                | Self::ImportExpiry(..)
                | Self::Approval(_)
                | Self::ApprovalExpiry(..)
        )
    }
}

/// The field of a record that is sealed under a term, by reference or by mutable reference.
macro_rules! sealed_field {
    ($record:expr, $($borrow:tt)+) => {
        match $record {
            Record::Cluster(cluster) => Some($($borrow)+ cluster.ca_key),
            Record::KeyVersion(version) => Some($($borrow)+ version.sealed),
            Record::Device(device) => Some($($borrow)+ device.sealed),
            Record::Policy(policy) => Some($($borrow)+ policy.sealed),
            Record::Import(import) => Some($($borrow)+ import.sealed),
            Record::Approval(approval) => Some($($borrow)+ approval.sealed),
            Record::Document(document) => Some($($borrow)+ document.sealed),
            Record::SecretValue(sealed) => Some(sealed),
            Record::NextAuthority(next) => Some($($borrow)+ next.sealed),
            // No wildcard: a new kind of sealed record that rotations miss would be lost.
            Record::Counters(_) | Record::Key(_) | Record::KeyName(_) | Record::Identity(_)
            | Record::Node(_) | Record::Token(_) | Record::Gateway(_) | Record::Idempotency(_)
            | Record::IdempotencyExpiry | Record::Containment(_) | Record::Acknowledgement(_)
            | Record::FormerGateway(_) | Record::AuditTrail(_) | Record::KeyTraits(_)
            | Record::PublicKey(_) | Record::KeyLabels(_) | Record::Alias(_) | Record::KeyAlias
            | Record::KeyRotation(_) | Record::RotationDue | Record::ImportExpiry
            | Record::KeyOrigin | Record::ImportedMaterial(_) | Record::Quota(_)
            | Record::ApprovalExpiry | Record::TokenMakers(_) | Record::Inviters(_)
            | Record::PolicyEnd(_) | Record::PolicyEnding | Record::DeletedPolicy(_)
            | Record::Rewrap(_) | Record::RunningRewrap | Record::RewrapProgress(_)
            | Record::ArchiveReport(_) | Record::KeyCensus(_) | Record::AnchoredArchives(_)
            | Record::Incarnation(_) | Record::HeldKeys(_) | Record::KeyRing(_)
            | Record::ManualSeal(_) | Record::DepartedNode(_) | Record::Changes(_)
            | Record::Backup(_) | Record::Destruction(_) | Record::DestructionDue
            | Record::UncertifiedDestruction | Record::LastUse(_) | Record::AwaitedOrders
            | Record::RoutesRevision(_) | Record::RouteEntry(_) | Record::RouteReport(_)
            | Record::RouteProgress(_) | Record::FlowEndOrders(_) | Record::FormerOrders(_)
            | Record::Group(_) | Record::FormerGroups(_) | Record::Statement(_)
            | Record::ReverseRoute(_) | Record::LoginProvider(_) | Record::Person(_)
            | Record::PersonLink(_) | Record::DefaultAllowance(_) | Record::OwnAllowance
            | Record::PlainTextEnd(_) | Record::FormerRole(_) | Record::LocalOrders(_)
            | Record::GatewaySettings(_) | Record::UnarchivedSince(_)
            | Record::Hold(_) | Record::Archive(_) | Record::WrittenArchive(_)
            | Record::Schedule(_) | Record::AcceptedLoss(_) | Record::ArchiveEnd(_)
            | Record::AnnouncedBackup(_) | Record::ConsoleLinks(_) | Record::KmipScope(_)
            | Record::KmipClient(_) | Record::KmipObject(_) | Record::KmipCertificate(_)
            | Record::Binding(_) | Record::GatewayRuns(_) | Record::RunAcknowledgements(_)
            | Record::OperatorKey(_) | Record::TokenKeyEnd(_) | Record::UnusedLimit(_)
            | Record::StoredCertificates(_) | Record::CancelledSteps(_)
            | Record::Authorities(_) | Record::Renewals(_) | Record::ArchiveFormat(_)
            | Record::SecretDetails(_) | Record::HiddenVersion(_) | Record::SecretErasure(_)
            | Record::OperatorRoles(_) | Record::DocumentBytes(_) | Record::Secret(_)
            | Record::SecretBytes(_) | Record::LatestDate(_) | Record::VersionFloor(_) => None,
        }
    };
}

impl Record {
    /// What it has that is sealed under a term; none for a destroyed version.
    pub fn sealed(&self) -> Option<&Sealed> {
        sealed_field!(self, &).filter(|sealed| !sealed.is_destroyed())
    }

    /// The same field, to replace it.
    pub(crate) fn sealed_mut(&mut self) -> Option<&mut Sealed> {
        sealed_field!(self, &mut)
    }
}
