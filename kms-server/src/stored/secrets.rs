//! Values of secrets. Backups have these bytes too.

use common::secret::{CharacterClass, PasswordRules};

use super::{sealed, text};
use crate::state::commands::{Command, DeleteSecret, PutSecret, UpdateSecret};
use crate::state::{Record, RecordId, SecretRecord, SecretVersion, VersionFloor};

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::Secret(text("name")),
        RecordId::SecretValue(text("name"), 2),
        RecordId::SecretBytes,
        RecordId::VersionFloor,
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
    vec![
        Record::Secret(Box::new(secret)),
        Record::SecretValue(sealed(1)),
        Record::SecretBytes(1),
        Record::VersionFloor(VersionFloor {
            version: 1,
            newest_key_ms: 2,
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
    ]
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
