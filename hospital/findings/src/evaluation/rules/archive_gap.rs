//! A device whose traffic of the last week is not all in the archive.

use collector_api::v1::Evidence;
use common::time::date;
use inventory::limits::ARCHIVE_GAP_WARNING_MS;

use super::evidence::{detection, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let oldest_ms = input.now_ms.saturating_sub(ARCHIVE_GAP_WARNING_MS);
    let recent = observed(input).filter(|(_, it)| it.last_archive_gap_ms > oldest_ms);
    let detections = recent.map(|(row, seen)| {
        let why = format!("the latest is of {}", date(seen.last_archive_gap_ms));
        Detection {
            since_ms: seen.last_archive_gap_ms,
            evidence: Some(Evidence::of_day(seen.last_archive_gap_ms)),
            ..detection(row, Severity::Medium, (TITLE, REMEDY), why)
        }
    });
    detections.collect()
}

const TITLE: &str = "the archive has a gap";
const REMEDY: &str = "Run `ward archive gaps` on the core gateway for what is missing and why, and \
    remove the cause, such as a full or slow disk. The missing bytes cannot be restored.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn a_gap_counts_for_a_week() {
        let gap = |on| [device("ct-1", |it| it.last_archive_gap_ms = day(on))];
        let found = "ct-1  medium: the archive has a gap: the latest is of 1970-04-05";
        check(Rule::ArchiveGap, gap(TODAY - 6), &[found]);
        check(Rule::ArchiveGap, gap(TODAY - 7), &[]);
        check(Rule::ArchiveGap, gap(0), &[]);
    }
}
