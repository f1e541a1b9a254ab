//! Consistent copies of the state for backups, and the first snapshot of a restored node.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

use kms_server_state::{Index, NodeId, RecordId, Write};
use openraft::alias::{LeaderIdOf, LogIdOf, StoredMembershipOf};
use openraft::vote::RaftLeaderId;

use super::limits::SNAPSHOT_PAGE;
use super::snapshot::SnapshotWriter;
use super::{
    AppliedPosition, AppliedState, Member, Replica, SnapshotFolder, SnapshotPin, TypeConfig,
};

/// Records as they were at one index, while apply continues.
pub struct Export {
    pub index: u64,
    records: Records,
}

enum Records {
    All(Arc<AppliedState>, Arc<SnapshotPin>),
    Changed(Option<Vec<Write>>),
}

impl Export {
    /// The next records by id; none at the end. One without a value was removed.
    pub fn next_page(&mut self) -> Option<Vec<Write>> {
        match &mut self.records {
            Records::All(core, pin) => {
                let page = core.state.take_pinned(pin, SNAPSHOT_PAGE)?.into_iter();
                let page = page.filter(|(id, _)| id.is_backed_up());
                Some(page.map(|(id, record)| (id, Some(record))).collect())
            }
            Records::Changed(writes) => writes.take(),
        }
    }
}

impl Replica {
    /// All records that backups have, and what `read` finds at the same index. Blocking.
    pub fn export<T>(&self, read: impl FnOnce(&Index) -> T) -> (Export, T) {
        let core = &self.inner.core;
        core.between_entries(|applied| {
            let records = Records::All(Arc::clone(core), core.state.pin(applied.clone()));
            let index = applied.index();
            (Export { index, records }, self.read(read))
        })
    }

    /// As [`Self::export`], only those that changed after `since`; none if that is not known.
    pub fn export_changes<T>(
        &self,
        since: u64,
        read: impl FnOnce(&Index) -> T,
    ) -> Option<(Export, T)> {
        let core = &self.inner.core;
        core.between_entries(|applied| {
            let ids = core.state.journal.after(since)?;
            let state = core.state.index();
            let with_value = |id| {
                let record = state.get(&id).cloned();
                (id, record)
            };
            let records = Records::Changed(Some(ids.into_iter().map(with_value).collect()));
            let index = applied.index();
            Some((Export { index, records }, read(&state)))
        })
    }

    /// The records that changed after `since`, sorted; none if that is not known.
    pub fn changed_after(&self, since: u64) -> Option<Vec<RecordId>> {
        self.inner.core.state.journal.after(since)
    }

    /// Whether a complete backup is known to have a record as it is now. Dates would not show that,
    /// since the time can be set back.
    pub fn is_saved(&self, id: &RecordId) -> bool {
        self.read(|index| self.inner.core.state.journal.is_saved(index, id))
    }

    /// Tracks changes for [`Self::export_changes`], and forgets those up to `saved`. Blocking.
    pub fn track_changes(&self, saved: u64) {
        let core = &self.inner.core;
        core.between_entries(|applied| core.state.journal.start(applied.index()));
        core.state.journal.forget_through(saved);
    }
}

/// Writes `state` as the snapshot at `index` of a node without a log, which is the only member.
/// Raft continues from there when the replica is opened. Blocking.
pub fn seed(
    dir: &Path,
    (node_id, member): (NodeId, Member),
    index: u64,
    state: &Index,
) -> io::Result<()> {
    // Term 0, as the first entry of any log: the first election follows it.
    let leader = LeaderIdOf::<TypeConfig>::new(0, node_id);
    let log_id = Some(LogIdOf::<TypeConfig>::new(leader.to_committed(), index));
    let voters = vec![BTreeSet::from([node_id])];
    let membership = openraft::Membership::new(voters, BTreeMap::from([(node_id, member)]));
    let membership = membership.map_err(io::Error::other)?;
    let membership = StoredMembershipOf::<TypeConfig>::new(log_id, membership);
    let meta = AppliedPosition { log_id, membership }.to_snapshot_meta();
    let snapshots = dir.join("snapshots");
    // An interrupted restore may have left one with a higher index.
    if snapshots.exists() {
        std::fs::remove_dir_all(&snapshots)?;
    }
    let (folder, _) = SnapshotFolder::open(&snapshots)?;
    let mut writer = SnapshotWriter::begin(folder.begin()?, state.format_version(), &meta)?;
    for (id, record) in state.range_after(None) {
        writer.record(id, record)?;
    }
    let mut written = writer.finish()?;
    written.flush()?;
    folder.store(&meta, &written.finish()?).map(drop)
}
