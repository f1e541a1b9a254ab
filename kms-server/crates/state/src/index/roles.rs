//! Reads of the roles of operators.

use common::operator_role::OperatorRole;

use crate::{IdentityState, Index, OperatorRoles, Record, RecordId, Role};

impl Index {
    pub fn operator_roles(&self, id: &str) -> OperatorRoles {
        let stored = self.roles_at(&RecordId::OperatorRoles(id.to_owned()));
        stored.unwrap_or(OperatorRoles::ADMINISTRATOR)
    }

    /// The roles that a join token gives, if it names any.
    pub fn token_roles(&self, token_id: &[u8; 16]) -> Option<OperatorRoles> {
        self.roles_at(&RecordId::TokenRoles(*token_id))
    }

    /// Whether this operator is an administrator with a key, and no other is.
    pub fn is_last_administrator(&self, id: &str) -> bool {
        let administrators = self.identities(Role::Operator).filter(|operator| {
            let roles = self.operator_roles(&operator.id);
            operator.state == IdentityState::Active
                && !operator.keys.is_empty()
                && roles.contains(OperatorRole::Administrator)
        });
        administrators.map(|operator| operator.id.as_str()).eq([id])
    }

    fn roles_at(&self, id: &RecordId) -> Option<OperatorRoles> {
        let Record::OperatorRoles(roles) = self.get(id)? else {
            return None;
        };
        Some(*roles)
    }
}
