//! Runs one task for each folder and address, so that a slow one delays no other.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;

use sys::task::{AbortOnDrop, spawn};
use tokio::time::timeout;

use super::{address, folder};
use crate::feeds::Entry;
use crate::feeds::limits::SUPERVISION_INTERVAL;
use crate::model::FeedSource;
use crate::state::Collector;

impl Collector {
    /// Runs for as long as the process does. A task ends when its feed is removed or added again.
    pub(crate) async fn follow_feeds(self: &Arc<Self>) -> Infallible {
        // Alerts on an increase need a first value.
        metrics::counter!("ward_collector_feed_failures_total").increment(0);
        let mut tasks: HashMap<(String, u64), Task> = HashMap::new();
        loop {
            let current = self.feeds.entries().into_iter().filter_map(|entry| {
                let key = (entry.feed.name.clone(), entry.feed.added_ms);
                let running = tasks.remove(&key).filter(|it| !it.0.is_finished());
                Some((key, running.or_else(|| start(self, &entry))?))
            });
            tasks = current.collect();
            // Without a change it only replaces tasks that have panicked.
            let _ = timeout(SUPERVISION_INTERVAL, self.feeds.changed.notified()).await;
        }
    }
}

type Task = AbortOnDrop<Infallible>;

fn start(collector: &Arc<Collector>, entry: &Entry) -> Option<Task> {
    let collector = Arc::clone(collector);
    let feed = Arc::new(entry.feed.clone());
    let task = match &entry.feed.source {
        FeedSource::Copy => return None,
        FeedSource::Folder => spawn("feed", folder::follow(collector, feed)),
        FeedSource::Address(settings) => {
            let follower = address::Follower::new(collector, entry, settings.clone());
            spawn("feed", follower.run())
        }
    };
    Some(AbortOnDrop(task))
}
