//! Counts each record once, and reports numbers that are missing or used again.

use collector_api::event::EventKind;
use collector_api::v1::record::Event as Content;
use collector_api::v1::{EventsLost, GatewayStarted, Record, ReportRequest};
use common::error::Error;
use ring::digest::{SHA256, digest};

use super::{Ingest, validate};
use crate::limits::{COUNT_MAX, LOGS_MAX, SEQUENCE_MAX};
use crate::model::{Log, RecordKey};
use crate::store::Store;

impl Ingest<'_> {
    /// Notices that the collector's database lacks records which the collector had acknowledged to
    /// this gateway, for example after a restore from a backup. Each loss is reported once, as an
    /// event.
    ///
    /// Returns the time at which the latest loss was noticed, or 0 if there was none. When that
    /// value changes, the gateway reports all its knowledge of its devices again.
    pub(super) fn check_store(
        &mut self,
        store: &Store,
        request: &ReportRequest,
    ) -> Result<u64, Error> {
        let acknowledged = request.acknowledged.min(SEQUENCE_MAX);
        let logs = &self.reporter.logs;
        let known_log = logs.iter().find(|log| log.log_id == request.log_id);
        let known_log = known_log.cloned().unwrap_or_default();

        // Records up to this number have arrived, or have been reported as lost. A gateway that was
        // restored from a copy may have set the number back, so the database is searched too.
        let last_known = known_log.last_sequence.max(known_log.store_lost_sequence);
        let is_accounted_for =
            acknowledged <= last_known || store.has_sequence(known_log.number, acknowledged)?;
        if is_accounted_for {
            return Ok(known_log.store_lost_ms);
        }

        let mut log = self.take_log(request.log_id);
        log.store_lost_ms = self.now_ms;
        log.store_lost_sequence = acknowledged;
        self.reporter.logs.push(log);

        let first = (last_known + 1).to_string();
        let last = acknowledged.to_string();
        let message = format!(
            "The collector's store is new or was restored: it lacks records {first} to {last} of \
             {}, which were acknowledged.",
            self.scope.gateway
        );
        let event = self.event(EventKind::StoreLost, "", message);
        self.push(event, ["", &first, &last]);
        Ok(self.now_ms)
    }

    /// Returns `true` if a gateway's record arrives for the first time, and `false` for a
    /// repetition, which the caller must skip. `bytes` is the record as it was sent.
    ///
    /// Both cases are counted. A new record is also remembered as the latest of the gateway's log,
    /// and causes an event if it does not follow the previous one.
    pub(super) fn is_new(
        &mut self,
        store: &Store,
        record: &Record,
        bytes: &[u8],
    ) -> Result<bool, Error> {
        // The log is put back at the end of the list, as the most recently used.
        let mut log = self.take_log(record.log_id);

        // The sequence number alone is not enough: a gateway that was restored from a copy uses the
        // same numbers again for other records.
        let key = RecordKey {
            log: log.number,
            sequence: record.sequence,
            hash: short_hash(digest(&SHA256, bytes).as_ref()).unwrap_or_default(),
        };

        // `insert` returns `false` if the record is among the changes that wait to be stored.
        let is_stored = store.has_record(key)?;
        let is_new = !is_stored && self.changes.records.insert(key);
        if is_new {
            self.check_order(&log, record);
            log.last_sequence = key.sequence;
            log.last_hash = key.hash;
            self.tally.stored += 1;
        } else {
            self.tally.repeated += 1;
        }

        self.reporter.logs.push(log);
        Ok(is_new)
    }

    /// Records what a gateway says it has lost. Numbered events are counted by their gap.
    pub(super) fn events_lost(&mut self, lost: &EventsLost) {
        let gateway = self.scope.gateway;
        let count = lost.count.min(COUNT_MAX);
        let reason = validate::label(&lost.reason);
        let first = lost.first_sequence.to_string();
        let last = lost.last_sequence.to_string();
        let (numbers, values) = match lost.first_sequence {
            0 => (String::new(), [&reason, "", ""]),
            _ => (
                format!(", numbers {first} to {last}"),
                [reason.as_str(), &first, &last],
            ),
        };
        if lost.first_sequence == 0 {
            self.tally.lost = self.tally.lost.saturating_add(count);
        }
        let message = format!("{gateway} has lost {count} of its events{numbers} ({reason}).");
        self.push(self.event(EventKind::EventsLost, "", message), values);
    }

    pub(super) fn started(&mut self, started: &GatewayStarted) {
        let gateway = self.scope.gateway;
        let version = validate::label(&started.version);
        let crash = if started.after_crash {
            " after a crash; traffic just before it may not be counted"
        } else {
            ""
        };
        let message = format!("{gateway} (version {version}) has started{crash}.");
        let event = self.event(EventKind::GatewayStarted, "", message);
        self.push(event, ["", "", &version]);
    }

    fn take_log(&mut self, log_id: u64) -> Log {
        let logs = &mut self.reporter.logs;
        if let Some(at) = logs.iter().position(|log| log.log_id == log_id) {
            return logs.remove(at);
        }
        if logs.len() >= LOGS_MAX {
            let forgotten = logs.remove(0).number;
            self.changes.records.retain(|key| key.log != forgotten);
        }
        Log {
            number: self.changes.next_number(),
            log_id,
            ..Log::default()
        }
    }

    fn check_order(&mut self, log: &Log, record: &Record) {
        let gateway = self.scope.gateway;
        let sequence = record.sequence;
        let expected = log.last_sequence + 1;
        if sequence > expected {
            let first = expected.to_string();
            let last = (sequence - 1).to_string();
            self.tally.lost = self.tally.lost.saturating_add(sequence - expected);
            let message = format!("Numbers {first} to {last} of {gateway}'s log did not arrive.");
            let event = self.event(EventKind::SequenceGap, "", message);
            self.push(event, ["", &first, &last]);
        } else if sequence < expected || !follows(log, record) {
            let last = log.last_sequence.to_string();
            let message = format!(
                "{gateway} sends a new record {sequence} that does not follow its record {last}: \
                 it was restored from a copy, or two gateways have its identity."
            );
            let event = self.event(EventKind::LogRestored, "", message);
            self.push(event, ["", &last, &sequence.to_string()]);
        }
    }
}

/// Whether the record names the last one as its predecessor. After a loss it cannot.
fn follows(log: &Log, record: &Record) -> bool {
    log.last_sequence == 0
        || matches!(record.event, Some(Content::EventsLost(_)))
        || short_hash(&record.previous_sha256).is_none_or(|hash| hash == log.last_hash)
}

fn short_hash(sha256: &[u8]) -> Option<i64> {
    sha256.first_chunk().copied().map(i64::from_be_bytes)
}
