//! Records where an archive ends, and ends the former copies that it continues (ADR 0114).

use common::register::end::{ArchiveEnd, END_SEGMENTS_MAX, NewestSegment};
use serde::{Deserialize, Serialize};

use super::archive_register::remove_census;
use super::archives::check_gateway;
use crate::context::ApplyContext;
use crate::{KnownArchive, Outcome, Record, RecordId, Refusal};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportArchiveEnd {
    pub gateway_id: String,
    /// In the register.
    pub archive_id: [u8; 16],
    pub segments: Vec<NewestSegment>,
    /// Their records are counted in this archive now.
    pub continued_copies: Vec<[u8; 16]>,
    pub number: u64,
}

impl ReportArchiveEnd {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if self.segments.len() > END_SEGMENTS_MAX {
            return Err(Refusal::TooLarge);
        }
        check_gateway(context, &self.gateway_id)?;
        let index = context.index;
        if index.written_archive(&self.gateway_id) != Some(self.archive_id) {
            return Err(Refusal::ArchiveForeign);
        }

        let end = Record::ArchiveEnd(Box::new(ArchiveEnd {
            segments: self.segments.clone(),
            number: self.number.max(index.archive_end(&self.archive_id).number),
            reported_ms: context.leader_time_ms,
        }));
        context
            .writes
            .put(RecordId::ArchiveEnd(self.archive_id), end);

        let mut copies = index.former_copies(&self.gateway_id, context.leader_time_ms);
        copies.retain(|id| self.continued_copies.contains(id));
        for id in copies {
            remove_census(context, &KnownArchive::former_name(&self.gateway_id, id));
            context.writes.remove(RecordId::Archive(id));
            context.writes.remove(RecordId::ArchiveEnd(id));
            context.writes.remove(RecordId::Schedule(id));
        }
        Ok(Outcome::Stored)
    }
}
