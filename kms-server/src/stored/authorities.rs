//! Values of the rotation of the certificate authority.

use super::{sealed, text};
use crate::state::commands::*;
use crate::state::*;

pub(super) fn ids() -> Vec<RecordId> {
    vec![
        RecordId::Authorities,
        RecordId::NextAuthority,
        RecordId::Renewals(Role::Gateway, text("edge")),
    ]
}

pub(super) fn records() -> Vec<Record> {
    vec![
        Record::Authorities(Box::new(AuthoritiesRecord {
            steps: 1,
            step_ms: 2,
            step_changes: 3,
            retired: vec![b"retired".to_vec()],
            chains: vec![chain()],
        })),
        Record::NextAuthority(Box::new(NextAuthority {
            certificate: b"certificate".to_vec(),
            sealed: sealed(1),
        })),
        Record::Renewals(vec![Renewal {
            spki_sha256: [1; 32],
            steps: 2,
        }]),
    ]
}

pub(super) fn commands() -> Vec<Command> {
    let changes = [
        AuthorityChange::Prepare {
            certificate: b"certificate".to_vec(),
            sealed: b"sealed".to_vec(),
        },
        AuthorityChange::Activate,
        AuthorityChange::Retire {
            sealed: b"sealed".to_vec(),
        },
        AuthorityChange::ImportChain(chain()),
    ];
    let command = |change| {
        Command::ChangeAuthority(Box::new(ChangeAuthority {
            expected_steps: 1,
            change,
        }))
    };
    changes.map(command).into()
}

fn chain() -> ImportedChain {
    ImportedChain {
        authority: b"authority".to_vec(),
        certificates: vec![b"issued".to_vec()],
    }
}
