//! Finds the objects that passed in a selected period, but are dated outside of it by a gateway's
//! wrong clock. Needs no key.

use std::ops::Range;
use std::path::Path;

use archive::reader::{Archive, CLOCK_OFFSETS, ClockOffset, Query};
use common::text::counted;
use common::time::rfc3339_or_unknown;

use super::{Cause, UnreadArchives};

impl UnreadArchives {
    /// A store has no record of offsets, and is never complete without its folder.
    pub(super) fn add_wrong_times(&mut self, archives: &[Archive], query: &Query) {
        let Some(period) = query.period.as_ref().filter(|it| **it != (0..u64::MAX)) else {
            return;
        };

        for dir in archives.iter().filter_map(Archive::dir) {
            if let Some(sentence) = warning(dir, period) {
                self.add(Cause::Clock, sentence);
            }
        }
    }
}

fn warning(dir: &Path, period: &Range<u64>) -> Option<String> {
    let mut offsets = match ClockOffset::read_all(dir) {
        Ok(offsets) => offsets,
        Err(error) => {
            return Some(format!(
                "{} cannot be read ({error}), so objects may have wrong times: restore it from a \
                 copy, or omit --from and --to",
                dir.join(CLOCK_OFFSETS).display()
            ));
        }
    };
    offsets.retain(|it| it.hides_objects_of(period));
    offsets.sort_by_key(|it| it.offset_ms.is_none());
    let (first, others) = offsets.split_first()?;

    let Some(offset_ms) = first.offset_ms else {
        return Some(format!(
            "the clock that dated {} could not be compared with the cluster's {}, so objects of \
             that time may have other times: omit --from and --to",
            dir.display(),
            times(first.from_ms, offsets.last()?.to_ms),
        ));
    };

    let others = match others.len() {
        0 => String::new(),
        count => format!(
            ", and it was wrong or not compared in {}",
            counted(count as u64, "other period")
        ),
    };
    Some(format!(
        "the clock that dated {} was {} the cluster's {}, so objects of that time are dated \
         {}{others}: widen or omit --from and --to",
        dir.display(),
        ClockOffset::describe(offset_ms),
        times(first.from_ms, first.to_ms),
        times(
            first.dated(first.from_ms),
            first.to_ms.map(|it| first.dated(it))
        ),
    ))
}

fn times(from_ms: u64, to_ms: Option<u64>) -> String {
    let from = rfc3339_or_unknown(from_ms);
    match to_ms {
        Some(to_ms) => format!("from {from} to {}", rfc3339_or_unknown(to_ms)),
        None => format!("from {from} on"),
    }
}
