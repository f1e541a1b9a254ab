//! Follows a folder by comparing the sizes and times of its files; that also works on file servers.

use std::collections::HashMap;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use advisories::Document;
use common::error::Error;
use common::reason::Reason;
use tokio::time::{sleep, timeout};

use crate::feeds::folder::{FileVersion, FolderFile};
use crate::feeds::limits::{BATCH_BYTES, BATCH_FILES_MAX, SCAN_INTERVAL, SCAN_TIMEOUT};
use crate::feeds::{Entry, NewFile};
use crate::model::{Feed, FeedStatus};
use crate::state::Collector;

/// The files of the last scan, each with whether that version was read.
type Scanned = HashMap<String, (FileVersion, bool)>;

/// Scans the folder until the task is ended.
pub(super) async fn follow(collector: Arc<Collector>, feed: Arc<Feed>) -> Infallible {
    let mut scanned = Arc::new(Scanned::new());
    loop {
        let own = Arc::clone(&feed);
        let former = Arc::clone(&scanned);
        let mut scanning = Box::pin(collector.blocking(move |it| scan(it, &own, &former)));
        let outcome = match timeout(SCAN_TIMEOUT, &mut scanning).await {
            Ok(outcome) => outcome,
            Err(_) => {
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
        sleep(SCAN_INTERVAL).await;
    }
}

/// Reads the files that have changed before the last scan and not since.
fn scan(collector: &Collector, feed: &Feed, former: &Scanned) -> Result<Scanned, Error> {
    let failed = |problem: String| Error::new(Reason::Storage, problem);
    let origin = &feed.origin;
    collector.bounds.permit_folder(Path::new(origin))?;
    let files = FolderFile::list(Path::new(origin))
        .map_err(|error| failed(format!("{origin} cannot be read ({error})")))?;
    if files.is_empty() {
        return Err(failed(format!("{origin} has no files; is it mounted?")));
    }
    let mut scanned = Scanned::new();
    let mut batch = Vec::new();
    let mut bytes = 0;
    for file in files {
        let stable = former.get(&file.name).filter(|it| it.0 == file.version);
        if stable.is_some_and(|(_, was_read)| !was_read) {
            let content = file.read();
            bytes += content.as_ref().map_or(0, Vec::len);
            batch.push(NewFile::local(file.name.clone(), content));
        }
        scanned.insert(file.name, (file.version, stable.is_some()));
        if bytes >= BATCH_BYTES || batch.len() == BATCH_FILES_MAX {
            collector.add_followed_files(feed, std::mem::take(&mut batch))?;
            bytes = 0;
        }
    }
    if !batch.is_empty() {
        collector.add_followed_files(feed, batch)?;
    }
    if let Some(entry) = collector.feeds.entry(&feed.name) {
        if status_after(&entry, &scanned) != entry.feed.status {
            collector.change_followed(feed, |draft| {
                let entry = draft.entry()?;
                entry.feed.status = status_after(entry, &scanned);
                Ok(())
            })?;
        }
        let now_ms = sys::clock::wall_ms();
        entry.scanned_ms.store(now_ms, Ordering::Relaxed);
    }
    Ok(scanned)
}

/// The status after a scan that has succeeded.
fn status_after(entry: &Entry, scanned: &Scanned) -> FeedStatus {
    let mut status = entry.feed.status.clone();
    status.remarks.retain(|file, _| scanned.contains_key(file));
    let missing = entry.documents.values().filter(|parsed| {
        matches!(parsed.document, Document::Advisory(_)) && !scanned.contains_key(&parsed.name)
    });
    status.missing_files = missing.count() as u64;
    (status.error, status.failures) = (String::new(), 0);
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
