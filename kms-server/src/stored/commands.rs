//! Commands, as the log has them.

use envelope::id::ClusterId;

use super::{check, key, text};
use crate::state::commands::*;
use crate::state::{
    Addresses, AuditKey, CensusRange, ContainLevel, GatewayRole, Idempotency, KeyState, KeyType,
    Labels, NodeId, NodeRecord, Precondition, Proposal, QuotaClass, QuotaLimit, Role, SealWrap,
};

#[test]
fn commands_keep_their_bytes() {
    let mut commands = cluster();
    commands.extend(access());
    commands.extend(keys());
    commands.extend(quotas());
    commands.extend(approvals());
    commands.extend(archives());
    commands.extend(moves());
    commands.extend(super::recovery::commands());
    commands.extend(super::authorities::commands());
    commands.extend(super::groups::commands());
    commands.extend(super::paths::commands());
    commands.extend(super::register::commands());
    commands.extend(super::runs::commands());
    commands.extend(super::offline::commands());
    commands.push(Command::RecordLocalOrders(super::local_orders::report()));
    commands.push(Command::SetUnarchivedSince(super::runs::unarchived()));
    commands.extend(super::operator_keys::commands());
    commands.extend(super::routes::commands());
    commands.extend(super::documents::commands());
    commands.extend(super::secrets::commands());
    commands.extend(super::bindings::commands());
    commands.extend(super::logins::commands());
    commands.extend(super::kmip::commands());
    commands.push(Command::SetTimeBack(crate::state::commands::SetTimeBack {
        to_ms: 2,
        policy_epoch: 3,
        measured: true,
    }));
    check("Command", &commands);
}

#[test]
fn entries_keep_their_bytes() {
    let command = Command::RemoveNode(RemoveNode { node_id: NodeId(3) });
    let guarded = Proposal {
        time_ms: 1_000,
        idempotency: Some(Idempotency {
            id: [1; 32],
            request_sha256: [2; 32],
        }),
        guard: Some(Precondition {
            policy_epoch: 3,
            role: Role::App,
            id: text("portal"),
            spki_sha256: [4; 32],
        }),
        command: command.clone(),
    };
    check("Proposal", &[Proposal::internal(1_000, command), guarded]);
}

fn sealed() -> Vec<u8> {
    b"sealed".to_vec()
}

fn create_key(number: u8) -> CreateKey {
    CreateKey {
        key_id: key(number),
        name: text("lab"),
        sealed: sealed(),
    }
}

fn put_policy() -> PutPolicy {
    PutPolicy {
        policy_id: text("lab"),
        expected_revision: 1,
        sealed: sealed(),
    }
}

fn genesis() -> Genesis {
    Genesis {
        cluster_id: ClusterId::from_bytes([1; 16]),
        trust_domain: text("ward.test"),
        format_version: 5,
        seal_wraps: vec![SealWrap {
            seal: text("file"),
            record: b"wrap".to_vec(),
        }],
        key_ring: b"ring".to_vec(),
        ca_key: b"authority".to_vec(),
        ca_certificates: vec![b"certificate".to_vec()],
        node: NodeRecord {
            node_id: NodeId(1),
            addresses: addresses(),
            public_key: b"public".to_vec(),
            replaces: Some(NodeId(2)),
        },
        identities: vec![FirstIdentity {
            role: Role::Operator,
            id: text("admin"),
            spki_sha256: [2; 32],
            not_after_ms: 3,
        }],
        policies: vec![put_policy()],
    }
}

fn addresses() -> Addresses {
    Addresses {
        api: text("a:1"),
        peer: text("p:2"),
        join: text("j:3"),
    }
}

