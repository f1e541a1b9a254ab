//! Values of secrets. Backups have these bytes too.

use common::secret::{CharacterClass, HiddenCause, PasswordRules};

use super::{check, sealed, text};
use crate::state::commands::{
    ChangeSecret, Command, DeleteSecret, ExpireSecretVersions, PutSecret, SecretChange,
    SettingsChange, UpdateSecret,
};
use crate::state::{
    HiddenVersion, Record, RecordId, Refusal, SecretDetails, SecretErasure, SecretRecord,
    SecretVersion, VersionFloor,
};

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::Secret(text("name")),
        RecordId::SecretValue(text("name"), 2),
        RecordId::SecretBytes,
        RecordId::VersionFloor,
        RecordId::SecretDetails(text("name")),
        RecordId::HiddenVersion(text("name"), 2),
        RecordId::SecretErasure,
    ]
}

pub(super) fn records() -> Vec<Record> {
    let secret = SecretRecord {
        revision: 4,
        last_version: 3,
        version_in_use: 2,
        owner: text("lab"),
        rules: Some(rules()),
        versions: vec![SecretVersion {
            version: 2,
            written_ms: 5,
            author: text("ops"),
            generated: true,
        }],
    };
    let hidden = HiddenVersion {
        stored: secret.versions[0].clone(),
        cause: HiddenCause::Removed,
        hidden_ms: 6,
        revision: 7,
        was_in_use: true,
    };
    let details = SecretDetails {
        max_versions: 5,
        cas_required: true,
        custom_metadata: [(text("k"), text("v"))].into(),
        configured_ms: 6,
        is_removed: false,
        hidden_count: 7,
    };
    vec![
        Record::Secret(Box::new(secret)),
        Record::SecretValue(sealed(1)),
        Record::SecretBytes(1),
        Record::VersionFloor(VersionFloor {
            version: 1,
            newest_key_ms: 2,
        }),
        Record::SecretDetails(Box::new(details)),
        Record::HiddenVersion(Box::new(hidden)),
        Record::SecretErasure(SecretErasure {
            term: 2,
            rotated_ms: 3,
        }),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    vec![
        Command::PutSecret(Box::new(PutSecret {
            name: text("name"),
            expected_revision: 1,
            sealed: b"sealed".to_vec(),
            rules: Some(rules()),
            owner: text("lab"),
            author: text("ops"),
        })),
        Command::UpdateSecret(UpdateSecret {
            name: text("name"),
            version_in_use: 2,
            owner: text("lab"),
        }),
        Command::DeleteSecret(DeleteSecret {
            name: text("name"),
            version: Some(2),
        }),
        Command::ChangeSecret(Box::new(ChangeSecret {
            name: text("name"),
            expected_revision: 3,
            change: SecretChange::Delete([2].into()),
        })),
        Command::ExpireSecretVersions(ExpireSecretVersions {
            name: text("name"),
            versions: [(2, 3)].into(),
        }),
    ]
}

pub(super) const REFUSALS: &[Refusal] = &[
    Refusal::SecretFull,
    Refusal::SecretVersionsFull,
    Refusal::SecretMetadataInvalid,
    Refusal::SecretVersionNotHidden,
];

#[test]
fn changes_and_causes_retain_their_bytes() {
    let settings = SettingsChange {
        max_versions: Some(5),
        cas_required: Some(false),
        clear_metadata: true,
        remove_metadata: [text("r")].into(),
        set_metadata: [(text("k"), text("v"))].into(),
        author: text("ops"),
    };
    let changes = [
        SecretChange::Delete([1].into()),
        SecretChange::Destroy([2].into()),
        SecretChange::UndeleteAsApplication([3].into()),
        SecretChange::UndeleteAsOperator([4].into()),
        SecretChange::Erase([5].into()),
        SecretChange::Configure(settings),
    ];
    check("SecretChange", &changes);

    let causes = [
        HiddenCause::Deleted,
        HiddenCause::Displaced,
        HiddenCause::Destroyed,
        HiddenCause::Removed,
    ];
    check("HiddenCauses", &[causes]);
}

fn rules() -> PasswordRules {
    use CharacterClass::{Digits, Lower, Symbols, Upper};
    PasswordRules {
        length: 8,
        alphabet: vec![Lower, Upper, Digits, Symbols],
        required: vec![Digits],
        symbols: text("!"),
        excluded: text("0"),
        letter_first: true,
    }
}
