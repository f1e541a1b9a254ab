//! The guard against trading readable data for what no backup has (ADR 0091). It uses no I/O or
//! clock: `api::backup_guard` supplies the facts, and acts on the result.

#[cfg(test)]
mod tests;

use crate::state::{Index, Outcome, Proposal, RecordId, Role, apply};

/// What the settings demand of key material, the least first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BackupPolicy {
    Unscheduled,
    Warn,
    Refuse,
}

/// What a request would make depend on key material.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// A ciphertext is replaced by one under another key version.
    Rewrap,
    /// A key, device or secret is made.
    Creation,
    /// A key or secret that exists gets a new version.
    Rotation { by: Role },
}

impl BackupPolicy {
    /// The strictest policy of all members, so that one forgotten section turns nothing off.
    ///
    /// A member is `None` if it has not reported. It then counts as scheduled if the cluster has
    /// written a scheduled backup.
    pub(crate) fn of_cluster(
        members: impl IntoIterator<Item = Option<Self>>,
        has_scheduled_backup: bool,
    ) -> Self {
        let assumed = if has_scheduled_backup {
            Self::Warn
        } else {
            Self::Unscheduled
        };
        let policies = members.into_iter().map(|it| it.unwrap_or(assumed));
        policies.max().unwrap_or(assumed)
    }

    /// Whether a change is permitted only with evidence: for a rewrap, that a backup has the
    /// version, and otherwise that one can be written now.
    pub(crate) fn demands_backup(self, change: Change) -> bool {
        match change {
            Change::Rewrap => self != Self::Unscheduled,
            // It may answer a theft, and all older data stays under saved versions.
            Change::Rotation { by: Role::Operator } => false,
            Change::Creation | Change::Rotation { .. } => self == Self::Refuse,
        }
    }
}

impl Change {
    /// The key material that a proposal would make. It is applied on trial, so that a request for
    /// a name that exists still gets its usual answer: programs send those at every start.
    pub(crate) fn of_proposal(index: &Index, proposal: &Proposal, by: Role) -> Option<Self> {
        let effect = apply(index, 0, proposal);
        Material::of(&effect.answer.ok()?)?;

        let is_new = |id: &RecordId| {
            // A name has its record also after its removal, and with only settings.
            if let RecordId::Secret(name) = id {
                return index
                    .secret(name)
                    .ok()
                    .is_none_or(|it| it.newest_version() == 0);
            }
            matches!(id, RecordId::Key(_)) && index.get(id).is_none()
        };
        if effect.writes.into_vec().iter().any(|(id, _)| is_new(id)) {
            return Some(Self::Creation);
        }
        Some(Self::Rotation { by })
    }
}

/// What repeating a write after a restore cannot bring back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Material {
    /// New keys, also those of devices. Imports and scripts make thousands.
    Keys,
    /// A version of a key, or a value of a secret.
    Version,
}

impl Material {
    pub(crate) fn of(outcome: &Outcome) -> Option<Self> {
        if matches!(
            outcome,
            Outcome::KeyRotated { .. } | Outcome::SecretWritten { .. }
        ) {
            return Some(Self::Version);
        }

        let makes_keys = matches!(
            outcome,
            Outcome::KeyCreated { .. }
                | Outcome::DeviceEnrolled { .. }
                | Outcome::RoutesChanged { enrolled: 1.., .. }
        );
        makes_keys.then_some(Self::Keys)
    }
}
