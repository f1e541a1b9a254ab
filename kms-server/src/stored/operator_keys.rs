//! Values of the ends of operators' keys.

use common::key_protection::KeyProtection;

use super::text;
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::OperatorKey(text("eve")),
        RecordId::TokenKeyEnd([1; 16]),
        RecordId::UnusedLimit,
    ]
}

pub(super) fn records() -> Vec<Record> {
    vec![
        Record::OperatorKey(Box::new(OperatorKey {
            ends_ms: 1,
            own_unused_ms: Some(2),
            unused_ends_ms: 3,
            protection: Some(([4; 32], KeyProtection::Passphrase)),
        })),
        Record::TokenKeyEnd(1),
        Record::UnusedLimit(1),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let token = CreateJoinToken {
        secret_sha256: [1; 32],
        role: Role::Operator,
        id: text("eve"),
        replaces: None,
        expires_ms: 2,
    };
    let roles = OperatorRoles::ADMINISTRATOR;
    vec![
        Command::InviteOperatorUntil(InviteOperatorUntil {
            invitation: InviteOperator { token, roles },
            ends_ms: 3,
        }),
        Command::SetOperatorEnd(SetOperatorEnd {
            id: Some(text("eve")),
            ends_ms: Some(1),
            unused_ms: Some(2),
        }),
        Command::DeclareKeyProtection(DeclareKeyProtection(KeyProtection::Token)),
    ]
}
