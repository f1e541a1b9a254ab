//! The roles of an operator.

use common::operator_role::OperatorRole;
use serde::{Deserialize, Serialize};

/// A set of roles, a bit for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OperatorRoles(u32);

impl OperatorRoles {
    /// Those of an operator who was given none, as all were in the first release.
    pub const ADMINISTRATOR: Self = Self(bit(OperatorRole::Administrator));

    pub fn contains(self, role: OperatorRole) -> bool {
        self.0 & bit(role) != 0
    }

    /// Those of them that the built-in policies let approve.
    #[must_use]
    pub fn approving(self) -> Self {
        Self(self.0 & (bit(OperatorRole::Administrator) | bit(OperatorRole::Security)))
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn iter(self) -> impl Iterator<Item = OperatorRole> {
        let all = OperatorRole::ALL.into_iter();
        all.filter(move |role| self.contains(*role))
    }
}

impl FromIterator<OperatorRole> for OperatorRoles {
    fn from_iter<I: IntoIterator<Item = OperatorRole>>(roles: I) -> Self {
        Self(roles.into_iter().fold(0, |bits, role| bits | bit(role)))
    }
}

/// These numbers are stored.
const fn bit(role: OperatorRole) -> u32 {
    match role {
        OperatorRole::Viewer => 1,
        OperatorRole::ClinicalEngineer => 2,
        OperatorRole::Security => 4,
        OperatorRole::Auditor => 8,
        OperatorRole::Administrator => 16,
    }
}
