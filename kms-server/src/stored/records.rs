//! Records and their ids, as snapshots have them.

use envelope::id::ClusterId;

use super::{check, key, sealed, text};
use crate::state::{
    Addresses, AliasRecord, Anchor, AnchoredArchive, AnchoredArchives, ApprovalRecord, Approver,
    ArchiveReport, AuditAnchors, AuditKey, CensusRange, ClusterRecord, Consumption, ContainLevel,
    ContainmentRecord, Counters, DeviceRecord, DeviceState, GatewayRecord, GatewayRole, HeldKey,
    IdempotencyRecord, IdentityKey, IdentityRecord, IdentityState, ImportRecord, IncarnationRecord,
    KeyCensus, KeyRecord, KeyRotation, KeyState, KeyTraits, KeyType, Labels, NodeId, NodeRecord,
    Outcome, PolicyRecord, QuotaClass, QuotaLimit, QuotaRecord, Record, RecordId, RevokedGateway,
    RewrapProgress, RewrapRecord, RewrapState, Role, SealWrap, TokenRecord, VersionRecord,
};

#[test]
fn record_ids_keep_their_bytes() {
    let ids = [
        RecordId::Counters,
        RecordId::Cluster,
        RecordId::Key(key(1)),
        RecordId::KeyVersion(key(1), 2),
        RecordId::KeyName(text("lab")),
        RecordId::Device(text("mon-1")),
        RecordId::Identity(Role::App, text("portal")),
        RecordId::Node(NodeId(1)),
        RecordId::Token([1; 16]),
        RecordId::Gateway(text("edge")),
        RecordId::Policy(text("lab")),
        RecordId::Idempotency([1; 32]),
        RecordId::IdempotencyExpiry(1, [2; 32]),
        RecordId::Containment(text("mon-1")),
        RecordId::FormerOrders(text("mon-1")),
        RecordId::Acknowledgement(text("mon-1"), text("edge")),
        RecordId::FormerGateway(text("edge")),
        RecordId::AuditTrail(NodeId(1)),
        RecordId::KeyTraits(key(1)),
        RecordId::PublicKey(key(1), 2),
        RecordId::KeyLabels(key(1)),
        RecordId::Alias(text("alias/lab")),
        RecordId::KeyAlias(key(1), text("alias/lab")),
        RecordId::KeyRotation(key(1)),
        RecordId::RotationDue(1, key(2)),
        RecordId::Import([1; 16]),
        RecordId::ImportExpiry(1, [2; 16]),
        RecordId::KeyOrigin(key(1)),
        RecordId::ImportedMaterial([1; 32]),
        RecordId::Quota(Role::App, text("portal")),
        RecordId::Approval([1; 16]),
        RecordId::ApprovalExpiry(1, [2; 16]),
        RecordId::TokenMakers([1; 16]),
        RecordId::Inviters(Role::Operator, text("admin")),
        RecordId::PolicyEnd(text("lab")),
        RecordId::PolicyEnding(1, text("lab")),
        RecordId::DeletedPolicy(text("lab")),
        RecordId::Rewrap(key(1)),
        RecordId::RunningRewrap(key(1)),
        RecordId::RewrapProgress(key(1), text("core")),
        RecordId::ArchiveReport(text("core")),
        RecordId::KeyCensus(key(1), text("core")),
        RecordId::AnchoredArchives(text("core")),
        RecordId::Incarnation(Role::Gateway, text("edge")),
        RecordId::HeldKeys(text("mon-1")),
    ];
    let later = [
        super::recovery::ids(),
        super::authorities::ids(),
        super::groups::ids(),
        super::paths::ids(),
        super::register::ids(),
        super::runs::ids(),
        super::offline::ids(),
        vec![RecordId::LocalOrders(text("core"))],
        vec![RecordId::UnarchivedSince(text("core"))],
        super::operator_keys::ids(),
        super::routes::ids(),
        super::documents::ids(),
        super::secrets::ids(),
        super::bindings::ids(),
        super::logins::ids(),
        super::kmip::ids(),
        vec![RecordId::LatestDate, RecordId::ArchiveFormat],
    ];
    check("RecordId", &[&ids[..], &later.concat()].concat());
}

