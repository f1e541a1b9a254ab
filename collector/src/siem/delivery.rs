//! The task of a destination: reads its streams in turn, sends a batch of each, and stores the
//! cursors that its sink confirms. After any failure it begins again at those cursors.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use common::backoff::Backoff;
use common::error::Error;
use common::known_store::NO_ANSWER_REMEDY;
use sys::store_thread::TIMEOUT;
use tokio::time::{sleep, timeout};

use super::audit::{NodeLog, read_after};
use super::blocking::blocking;
use super::config::{Start, Target};
use super::destination::{Destination, count_failures, count_sent};
use super::entries::Entries;
use super::limits::{AUDIT_PAUSE, BATCH_RECORDS, POLL, RETRY_FIRST, RETRY_MAX};
use super::record::{Record, Stream};
use super::sent;
use super::sink::Sink;
use crate::store::{Cursor, Cursors};

/// Stores cursors of the destination with this name durably. It blocks.
pub(crate) type SaveCursors = Arc<dyn Fn(&str, &Cursors) -> Result<(), Error> + Send + Sync>;

pub(super) struct Delivery {
    destination: Arc<Destination>,
    save: SaveCursors,
    backoff: Backoff,
    /// What `sent` has noted since cursors were last stored.
    unsaved: Cursors,
    /// The audit logs that could not be read, and when.
    paused: BTreeMap<u64, Instant>,
}

impl Delivery {
    pub(super) fn new(destination: Arc<Destination>, save: SaveCursors) -> Self {
        Self {
            destination,
            save,
            backoff: Backoff::new(RETRY_FIRST, RETRY_MAX),
            unsaved: Cursors::new(),
            paused: BTreeMap::new(),
        }
    }

    /// Runs until it is dropped, which is safe at any time.
    pub(super) async fn run(mut self) {
        let mut sink = Sink::new(&self.destination.config);
        self.restart(&mut sink);
        loop {
            let Err(error) = Box::pin(self.deliver(&mut sink)).await;
            self.restart(&mut sink);
            self.store_sent().await;
            report(&self.destination, &error.to_string());
            sleep(self.backoff.next_pause()).await;
        }
    }

    fn restart(&self, sink: &mut Sink) {
        sink.restart(sent::has_unconfirmed(&self.destination.progress().cursors));
    }

    async fn deliver(&mut self, sink: &mut Sink) -> Result<Infallible, Error> {
        let mut streams = BTreeMap::new();
        loop {
            let destination = Arc::clone(&self.destination);
            let ends = blocking(move || destination.stream_ends()).await?;
            self.start_new_streams(&ends).await?;
            let mut is_idle = true;
            for (stream, end) in ends {
                let entries = streams.entry(stream).or_insert_with(|| {
                    let progress = self.destination.progress();
                    let cursor = progress.cursors.get(&stream.to_string());
                    Entries::new(stream, cursor.copied().unwrap_or_default())
                });
                if entries.is_empty() && entries.cursor().number != end.number {
                    self.read(stream, end.number, entries).await?;
                }
                if let Some((records, cursor)) = entries.take(sink.capacity()) {
                    is_idle = false;
                    let sending = sink.send(&records, (stream.to_string(), cursor));
                    report_hanging(&self.destination, sending).await?;
                    self.note_sent(stream, &records).await;
                    self.store_delivered(sink.confirm().await?).await?;
                }
            }
            if is_idle {
                self.store_delivered(sink.confirm().await?).await?;
                if let Some(problem) = sink.problem() {
                    self.destination.progress().problem = Some(problem.to_string());
                    // No confirmation may ever store it.
                    self.store_sent().await;
                }
                sleep(POLL).await;
            }
        }
    }

    async fn note_sent(&mut self, stream: Stream, records: &[Record]) {
        count_sent(&self.destination.config.name, records.len());
        let is_first = !sent::has_unconfirmed(&self.destination.progress().cursors);
        let changed = sent::note(&mut self.destination.progress().cursors, stream, records);
        self.unsaved.extend(changed);
        // Otherwise a collector that crashes at each start would send the backlog each time.
        if is_first && matches!(self.destination.config.target, Target::Syslog(_)) {
            self.store_sent().await;
        }
    }

    /// A store that fails is reported with the next confirmation.
    async fn store_sent(&mut self) {
        let unsaved = std::mem::take(&mut self.unsaved);
        drop(self.store(unsaved).await);
    }

