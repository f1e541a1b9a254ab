//! Values of seals, backups and destruction. Backups have these bytes too.

use super::{check, key, text};
use crate::backup::Entry;
use crate::state::commands::*;
use crate::state::*;

#[test]
fn steps_and_entries_keep_their_bytes() {
    check("SealKind", &kinds());
    check("RootWrap", &wraps());
    check("AdvanceRotation", &rotation_steps());
    check("ChangeBackups", &backup_changes());
    use DestructionStep::{Cancel, Certify, Delete};
    check("DestructionStep", &[Cancel, Delete, Certify]);
    let record = Entry::Record(RecordId::Changes, Some(Record::Changes(1)));
    check(
        "BackupEntry",
        &[Entry::EraseKey(2, b"sealed".to_vec()), record],
    );
}

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::KeyRing,
        RecordId::ManualSeal,
        RecordId::DepartedNode(NodeId(1)),
        RecordId::Changes,
        RecordId::Backup([1; 8]),
        RecordId::Destruction(key(1), 2),
        RecordId::DestructionDue(1, key(2), 3),
        RecordId::UncertifiedDestruction(key(1), 2),
        RecordId::LastUse(key(1), 2),
        RecordId::AwaitedOrders(text("edge")),
    ]
}

pub(super) fn records() -> Vec<Record> {
    let ring = KeyRingRecord {
        revision: 1,
        root_version: 2,
        seals: vec![seal()],
        pending_seal: Some(pending()),
        oldest_term: 3,
        middle_terms: vec![4],
        active_term: 5,
        staged_term: Some(6),
        records: 7,
        rewrapped: 8,
        erase_through: 9,
        unerasable_until_ms: 10,
        erased_below: 11,
        erased_by: vec![NodeId(12)],
    };
    let destruction = DestructionRecord {
        key_id: key(1),
        version: 2,
        scheduled_by: text("admin"),
        approved_by: Some(text("second")),
        due_ms: 3,
        deletion: Some(Deletion {
            deleted_ms: 4,
            term: 5,
            predates_erase_keys: true,
            certified_ms: 6,
        }),
    };
    vec![
        Record::KeyRing(Box::new(ring)),
        Record::ManualSeal(ManualSeal {
            by: text("admin"),
            sealed_ms: 1,
        }),
        Record::DepartedNode(DepartedNode {
            node_id: NodeId(1),
            erased_below: 2,
            newest_term: 3,
            superseded_ms: Some(4),
        }),
        Record::Changes(1),
        Record::Backup(backup()),
        Record::Destruction(Box::new(destruction)),
        Record::DestructionDue,
        Record::UncertifiedDestruction,
        Record::LastUse(1),
        Record::AwaitedOrders,
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let key_id = key(1);
    let version = 2;
    vec![
        Command::ChangeKeyRing(Box::new(ChangeKeyRing {
            expected_revision: 1,
            seals: vec![seal()],
            pending_seal: Some(pending()),
            staged: Some(StagedTerm {
                term: 2,
                new_root: true,
                key_ring: b"ring".to_vec(),
            }),
        })),
        Command::AdvanceRotation(rotation_steps().remove(0)),
        Command::SetManualSeal(SetManualSeal { sealed: true }),
        Command::ChangeBackups(ChangeBackups::Verify([1; 8])),
        Command::ScheduleDestruction(ScheduleDestruction {
            key_id,
            version,
            wait_s: 3,
        }),
        Command::AdvanceDestruction(AdvanceDestruction {
            key_id,
            version,
            step: DestructionStep::Delete,
        }),
        Command::RecordKeyUses(RecordKeyUses(vec![KeyUse {
            key_id,
            version,
            used_ms: 3,
        }])),
        Command::AdoptOrders(orders()),
    ]
}

pub(super) fn orders() -> AdoptOrders {
    AdoptOrders {
        gateway_id: text("edge"),
        orders: vec![OrderContainment {
            device_id: text("mon-1"),
            level: ContainLevel::Isolate,
            services: Vec::new(),
            case_id: text("case"),
            by: text("edge"),
        }],
        ended: vec![EndedGateway {
            gateway_id: text("stolen"),
            through: 2,
        }],
        last: true,
    }
}

fn kinds() -> Vec<SealKind> {
    let token = SealKind::Pkcs11 {
        key_label: text("ward"),
        ciphertext: b"secret".to_vec(),
    };
    vec![
        SealKind::File,
        SealKind::Shares {
            threshold: 3,
            count: 5,
        },
        token,
    ]
}

fn wraps() -> Vec<RootWrap> {
    let root = b"root".to_vec();
    let public_key = b"public".to_vec();
    vec![
        RootWrap::UnderSecret(root.clone()),
        RootWrap::ToPublicKey { root, public_key },
    ]
}

fn seal() -> SealRecord {
    SealRecord {
        name: text("file:1"),
        kind: SealKind::File,
        wrap: wraps().remove(1),
        added_ms: 1,
        proved_ms: 2,
    }
}

fn pending() -> PendingSeal {
    PendingSeal {
        name: text("shares:2"),
        kind: kinds().remove(1),
        replaces: true,
        added_ms: 3,
    }
}

fn rotation_steps() -> Vec<AdvanceRotation> {
    let id = RecordId::Cluster;
    let sealed = b"sealed".to_vec();
    vec![
        AdvanceRotation::Activate {
            term: 1,
            records: 2,
        },
        AdvanceRotation::Rewrap(vec![Rewrapped { id, sealed }]),
        AdvanceRotation::Retire {
            expected_revision: 1,
            key_ring: b"ring".to_vec(),
        },
        AdvanceRotation::ConfirmErasure {
            below: 1,
            nodes: vec![NodeId(2)],
        },
    ]
}

fn point(index: u64) -> BackupPoint {
    BackupPoint {
        index,
        time_ms: index + 1,
        changes: index + 2,
    }
}

fn backup() -> Box<BackupRecord> {
    Box::new(BackupRecord {
        backup_id: [1; 8],
        location: text("/backups/a.wbk"),
        name: Some(text("a")),
        snapshot: point(2),
        through: point(5),
        increments: 8,
        bytes: 9,
        seals: vec![text("file:1")],
        key_ring_revision: 10,
        oldest_term: 11,
        verified_ms: 12,
    })
}

fn backup_changes() -> Vec<ChangeBackups> {
    let backup_id = [1; 8];
    vec![
        ChangeBackups::Begin(backup()),
        ChangeBackups::Complete {
            backup_id,
            bytes: 2,
            verified: true,
        },
        ChangeBackups::Extend {
            backup_id,
            through: point(2),
        },
        ChangeBackups::Verify(backup_id),
        ChangeBackups::Remove(backup_id),
    ]
}
