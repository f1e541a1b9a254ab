//! How far the log is applied, and the membership that holds there.

use openraft::alias::{LogIdOf, SnapshotMetaOf, StoredMembershipOf};
use serde::{Deserialize, Serialize};

use crate::TypeConfig;

/// Stored with the records, in the same transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedPosition {
    pub(crate) log_id: Option<LogIdOf<TypeConfig>>,
    pub(crate) membership: StoredMembershipOf<TypeConfig>,
}

impl AppliedPosition {
    /// The index of the last applied entry; 0 before any.
    pub(crate) fn index(&self) -> u64 {
        self.log_id.map_or(0, |log_id| log_id.index)
    }

    /// Another entry is applied; a membership may begin with it.
    pub(crate) fn move_to(
        &mut self,
        log_id: LogIdOf<TypeConfig>,
        membership: Option<StoredMembershipOf<TypeConfig>>,
    ) {
        self.log_id = Some(log_id);
        if let Some(membership) = membership {
            self.membership = membership;
        }
    }

    /// What a snapshot taken here is called.
    pub(crate) fn to_snapshot_meta(&self) -> SnapshotMetaOf<TypeConfig> {
        SnapshotMetaOf::<TypeConfig> {
            last_log_id: self.log_id,
            last_membership: self.membership.clone(),
        }
    }
}

impl From<&SnapshotMetaOf<TypeConfig>> for AppliedPosition {
    fn from(meta: &SnapshotMetaOf<TypeConfig>) -> Self {
        Self {
            log_id: meta.last_log_id,
            membership: meta.last_membership.clone(),
        }
    }
}
