//! Follows a folder by comparing the sizes and times of its files; that also works on file servers.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use advisories::Document;
use common::error::Error;
use common::reason::Reason;
use tokio::time::{sleep, timeout};

use crate::feeds::folder::FolderFile;
use crate::feeds::limits::{
    BATCH_BYTES, BATCH_FILES_MAX, SCAN_INTERVAL, SCAN_READING_MAX, SCAN_TIMEOUT,
    UPLOADED_RECORDS_MAX,
};
use crate::feeds::scan::{FileState, Scan};
use crate::feeds::{Entry, NewFile};
use crate::model::{Feed, FeedStatus};
use crate::state::Collector;

/// Scans the folder until the task is ended.
pub(super) async fn follow(collector: Arc<Collector>, feed: Arc<Feed>) -> Infallible {
    let mut scanned = Arc::new(Scan::default());
    loop {
        let own = Arc::clone(&feed);
        let former = Arc::clone(&scanned);
        let has_progressed = Arc::new(AtomicBool::new(false));
        let shared = Arc::clone(&has_progressed);
        let mut scanning = Box::pin(collector.blocking(move |it| scan(it, &own, &former, &shared)));

        let take_progress = || has_progressed.swap(false, Ordering::Relaxed);
        let outcome = match unless_stalled(&mut scanning, SCAN_TIMEOUT, take_progress).await {
            Some(outcome) => outcome,
            None => {
                let problem = format!("{} does not answer; check its file server", feed.origin);
                report(&collector, &feed, problem).await;
                // A blocked system call cannot be ended, and another scan would block too.
                scanning.await
            }
        };
        match outcome {
            Ok(current) => scanned = Arc::new(current),
            Err(error) => report(&collector, &feed, error.to_string()).await,
        }
        pause(&collector, &scanned).await;
    }
}

/// Returns `None` after a whole period without progress. A large folder may take many periods.
async fn unless_stalled<F: Future + Unpin>(
    mut work: F,
    period: Duration,
    mut take_progress: impl FnMut() -> bool,
) -> Option<F::Output> {
    loop {
        let outcome = timeout(period, &mut work).await.ok();
        if outcome.is_some() || !take_progress() {
            return outcome;
        }
    }
}

/// Waits until the next scan is due, or the inventory has a new maker.
async fn pause(collector: &Collector, scanned: &Scan) {
    let due = sys::clock::monotonic() + scanned.pause();
    loop {
        sleep(SCAN_INTERVAL).await;
        if sys::clock::monotonic() >= due || scanned.lacks_any(&collector.feeds.makers()) {
            return;
        }
    }
}

/// Reads the files that have changed before the last scan and not since.
fn scan(
    collector: &Collector,
    feed: &Feed,
    former: &Scan,
    has_progressed: &AtomicBool,
) -> Result<Scan, Error> {
    let failed = |problem: String| Error::new(Reason::Storage, problem);
    let origin = &feed.origin;
    collector.bounds.permit_folder(Path::new(origin))?;

    let selection = collector.feeds.selection();
    let mut scanned = Scan::after(former, Arc::clone(&selection.makers));
    let mut batch = Batch::default();
    let mut stored: Result<(), Error> = Ok(());
    let mut reading = Duration::ZERO;
    let visit = |file: FolderFile| {
        let mut state = scanned.state_of(&file, former);
        if state == FileState::Due && stored.is_ok() && reading < SCAN_READING_MAX {
            let began = sys::clock::monotonic();
            let content = file.read();
            if content.as_ref().is_ok_and(|it| selection.leaves_out(it)) {
                state = FileState::LeftOut;
            } else {
                state = FileState::Read;
                stored = batch.push(collector, feed, NewFile::local(file.name.clone(), content));
            }
            reading += began.elapsed();
        }
        scanned.insert(&file, state);
        has_progressed.store(true, Ordering::Relaxed);
    };
    FolderFile::walk(Path::new(origin), |_, _| {}, visit)
        .map_err(|error| failed(format!("{origin} cannot be read ({error})")))?;
    stored?;
    batch.store(collector, feed)?;

    if scanned.is_empty() {
        return Err(failed(format!("{origin} has no files; is it mounted?")));
    }
    store_status(collector, feed, &scanned)?;
    Ok(scanned)
}

