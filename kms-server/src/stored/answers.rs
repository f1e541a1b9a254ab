//! What commands answer: kept in idempotency records, and sent by leaders to other nodes.

use super::{check, key, text};
use crate::raft::ApplyResult;
use crate::state::{KeyState, NodeId, Outcome, Refusal, Role};

#[test]
fn outcomes_keep_their_bytes() {
    let mut outcomes = first_outcomes();
    outcomes.extend(later_outcomes());
    check("Outcome", &outcomes);
}

#[test]
fn answers_keep_their_bytes() {
    let done = ApplyResult::Done {
        index: 1,
        outcome: Outcome::TokenCreated,
    };
    let refused = ApplyResult::Refused(Refusal::KeyNotFound);
    check("Applied", &[ApplyResult::Nothing, done, refused]);
}

fn first_outcomes() -> Vec<Outcome> {
    vec![
        Outcome::Begun,
        Outcome::KeyCreated { key_id: key(1) },
        Outcome::KeyRotated {
            key_id: key(1),
            version: 2,
        },
        Outcome::KeyStateSet {
            key_id: key(1),
            state: KeyState::Disabled,
        },
        Outcome::DeviceEnrolled { key_id: key(1) },
        Outcome::TokenCreated,
        Outcome::Joined {
            role: Role::Node,
            id: text("2"),
            node_id: Some(NodeId(3)),
        },
        Outcome::CertificateRecorded,
        Outcome::GatewayAnnounced,
        Outcome::PolicyPut { policy_epoch: 1 },
        Outcome::ContainmentOrdered,
        Outcome::OfflineAllowanceSet,
        Outcome::ContainmentAcknowledged,
        Outcome::ContainmentSettled,
        Outcome::GatewayRevoked,
        Outcome::GatewayForgotten,
        Outcome::AuditAnchored,
        Outcome::NodeRemoved,
        Outcome::FormatRaised,
    ]
}

fn later_outcomes() -> Vec<Outcome> {
    vec![
        Outcome::KeyChanged { key_id: key(1) },
        Outcome::AliasPut {
            key_id: key(1),
            revision: 2,
            former: Some(key(3)),
        },
        Outcome::AliasDeleted { former: key(1) },
        Outcome::ImportCreated { import_id: [1; 16] },
        Outcome::QuotaPut { revision: 1 },
        Outcome::QuotaDeleted,
        Outcome::ApprovalRequested {
            approval_id: [1; 16],
            expires_ms: 2,
        },
        Outcome::RequestApproved,
        Outcome::RequestRejected,
        Outcome::PolicyDeleted,
        Outcome::RewrapStarted {
            key_id: key(1),
            number: 2,
        },
        Outcome::RewrapCancelled { key_id: key(1) },
        Outcome::ArchiveReported,
        Outcome::ArchiveAnchored,
        Outcome::DeviceMoved,
        Outcome::Stored,
        Outcome::RoutesChanged {
            revision: 1,
            enrolled: 2,
        },
        Outcome::DocumentWritten { revision: 1 },
        Outcome::SecretWritten { version: 1 },
    ]
}

#[test]
fn refusals_keep_their_bytes() {
    let refusals = [
        Refusal::AlreadyBegun,
        Refusal::NotBegun,
        Refusal::IdExists,
        Refusal::NameTaken,
        Refusal::NameInvalid,
        Refusal::KeyNotFound,
        Refusal::KeyDisabled,
        Refusal::DeviceExists,
        Refusal::DeviceNotFound,
        Refusal::Conflict,
        Refusal::StaleGuard,
        Refusal::IdempotencyReused,
        Refusal::TokenInvalid,
        Refusal::IdentityNotFound,
        Refusal::IdentityRevoked,
        Refusal::TooLarge,
        Refusal::GatewaySideFixed,
        Refusal::DeviceRevoked,
        Refusal::ContainmentPending,
        Refusal::EpochUnknown,
        Refusal::GatewayNotFound,
        Refusal::RecordUnfit,
        Refusal::NodeNotFound,
        Refusal::LastNode,
        Refusal::FormatNewer,
        Refusal::VersionNotFound,
        Refusal::MinimumInvalid,
        Refusal::LabelsInvalid,
        Refusal::AliasNotFound,
        Refusal::AliasesFull,
        Refusal::PeriodInvalid,
        Refusal::ImportInvalid,
        Refusal::ImportsFull,
        Refusal::MaterialKnown,
        Refusal::QuotaInvalid,
        Refusal::QuotaNotFound,
        Refusal::QuotasFull,
        Refusal::ApprovalNotFound,
        Refusal::ApproverUnfit,
        Refusal::ApprovalsFull,
        Refusal::EndInvalid,
        Refusal::PolicyNotFound,
        Refusal::RewrapNotFound,
        Refusal::RewrapsFull,
        Refusal::LedgerParted,
        Refusal::ArchiveForeign,
        Refusal::ArchivesFull,
        Refusal::KeyHeldByFormer,
        Refusal::Destroyed,
        Refusal::DestructionNotFound,
        Refusal::PrimaryVersion,
        Refusal::BackupNotFound,
        Refusal::BackupsFull,
        Refusal::KeyRingFull,
        Refusal::LastAdministrator,
        Refusal::RoutedElsewhere,
        Refusal::IdentityUnknown,
        Refusal::DocumentsFull,
        Refusal::SecretNotFound,
        Refusal::SecretVersionNotFound,
        Refusal::SecretVersionInUse,
        Refusal::SecretsFull,
    ];
    check("Refusal", &[&refusals[..], &later_refusals()[..]].concat());
}

fn later_refusals() -> Vec<Refusal> {
    use super::{groups, logins, secrets};
    [
        groups::REFUSALS,
        logins::REFUSALS,
        secrets::REFUSALS,
        super::bindings::REFUSALS,
        super::kmip::REFUSALS,
    ]
    .concat()
}
