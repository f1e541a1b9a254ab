//! What can be copied, compared, printed, serialised and sent to another thread.

use std::alloc::GlobalAlloc;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::str::FromStr;

use envelope::context::EncryptionContext;
use kms_client::archive::{
    Anchor, Archive, ArchiveReader, Counts, Deletions, DeviceCounts, Direction, Exported, Filter,
    GapInfo, Gaps, HoldLock, HoldOrder, Index, Ledger, LedgerReport, ObjectInfo, ObjectOpener,
    Objects, Part, Query, SegmentReader, SegmentScan, SignatureReport, SigningKey, Stats, Step,
    StructureReport, VerifyFailure, VerifyReport,
};
use kms_client::data_keys::DataKeyCache;
use kms_client::error::Error;
use kms_client::identity::{
    CertificateInfo, Endpoint, FormerIncarnations, Identity, IdentityDir, Incarnation, Lineage,
    NodeId, Role, SpiffeId,
};
use kms_client::join::{Joined, Member, NodeAddresses};
use kms_client::model::{
    Absence, Absences, AccessQuery, Alias, AnchoredArchive, AnchoredArchives, Approval,
    ApprovalRequest, ArchiveRead, ArchiveReport, AuditFile, Backup, BackupStatus, BatchResult,
    CacheLimits, Census, CensusRange, CharacterClass, ClusterHealth, ClusterReport, ClusterStatus,
    CollectorAction, CollectorEndpoint, ContainLevel, ContainOrder, Containment, ContainmentReport,
    CreatedJoinToken, DataKey, DataKeyKind, DataKeys, Decision, DecisionOutcome, Decrypted,
    Destruction, DestructionCertificate, DestructionStage, Device, DeviceChange, DeviceState,
    Document, DocumentKind, Encrypted, EntryError, EntryName, EntryStatus, GatewayCondition,
    GatewayFault, GatewayHealth, GatewayRewrap, GatewayRole, GatewayRoutes, GatewayStatus,
    ImportParameters, Inventory, IssuedCertificate, Key, KeyCensus, KeyChange, KeyRingStatus,
    KeyRotation, KeySelector, KeyState, KeyType, KeyVersionInfo, KnownArchive, KnownIdentity,
    Lease, LedgerBatch, Mac, ManualSeal, NewDevice, NewKey, NewSeal, NodeProblem, NodeRole,
    NodeStatus, OperatorRole, PasswordRules, PendingGateway, PendingSeal, Policy, ProvedSeal,
    PublicKey, Purpose, Quota, QuotaClass, QuotaLimit, Quotas, Resource, Rewrap, RewrapItem,
    RewrapProgress, RewrapState, Rewrapped, RotationStage, Route, RouteChanges, RouteList,
    RouteReport, RouteTable, RoutesChanged, RoutesChecked, RunningRewrap, Seal, SealKind, Seals,
    Secret, SecretValue, SecretVersion, SecretWritten, Service, Signature, Transfer,
    UnwrappedDataKey, VersionCensus, WatchEvent, WatchEventKind, WrappedDataKey, WrappedDataKeys,
};
use kms_client::reason::{IdentityRefusal, Reason, UnknownReason};
use kms_client::tls::{ExpectedPeer, ExpiryCheck, RefusedPeer};
use kms_client::{
    BackupStream, Batch, Client, ClientBuilder, JoinToken, KeyStream, Watch, WipingAllocator,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

fn are_clone_debug_eq() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<Absence>();
    is::<Absences>();
    is::<AccessQuery>();
    is::<Alias>();
    is::<AnchoredArchives>();
    is::<Approval>();
    is::<ApprovalRequest>();
    is::<ArchiveRead>();
    is::<ArchiveReport>();
    is::<AuditFile>();
    is::<Backup>();
    is::<BackupStatus>();
    is::<Census>();
    is::<CertificateInfo>();
    is::<ClusterStatus>();
    is::<CollectorEndpoint>();
    is::<ContainOrder>();
    is::<Containment>();
    is::<ContainmentReport>();
    is::<Decision>();
    is::<Destruction>();
    is::<DestructionCertificate>();
    is::<Device>();
    is::<DeviceChange>();
    is::<Document>();
    is::<Encrypted>();
    is::<EncryptionContext>();
    is::<Endpoint>();
    is::<EntryError>();
    is::<EntryStatus>();
    is::<ExpectedPeer>();
    is::<GapInfo>();
    is::<GatewayCondition>();
    is::<GatewayFault>();
    is::<GatewayHealth>();
    is::<GatewayRewrap>();
    is::<GatewayRoutes>();
    is::<GatewayStatus>();
    is::<HoldOrder>();
    is::<ImportParameters>();
    is::<Inventory>();
    is::<IssuedCertificate>();
    is::<Joined>();
    is::<Key>();
    is::<KeyCensus>();
    is::<KeyChange>();
    is::<KeyRingStatus>();
    is::<KeyVersionInfo>();
}
fn are_clone_debug_eq_too() {
    fn is<T: Clone + Debug + Eq + Send + Sync>() {}
    is::<KnownArchive>();
    is::<KnownIdentity>();
    is::<LedgerBatch>();
    is::<LedgerReport>();
    is::<Lineage>();
    is::<Mac>();
    is::<ManualSeal>();
    is::<Member>();
    is::<NewDevice>();
    is::<NewKey>();
    is::<NewSeal>();
    is::<NodeAddresses>();
    is::<NodeStatus>();
    is::<ObjectInfo>();
    is::<Part>();
    is::<PasswordRules>();
    is::<PendingGateway>();
    is::<Policy>();
    is::<ProvedSeal>();
    is::<PublicKey>();
    is::<Quota>();
    is::<Quotas>();
    is::<Resource>();
    is::<Rewrap>();
    is::<RewrapItem>();
    is::<RewrapProgress>();
    is::<Rewrapped>();
    is::<Route>();
    is::<RouteChanges>();
    is::<RouteList>();
    is::<RouteReport>();
    is::<RouteTable>();
    is::<RoutesChecked>();
    is::<Seal>();
    is::<Seals>();
    is::<Secret>();
    is::<SecretVersion>();
    is::<SecretWritten>();
    is::<Service>();
    is::<Signature>();
    is::<SignatureReport>();
    is::<Stats>();
    is::<VersionCensus>();
    is::<WatchEvent>();
    is::<WatchEventKind>();
    is::<WrappedDataKey>();
    is::<WrappedDataKeys>();
}
fn are_clone_debug_ord_hash() {
    fn is<T: Clone + Debug + Ord + Hash + Send + Sync>() {}
    is::<EntryName>();
    is::<Incarnation>();
    is::<KeySelector>();
    is::<SpiffeId>();
}
fn are_clone_debug() {
    fn is<T: Clone + Debug + Send + Sync>() {}
    is::<Archive>();
    is::<ClusterReport>();
    is::<Filter>();
    is::<FormerIncarnations>();
    is::<IdentityDir>();
    is::<Query>();
}
fn are_clone() {
    fn is<T: Clone + Send + Sync>() {}
    is::<Batch>();
    is::<Client>();
    is::<ClientBuilder>();
    is::<Identity>();
    is::<KeyStream>();
}
fn are_copy_debug_eq_hash() {
    fn is<T: Copy + Debug + Eq + Hash + Send + Sync>() {}
    is::<CollectorAction>();
    is::<Direction>();
    is::<DocumentKind>();
    is::<IdentityRefusal>();
    is::<QuotaLimit>();
    is::<Reason>();
}
fn are_copy_debug_eq() {
    fn is<T: Copy + Debug + Eq + Send + Sync>() {}
    is::<Anchor>();
    is::<AnchoredArchive>();
    is::<CacheLimits>();
    is::<CensusRange>();
    is::<CharacterClass>();
    is::<ClusterHealth>();
    is::<Counts>();
    is::<DecisionOutcome>();
    is::<DeviceCounts>();
    is::<DeviceState>();
    is::<ExpiryCheck>();
    is::<GatewayRole>();
    is::<KeyRotation>();
    is::<KeyState>();
    is::<Lease>();
    is::<NodeProblem>();
    is::<NodeRole>();
    is::<Purpose>();
    is::<RefusedPeer>();
    is::<RewrapState>();
    is::<RotationStage>();
    is::<RoutesChanged>();
    is::<RunningRewrap>();
    is::<SealKind>();
    is::<Step>();
    is::<StructureReport>();
    is::<Transfer>();
    is::<UnknownReason>();
}
fn are_copy_debug_ord_hash() {
    fn is<T: Copy + Debug + Ord + Hash + Send + Sync>() {}
    is::<ContainLevel>();
    is::<DataKeyKind>();
    is::<KeyType>();
    is::<NodeId>();
    is::<OperatorRole>();
    is::<QuotaClass>();
    is::<Role>();
}
fn are_copy_debug_ord() {
    fn is<T: Copy + Debug + Ord + Send + Sync>() {}
    is::<DestructionStage>();
}
fn are_copy_debug() {
    fn is<T: Copy + Debug + Send + Sync>() {}
    is::<WipingAllocator>();
}
fn are_copy() {
    fn is<T: Copy + Send + Sync>() {}
    is::<ArchiveReader<'_>>();
    is::<SigningKey<'_>>();
}
fn are_debug() {
    fn is<T: Debug + Send + Sync>() {}
    is::<Deletions>();
    is::<Error>();
    is::<Exported>();
    is::<Gaps>();
    is::<HoldLock>();
    is::<Index>();
    is::<Ledger>();
    is::<Objects>();
    is::<SegmentReader>();
    is::<SegmentScan>();
    is::<VerifyFailure>();
    is::<VerifyReport>();
}
fn are_default() {
    fn is<T: Default>() {}
    is::<Absences>();
    is::<ArchiveReport>();
    is::<Batch>();
    is::<ClientBuilder>();
    is::<ContainLevel>();
    is::<Containment>();
    is::<Counts>();
    is::<DeviceCounts>();
    is::<EncryptionContext>();
    is::<Exported>();
    is::<Filter>();
    is::<FormerIncarnations>();
    is::<GatewayCondition>();
    is::<Inventory>();
    is::<KeyType>();
    is::<NewDevice>();
    is::<PasswordRules>();
    is::<Query>();
    is::<RouteChanges>();
    is::<RouteReport>();
    is::<RouteTable>();
    is::<SignatureReport>();
    is::<Stats>();
    is::<StructureReport>();
    is::<VerifyReport>();
    is::<WipingAllocator>();
}
fn are_display() {
    fn is<T: Display>() {}
    is::<EntryError>();
    is::<EntryName>();
    is::<NodeId>();
    is::<PasswordRules>();
    is::<RefusedPeer>();
    is::<UnknownReason>();
}
fn are_display_from_str() {
    fn is<T: Display + FromStr>() {}
    is::<CharacterClass>();
    is::<DocumentKind>();
    is::<Incarnation>();
    is::<OperatorRole>();
}
fn are_error() {
    fn is<T: std::error::Error>() {}
    is::<Error>();
    is::<RefusedPeer>();
    is::<UnknownReason>();
}
fn are_from_str() {
    fn is<T: FromStr>() {}
    is::<IdentityRefusal>();
}
fn are_send() {
    fn is<T: Send>() {}
    is::<Watch>();
}
fn are_send_sync() {
    fn is<T: Send + Sync>() {}
    is::<BackupStream>();
    is::<BatchResult>();
    is::<CreatedJoinToken>();
    is::<DataKey>();
    is::<DataKeyCache>();
    is::<DataKeys>();
    is::<Decrypted>();
    is::<JoinToken>();
    is::<ObjectOpener<'_, Client>>();
    is::<PendingSeal>();
    is::<SecretValue>();
    is::<UnwrappedDataKey>();
    is::<kms_client::data_keys::Lease>();
}
fn are_serialize_deserialize() {
    fn is<T: Serialize + DeserializeOwned>() {}
    is::<Absence>();
    is::<Absences>();
    is::<ArchiveRead>();
    is::<CharacterClass>();
    is::<CollectorEndpoint>();
    is::<Endpoint>();
    is::<EntryError>();
    is::<EntryName>();
    is::<NodeId>();
    is::<OperatorRole>();
    is::<PasswordRules>();
    is::<Purpose>();
    is::<Route>();
    is::<RouteTable>();
    is::<Service>();
}
fn allocator() {
    fn is<T: GlobalAlloc>() {}
    is::<WipingAllocator>();
}
const _: WipingAllocator = WipingAllocator;
