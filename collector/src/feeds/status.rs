//! Whether a feed is known to be complete and current.

use std::sync::atomic::Ordering;
use std::time::Duration;

use advisories::{Document, Makers};
use common::status::Status;
use common::text::{counted_ungrouped, first_of};
use common::time::age_of;

use super::entry::Entry;
use super::limits::{ATTEMPT_TIMEOUT, COPY_OLD_MS, SCAN_TIMEOUT, SCORES_OLD_MS, scan_pause};
use crate::model::FeedSource;

impl Entry {
    /// When it was last read completely, or 0.
    pub(super) fn read_ms(&self) -> u64 {
        self.feed
            .status
            .last_success_ms
            .max(self.scanned_ms.load(Ordering::Relaxed))
    }

    pub(super) fn status(&self, now_ms: u64) -> Status {
        let stored = &self.feed.status;
        if !stored.error.is_empty() {
            return Status::bad(&stored.error, "correct its source, or remove the feed");
        }
        let refused = stored
            .remarks
            .values()
            .filter(|remark| remark.refused)
            .count()
            + self.unreadable.len();
        if refused > 0 {
            let cause = format!("it has {}", counted_ungrouped(refused, "refused file"));
            return Status::bad(cause, "correct or remove what is refused");
        }
        if let Some(missing) = self.gap(now_ms) {
            return Status::unknown(missing);
        }
        let (seen, age_max) = match &self.feed.source {
            FeedSource::Copy => ("files were added", Duration::from_millis(COPY_OLD_MS)),
            FeedSource::Folder => {
                let files = stored.other_records + self.documents.len() as u64;
                ("the folder was read", SCAN_TIMEOUT + scan_pause(files))
            }
            FeedSource::Address(address) => (
                "the address was read",
                Duration::from_millis(address.every_ms) + ATTEMPT_TIMEOUT,
            ),
        };
        Status::observed(seen, age_of(self.read_ms(), now_ms), age_max)
    }

    /// What is missing if the inventory has got a maker since CVE records were left out.
    pub(super) fn unsearched(&self, makers: &Makers) -> Option<String> {
        const NAMED_MAX: usize = 5;
        let stored = &self.feed.status;
        let new: Vec<&String> = makers.names().difference(&stored.makers).collect();
        if stored.other_records == 0 || new.is_empty() {
            return None;
        }

        let names = first_of(&new, NAMED_MAX);
        let next = if self.feed.source == FeedSource::Folder {
            "the collector is reading them again"
        } else {
            "add its folder again"
        };
        Some(format!(
            "its CVE records were not searched for {names}; {next}"
        ))
    }

    fn gap(&self, now_ms: u64) -> Option<String> {
        if self.documents.is_empty() && self.feed.status.other_records == 0 {
            return Some("it has no document".to_owned());
        }
        if self.feed.status.missing_files > 0 {
            return Some("files are missing from the folder".to_owned());
        }
        let partial = self
            .documents
            .values()
            .find(|parsed| match &parsed.document {
                Document::Advisory(advisory) => {
                    advisory.is_partial
                        && !advisory.withdrawn
                        && !advisory.vulnerabilities.is_empty()
                }
                Document::Epss(epss) => epss.page_offset.is_some(),
                Document::Kev(_) | Document::Indicators(_) | Document::Support(_) => false,
            });
        if let Some(parsed) = partial {
            return Some(format!(
                "{}: {}",
                parsed.name,
                parsed.document.notes().join("; ")
            ));
        }
        let content = self.content();
        let oldest_ms = content.kev_ms.into_iter().chain(content.epss_ms).min()?;
        (now_ms.saturating_sub(oldest_ms) > SCORES_OLD_MS)
            .then(|| "its KEV or EPSS file is old or has no date".to_owned())
    }
}
