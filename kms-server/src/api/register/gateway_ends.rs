//! The parts of ReportArchive that store and read the newest segments of archives.

use ward_proto::v1::{CopyEnd, EndReport, NewestSegment, StoredEnds};

use super::gateway_write::send;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::state::Index;
use crate::state::commands::{Command, ReportArchiveEnd};

/// Stores the end of the caller's archive, unless it is empty. Returns the stored one, with those
/// of the caller's former copies; `None` if it has registered no archive.
pub(crate) async fn exchange(
    call: &RequestContext,
    report: EndReport,
) -> Result<Option<StoredEnds>, ApiError> {
    let replica = &call.node.replica;
    let gateway_id = call.caller.id.id();
    let Some(archive_id) = replica.read(|index| index.written_archive(gateway_id)) else {
        return Ok(None);
    };

    let segments = report.segments.iter().map(NewestSegment::parse);
    let copies = report.continued_copies.iter().map(|id| parse_id(id));
    let command = ReportArchiveEnd {
        gateway_id: gateway_id.to_owned(),
        archive_id,
        segments: segments.collect::<Option<_>>().ok_or_else(invalid_id)?,
        continued_copies: copies.collect::<Result<_, _>>()?,
        number: report.number,
    };

    let is_stored = command.continued_copies.is_empty()
        && replica.read(|index| {
            let stored = index.archive_end(&archive_id);
            stored.segments == command.segments && stored.number >= command.number
        });
    if !is_stored && !command.segments.is_empty() {
        send(call, Command::ReportArchiveEnd(Box::new(command))).await?;
    }

    let now_ms = call.now_ms();
    Ok(Some(replica.read(|index| {
        ends(index, &archive_id, &index.former_copies(gateway_id, now_ms))
    })))
}

/// The ends of the archive with this id in its ledger, and of its copies.
pub(crate) fn of(call: &RequestContext, ledger_id: &[u8]) -> Result<StoredEnds, ApiError> {
    let archive_id = parse_id(ledger_id)?;
    let replica = &call.node.replica;
    Ok(replica.read(|index| ends(index, &archive_id, &index.copies_of(archive_id))))
}

fn ends(index: &Index, archive_id: &[u8; 16], copy_ids: &[[u8; 16]]) -> StoredEnds {
    let end = |id: &[u8; 16]| {
        let segments = index.archive_end(id).segments.iter();
        segments.map(Into::into).collect()
    };
    let copy = |id: &[u8; 16]| CopyEnd {
        archive_id: id.to_vec().into(),
        segments: end(id),
    };

    let own = index.archive_end(archive_id);
    StoredEnds {
        own: end(archive_id),
        number: own.number,
        reported_ms: own.reported_ms,
        copies: copy_ids.iter().map(copy).collect(),
    }
}

fn parse_id(bytes: &[u8]) -> Result<[u8; 16], ApiError> {
    bytes.try_into().map_err(|_| invalid_id())
}

fn invalid_id() -> ApiError {
    ApiError::invalid("the id of an archive or a segment has 16 bytes")
}