fn cluster() -> Vec<Command> {
    vec![
        Command::Genesis(Box::new(genesis())),
        Command::AnchorAudit(AnchorAudit {
            heads: vec![AuditHead {
                node_id: NodeId(1),
                sequence: 2,
                hash: [3; 32],
                continues: true,
                key: Some(AuditKey {
                    public_key: [4; 32],
                    binding: b"binding".to_vec(),
                    certificate: b"certificate".to_vec(),
                }),
            }],
        }),
        Command::RemoveNode(RemoveNode { node_id: NodeId(3) }),
        Command::RaiseFormat(RaiseFormat {
            version: 5,
            next_node_id: 4,
        }),
    ]
}

fn access() -> Vec<Command> {
    vec![
        Command::EnrollDevice(EnrollDevice {
            device_id: text("mon-1"),
            gateway: text("edge"),
            sealed_inventory: b"inventory".to_vec(),
            key: create_key(1),
            offline_allowance_s: 3_600,
        }),
        Command::CreateJoinToken(CreateJoinToken {
            secret_sha256: [1; 32],
            role: Role::Node,
            id: text("4"),
            replaces: Some(NodeId(2)),
            expires_ms: 3,
        }),
        Command::ConsumeJoinToken(ConsumeJoinToken {
            secret_sha256: [1; 32],
            role: Role::Node,
            spki_sha256: [2; 32],
            not_after_ms: 3,
            node: Some(NodeJoin {
                addresses: addresses(),
                public_key: b"public".to_vec(),
            }),
        }),
        Command::RecordCertificate(RecordCertificate {
            role: Role::Gateway,
            id: text("edge"),
            spki_sha256: [1; 32],
            not_after_ms: 2,
        }),
        Command::AnnounceGateway(AnnounceGateway {
            gateway_id: text("edge"),
            role: GatewayRole::Edge,
            address: text("e:1"),
            pid: 2,
        }),
        Command::PutPolicy(put_policy()),
        Command::OrderContainment(OrderContainment {
            device_id: text("mon-1"),
            level: ContainLevel::Restrict,
            services: vec![text("adt")],
            case_id: text("INC-1"),
            by: text("admin"),
        }),
        Command::SetOfflineAllowance(SetOfflineAllowance {
            device_id: text("mon-1"),
            allowance_s: 60,
        }),
        Command::AcknowledgeContainment(AcknowledgeContainment {
            gateway_id: text("edge"),
            device_id: text("mon-1"),
            epoch: 1,
        }),
        Command::SettleContainment(SettleContainment {
            device_id: text("mon-1"),
            epoch: 1,
        }),
        Command::RevokeGateway(RevokeGateway {
            gateway_id: text("edge"),
        }),
        Command::ForgetGateway(ForgetGateway {
            gateway_id: text("edge"),
            epoch: 1,
        }),
    ]
}

fn typed_key() -> CreateTypedKey {
    CreateTypedKey {
        key: create_key(1),
        key_type: KeyType::Ed25519,
        public_key: b"public".to_vec(),
        labels: Labels::from([(text("ward"), text("4b"))]),
    }
}

fn rotate() -> RotateKey {
    RotateKey {
        key_id: key(1),
        expected_revision: 2,
        version: 3,
        sealed: sealed(),
    }
}

fn keys() -> Vec<Command> {
    vec![
        Command::CreateKey(create_key(1)),
        Command::RotateKey(rotate()),
        Command::SetKeyState(SetKeyState {
            key_id: key(1),
            state: KeyState::Disabled,
        }),
        Command::CreateTypedKey(typed_key()),
        Command::RotateSigningKey(RotateSigningKey {
            rotation: rotate(),
            public_key: b"public".to_vec(),
        }),
        Command::SetVersionState(SetVersionState {
            key_id: key(1),
            version: 2,
            state: KeyState::Disabled,
        }),
        Command::SetKeyMinimum(SetKeyMinimum {
            key_id: key(1),
            encrypt: 3,
            decrypt: 2,
        }),
        Command::SetKeyLabels(SetKeyLabels {
            key_id: key(1),
            set: Labels::from([(text("ward"), text("4b"))]),
            remove: vec![text("floor")],
        }),
        Command::PutAlias(PutAlias {
            name: text("alias/lab"),
            key_id: key(1),
            expected_revision: 2,
        }),
        Command::DeleteAlias(DeleteAlias {
            name: text("alias/lab"),
            expected_revision: 2,
        }),
        Command::SetKeyRotation(SetKeyRotation {
            key_id: key(1),
            period_s: 7_200,
            early_s: 60,
        }),
        Command::CreateImport(Box::new(CreateImport {
            import_id: [1; 16],
            name: text("lab"),
            key_type: KeyType::HmacSha256,
            role: Role::Operator,
            id: text("admin"),
            public_key: [2; 32],
            sealed: sealed(),
            expires_ms: 3,
        })),
        Command::ImportKey(Box::new(ImportKey {
            import_id: [1; 16],
            key: typed_key(),
            fingerprint: [2; 32],
        })),
    ]
}

