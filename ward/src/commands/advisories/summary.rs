//! What `ward advisory add` prints.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use collector_api::{CollectorClient, v1};
use common::text::{counted, grouped};
use common::time::date;
use serde::Serialize;
use sys::terminal::visible_value;

use super::indicators;
use crate::duration;
use crate::output::Output;

/// What was read, and what follows from it.
#[derive(Serialize)]
pub(super) struct Summary {
    feed: String,
    origin: String,
    pub(super) kind: Kind,
    pub(super) every_s: u64,
    #[serde(flatten)]
    content: v1::FeedContent,
    /// This and the next two count files.
    taken: u64,
    skipped: u64,
    pub(super) refused: u64,
    /// The skipped files of a folder that were not opened, by reason.
    left_out: BTreeMap<&'static str, BTreeSet<String>>,
    remarks: Vec<v1::FileRemark>,
    /// Of all feeds; `None` if the findings could not be read.
    totals: Option<v1::FindingTotals>,
    /// Of the whole feed, if indicators were added.
    indicator_summary: Option<v1::IndicatorSummary>,
    warnings: Vec<String>,
}

/// How the feed is updated.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    /// It is one uploaded file.
    #[serde(rename = "copy")]
    File,
    /// It is the copy of a folder.
    Copy,
    Folder,
    Address,
}

impl Summary {
    pub(super) fn new(feed: &str, origin: &str, kind: Kind) -> Self {
        Self {
            feed: feed.to_owned(),
            origin: origin.to_owned(),
            kind,
            every_s: 0,
            content: v1::FeedContent::default(),
            taken: 0,
            skipped: 0,
            refused: 0,
            left_out: BTreeMap::new(),
            remarks: Vec::new(),
            totals: None,
            indicator_summary: None,
            warnings: Vec::new(),
        }
    }

    /// Adds what the collector has made of some files.
    pub(super) fn add(&mut self, content: Option<v1::FeedContent>, remarks: Vec<v1::FileRemark>) {
        let own = &mut self.content;
        let more = content.unwrap_or_default();
        own.advisories += more.advisories;
        own.newest_advisory_ms = own.newest_advisory_ms.max(more.newest_advisory_ms);
        own.kev_ms = own.kev_ms.max(more.kev_ms);
        own.epss_ms = own.epss_ms.max(more.epss_ms);
        own.rows_taken += more.rows_taken;
        own.rows_skipped += more.rows_skipped;
        own.support_dates += more.support_dates;
        own.files += more.files;
        own.other_records += more.other_records;
        if let Some(count) = more.indicators {
            *own.indicators.get_or_insert(0) += count;
        }
        let skipped = remarks.iter().filter(|remark| remark.skipped).count() as u64;
        self.taken += more.files.saturating_sub(skipped);
        self.skipped += skipped + more.other_records;
        self.refused += remarks.iter().filter(|it| it.refused).count() as u64;
        self.remarks.extend(remarks);
    }

    /// Adds what the collector has read by itself.
    pub(super) fn add_feed(&mut self, feed: v1::Feed) {
        // Unlike the answer to an upload, a feed counts only what it has stored.
        let mut content = feed.content.unwrap_or_default();
        content.files += feed.remarks.iter().filter(|remark| remark.skipped).count() as u64;
        self.add(Some(content), feed.remarks);
    }

    /// Adds a file of a folder that is not opened.
    pub(super) fn skip(&mut self, file: &Path, reason: &'static str) {
        self.skipped += 1;
        self.left_out
            .entry(reason)
            .or_default()
            .insert(file.display().to_string());
    }

    /// Whether any file was readable.
    pub(super) fn has_documents(&self) -> bool {
        self.content != v1::FeedContent::default()
    }

    /// Lets the collector match the devices. The files are stored even if that fails.
    pub(super) async fn add_outcome(&mut self, collector: &CollectorClient) {
        if !self.has_documents() {
            return;
        }
        let request = v1::ListFindingsRequest {
            rules: vec![collector_api::finding::ADVISORY.to_owned()],
            refresh: true,
            ..v1::ListFindingsRequest::default()
        };
        match collector.list_findings(request).await {
            Ok(list) => (self.totals, self.warnings) = (list.totals, list.warnings),
            Err(error) => self.warnings = vec![format!("The findings cannot be read: {error}")],
        }
        if self.content.indicators.is_some() {
            self.add_indicators(collector).await;
        }
    }

    async fn add_indicators(&mut self, collector: &CollectorClient) {
        let request = v1::ListIndicatorsRequest {
            feed: self.feed.clone(),
            all: false,
            only_summary: true,
            values: Vec::new(),
        };
        match collector.list_indicators(request).await {
            Ok(list) => {
                self.indicator_summary = list.summary;
                self.warnings.extend(list.warnings);
            }
            Err(error) => self
                .warnings
                .push(format!("The indicators cannot be read: {error}")),
        }
        // Without the evaluation, the findings may be those from before these files.
        if let (None, Some(summary)) = (&self.totals, &mut self.indicator_summary) {
            summary.observed_devices = None;
        }
    }

