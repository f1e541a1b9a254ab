//! Older enums that programs may match without a wildcard: they get no variant.

use kms_client::archive::{Anchor, Direction, Step};
use kms_client::identity::Role;
use kms_client::model::{
    BatchResult, CharacterClass, ContainLevel, DataKeyKind, DecisionOutcome, DeviceState,
    EntryName, GatewayRole, KeySelector, KeyState, KeyType, NodeRole, OperatorRole, Purpose,
    QuotaClass, Resource, RewrapState, WatchEventKind,
};
use kms_client::reason::Reason;
use kms_client::tls::ExpiryCheck;

fn variants_of_direction(it: &Direction) {
    match it {
        Direction::ToService | Direction::ToDevice => {}
    }
}
fn variants_of_step(it: &Step) {
    match it {
        Step::Entry(..) | Step::Damaged(..) | Step::End(..) => {}
    }
}
fn variants_of_anchor(it: &Anchor) {
    match it {
        Anchor::Holds(..) | Anchor::Shorter | Anchor::Rewritten => {}
    }
}
fn variants_of_batch_result(it: &BatchResult) {
    match it {
        BatchResult::Encrypted(..)
        | BatchResult::Decrypted(..)
        | BatchResult::DataKeys(..)
        | BatchResult::WrappedDataKeys(..)
        | BatchResult::DataKey(..)
        | BatchResult::Signature(..)
        | BatchResult::Mac(..)
        | BatchResult::Verified
        | BatchResult::Random(..) => {}
    }
}
fn variants_of_decision_outcome(it: &DecisionOutcome) {
    match it {
        DecisionOutcome::Allowed
        | DecisionOutcome::NotPermitted
        | DecisionOutcome::Forbidden
        | DecisionOutcome::NotEvaluated
        | DecisionOutcome::Impossible
        | DecisionOutcome::ApprovalRequired => {}
    }
}
fn variants_of_gateway_role(it: &GatewayRole) {
    match it {
        GatewayRole::Edge | GatewayRole::Core => {}
    }
}
fn variants_of_node_role(it: &NodeRole) {
    match it {
        NodeRole::Leader
        | NodeRole::Follower
        | NodeRole::Learner
        | NodeRole::Candidate
        | NodeRole::Unreachable => {}
    }
}
fn variants_of_purpose(it: &Purpose) {
    match it {
        Purpose::Get | Purpose::Show | Purpose::Export | Purpose::Replay | Purpose::Verify => {}
    }
}
fn variants_of_operator_role(it: &OperatorRole) {
    match it {
        OperatorRole::Viewer
        | OperatorRole::ClinicalEngineer
        | OperatorRole::Security
        | OperatorRole::Auditor
        | OperatorRole::Administrator => {}
    }
}
fn variants_of_character_class(it: &CharacterClass) {
    match it {
        CharacterClass::Lower
        | CharacterClass::Upper
        | CharacterClass::Digits
        | CharacterClass::Symbols => {}
    }
}
fn variants_of_key_type(it: &KeyType) {
    match it {
        KeyType::Aes256Gcm | KeyType::HmacSha256 | KeyType::Ed25519 | KeyType::EcdsaP256 => {}
    }
}
fn variants_of_data_key_kind(it: &DataKeyKind) {
    match it {
        DataKeyKind::Object | DataKeyKind::Stream => {}
    }
}
fn variants_of_resource(it: &Resource) {
    match it {
        Resource::Cluster | Resource::Key(..) | Resource::Device(..) | Resource::Service { .. } => {
        }
    }
}
fn variants_of_contain_level(it: &ContainLevel) {
    match it {
        ContainLevel::None
        | ContainLevel::Observe
        | ContainLevel::Restrict
        | ContainLevel::Isolate
        | ContainLevel::Revoke => {}
    }
}
fn variants_of_device_state(it: &DeviceState) {
    match it {
        DeviceState::Active | DeviceState::Revoked => {}
    }
}
fn variants_of_key_selector(it: &KeySelector) {
    match it {
        KeySelector::Id(..) | KeySelector::Name(..) => {}
    }
}
fn variants_of_key_state(it: &KeyState) {
    match it {
        KeyState::Enabled | KeyState::Disabled => {}
    }
}
fn variants_of_quota_class(it: &QuotaClass) {
    match it {
        QuotaClass::Opens | QuotaClass::Makes | QuotaClass::Uses => {}
    }
}
fn variants_of_rewrap_state(it: &RewrapState) {
    match it {
        RewrapState::Running | RewrapState::Complete | RewrapState::Cancelled => {}
    }
}
fn variants_of_entry_name(it: &EntryName) {
    match it {
        EntryName::Route { .. } | EntryName::Service(..) => {}
    }
}
fn variants_of_watch_event_kind(it: &WatchEventKind) {
    match it {
        WatchEventKind::KeyChanged(..)
        | WatchEventKind::DeviceChanged(..)
        | WatchEventKind::Heartbeat { .. }
        | WatchEventKind::Resync => {}
    }
}
fn variants_of_reason(it: &Reason) {
    match it {
        Reason::KeyNotFound
        | Reason::KeyDisabled
        | Reason::VersionDisabled
        | Reason::VersionTooOld
        | Reason::AliasNotFound
        | Reason::ImportInvalid
        | Reason::MaterialKnown
        | Reason::KeyUsage
        | Reason::NameTaken
        | Reason::IdExists
        | Reason::DeviceNotFound
        | Reason::DeviceExists
        | Reason::DeviceRevoked
        | Reason::GatewayNotFound
        | Reason::Conflict
        | Reason::InvalidArgument
        | Reason::OpenFailed
        | Reason::VerifyFailed
        | Reason::Denied
        | Reason::ApprovalRequired
        | Reason::ApprovalNotFound
        | Reason::Unauthenticated
        | Reason::CertificateExpired
        | Reason::CertificateForeign
        | Reason::TokenInvalid
        | Reason::Sealed
        | Reason::NotLeader
        | Reason::NoLeader
        | Reason::NoQuorum
        | Reason::NotLinearizable
        | Reason::EpochMoved
        | Reason::Overloaded
        | Reason::Quota
        | Reason::Deadline
        | Reason::Unavailable
        | Reason::AuditUnavailable
        | Reason::StorageFull
        | Reason::VersionNewer
        | Reason::ObjectNotFound
        | Reason::NodeNotFound
        | Reason::NodeRemoved
        | Reason::QuorumAtRisk
        | Reason::CannotLead
        | Reason::Storage
        | Reason::Locked
        | Reason::PortInUse
        | Reason::NotInitialised
        | Reason::AlreadyInitialised
        | Reason::Internal => {}
    }
}
fn variants_of_role(it: &Role) {
    match it {
        Role::Node | Role::Gateway | Role::Device | Role::App | Role::Operator => {}
    }
}
fn variants_of_expiry_check(it: &ExpiryCheck) {
    match it {
        ExpiryCheck::Checked | ExpiryCheck::LeftToTheServer => {}
    }
}
