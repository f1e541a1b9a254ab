//! Follows an address: requests it when it is due, stores what is new, and backs off on failures.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use collector_api::v1::FileRemark;
use common::backoff::jitter;
use common::text::counted_ungrouped;
use tokio::time::{sleep, timeout};

use crate::feeds::address::{FetchError, Link, Listing, Objects, Poller, pause_ms, shown};
use crate::feeds::limits::{
    ATTEMPT_TIMEOUT, BATCH_BYTES, FAILED_DOWNLOADS_MAX, RETRY_AFTER_MAX_MS,
};
use crate::feeds::{Entry, NewFile};
use crate::model::{Feed, FeedAddress};
use crate::state::Collector;

pub(super) struct Follower {
    collector: Arc<Collector>,
    feed: Arc<Feed>,
    address: FeedAddress,
    poller: Poller,
    /// In a row; also counted while the store fails.
    failures: u32,
}

/// The names of all files at the address, or why the attempt has failed.
type Outcome = Result<HashSet<String>, FetchError>;

impl Follower {
    pub(super) fn new(collector: Arc<Collector>, entry: &Entry, address: FeedAddress) -> Self {
        Self {
            collector,
            feed: Arc::new(entry.feed.clone()),
            address,
            poller: Poller::new(entry),
            failures: entry.feed.status.failures,
        }
    }

    /// Runs until the task is ended. A restart of the collector does not shorten a pause.
    pub(super) async fn run(mut self) -> Infallible {
        let due_ms = self.feed.status.next_attempt_ms;
        // The clock may have been set back.
        let longest_ms = self.address.every_ms.max(RETRY_AFTER_MAX_MS);
        let mut pause_ms = due_ms.saturating_sub(sys::clock::wall_ms()).min(longest_ms);
        loop {
            sleep(Duration::from_millis(pause_ms)).await;
            let outcome = timeout(ATTEMPT_TIMEOUT, Box::pin(self.attempt())).await;
            let slow = |_| Err(FetchError::new("it was not read completely within an hour"));
            self.poller.disconnect();
            pause_ms = self.finish(outcome.unwrap_or_else(slow)).await;
        }
    }

    async fn attempt(&mut self) -> Outcome {
        let origin = self.feed.origin.clone();
        let bounds = &self.collector.bounds;
        let file = match self.poller.list(&self.address, bounds).await? {
            Listing::Links(links, problems) => {
                let names = self.fetch_all(&links).await?;
                if problems.is_empty() {
                    return Ok(names);
                }
                let problems = problems.join("; ");
                let others = counted_ungrouped(names.len(), "document");
                let error = FetchError::new(format!("{problems}; the rest was read ({others})"));
                return Err(FetchError {
                    is_partial: true,
                    ..error
                });
            }
            Listing::Objects(objects) => return self.store_objects(objects).await,
            Listing::Single(file) => file,
        };
        let remarks = self.store(Vec::from_iter(file)).await?;
        match remarks.iter().find(|it| it.refused) {
            Some(it) => Err(FetchError::new(format!("{origin}: {}", it.message))),
            None => Ok(HashSet::from([origin])),
        }
    }

    /// One document that fails does not hold up the others, and what was received is stored.
    async fn fetch_all(&mut self, links: &[Link]) -> Outcome {
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut failure = None;
        let mut failed_in_a_row = 0;
        for link in links {
            match self.poller.fetch(link).await {
                Ok(None) => failed_in_a_row = 0,
                Ok(Some(file)) => {
                    failed_in_a_row = 0;
                    bytes += file.content.as_ref().map_or(0, Vec::len);
                    batch.push(file);
                }
                Err(error) => {
                    failed_in_a_row += 1;
                    let is_throttled = failure.insert(error).retry_after_ms.is_some();
                    if is_throttled || failed_in_a_row == FAILED_DOWNLOADS_MAX {
                        break;
                    }
                }
            }
            if bytes >= BATCH_BYTES || batch.len() == DOWNLOADS_PER_COMMIT {
                self.store(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        self.store(batch).await?;
        failure.map_or_else(|| Ok(links.iter().map(|it| shown(&it.url)).collect()), Err)
    }

    /// The position advances only when all objects before it are stored.
    async fn store_objects(&mut self, objects: Objects) -> Outcome {
        let Objects {
            files,
            names,
            position,
        } = objects;
        let feed = Arc::clone(&self.feed);
        let current = names.clone();
        let stored = (self.collector).blocking(move |it| it.replace_files(&feed, files, &current));
        stored.await?;
        self.poller.position = position;
        Ok(names)
    }

    async fn store(&mut self, files: Vec<NewFile>) -> Result<Vec<FileRemark>, FetchError> {
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let received = files
            .iter()
            .map(|it| (it.name.clone(), it.validators.clone()));
        let received: Vec<_> = received.collect();
        let feed = Arc::clone(&self.feed);
        let stored = (self.collector).blocking(move |it| it.add_followed_files(&feed, files));
        let remarks = stored.await?;
        for (name, validators) in received {
            let is_refused = remarks.iter().any(|it| it.refused && it.file == name);
            self.poller.remember(validators, is_refused);
        }
        Ok(remarks)
    }

    /// Stores the outcome, and returns the pause until the next attempt.
    async fn finish(&mut self, outcome: Outcome) -> u64 {
        let mut next_ms = self.address.every_ms;
        match &outcome {
            Ok(_) => self.failures = 0,
            Err(error) => {
                self.failures = self.failures.saturating_add(1);
                next_ms = pause_ms(next_ms, self.failures, error, jitter());
                tracing::warn!(feed = self.feed.name, "a feed fails: {}", error.message);
                metrics::counter!("ward_collector_feed_failures_total").increment(1);
            }
        }
        let feed = Arc::clone(&self.feed);
        let failures = self.failures;
        let stored = self.collector.blocking(move |collector| {
            collector.change_followed(&feed, |draft| {
                let now_ms = draft.now_ms;
                let status = &mut draft.entry()?.feed.status;
                (status.last_attempt_ms, status.next_attempt_ms) = (now_ms, now_ms + next_ms);
                status.failures = failures;
                match outcome {
                    Ok(names) => {
                        status.remarks.retain(|file, _| names.contains(file));
                        (status.last_success_ms, status.error) = (now_ms, String::new());
                    }
                    Err(error) => status.error = error.message,
                }
                Ok(())
            })
        });
        // The writer reports a store that fails.
        drop(stored.await);
        next_ms
    }
}

/// A first attempt shows its progress in such steps.
const DOWNLOADS_PER_COMMIT: usize = 250;
