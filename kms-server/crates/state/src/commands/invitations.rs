//! Operators who are invited with roles, and edges with a group; identities that are revoked.

use serde::{Deserialize, Serialize};

use super::groups;
use super::identities::{CreateJoinToken, token_id};
use super::roles::check_administrator_remains;
use crate::context::ApplyContext;
use crate::names::is_id;
use crate::{IdentityState, OperatorRoles, Outcome, Record, RecordId, Refusal, Role};

/// A join token for an operator, with the roles that it gives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InviteOperator {
    pub token: CreateJoinToken,
    /// They replace those that the id had.
    pub roles: OperatorRoles,
}

impl InviteOperator {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.token.role != Role::Operator {
            return Err(Refusal::NameInvalid);
        }
        check_administrator_remains(context.index, &self.token.id, self.roles)?;
        let id = RecordId::TokenRoles(token_id(&self.token.secret_sha256));
        context.writes.put(id, Record::OperatorRoles(self.roles));
        self.token.apply(context)
    }
}

/// The same, with the end of the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InviteOperatorUntil {
    pub invitation: InviteOperator,
    /// Milliseconds since 1970-01-01 UTC.
    pub ends_ms: u64,
}

impl InviteOperatorUntil {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let id = RecordId::TokenKeyEnd(token_id(&self.invitation.token.secret_sha256));
        context.writes.put(id, Record::TokenKeyEnd(self.ends_ms));
        self.invitation.apply(context)
    }
}

/// An operator or application whose requests are refused from now on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeIdentity {
    pub role: Role,
    pub id: String,
}

impl RevokeIdentity {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        let identity = index.identity(self.role, &self.id);
        let identity = identity.filter(|it| matches!(it.role, Role::Operator | Role::App));
        let mut identity = identity.ok_or(Refusal::IdentityUnknown)?.clone();
        let mut tokens: Vec<_> = index.tokens_for(self.role, &self.id).collect();
        if self.role == Role::Operator {
            if index.is_last_administrator(&self.id) {
                return Err(Refusal::LastAdministrator);
            }
            // Whoever stole the identity may have invited another.
            tokens.extend(index.tokens_made_by(&self.id));
            super::sessions::withdraw(context, &self.id);
        }
        for token in tokens {
            super::identities::remove_token(context, token);
        }
        identity.state = IdentityState::Revoked;
        context.counters.identity_epoch += 1;
        let id = RecordId::Identity(self.role, self.id.clone());
        context.writes.put(id, Record::Identity(identity));
        Ok(Outcome::Stored)
    }
}

/// A join token for an edge gateway, with the group that it gives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InviteMember {
    pub token: CreateJoinToken,
    pub group: String,
}

impl InviteMember {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.token.role != Role::Gateway || !is_id(&self.group) {
            return Err(Refusal::NameInvalid);
        }
        groups::check(context.index, &self.token.id, Some(&self.group))?;
        let id = RecordId::TokenGroup(token_id(&self.token.secret_sha256));
        context.writes.put(id, Record::Group(self.group.clone()));
        self.token.store(context)
    }
}
