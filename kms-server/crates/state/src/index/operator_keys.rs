//! Reads of the ends of operators' keys.

use common::operator_role::OperatorRole;

use crate::{IdentityState, Index, NEVER, OperatorKey, Record, RecordId, Role};

impl Index {
    pub fn operator_key(&self, id: &str) -> &OperatorKey {
        match self.get(&RecordId::OperatorKey(id.to_owned())) {
            Some(Record::OperatorKey(key)) => key.as_ref(),
            Some(_) | None => &OperatorKey::UNLIMITED,
        }
    }

    /// The cluster's limit for unused keys.
    pub fn unused_limit_ms(&self) -> u64 {
        match self.get(&RecordId::UnusedLimit) {
            Some(Record::UnusedLimit(limit_ms)) => *limit_ms,
            Some(_) | None => NEVER,
        }
    }

    /// Whether an operator's key is refused at this time for one of its ends.
    pub fn has_key_ended(&self, id: &str, now_ms: u64) -> bool {
        self.operator_key(id).first_end_ms() <= now_ms && self.exempt_administrator() != Some(id)
    }

    /// The administrator whose key lasts longest. Its ends do not apply, so that one remains.
    pub fn exempt_administrator(&self) -> Option<&str> {
        self.administrators_with_key()
            .max_by_key(|id| self.operator_key(id).first_end_ms())
    }

    /// Those who are not revoked, whether or not their key has ended.
    pub(crate) fn administrators_with_key(&self) -> impl Iterator<Item = &str> {
        let administrators = self.identities(Role::Operator).filter(|operator| {
            let roles = self.operator_roles(&operator.id);
            operator.state == IdentityState::Active
                && roles.contains(OperatorRole::Administrator)
                && !operator.keys.is_empty()
        });
        administrators.map(|operator| operator.id.as_str())
    }

    pub(crate) fn token_key_end_ms(&self, token_id: [u8; 16]) -> Option<u64> {
        let Record::TokenKeyEnd(ends_ms) = self.get(&RecordId::TokenKeyEnd(token_id))? else {
            return None;
        };
        Some(*ends_ms)
    }
}
