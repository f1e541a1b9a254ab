//! How far the cluster has followed the ledgers of archives.

use archive::kms::{AnchoredArchive, AnchoredArchives, LedgerBatch};
use bytes::Bytes;
use common::error::Error;
use envelope::id::ArchiveId;
pub use envelope::segment::LEDGER_PART_ENTRIES;
use envelope::segment::LedgerChain;
use ward_proto::v1;

use super::malformed_answer;

pub(crate) fn batch_to_wire(batch: &LedgerBatch) -> v1::LedgerPart {
    v1::LedgerPart {
        after: batch.after.entries,
        head: Bytes::copy_from_slice(&batch.after.head),
        entries: batch.entries.clone().into(),
    }
}

pub(crate) fn chain_from_wire(entries: u64, head: &[u8]) -> Result<LedgerChain, Error> {
    let head = head.try_into().map_err(|_| malformed_answer("head"))?;
    Ok(LedgerChain { entries, head })
}

pub(crate) fn archives_from_wire(
    answer: v1::ReadArchiveAnchorsResponse,
) -> Result<AnchoredArchives, Error> {
    let archive = |archive: v1::AnchoredArchive| {
        let id = ArchiveId::try_from(archive.archive_id.as_ref());
        Ok(AnchoredArchive {
            archive_id: id.map_err(|_| malformed_answer("archive id"))?,
            chain: chain_from_wire(archive.entries, &archive.head)?,
            anchored_ms: archive.anchored_ms,
        })
    };
    Ok(AnchoredArchives {
        gateway_id: answer.gateway_id,
        archives: answer
            .archives
            .into_iter()
            .map(archive)
            .collect::<Result<_, Error>>()?,
    })
}
