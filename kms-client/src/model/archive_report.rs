//! A gateway's report on its archive, and the data keys that it rewraps.

use archive::kms::{
    ArchiveReport, CensusRange, RewrapItem, RewrapProgress, Rewrapped, RunningRewrap,
};
use bytes::Bytes;
use common::error::Error;
use common::reason::Reason;
use envelope::id::{KeyId, KeyVersion};
use ward_proto::v1;

use super::{context_to_wire, id_from_wire};

pub(crate) fn report_to_wire(report: &ArchiveReport) -> v1::ArchiveReport {
    let range = |range: &CensusRange| v1::CensusRange {
        first: range.first.0,
        last: range.last.0,
        count: range.count,
    };
    let key = |(key_id, ranges): &(KeyId, Vec<CensusRange>)| v1::ToldKey {
        key_id: Bytes::copy_from_slice(key_id.as_bytes()),
        ranges: ranges.iter().map(range).collect(),
    };
    let rewrap = |progress: &RewrapProgress| v1::ToldRewrap {
        key_id: Bytes::copy_from_slice(progress.key_id.as_bytes()),
        number: progress.number,
        left: progress.left,
        leased: progress.leased,
        cursor: progress.cursor.unwrap_or(0),
        failed: progress.failed,
        reason: progress
            .reason
            .map_or_else(String::new, |reason| reason.to_string()),
    };
    v1::ArchiveReport {
        session: Bytes::copy_from_slice(&report.session),
        whole: report.whole,
        damaged: report.damaged,
        keys: report.keys.iter().map(key).collect(),
        rewraps: report.rewraps.iter().map(rewrap).collect(),
    }
}

pub(crate) fn running_from_wire(job: v1::RunningRewrap) -> Result<RunningRewrap, Error> {
    Ok(RunningRewrap {
        key_id: id_from_wire("key id", &job.key_id)?,
        number: job.number,
        target: KeyVersion(job.target_version),
        rate: job.rate,
    })
}

pub(crate) fn item_to_wire(item: &RewrapItem) -> v1::RewrapItem {
    v1::RewrapItem {
        wrapped: Bytes::copy_from_slice(&item.wrapped),
        context: context_to_wire(&item.context),
        rewrapped: item
            .rewrapped
            .as_deref()
            .map(Bytes::copy_from_slice)
            .unwrap_or_default(),
    }
}

pub(crate) fn rewrapped_from_wire(result: v1::RewrapResult) -> Result<Rewrapped, Error> {
    if result.reason.is_empty() {
        return Ok(Rewrapped {
            wrapped: result.wrapped.into(),
            key_version: KeyVersion(result.key_version),
        });
    }
    let reason = result.reason.parse().unwrap_or(Reason::Internal);
    Err(Error::new(reason, result.message))
}
