//! Values of KMIP. Backups have these bytes too.

use common::kmip::{Attribute, Content, ObjectId, ObjectKind, ObjectState};

use super::{check, text};
use crate::state::commands::{
    ChangeKmipDeletion, ChangeKmipObjects, Command, ContentChange, CreateKmipObject, DeletionStep,
    DestroyKmipObject, NameConflict, PutKmipClient, RecordKmipUse, RevokeKmipClient,
    SetKmipCertificate, SetKmipQuota,
};
use crate::state::{
    KmipCertificate, KmipClient, KmipDestruction, KmipKeyOwner, KmipObject, KmipScope, PinnedKey,
    Record, RecordId, Refusal,
};

const ID: ObjectId = ObjectId([1; 16]);
const KEY: [u8; 32] = [2; 32];

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::KmipScope(text("vms")),
        RecordId::KmipClient(text("array")),
        RecordId::KmipObject(text("vms"), ID),
        RecordId::KmipValue(text("vms"), ID),
        RecordId::KmipLastUse(text("vms"), ID),
        RecordId::KmipCertificate,
        RecordId::KmipPrivateKey(KmipKeyOwner::Authority),
        RecordId::EverSavedChanges,
    ]
}

pub(super) fn records() -> Vec<Record> {
    let client = KmipClient {
        scope: text("vms"),
        keys: vec![PinnedKey {
            spki_sha256: KEY,
            added_ms: 3,
            is_revoked: true,
        }],
        revision: 4,
    };
    let object = KmipObject {
        kind: ObjectKind::SecretData,
        revision: 2,
        change: 3,
        created_ms: 4,
        created_by: text("array"),
        content: content(),
        destruction: Some(KmipDestruction {
            by: text("client:array"),
            destroyed_ms: 5,
            waits_since_ms: 6,
        }),
    };

    vec![
        Record::KmipScope(KmipScope {
            quota: 4,
            objects: 3,
            destroyed: 2,
            bytes: 1,
        }),
        Record::KmipClient(Box::new(client)),
        Record::KmipObject(Box::new(object)),
        Record::KmipCertificate(Box::new(certificate())),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let client_key = KEY;
    let change = ContentChange {
        id: ID,
        expected_revision: 3,
        content: content(),
    };

    vec![
        Command::CreateKmipObject(Box::new(CreateKmipObject {
            client_key,
            id: ID,
            kind: ObjectKind::OpaqueObject,
            content: content(),
            sealed: b"sealed".to_vec(),
        })),
        Command::ChangeKmipObjects(ChangeKmipObjects {
            client_key,
            changes: vec![change],
        }),
        Command::DestroyKmipObject(DestroyKmipObject { client_key, id: ID }),
        Command::RecordKmipUse(RecordKmipUse { client_key, id: ID }),
        Command::ChangeKmipDeletion(ChangeKmipDeletion {
            scope: text("vms"),
            ids: [ID].into(),
            step: DeletionStep::Erase,
        }),
        Command::PutKmipClient(PutKmipClient {
            name: text("array"),
            scope: text("vms"),
            spki_sha256: KEY,
        }),
        Command::RevokeKmipClient(RevokeKmipClient {
            name: text("array"),
            spki_sha256: Some(KEY),
        }),
        Command::SetKmipQuota(SetKmipQuota {
            scope: text("vms"),
            quota: 5,
        }),
        Command::SetKmipCertificate(Box::new(SetKmipCertificate {
            certificate: certificate(),
            sealed_keys: vec![(KmipKeyOwner::Authority, b"sealed".to_vec())],
        })),
    ]
}

pub(super) const REFUSALS: &[Refusal] = &[
    Refusal::KmipClientRefused,
    Refusal::KmipClientNotFound,
    Refusal::KmipKeyTaken,
    Refusal::KmipScopeFixed,
    Refusal::KmipClientsFull,
    Refusal::KmipScopeNotFound,
    Refusal::KmipQuotaInvalid,
    Refusal::KmipScopeFull,
    Refusal::KmipObjectNotFound,
    Refusal::KmipObjectInvalid,
    Refusal::KmipNameTaken,
    Refusal::KmipObjectActive,
    Refusal::KmipObjectNotDestroyed,
];

/// Each is followed by its name, so that two variants cannot change places unnoticed.
#[test]
fn the_small_enums_retain_their_bytes() {
    fn named<T: std::fmt::Debug, const N: usize>(values: [T; N]) -> [(T, String); N] {
        values.map(|value| {
            let name = format!("{value:?}");
            (value, name)
        })
    }
    use NameConflict::{Refuse, RemoveNames, Replace};
    use ObjectKind::{OpaqueObject, SecretData, SymmetricKey};
    use ObjectState::{Active, Compromised, Deactivated, PreActive};

    let steps = [
        DeletionStep::Destroy,
        DeletionStep::Undelete(Refuse),
        DeletionStep::Undelete(RemoveNames),
        DeletionStep::Undelete(Replace),
        DeletionStep::Erase,
    ];
    let all = (
        named([SymmetricKey, SecretData, OpaqueObject]),
        named([PreActive, Active, Deactivated, Compromised]),
        named([KmipKeyOwner::Listeners, KmipKeyOwner::Authority]),
        named(steps),
    );
    check("KmipEnums", &[all]);
}

fn content() -> Content {
    Content {
        state: ObjectState::Deactivated,
        activation_s: Some(-1),
        deactivation_s: Some(2),
        names: vec![text("name")],
        attributes: vec![Attribute {
            name: text("x-a"),
            index: 3,
            value: b"value".to_vec(),
        }],
    }
}

fn certificate() -> KmipCertificate {
    KmipCertificate {
        revision: 2,
        chain: vec![b"own".to_vec()],
        authority: b"authority".to_vec(),
    }
}
