//! Feeds and advisories as callers see them; warnings and gauges.

use std::sync::Arc;

use advisories::{Advisory, Catalog, Document, Makers};
use collector_api::v1;
use common::feed::{FeedKind, FeedState};
use common::status::Status;
use common::text::counted_ungrouped;
use common::time::date;
use findings::evaluation::with_scores;
use metrics::gauge;

use super::address::shown_proxy;
use super::entry::{Entry, date_ms};
use super::limits::{ADVISORIES_OLD_MS, SCORES_OLD_MS};
use super::registry::Feeds;
use crate::model::{FeedSource, Remark, duration_text};

impl Feeds {
    /// All feeds, by name.
    pub(crate) fn list(&self, now_ms: u64) -> Vec<v1::Feed> {
        let catalog = self.catalog();
        self.entries()
            .iter()
            .map(|entry| view(entry, &catalog, &self.makers(), now_ms))
            .collect()
    }

    /// Whether one has yet to be searched for a maker of the inventory.
    pub(crate) fn are_incomplete(&self) -> bool {
        let makers = self.makers();
        let entries = self.entries();
        entries.iter().any(|it| it.unsearched(&makers).is_some())
    }

    /// Which feeds fail, refuse files or are out of date; sentences for people.
    pub(crate) fn warnings(&self, now_ms: u64) -> Vec<String> {
        let feeds = self.list(now_ms);
        let mut warnings: Vec<_> = feeds.iter().filter_map(|it| warning(it, now_ms)).collect();
        for entry in self.entries() {
            if let Some(missing) = entry.unsearched(&self.makers()) {
                let name = &entry.feed.name;
                warnings.push(format!("The feed {name} is incomplete: {missing}."));
            }
        }

        let contents = feeds.iter().filter_map(|it| it.content.as_ref());
        let kev_ms = contents.clone().filter_map(|it| it.kev_ms).max();
        let epss_ms = contents.filter_map(|it| it.epss_ms).max();
        for (what, date_ms) in [("KEV catalog", kev_ms), ("EPSS file", epss_ms)] {
            if let Some(date_ms) = date_ms.filter(|it| is_older(*it, SCORES_OLD_MS, now_ms)) {
                warnings.push(format!(
                    "The newest {what} is of {}, {} ago, so the order of findings is out of date; \
                     add a newer one.",
                    date(date_ms),
                    duration_text(now_ms - date_ms)
                ));
            }
        }
        warnings
    }

    /// The advisories of the catalog; with an `id`, those that have it or have this vulnerability.
    pub(crate) fn advisories(&self, id: &str) -> Vec<v1::StoredAdvisory> {
        let catalog = self.catalog();
        let entries = self.entries();
        let selected = catalog.advisories().iter().filter(|advisory| {
            let mut ids = advisory.vulnerabilities.iter().map(|it| &it.id);
            id.is_empty() || advisory.is_named(id) || ids.any(|it| it.eq_ignore_ascii_case(id))
        });
        let views = selected.map(|advisory| {
            let document = Document::Advisory(Arc::clone(advisory));
            let sources = entries.iter().filter(|entry| {
                let parsed = entry.stored(&document, "");
                parsed.is_some_and(|it| date_ms(&it.document) == advisory.updated_ms)
            });
            let detailed = advisory.vulnerabilities.iter().filter(|_| !id.is_empty());
            v1::StoredAdvisory {
                feeds: sources.map(|it| it.feed.name.clone()).collect(),
                vulnerabilities: detailed.map(|it| with_scores(&catalog, it)).collect(),
                ..summary(&catalog, advisory)
            }
        });
        views.collect()
    }

    /// Sets the gauges. They have no labels, since those of a removed feed would stay.
    pub(crate) fn update_gauges(&self, now_ms: u64) {
        let feeds = self.list(now_ms);
        let failing = feeds.iter().filter(|it| !it.error.is_empty()).count();
        let followed = feeds
            .iter()
            .filter(|it| it.kind.parse() != Ok(FeedKind::Copy));
        let read_ms = followed.map(|feed| match feed.last_success_ms {
            0 => feed.added_ms,
            last_success_ms => last_success_ms,
        });
        let kev_ms = feeds.iter().filter_map(|it| it.content?.kev_ms).max();
        let age_s = |ms: Option<u64>| ms.map_or(0, |ms| now_ms.saturating_sub(ms) / 1_000) as f64;
        gauge!("ward_collector_feeds_failing").set(failing as f64);
        gauge!("ward_collector_feed_age_seconds").set(age_s(read_ms.min()));
        gauge!("ward_collector_kev_age_seconds").set(age_s(kev_ms));
    }
}

