//! Lists what was forwarded and not archived.

use common::error::Result;
use envelope::id::FlowId;
use envelope::segment::{Entry, Gap};

use super::Archive;
use super::entries::EntryIterator;
use super::query::Query;

/// A gap and the flow it is in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GapInfo {
    /// The flow; zeros when whole flows were not archived.
    pub flow: FlowId,
    /// Why, when, and which bytes.
    pub gap: Gap,
}

/// The gaps of an archive, in the order they were recorded.
#[derive(Debug)]
pub struct Gaps {
    walk: EntryIterator,
    query: Query,
}

impl Gaps {
    pub(super) fn new(archive: &Archive, query: Query) -> Result<Self> {
        let outside = query.segments_outside(&archive.files)?;
        let walk = EntryIterator::without_payload(&archive.files)?;
        let walk = walk.until(archive.snapshot.clone()).skipping(outside, None);
        let walk = walk.checking_end();
        Ok(Self { walk, query })
    }
}

impl Iterator for Gaps {
    type Item = Result<GapInfo>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.walk.step() {
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
                Ok(Some(_)) => {}
            }
            if let Entry::Gap(flow, gap) = self.walk.entry()
                && self
                    .query
                    .is_affected_by(&gap.device, gap.from_ms, gap.to_ms)
            {
                return Some(Ok(GapInfo { flow, gap }));
            }
        }
    }
}
