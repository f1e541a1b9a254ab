//! The roles of people. Policies see each as a group, such as `Ward::Role::"auditor"`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// What an operator is there for (docs/concepts/people.md lists what each may do).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperatorRole {
    /// Sees devices, routes, keys and the cluster; changes nothing.
    Viewer,
    /// Connects, moves and retires devices; reads and replays what they sent.
    ClinicalEngineer,
    /// Contains devices, revokes identities, reads audit logs.
    Security,
    /// Reads audit logs, policies and identities; changes nothing.
    Auditor,
    /// May do everything.
    Administrator,
}

impl OperatorRole {
    /// All operator roles.
    pub const ALL: [Self; 5] = [
        Self::Viewer,
        Self::ClinicalEngineer,
        Self::Security,
        Self::Auditor,
        Self::Administrator,
    ];

    /// As policies, the wire and the command line write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::ClinicalEngineer => "clinical-engineer",
            Self::Security => "security",
            Self::Auditor => "auditor",
            Self::Administrator => "administrator",
        }
    }
}

impl fmt::Display for OperatorRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for OperatorRole {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|role| role.as_str() == text);
        found.ok_or("a role is viewer, clinical-engineer, security, auditor or administrator")
    }
}