/// The files of one transaction.
#[derive(Default)]
struct Batch {
    files: Vec<NewFile>,
    bytes: usize,
}

impl Batch {
    /// Adds a file, and stores the batch if it is full.
    fn push(&mut self, collector: &Collector, feed: &Feed, file: NewFile) -> Result<(), Error> {
        self.bytes += file.content.as_ref().map_or(0, Vec::len);
        self.files.push(file);
        if self.bytes >= BATCH_BYTES || self.files.len() == BATCH_FILES_MAX {
            std::mem::take(self).store(collector, feed)?;
        }
        Ok(())
    }

    fn store(mut self, collector: &Collector, feed: &Feed) -> Result<(), Error> {
        if !self.files.is_empty() {
            self.files.sort_by(|one, other| one.name.cmp(&other.name));
            collector.add_followed_files(feed, self.files)?;
        }
        Ok(())
    }
}

fn store_status(collector: &Collector, feed: &Feed, scanned: &Scan) -> Result<(), Error> {
    let Some(entry) = collector.feeds.entry(&feed.name) else {
        return Ok(());
    };
    let now_ms = sys::clock::wall_ms();
    if status_after(&entry, scanned, now_ms) != entry.feed.status {
        collector.change_followed(feed, |draft| {
            let entry = draft.entry()?;
            entry.feed.status = status_after(entry, scanned, now_ms);
            Ok(())
        })?;
    }
    if scanned.is_complete() {
        entry.scanned_ms.store(now_ms, Ordering::Relaxed);
    }
    Ok(())
}

/// The status after a scan that has succeeded.
fn status_after(entry: &Entry, scanned: &Scan, now_ms: u64) -> FeedStatus {
    let mut status = entry.feed.status.clone();
    status.remarks.retain(|file, _| scanned.is_selected(file));
    let missing = entry.documents.values().filter(|parsed| {
        matches!(parsed.document, Document::Advisory(_)) && !scanned.is_selected(&parsed.name)
    });
    status.missing_files = missing.count() as u64;
    (status.error, status.failures) = (String::new(), 0);
    if !scanned.is_complete() {
        return status;
    }

    status.other_records = scanned.count(FileState::LeftOut);
    if status.other_records > 0 {
        status.makers.clone_from(scanned.makers.names());
    }
    // Whoever has added the folder without an upload waits for this.
    if status.last_attempt_ms == 0 && scanned.record_files > UPLOADED_RECORDS_MAX {
        status.last_attempt_ms = now_ms;
    }
    status
}

/// Stores a problem, unless it is stored already.
async fn report(collector: &Arc<Collector>, feed: &Arc<Feed>, problem: String) {
    let entry = collector.feeds.entry(&feed.name);
    if entry.is_none_or(|it| it.feed.status.error == problem) {
        return;
    }
    tracing::warn!(feed = feed.name, "a feed fails: {problem}");
    metrics::counter!("ward_collector_feed_failures_total").increment(1);
    let feed = Arc::clone(feed);
    let stored = collector.blocking(move |collector| {
        collector.change_followed(&feed, |draft| {
            let now_ms = draft.now_ms;
            let entry = draft.entry()?;
            let status = &mut entry.feed.status;
            let scanned_ms = &entry.scanned_ms;
            status.last_success_ms = status
                .last_success_ms
                .max(scanned_ms.load(Ordering::Relaxed));
            (status.error, status.last_attempt_ms) = (problem, now_ms);
            status.failures += 1;
            Ok(())
        })
    });
    // The writer reports a store that fails.
    drop(stored.await);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_scan_is_awaited_until_it_stops_to_progress() {
        let period = Duration::from_millis(1);
        let mut periods = 0;
        let outcome = unless_stalled(std::future::pending::<()>(), period, || {
            periods += 1;
            periods < 4
        });

        assert_eq!(outcome.await, None);
        assert_eq!(periods, 4);
    }
}
