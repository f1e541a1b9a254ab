//! What all other verbs take and answer.

use std::sync::Arc;
use std::time::Duration;

use envelope::context::EncryptionContext;
use envelope::id::{ArchiveId, ClusterId, KeyId, KeyVersion};
use envelope::segment::LedgerChain;
use envelope::token::JoinToken;
use kms_client::error::Error;
use kms_client::identity::{NodeId, Role};
use kms_client::model::{
    Ailment, AnchoredArchive, AnchoredArchives, Approval, ApprovalId, ApprovalRequest,
    ArchiveReport, AuditFile, CensusRange, ClusterHealth, ClusterStatus, ContainLevel,
    ContainOrder, Containment, ContainmentReport, CreatedJoinToken, Decision, Device, DeviceChange,
    DeviceState, GatewayRole, GatewayStatus, Inventory, IssuedCertificate, KeyChange, KeyState,
    LEDGER_PART_ENTRIES, Lease, LedgerPart, NewDevice, NodeRole, NodeStatus, PendingGateway,
    Policy, Question, Quota, QuotaClass, QuotaLimit, Quotas, Resource, RewrapItem, Rewrapped,
    Ruling, RunningRewrap, ToldRewrap, Transfer, Used, WatchEvent, WatchEventKind,
};
use kms_client::reason::Reason;
use rustls_pki_types::CertificateDer;

use crate::any;

