//! Tries a proposal with the state machine's own `apply`, on a copy of the records about access.

use envelope::fingerprint::KeyFingerprint;

use crate::state::commands::{Command, ConsumeJoinToken};
use crate::state::{
    Binding, Index, NEVER, Proposal, Record, RecordId, Refusal, Role, SpkiHash, Write, apply,
};

/// The records about access, before and after a proposal.
pub(crate) struct Trial {
    pub(crate) before: Index,
    pub(crate) after: Index,
}

impl Trial {
    /// An invitation of an operator is tried together with its use: under an existing name, that
    /// replaces roles and inviters. With `awaits_approval`, the approver is not known yet.
    ///
    /// # Errors
    /// What apply would refuse.
    pub(crate) fn of(
        index: &Index,
        proposal: &Proposal,
        awaits_approval: bool,
    ) -> Result<Self, Refusal> {
        let effect = apply(index, 0, proposal);
        effect.answer?;
        let writes = effect.writes.into_vec();
        let invitation = writes.iter().find_map(operator_invitation);

        let mut after = access_records(index);
        after.put_all(writes);

        if let Some((token_id, join)) = invitation {
            prepare_token(&mut after, token_id, awaits_approval);
            let joined = apply(&after, 0, &Proposal::internal(proposal.time_ms, join));
            after.put_all(joined.writes.into_vec());
        }

        let before = access_records(index);
        Ok(Self { before, after })
    }
}

/// A copy of what [`Access`](super::Access) reads, so that policies are evaluated without the lock
/// of the state. Its size does not depend on the number of keys and devices.
pub(crate) fn access_records(index: &Index) -> Index {
    index.sections(&[
        RecordId::Counters,
        RecordId::Cluster,
        RecordId::Identity(Role::Node, String::new()),
        RecordId::Identity(Role::Gateway, String::new()),
        RecordId::Identity(Role::App, String::new()),
        RecordId::Identity(Role::Operator, String::new()),
        RecordId::Gateway(String::new()),
        RecordId::Inviters(Role::Operator, String::new()),
        RecordId::PolicyEnd(String::new()),
        RecordId::OperatorRoles(String::new()),
        RecordId::LoginProvider,
        RecordId::Person(String::new()),
        RecordId::OperatorKey(String::new()),
        RecordId::UnusedLimit,
        RecordId::Authorities,
        RecordId::NextAuthority,
        RecordId::Renewals(Role::Operator, String::new()),
        RecordId::Binding(Role::Operator, String::new()),
        RecordId::PersonLink(String::new()),
        RecordId::StoredCertificates(Role::Operator, String::new()),
        RecordId::CancelledSteps,
        RecordId::ConsoleLinks(String::new()),
    ])
}

/// The id of an unused token for an operator, and a join with it.
fn operator_invitation(write: &Write) -> Option<([u8; 16], Command)> {
    let (RecordId::Token(token_id), Some(Record::Token(token))) = write else {
        return None;
    };
    if token.role != Role::Operator || token.consumed.is_some() {
        return None;
    }

    let join = Command::ConsumeJoinToken(ConsumeJoinToken {
        secret_sha256: token.secret_sha256,
        role: Role::Operator,
        spki_sha256: PLACEHOLDER_KEY,
        not_after_ms: NEVER,
        node: None,
    });
    Some((*token_id, join))
}

/// Puts placeholders where the invited person's key and the approver will be.
fn prepare_token(index: &mut Index, token_id: [u8; 16], awaits_approval: bool) {
    let binding_id = RecordId::TokenBinding(token_id);
    if index.get(&binding_id).is_some() {
        let commitment = KeyFingerprint::of(&PLACEHOLDER_KEY).commitment();
        index.put(binding_id, Some(Record::Binding(Binding::Key(commitment))));
    }

    let makers_id = RecordId::TokenMakers(token_id);
    if awaits_approval && let Some(Record::TokenMakers(mut makers)) = index.get(&makers_id).cloned()
    {
        makers.push(String::new());
        index.put(makers_id, Some(Record::TokenMakers(makers)));
    }
}

const PLACEHOLDER_KEY: SpkiHash = [0; 32];
