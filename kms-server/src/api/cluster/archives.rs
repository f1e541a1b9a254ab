//! The archives in the cluster's status, by which every reader tells whether it has all of them.

use bytes::Bytes;
use ward_proto::v1::ArchiveStatus;

use crate::api::context::NodeContext;
use crate::state::{ArchiveState, Index, KnownArchive};

pub(super) fn of(node: &NodeContext) -> Vec<ArchiveStatus> {
    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let all = index.known_archives(now_ms);
        let ids: Vec<_> = all.iter().filter_map(|it| it.archive_id).collect();
        all.into_iter()
            .map(|archive| describe(index, archive, &ids))
            .collect()
    })
}

fn describe(index: &Index, archive: KnownArchive, all_ids: &[[u8; 16]]) -> ArchiveStatus {
    let state = match archive.state {
        ArchiveState::Written => "written",
        ArchiveState::Former => "former",
        ArchiveState::Adopted(_) => "adopted",
        ArchiveState::Lost(_) => "lost",
        ArchiveState::Expired => "expired",
    };

    let id = archive.archive_id;
    let known = id.map(|id| index.archive_location(id));
    let mut locations = known.into_iter().flat_map(|it| [it.store, it.folder]);

    // A copy is registered under a derived id, but its ledger has that of the original.
    let is_original =
        |it: &[u8; 16]| id == Some(KnownArchive::id_of_copy(&archive.gateway_id, *it));
    let ledger_id = all_ids.iter().copied().find(is_original).or(id);
    let end = id.iter().flat_map(|id| &index.archive_end(id).segments);
    ArchiveStatus {
        end: end.map(Into::into).collect(),
        archive_id: ledger_id
            .map(|id| Bytes::copy_from_slice(&id))
            .unwrap_or_default(),
        location: locations.find(|it| !it.is_empty()).unwrap_or_default(),
        state: state.to_owned(),
        written_ms: index.written_ms(&archive),
        name: archive.name,
    }
}