fn ledger_part_is_made_of(after: LedgerChain, entries: Vec<u8>) -> LedgerPart {
    LedgerPart { after, entries }
}
fn anchored_archives_has(it: &AnchoredArchives) {
    let _: (&String, &Vec<AnchoredArchive>) = (&it.gateway_id, &it.archives);
}
fn anchored_archive_has(it: &AnchoredArchive) {
    let _: (&ArchiveId, &LedgerChain, &u64) = (&it.archive_id, &it.chain, &it.anchored_ms);
}
const _: usize = LEDGER_PART_ENTRIES;
fn variants_of_used(it: &Used) -> bool {
    matches!(
        it,
        Used::Encrypted(..)
            | Used::Decrypted(..)
            | Used::DataKeys(..)
            | Used::WrappedDataKeys(..)
            | Used::DataKey(..)
            | Used::Signature(..)
            | Used::Mac(..)
            | Used::Verified
            | Used::Random(..)
    )
}
fn approval_has(it: &Approval) {
    let _: &ApprovalId = &it.id;
    let _: &String = &it.proposer;
    let _: &String = &it.message;
    let _: &String = &it.resource;
    let _: &[u8; 32] = &it.request_sha256;
    let _: &u64 = &it.target_revision;
    let _: &u64 = &it.expires_ms;
    let _: &Option<String> = &it.approver;
}
fn approval_request_has(it: &ApprovalRequest) {
    let _: (&Approval, &Vec<u8>, &ClusterId) = (&it.approval, &it.request, &it.cluster_id);
}
fn approval() {
    let _: Result<Vec<u8>, Error> = any::<&ApprovalRequest>().statement();
    let _: Result<Vec<String>, Error> = any::<&ApprovalRequest>().fields();
}
fn archive_report_is_made_of(
    session: [u8; 16],
    whole: bool,
    damaged: u32,
    keys: Vec<(KeyId, Vec<CensusRange>)>,
    rewraps: Vec<ToldRewrap>,
) -> ArchiveReport {
    ArchiveReport {
        session,
        whole,
        damaged,
        keys,
        rewraps,
    }
}
fn census_range_has(it: &CensusRange) {
    let _: (&KeyVersion, &KeyVersion, &u64) = (&it.first, &it.last, &it.count);
}
fn told_rewrap_has(it: &ToldRewrap) {
    let _: &KeyId = &it.key_id;
    let _: &u64 = &it.number;
    let _: &u64 = &it.left;
    let _: &bool = &it.leased;
    let _: &Option<u64> = &it.cursor;
    let _: &u64 = &it.failed;
    let _: &Option<Reason> = &it.reason;
}
fn running_rewrap_has(it: &RunningRewrap) {
    let _: &KeyId = &it.key_id;
    let _: &u64 = &it.number;
    let _: &KeyVersion = &it.target;
    let _: &u32 = &it.rate;
}
fn rewrap_item_is_made_of(
    wrapped: Vec<u8>,
    context: EncryptionContext,
    rewrapped: Option<Vec<u8>>,
) -> RewrapItem {
    RewrapItem {
        wrapped,
        context,
        rewrapped,
    }
}
fn rewrapped_has(it: &Rewrapped) {
    let _: (&Vec<u8>, &KeyVersion) = (&it.wrapped, &it.key_version);
}
fn audit_file_has(it: &AuditFile) {
    let _: (&String, &u64) = (&it.name, &it.bytes);
}
fn node_status_has(it: &NodeStatus) {
    let _: &NodeId = &it.id;
    let _: &String = &it.api_address;
    let _: &NodeRole = &it.role;
    let _: &bool = &it.sealed;
    let _: &u64 = &it.applied_index;
    let _: &Option<u32> = &it.pid;
    let _: &String = &it.join_address;
    let _: &bool = &it.voter;
    let _: &Vec<Ailment> = &it.ailments;
    let _: &Option<Duration> = &it.last_contact;
    let _: &Option<u64> = &it.lag_entries;
    let _: &Option<Duration> = &it.steady;
    let _: &Option<u32> = &it.format_known;
}
fn transfer_has(it: &Transfer) {
    let _: (&Option<NodeId>, &NodeId) = (&it.former, &it.leader);
}
fn gateway_status_has(it: &GatewayStatus) {
    let _: &String = &it.id;
    let _: &GatewayRole = &it.role;
    let _: &Option<String> = &it.address;
    let _: &u32 = &it.pid;
    let _: &u64 = &it.announced_ms;
}
fn cluster_health_has(it: &ClusterHealth) {
    let _: &bool = &it.healthy;
    let _: &u32 = &it.failure_tolerance;
    let _: &Duration = &it.steady_needed;
    let _: &Option<NodeId> = &it.told_by;
}
fn cluster_status_has(it: &ClusterStatus) {
    let _: &ClusterId = &it.cluster_id;
    let _: &Option<NodeId> = &it.leader;
    let _: &Vec<NodeStatus> = &it.nodes;
    let _: &Vec<GatewayStatus> = &it.gateways;
    let _: &NodeId = &it.served_by;
    let _: &u64 = &it.applied_index;
    let _: &Option<ClusterHealth> = &it.health;
    let _: &Option<u32> = &it.format_version;
}
fn variants_of_node_role(it: &NodeRole) -> bool {
    matches!(
        it,
        NodeRole::Leader
            | NodeRole::Follower
            | NodeRole::Learner
            | NodeRole::Candidate
            | NodeRole::Unreachable
    )
}
fn variants_of_ailment(it: &Ailment) -> bool {
    match it {
        Ailment::Unreachable
        | Ailment::Silent
        | Ailment::Behind
        | Ailment::Sealed
        | Ailment::AuditUnavailable
        | Ailment::StorageFull
        | Ailment::ClockBehind
        | Ailment::LogTorn
        | Ailment::Stopping
        | Ailment::Leaving
        | Ailment::Other => true,
    }
}
fn variants_of_gateway_role(it: &GatewayRole) -> bool {
    matches!(it, GatewayRole::Edge | GatewayRole::Core)
}
fn cluster() {
    let _: &'static str = any::<NodeRole>().as_str();
    let _: &'static str = any::<Ailment>().as_str();
    let _: bool = any::<&Transfer>().moved();
    let _: &'static str = any::<GatewayRole>().as_str();
}
fn containment_has(it: &Containment) {
    let _: &ContainLevel = &it.level;
    let _: &Vec<String> = &it.services;
    let _: &u64 = &it.epoch;
    let _: &u64 = &it.ordered_ms;
    let _: &String = &it.by;
    let _: &String = &it.case_id;
    let _: &bool = &it.settled;
}
fn contain_order_is_made_of(
    level: ContainLevel,
    services: Vec<String>,
    case_id: Option<String>,
) -> ContainOrder {
    ContainOrder {
        level,
        services,
        case_id,
    }
}
fn pending_gateway_has(it: &PendingGateway) {
    let _: (&String, &Duration) = (&it.gateway_id, &it.remaining);
}
fn containment_report_has(it: &ContainmentReport) {
    let _: (&Device, &Vec<PendingGateway>) = (&it.device, &it.pending);
}
fn lease_has(it: &Lease) {
    let _: (&u64, &Duration, &Duration) = (&it.index, &it.sent_at, &it.duration);
}
fn device_change_has(it: &DeviceChange) {
    let _: &String = &it.device_id;
    let _: &DeviceState = &it.state;
    let _: &Containment = &it.containment;
    let _: &Duration = &it.offline_allowance;
    let _: &u64 = &it.revision;
    let _: &Option<String> = &it.gateway;
}
fn variants_of_contain_level(it: &ContainLevel) -> bool {
    matches!(
        it,
        ContainLevel::None
            | ContainLevel::Observe
            | ContainLevel::Restrict
            | ContainLevel::Isolate
            | ContainLevel::Revoke
    )
}
fn containment() {
    let _: &'static str = any::<ContainLevel>().as_str();
    let _: ContainOrder = ContainOrder::of(any::<ContainLevel>());
    let _: bool = any::<&ContainmentReport>().is_complete();
    let _: Duration = any::<&Lease>().ends_at();
}
fn question_is_made_of(
    role: Role,
    id: String,
    action: String,
    resource: Resource,
    context: Vec<(String, String)>,
    count: u32,
    invited: Option<Role>,
    approved: bool,
    at_ms: Option<u64>,
) -> Question {
    Question {
        role,
        id,
        action,
        resource,
        context,
        count,
        invited,
        approved,
        at_ms,
    }
}
fn decision_has(it: &Decision) {
    let _: (&Ruling, &Vec<String>) = (&it.ruling, &it.policies);
}
fn variants_of_resource(it: &Resource) -> bool {
    matches!(
        it,
        Resource::Cluster | Resource::Key(..) | Resource::Device(..) | Resource::Service { .. }
    )
}
fn variants_of_ruling(it: &Ruling) -> bool {
    matches!(
        it,
        Ruling::Allowed
            | Ruling::NotPermitted
            | Ruling::Forbidden
            | Ruling::NotEvaluated
            | Ruling::Impossible
            | Ruling::ApprovalRequired
    )
}
fn inventory_has(it: &Inventory) {
    let _: &String = &it.vendor;
    let _: &String = &it.model;
    let _: &String = &it.serial;
    let _: &String = &it.software_version;
    let _: &String = &it.mac;
    let _: &String = &it.location;
    let _: &String = &it.owner;
    let _: &String = &it.criticality;
    let _: &String = &it.data_sensitivity;
}
fn new_device_is_made_of(
    id: String,
    inventory: Inventory,
    gateway: Option<String>,
    offline_allowance: Option<Duration>,
) -> NewDevice {
    NewDevice {
        id,
        inventory,
        gateway,
        offline_allowance,
    }
}
fn device_has(it: &Device) {
    let _: &String = &it.id;
    let _: &Option<Inventory> = &it.inventory;
    let _: &DeviceState = &it.state;
    let _: &KeyId = &it.key_id;
    let _: &Option<String> = &it.gateway;
    let _: &u64 = &it.enrolled_ms;
    let _: &u64 = &it.revision;
    let _: &Containment = &it.containment;
    let _: &Duration = &it.offline_allowance;
}
fn variants_of_device_state(it: &DeviceState) -> bool {
    matches!(it, DeviceState::Active | DeviceState::Revoked)
}
fn device() {
    let _: &'static str = any::<DeviceState>().as_str();
}
fn issued_certificate_has(it: &IssuedCertificate) {
    let _: &CertificateDer<'static> = &it.certificate;
    let _: &Vec<CertificateDer<'static>> = &it.ca;
    let _: &u64 = &it.not_after_ms;
}
fn created_join_token_has(it: &CreatedJoinToken) {
    let _: (&JoinToken, &u64) = (&it.token, &it.expires_ms);
}
fn policy_is_made_of(id: String, revision: u64, text: String, ends_ms: Option<u64>) -> Policy {
    Policy {
        id,
        revision,
        text,
        ends_ms,
    }
}
fn quota_limit_is_made_of(class: QuotaClass, amount: u32, window: Duration) -> QuotaLimit {
    QuotaLimit {
        class,
        amount,
        window,
    }
}
fn quota_has(it: &Quota) {
    let _: &Role = &it.role;
    let _: &Option<String> = &it.id;
    let _: &Vec<QuotaLimit> = &it.limits;
    let _: &u64 = &it.revision;
}
fn quotas_has(it: &Quotas) {
    let _: (&Vec<Quota>, &u32) = (&it.quotas, &it.nodes);
}
fn variants_of_quota_class(it: &QuotaClass) -> bool {
    matches!(it, QuotaClass::Opens | QuotaClass::Makes | QuotaClass::Uses)
}
const _: [QuotaClass; 3] = QuotaClass::ALL;
fn quota() {
    let _: &'static str = any::<QuotaClass>().as_str();
}
fn watch_event_has(it: &WatchEvent) {
    let _: &u64 = &it.applied_index;
    let _: &WatchEventKind = &it.kind;
    let _: &Option<Arc<[String]>> = &it.flow_policies;
}
fn key_change_has(it: &KeyChange) {
    let _: &KeyId = &it.key_id;
    let _: &String = &it.name;
    let _: &KeyState = &it.state;
    let _: &KeyVersion = &it.primary_version;
    let _: &u64 = &it.epoch;
}
fn variants_of_watch_event_kind(it: &WatchEventKind) -> bool {
    matches!(
        it,
        WatchEventKind::KeyChanged(..)
            | WatchEventKind::DeviceChanged(..)
            | WatchEventKind::Heartbeat { .. }
            | WatchEventKind::Resync
    )
}