// What only fields have: one value of each.
#[test]
fn kinds_and_states_keep_their_bytes() {
    use ContainLevel::{Isolate, None, Observe, Restrict, Revoke};
    use KeyType::{Aes256Gcm, EcdsaP256, Ed25519, HmacSha256};
    use QuotaClass::{Makes, Opens, Uses};
    use RewrapState::{Cancelled, Complete, Running};
    use Role::{App, Device, Gateway, Node, Operator};
    check("ContainLevel", &[None, Observe, Restrict, Isolate, Revoke]);
    check("DeviceState", &[DeviceState::Active, DeviceState::Revoked]);
    check("GatewayRole", &[GatewayRole::Edge, GatewayRole::Core]);
    let states = [IdentityState::Active, IdentityState::Revoked];
    check("IdentityState", &states);
    check("KeyState", &[KeyState::Enabled, KeyState::Disabled]);
    check("KeyType", &[Aes256Gcm, HmacSha256, Ed25519, EcdsaP256]);
    check("QuotaClass", &[Opens, Makes, Uses]);
    check("RewrapState", &[Running, Complete, Cancelled]);
    check("Role", &[Node, Gateway, Device, App, Operator]);
}

#[test]
fn records_keep_their_bytes() {
    let mut records = cluster();
    records.extend(identities());
    records.extend(keys());
    records.extend(policies());
    records.extend(containment());
    records.extend(archives());
    records.push(Record::ArchiveFormat(2));
    records.extend(super::recovery::records());
    records.extend(super::authorities::records());
    records.extend(super::groups::records());
    records.extend(super::paths::records());
    records.extend(super::register::records());
    records.extend(super::runs::records());
    records.extend(super::offline::records());
    records.push(Record::LocalOrders(super::local_orders::report().orders));
    records.push(Record::UnarchivedSince(2));
    records.extend(super::operator_keys::records());
    records.extend(super::routes::records());
    records.extend(super::documents::records());
    records.extend(super::secrets::records());
    records.extend(super::bindings::records());
    records.extend(super::logins::records());
    records.extend(super::kmip::records());
    records.push(Record::LatestDate(1));
    check("Record", &records);
}

fn cluster() -> Vec<Record> {
    vec![
        Record::Counters(Counters {
            time_ms: 1,
            policy_epoch: 2,
            identity_epoch: 3,
            next_node_id: 4,
        }),
        Record::Cluster(Box::new(ClusterRecord {
            cluster_id: ClusterId::from_bytes([1; 16]),
            trust_domain: text("ward.test"),
            format_version: 5,
            seal_wraps: vec![SealWrap {
                seal: text("file"),
                record: b"wrap".to_vec(),
            }],
            key_ring: sealed(2),
            ca_key: sealed(3),
            ca_certificates: vec![b"certificate".to_vec()],
            created_ms: 4,
        })),
        Record::Node(Box::new(NodeRecord {
            node_id: NodeId(1),
            addresses: Addresses {
                api: text("a:1"),
                peer: text("p:2"),
                join: text("j:3"),
            },
            public_key: b"public".to_vec(),
            replaces: Some(NodeId(2)),
        })),
        Record::AuditTrail(AuditAnchors {
            node_id: NodeId(1),
            keys: vec![AuditKey {
                public_key: [2; 32],
                binding: b"binding".to_vec(),
                certificate: b"certificate".to_vec(),
            }],
            anchors: vec![Anchor {
                sequence: 3,
                hash: [4; 32],
                time_ms: 5,
                fork: true,
            }],
        }),
    ]
}

fn identities() -> Vec<Record> {
    vec![
        Record::Device(Box::new(DeviceRecord {
            device_id: text("mon-1"),
            state: DeviceState::Revoked,
            key_id: key(1),
            gateway: text("edge"),
            enrolled_ms: 2,
            revision: 3,
            sealed: sealed(4),
        })),
        Record::Identity(IdentityRecord {
            role: Role::Gateway,
            id: text("edge"),
            state: IdentityState::Revoked,
            keys: vec![IdentityKey {
                spki_sha256: [1; 32],
                not_after_ms: 2,
            }],
        }),
        Record::Token(Box::new(TokenRecord {
            secret_sha256: [1; 32],
            role: Role::Node,
            id: text("2"),
            replaces: Some(NodeId(3)),
            expires_ms: 4,
            consumed: Some(Consumption {
                spki_sha256: [5; 32],
                id: text("6"),
            }),
        })),
        Record::Gateway(GatewayRecord {
            gateway_id: text("edge"),
            role: GatewayRole::Core,
            address: text("e:1"),
            pid: 2,
            announced_ms: 3,
        }),
        Record::Idempotency(IdempotencyRecord {
            request_sha256: [1; 32],
            index: 2,
            outcome: Outcome::TokenCreated,
            expires_ms: 3,
        }),
        Record::IdempotencyExpiry,
        Record::Quota(QuotaRecord {
            role: Role::App,
            id: text("portal"),
            revision: 1,
            limits: vec![QuotaLimit {
                class: QuotaClass::Uses,
                amount: 2,
                window_s: 3,
            }],
        }),
        Record::TokenMakers(vec![text("admin")]),
        Record::Inviters(vec![text("admin")]),
    ]
}