    /// What became of the files, and of the rows of those that were readable.
    fn accounts(&self) -> Vec<String> {
        let account = |noun, counts: [u64; 3]| {
            let read = counted(counts.iter().sum::<u64>(), noun);
            let [taken, skipped, refused] = counts.map(grouped);
            format!("{read}: {taken} taken, {skipped} skipped, {refused} refused")
        };
        let mut lines = vec![account("file", [self.taken, self.skipped, self.refused])];
        let rows = [self.content.rows_taken, self.content.rows_skipped, 0];
        lines.extend((rows != [0; 3]).then(|| account("row", rows)));
        for (reason, files) in &self.left_out {
            let names: Vec<_> = files
                .iter()
                .take(NAMES_MAX)
                .map(|file| visible_value(file))
                .collect();
            let more = match files.len() - names.len() {
                0 => String::new(),
                more => format!(" and {more} more, which --output json names"),
            };
            lines.push(format!("  skipped ({reason}): {}{more}", names.join(", ")));
        }
        lines
    }

    fn updates(&self) -> Option<String> {
        let feed = &self.feed;
        let origin = visible_value(&self.origin);
        match self.kind {
            Kind::File => None,
            Kind::Copy => Some(format!(
                "The feed {feed} is a copy, since the collector does not find these files at \
                 {origin} on its host. Add the folder again when it changes."
            )),
            Kind::Folder => Some(format!("The feed {feed} follows {origin}.")),
            Kind::Address => {
                let every = duration::written(Duration::from_secs(self.every_s), "dhm");
                Some(format!("The feed {feed} requests {origin} every {every}."))
            }
        }
    }
}

impl Output for Summary {
    fn text(&self) -> String {
        let content = content_text(&self.content);
        let refused = grouped(self.refused);
        let mut lines = vec![format!("{content} read, {refused} refused")];
        let content = &self.content;
        let has_only_indicators = content.indicators.is_some()
            && (content.advisories, content.kev_ms, content.epss_ms) == (0, None, None);
        // The totals are about advisories, and would deny what the dates have found.
        let has_only_dates = content.support_dates > 0 && content.advisories == 0;
        let totals = self
            .totals
            .as_ref()
            .filter(|_| !has_only_indicators && !has_only_dates);
        if let Some(totals) = totals {
            let affected = totals.affected_devices;
            let questions = totals.question_devices;
            lines[0] += &format!(
                ": {} of your devices {} concerned, {} more {} your answer",
                grouped(affected),
                if affected == 1 { "is" } else { "are" },
                grouped(questions),
                if questions == 1 { "needs" } else { "need" },
            );
            lines[0] += crate::screen::choose(" (in all feeds)", "");
        }
        if let Some(summary) = &self.indicator_summary {
            if has_only_indicators {
                lines.clear();
            }
            lines.push(indicators::summary_text(summary));
            if !summary.inactive.is_empty() {
                lines.push(INACTIVE.to_owned());
            }
        }
        lines.extend(self.accounts());
        lines.extend(self.remarks.iter().map(remark_text));
        let unmatched = totals.map(|it| it.unmatched_devices);
        lines.extend(unmatched.filter(|it| *it > 0).map(|count| {
            let devices = counted(count, "device");
            format!("{devices} cannot be matched without vendor and model: `ward device edit`")
        }));
        lines.extend(self.updates());
        lines.extend(
            self.warnings
                .iter()
                .map(|it| format!("warning: {}", visible_value(it))),
        );
        lines.join("\n") + "\n"
    }
}

/// Such as `100 advisories` or `2 advisories, KEV of 2026-03-12`.
pub(super) fn content_text(content: &v1::FeedContent) -> String {
    let dated = [("KEV", content.kev_ms), ("EPSS", content.epss_ms)].into_iter();
    let dated = dated.filter_map(|(what, ms)| {
        Some(match ms? {
            0 => what.to_owned(),
            ms => format!("{what} of {}", date(ms)),
        })
    });
    let mut parts: Vec<_> = dated.collect();
    parts.extend(content.indicators.map(|count| counted(count, "indicator")));
    if content.support_dates > 0 {
        parts.push(counted(content.support_dates, "end-of-support date"));
    }
    if content.advisories > 0 || parts.is_empty() {
        parts.insert(0, counted(content.advisories, "advisory"));
    }
    if content.other_records > 0 {
        let records = counted(content.other_records, "CVE record");
        parts.push(format!("{records} of other makers"));
    }
    parts.join(", ")
}

pub(super) fn remark_text(remark: &v1::FileRemark) -> String {
    let label = if remark.refused {
        "refused"
    } else if remark.skipped {
        "skipped"
    } else {
        "note"
    };
    let line = format!("  {label}: {}: {}", remark.file, remark.message);
    visible_value(&line).into_owned()
}

/// Of the files that are left out for one reason.
const NAMES_MAX: usize = 10;

const INACTIVE: &str = "Only active indicators are matched; `ward advisory indicators --all` lists \
    the others.";