fn view(entry: &Entry, catalog: &Catalog, makers: &Makers, now_ms: u64) -> v1::Feed {
    let feed = &entry.feed;
    let status = &entry.feed.status;
    let (kind, proxy, every_ms) = match &feed.source {
        FeedSource::Copy => (FeedKind::Copy, String::new(), 0),
        FeedSource::Folder => (FeedKind::Folder, String::new(), 0),
        FeedSource::Address(it) => (FeedKind::Address, shown_proxy(&it.proxy), it.every_ms),
    };
    let remarks = status
        .remarks
        .iter()
        .map(|(file, remark)| remark.view(file));
    let unreadable = entry
        .unreadable
        .values()
        .filter(|(file, _)| !status.remarks.contains_key(file));
    let unreadable = unreadable.map(|(file, problem)| Remark::refusal(problem.clone()).view(file));
    let health = match (entry.status(now_ms), entry.unsearched(makers)) {
        (Status::Good(_), Some(missing)) => Status::unknown(missing),
        (health, _) => health,
    };
    let state = match health {
        Status::Good(_) => FeedState::Ok,
        Status::Bad { .. } => FeedState::Failing,
        Status::Unknown { .. } => FeedState::Unknown,
    };
    let mut content = entry.content();
    // Several files may have the same value.
    content.indicators = content
        .indicators
        .and(catalog.indicators().count_of(&feed.name));
    v1::Feed {
        name: feed.name.clone(),
        kind: kind.to_string(),
        origin: feed.origin.clone(),
        proxy,
        every_s: every_ms / 1_000,
        added_by: feed.added_by.clone(),
        added_ms: feed.added_ms,
        content: Some(content),
        last_success_ms: entry.read_ms(),
        last_attempt_ms: status.last_attempt_ms,
        next_attempt_ms: status.next_attempt_ms,
        failures: status.failures,
        error: status.error.clone(),
        remarks: unreadable.chain(remarks).collect(),
        state: state.to_string(),
        state_reason: health.to_string(),
        missing_files: status.missing_files,
    }
}

/// The most important problem of a feed.
fn warning(feed: &v1::Feed, now_ms: u64) -> Option<String> {
    let name = &feed.name;
    let content = feed.content.unwrap_or_default();
    let refused = feed.remarks.iter().filter(|it| it.refused).count();
    if !feed.error.is_empty() {
        let since = match feed.last_success_ms {
            0 => String::new(),
            ms => format!(" What it had on {} still applies.", date(ms)),
        };
        Some(format!("The feed {name} fails: {}.{since}", feed.error))
    } else if refused > 0 {
        let files = counted_ungrouped(refused, "refused file");
        Some(format!(
            "The feed {name} has {files}; `ward advisory feeds` says why."
        ))
    } else if content.advisories > 1
        && is_older(content.newest_advisory_ms, ADVISORIES_OLD_MS, now_ms)
    {
        let newest = date(content.newest_advisory_ms);
        Some(format!(
            "The newest advisory of the feed {name} is of {newest}; check that it is still updated."
        ))
    } else {
        None
    }
}

/// A document without a date is not old.
fn is_older(date_ms: u64, age_ms: u64, now_ms: u64) -> bool {
    date_ms != 0 && now_ms.saturating_sub(date_ms) > age_ms
}

fn summary(catalog: &Catalog, advisory: &Advisory) -> v1::StoredAdvisory {
    let mut all = advisory.vulnerabilities.iter();
    v1::StoredAdvisory {
        id: advisory.id.clone(),
        title: advisory.title.clone(),
        publisher: advisory.publisher.clone(),
        namespace: advisory.namespace.clone(),
        url: advisory.url.clone(),
        updated_ms: advisory.updated_ms,
        withdrawn: advisory.withdrawn,
        cvss: all.clone().filter_map(|it| it.cvss).reduce(f64::max),
        known_exploited: all.any(|it| catalog.is_known_exploited(&it.id)),
        ..v1::StoredAdvisory::default()
    }
}
