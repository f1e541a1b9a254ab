//! Reads of the roles of operators.

use crate::{Index, OperatorRoles, Record, RecordId};

impl Index {
    pub fn operator_roles(&self, id: &str) -> OperatorRoles {
        let stored = self.roles_at(&RecordId::OperatorRoles(id.to_owned()));
        stored.unwrap_or(OperatorRoles::ADMINISTRATOR)
    }

    /// The roles that a join token gives, if it names any.
    pub fn token_roles(&self, token_id: &[u8; 16]) -> Option<OperatorRoles> {
        self.roles_at(&RecordId::TokenRoles(*token_id))
    }

    /// Whether this operator is an administrator with a key that has not ended, and no other is.
    pub fn is_last_administrator(&self, id: &str) -> bool {
        let now_ms = self.counters().time_ms;
        self.administrators_with_key()
            .filter(|it| !self.has_key_ended(it, now_ms))
            .eq([id])
    }

    fn roles_at(&self, id: &RecordId) -> Option<OperatorRoles> {
        let Record::OperatorRoles(roles) = self.get(id)? else {
            return None;
        };
        Some(*roles)
    }
}
