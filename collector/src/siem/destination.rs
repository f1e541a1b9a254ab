//! One destination: its settings, how far it has each stream, and its status and metrics.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use collector_api::v1;
use common::error::Error;
use metrics::{counter, gauge};

use super::audit::AuditLogs;
use super::config::DestinationConfig;
use super::record::{Stream, StreamKind};
use super::sent;
use crate::store::{Cursor, Cursors, Reader};

/// Shared by its task and by requests for the status.
pub(super) struct Destination {
    pub(super) config: DestinationConfig,
    pub(super) audit_logs: Arc<AuditLogs>,
    /// Its own connection, so that it waits for no query.
    reader: Mutex<Reader>,
    progress: Mutex<Progress>,
}

/// What its task has achieved.
#[derive(Default)]
pub(super) struct Progress {
    /// What counts as delivered, and the numbers of `sent`.
    pub(super) cursors: Cursors,
    /// Why the last attempt failed, until something is delivered again.
    pub(super) problem: Option<String>,
    /// Why an audit log, whose node answers, could not be read.
    pub(super) audit_problem: Option<String>,
}

impl Destination {
    pub(super) fn open(
        config: DestinationConfig,
        mut reader: Reader,
        audit_logs: Arc<AuditLogs>,
    ) -> Result<Self, Error> {
        let progress = Progress {
            cursors: reader.cursors(&config.name)?,
            ..Progress::default()
        };
        Ok(Self {
            config,
            audit_logs,
            reader: Mutex::new(reader),
            progress: Mutex::new(progress),
        })
    }

    /// For blocking threads.
    pub(super) fn reader(&self) -> MutexGuard<'_, Reader> {
        self.reader.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its streams, each with the cursor at its end. It blocks.
    pub(super) fn stream_ends(&self) -> Result<Vec<(Stream, Cursor)>, Error> {
        let (event, change) = self.reader().last_ids()?;
        let stored = [
            (StreamKind::Events, Stream::Events, event),
            (StreamKind::Findings, Stream::Findings, change),
        ];
        let mut ends = Vec::new();
        for (kind, stream, number) in stored {
            if self.config.streams.contains(&kind) {
                let end = Cursor::default();
                ends.push((stream, Cursor { number, ..end }));
            }
        }
        if self.config.has_audit() {
            let logs = self.audit_logs.all().into_iter();
            ends.extend(logs.filter_map(|(node, log)| Some((Stream::Audit(node), log.end?))));
        }
        Ok(ends)
    }

    /// It blocks.
    pub(super) fn status(&self) -> v1::SiemDestination {
        let ends = self.stream_ends();
        let progress = self.progress();
        let mut problems = Vec::from_iter(progress.problem.clone());
        problems.extend(ends.as_ref().err().map(ToString::to_string));
        if self.config.has_audit() {
            problems.extend(self.audit_logs.problems());
            problems.extend(progress.audit_problem.clone());
        }
        let streams = ends.unwrap_or_default().into_iter().map(|(stream, end)| {
            let name = stream.to_string();
            let delivered = progress.cursors.get(&name).map_or(0, |it| it.number);
            v1::SiemStream {
                name,
                delivered,
                backlog: end.number.saturating_sub(delivered),
            }
        });
        let streams = streams.collect::<Vec<_>>();
        let cursors = progress.cursors.values();
        v1::SiemDestination {
            name: self.config.name.clone(),
            address: self.config.address(),
            format: self.config.format.to_string(),
            backlog: streams
                .iter()
                .map(|it| it.backlog)
                .fold(0, u64::saturating_add),
            missing: cursors
                .clone()
                .map(|it| it.missing)
                .fold(0, u64::saturating_add),
            last_delivery_ms: cursors.map(|it| it.delivered_ms).max().unwrap_or(0),
            repeated: sent::repeated(&progress.cursors),
            error: problems.join("; "),
            streams,
        }
    }
}

pub(crate) fn update_metrics(status: &v1::SiemDestination) {
    let labels = [("destination", status.name.clone())];
    gauge!("ward_collector_siem_backlog_records", &labels).set(status.backlog as f64);
    gauge!("ward_collector_siem_failing", &labels).set(u8::from(status.is_failing()));
    counter!("ward_collector_siem_missing_total", &labels).absolute(status.missing);
    counter!("ward_collector_siem_repeated_total", &labels).absolute(status.repeated);
    // Alerts on an increase need a first value.
    count_sent(&status.name, 0);
    count_failures(&status.name, 0);
}

pub(super) fn count_sent(name: &str, records: usize) {
    let name = name.to_owned();
    counter!("ward_collector_siem_sent_total", "destination" => name).increment(records as u64);
}

pub(super) fn count_failures(name: &str, failures: u64) {
    let name = name.to_owned();
    counter!("ward_collector_siem_failures_total", "destination" => name).increment(failures);
}