    /// With `start = "now"`, stores a cursor at the end of each stream that has none. The logs of
    /// nodes that join later are sent from their beginning.
    async fn start_new_streams(&self, ends: &[(Stream, Cursor)]) -> Result<(), Error> {
        if self.destination.config.start == Start::Beginning {
            return Ok(());
        }
        let known = self.destination.progress().cursors.clone();
        let newest = self.destination.audit_logs.all().into_keys().next_back();
        let first_newest = known.get(NEWEST_NODE).map(|it| it.number).or(newest);
        let existed = |stream: &Stream| match stream {
            Stream::Audit(node) => Some(*node) <= first_newest,
            Stream::Events | Stream::Findings => true,
        };
        let ends = ends.iter().filter(|(stream, _)| existed(stream));
        let mut new: Cursors = ends.map(|(it, end)| (it.to_string(), *end)).collect();
        if let Some(number) = first_newest.filter(|_| self.destination.config.has_audit()) {
            let empty = Cursor::default();
            new.insert(NEWEST_NODE.to_owned(), Cursor { number, ..empty });
        }
        new.retain(|name, _| !known.contains_key(name));
        self.store(new).await
    }

    /// Reads the next records of a stream that ends with the number `last`.
    async fn read(&mut self, stream: Stream, last: u64, to: &mut Entries) -> Result<(), Error> {
        let destination = Arc::clone(&self.destination);
        let after = to.cursor().number;
        let records: Vec<Record> = match stream {
            Stream::Audit(node) => {
                let log = destination.audit_logs.all().remove(&node);
                self.read_audit(node, log.unwrap_or_default(), to).await;
                return Ok(());
            }
            Stream::Events => {
                let read = move || destination.reader().events_after(after, BATCH_RECORDS);
                let events = blocking(read).await?;
                events.into_iter().map(Record::event).collect()
            }
            Stream::Findings => {
                let read =
                    move || (destination.reader()).finding_changes_after(after, BATCH_RECORDS);
                let changes = blocking(read).await?;
                changes.into_iter().map(Record::change).collect()
            }
        };
        // `last` was read before the records, so those up to it were deleted if there are none.
        if records.is_empty() {
            to.skip_to(last);
        }
        for record in records {
            to.push(record, None);
        }
        Ok(())
    }

    /// A node's failure does not interrupt the other streams.
    async fn read_audit(&mut self, node: u64, log: NodeLog, to: &mut Entries) {
        self.paused.retain(|_, since| since.elapsed() < AUDIT_PAUSE);
        let last = log.end.map_or(0, |end| end.number);
        if log.problem.is_some() || self.paused.contains_key(&node) {
            return;
        }
        let Some(client) = &log.client else {
            // The node was removed.
            return to.skip_to(last);
        };
        let read = read_after(client, (node, &log.files, last), to).await;
        if to.is_empty() {
            self.paused.insert(node, sys::clock::monotonic());
        }
        if read.is_err() || self.paused.is_empty() {
            let problem = |error| format!("the audit log of node-{node} is not read: {error}");
            self.destination.progress().audit_problem = read.err().map(problem);
        }
    }

    async fn store_delivered(&mut self, mut cursors: Cursors) -> Result<(), Error> {
        if cursors.is_empty() {
            return Ok(());
        }
        for cursor in cursors.values_mut() {
            cursor.delivered_ms = sys::clock::wall_ms();
        }
        cursors.append(&mut self.unsaved);
        self.backoff.reset();
        if let Err(error) = self.store(cursors).await {
            // The sink works, and the next cursors include these.
            self.destination.progress().problem = Some(error.to_string());
            return Ok(());
        }
        if self.destination.progress().problem.take().is_some() {
            let destination = &self.destination.config.name;
            tracing::info!(destination, "records are delivered again");
        }
        Ok(())
    }

    async fn store(&self, cursors: Cursors) -> Result<(), Error> {
        if cursors.is_empty() {
            return Ok(());
        }
        // In memory first: on a full disk, records are then repeated only after a restart.
        self.destination.progress().cursors.extend(cursors.clone());
        let save = Arc::clone(&self.save);
        let name = self.destination.config.name.clone();
        blocking(move || save(&name, &cursors)).await
    }
}

/// Awaits a write, and reports a folder that does not answer. The write is not given up: it takes
/// effect when the folder is back, and a second one would repeat its records.
async fn report_hanging<F: Future>(destination: &Destination, sending: F) -> F::Output {
    let mut sending = pin!(sending);
    if let Some(folder) = destination.config.folder() {
        if let Ok(sent) = timeout(TIMEOUT, &mut sending).await {
            return sent;
        }
        let problem = format!("{} does not answer: {NO_ANSWER_REMEDY}", folder.display());
        report(destination, &problem);
    }
    sending.await
}

fn report(destination: &Destination, problem: &str) {
    let name = &destination.config.name;
    count_failures(name, 1);

    let former = destination.progress().problem.replace(problem.to_owned());
    if former.is_none() {
        tracing::warn!(destination = name, "records are not delivered: {problem}");
    }
}

/// Stored like a cursor: the greatest id of a node when a destination began with `start = "now"`.
const NEWEST_NODE: &str = "audit";