fn quotas() -> Vec<Command> {
    vec![
        Command::PutQuota(PutQuota {
            role: Role::App,
            id: text("portal"),
            limits: vec![QuotaLimit {
                class: QuotaClass::Makes,
                amount: 100,
                window_s: 60,
            }],
        }),
        Command::DeleteQuota(DeleteQuota {
            role: Role::App,
            id: text("portal"),
        }),
    ]
}

fn approvals() -> Vec<Command> {
    vec![
        Command::RequestApproval(Box::new(RequestApproval {
            approval_id: [1; 16],
            message: text("ward.v1.DisableKeyRequest"),
            resource: text("lab"),
            request_sha256: [2; 32],
            sealed: sealed(),
            target_revision: 3,
        })),
        Command::ApproveRequest(ApproveRequest {
            approval_id: [1; 16],
            request_sha256: [2; 32],
            target_revision: 3,
            expires_ms: 4,
            spki_sha256: [5; 32],
        }),
        Command::RejectRequest(RejectRequest {
            approval_id: [1; 16],
        }),
        Command::Approved(Approved {
            approval_id: [1; 16],
            command: Box::new(Command::RemoveNode(RemoveNode { node_id: NodeId(3) })),
        }),
        Command::PutEndingPolicy(PutEndingPolicy {
            put: put_policy(),
            ends_ms: 2,
        }),
        Command::DeletePolicy(DeletePolicy {
            policy_id: text("lab"),
        }),
    ]
}

fn archives() -> Vec<Command> {
    vec![
        Command::StartRewrap(StartRewrap {
            key_id: key(1),
            target: 2,
            rate: 500,
            by: text("admin"),
        }),
        Command::SetArchiveFormat(SetArchiveFormat { format: 2 }),
        Command::CancelRewrap(CancelRewrap { key_id: key(1) }),
        Command::ReportArchive(Box::new(report())),
        Command::AnchorArchive(AnchorArchive {
            gateway_id: text("core"),
            archive_id: [1; 16],
            after: 2,
            head: [3; 32],
            entries: b"entries".to_vec(),
        }),
    ]
}

fn moves() -> Vec<Command> {
    vec![
        Command::MoveDevice(MoveDevice {
            device_id: text("mon-1"),
            gateway: text("edge"),
        }),
        Command::ReenrollDevice(Box::new(ReenrollDevice {
            device_id: text("mon-1"),
            gateway: text("edge"),
            sealed_inventory: sealed(),
            rotation: rotate(),
            offline_allowance_s: 4,
            by: text("admin"),
        })),
    ]
}

pub(super) fn report() -> ReportArchive {
    ReportArchive {
        gateway_id: text("core"),
        session: [1; 16],
        whole: true,
        damaged: 2,
        keys: vec![ReportedKey {
            key_id: key(3),
            ranges: vec![CensusRange {
                first: 4,
                last: 5,
                count: 6,
            }],
        }],
        rewraps: vec![ReportedRewrap {
            key_id: key(7),
            number: 8,
            left: 9,
            leased: true,
            cursor: 10,
            failed: 11,
            reason: text("KEY_DISABLED"),
        }],
    }
}