fn keys() -> Vec<Record> {
    vec![
        Record::Key(KeyRecord {
            key_id: key(1),
            name: text("lab"),
            state: KeyState::Disabled,
            primary: 2,
            revision: 3,
            epoch: 4,
            created_ms: 5,
        }),
        Record::KeyVersion(VersionRecord {
            version: 1,
            state: KeyState::Disabled,
            created_ms: 2,
            sealed: sealed(3),
        }),
        Record::KeyName(key(1)),
        Record::KeyTraits(KeyTraits {
            key_type: KeyType::EcdsaP256,
            minimum_encrypt: 2,
            minimum_decrypt: 1,
        }),
        Record::PublicKey(b"public".to_vec()),
        Record::KeyLabels(Labels::from([(text("ward"), text("4b"))])),
        Record::Alias(AliasRecord {
            name: text("alias/lab"),
            revision: 1,
            key_id: Some(key(2)),
        }),
        Record::KeyAlias,
        Record::KeyRotation(KeyRotation {
            period_s: 7_200,
            early_s: 60,
            due_ms: 1,
        }),
        Record::RotationDue,
        Record::Import(Box::new(ImportRecord {
            import_id: [1; 16],
            name: text("lab"),
            key_type: KeyType::HmacSha256,
            role: Role::Operator,
            id: text("admin"),
            public_key: [2; 32],
            sealed: sealed(3),
            expires_ms: 4,
        })),
        Record::ImportExpiry,
        Record::KeyOrigin,
        Record::ImportedMaterial(key(1)),
    ]
}

fn policies() -> Vec<Record> {
    vec![
        Record::Policy(PolicyRecord {
            policy_id: text("lab"),
            revision: 1,
            sealed: sealed(2),
        }),
        Record::PolicyEnd(1),
        Record::PolicyEnding,
        Record::DeletedPolicy(1),
        Record::Approval(Box::new(ApprovalRecord {
            approval_id: [1; 16],
            proposer: text("admin"),
            message: text("ward.v1.DisableKeyRequest"),
            resource: text("lab"),
            request_sha256: [2; 32],
            sealed: sealed(3),
            target_revision: 4,
            expires_ms: 5,
            approver: Some(Approver {
                id: text("other"),
                spki_sha256: [6; 32],
            }),
        })),
        Record::ApprovalExpiry,
    ]
}

fn containment() -> Vec<Record> {
    vec![
        Record::FormerOrders(vec![ContainmentRecord::initial("mon-1", 1)]),
        Record::Containment(Box::new(ContainmentRecord {
            device_id: text("mon-1"),
            level: ContainLevel::Restrict,
            services: vec![text("adt")],
            epoch: 1,
            ordered_ms: 2,
            by: text("admin"),
            case_id: text("INC-1"),
            settled_epoch: 3,
            allowance_s: 4,
            allowance_held_s: 5,
            revision: 6,
        })),
        Record::Acknowledgement(1),
        Record::FormerGateway(RevokedGateway {
            gateway_id: text("edge"),
            epoch: 1,
        }),
        Record::Incarnation(IncarnationRecord {
            current: 2,
            ended: 1,
            readmission: Some([1; 16]),
        }),
        Record::HeldKeys(vec![HeldKey {
            spki_sha256: [1; 32],
            gateway_id: text("edge"),
            incarnation: 2,
        }]),
    ]
}

fn archives() -> Vec<Record> {
    vec![
        Record::Rewrap(Box::new(RewrapRecord {
            key_id: key(1),
            number: 2,
            target: 3,
            rate: 4,
            state: RewrapState::Cancelled,
            started_ms: 5,
            ended_ms: 6,
            by: text("admin"),
        })),
        Record::RunningRewrap,
        Record::RewrapProgress(Box::new(RewrapProgress {
            number: 1,
            total: 2,
            left: 3,
            leased: true,
            cursor: 4,
            failed: 5,
            reason: text("KEY_DISABLED"),
        })),
        Record::ArchiveReport(Box::new(ArchiveReport {
            gateway_id: text("core"),
            session: [1; 16],
            whole: true,
            damaged: 2,
            reported_ms: 3,
        })),
        Record::KeyCensus(Box::new(KeyCensus {
            session: [1; 16],
            ranges: vec![CensusRange {
                first: 2,
                last: 3,
                count: 4,
            }],
        })),
        Record::AnchoredArchives(Box::new(AnchoredArchives {
            gateway_id: text("core"),
            archives: vec![AnchoredArchive {
                archive_id: [1; 16],
                entries: 2,
                head: [3; 32],
                anchored_ms: 4,
            }],
        })),
    ]
}
