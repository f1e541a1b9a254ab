//! Lists what was forwarded and not archived.

use common::error::{Error, Result};
use envelope::id::FlowId;
use envelope::segment::{Entry, Gap, Item};

use super::Archive;
use super::entries::EntryIterator;
use super::merge::{Merge, SeriesList};
use super::query::Query;
use super::segment_walk::Depth;

/// A gap and the flow it is in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GapInfo {
    /// The flow; zeros when whole flows were not archived.
    pub flow: FlowId,
    /// Why, when, and which bytes.
    pub gap: Gap,
}

/// The gaps of an archive, in the order they were recorded. They include
/// [omissions](Gap::is_omission).
#[derive(Debug)]
pub struct Gaps(Merge<SeriesGaps>);

impl Gaps {
    /// With `only_of`, segments that do not name that device are skipped.
    pub(super) fn new(archive: &Archive, query: &Query, only_of: Option<&str>) -> Result<Self> {
        let walks = archive.walks(Depth::Gaps, query)?;
        let lists = walks.into_iter().map(|walk| SeriesGaps {
            walk: walk.only_of(only_of.map(str::to_owned)),
            query: query.clone(),
        });
        Ok(Self(Merge::new(lists.collect())))
    }
}

impl Iterator for Gaps {
    type Item = Result<GapInfo>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

#[derive(Debug)]
struct SeriesGaps {
    walk: EntryIterator,
    query: Query,
}

impl SeriesList for SeriesGaps {
    type Item = GapInfo;

    /// A gap is recorded when it ends.
    fn time_ms(info: &GapInfo) -> u64 {
        info.gap.to_ms
    }

    fn next_item(&mut self) -> Result<Option<GapInfo>> {
        let Self { walk, query } = self;
        while walk.step()?.is_some() {
            if let Item::Entry(Entry::Gap(flow, gap)) = walk.item()
                && query.is_affected_by(&gap.device, gap.from_ms, gap.to_ms)
            {
                return Ok(Some(GapInfo { flow, gap }));
            }
        }
        Ok(None)
    }

    fn next_late_error(&mut self) -> Option<Error> {
        self.walk.check_end().err()
    }
}
