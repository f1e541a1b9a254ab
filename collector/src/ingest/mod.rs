//! Turns a gateway's report into changes of the model.
//!
//! Each record is counted once (`numbering`), its times are corrected (`clock`), its texts are
//! bounded (`validate`), and it must be about a device that the gateway serves (`scope`). A record
//! that fails a check is counted as ignored and acknowledged: sending it again would not help.

mod alarms;
mod audited;
mod clock;
mod conversations;
mod duplicates;
mod facts;
mod identity;
mod incidents;
mod messages;
mod numbering;
mod recurrence;
use common::ids::GatewayId;
pub(crate) mod scope;
#[cfg(test)]
mod tests;
mod validate;
mod volume;

use std::sync::Arc;

use collector_api::event::EventKind;
use collector_api::v1::record::Event as Content;
use collector_api::v1::{Activity, Event, Record, ReportRequest};
use common::error::Error;
use kms_client::model::GatewayRole;
use prost::Message;

use self::clock::{Clock, RecordTime};
use self::scope::{Relation, Scope};
use crate::cluster::declarations::Declarations;
use crate::cluster::view::ClusterView;
use crate::discovery::scope::ForeignHosts;
use crate::limits::{CLOCK_WRONG_MS, COUNT_MAX, OUTAGE_MS, REPEATED_EVENT_MS, SEQUENCE_MAX};
use crate::model::{Changes, Device, Observations, Reporter, answers, duration_text};
use crate::store::Store;

#[derive(Clone)]
pub(crate) struct Report {
    pub(crate) gateway: GatewayId,
    pub(crate) request: ReportRequest,
    /// By the collector's clock.
    pub(crate) received_ms: u64,
    /// As they were last read, for the MAC addresses of devices.
    pub(crate) declarations: Option<Arc<Declarations>>,
}

/// What became of the records of a report.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) stored: u64,
    pub(crate) repeated: u64,
    /// Records, or parts of them.
    pub(crate) ignored: u64,
    /// Whether something was ignored that a newer view of the cluster may permit.
    pub(crate) has_unserved: bool,
    /// Whether an alarm was raised that newer declarations may prevent.
    pub(crate) has_changed_identity: bool,
    pub(crate) lost: u64,
    /// As in the answer to the report.
    pub(crate) store_lost_ms: u64,
}

/// The work on one report.
struct Ingest<'a> {
    observations: &'a Observations,
    scope: Scope<'a>,
    declarations: Option<&'a Declarations>,
    /// Made when a sighted host could first change or displace another.
    foreign: Option<ForeignHosts>,
    changes: &'a mut Changes,
    reporter: Reporter,
    now_ms: u64,
    /// Of the record that is being read.
    sequence: u64,
    time: RecordTime,
    /// Devices that state a new value which no other device should have.
    claims: Vec<duplicates::Claim>,
    new_kinds: Vec<messages::NewKind>,
    counted: volume::Counted,
    tally: Tally,
}

/// Why a record, or a part of one, is ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ignored {
    Malformed,
    /// The gateway does not serve the device or the service.
    Unserved,
}

/// Turns the records in one gateway's report into `changes` of the collector's data, such as
/// traffic counts, events and alarms. The caller stores the changes.
///
/// Returns how many records were new, repeated, ignored or lost. A record that is malformed, or is
/// about a device that the gateway does not serve, is ignored and does not fail the report: sending
/// it again would not help.
///
/// # Errors
/// Fails only if the collector's database, `store`, cannot be read.
pub(crate) fn records(
    (observations, store): (&Observations, &Store),
    (view, role): (&ClusterView, GatewayRole),
    report: &Report,
    changes: &mut Changes,
) -> Result<Tally, Error> {
    let reporter = observations.reporters.get(report.gateway.as_str());
    let clock = Clock::new(report.request.now_ms, report.received_ms);
    let mut ingest = Ingest {
        observations,
        scope: Scope::new(observations, view, &report.gateway, role),
        declarations: report.declarations.as_deref(),
        foreign: None,
        changes,
        reporter: reporter.cloned().unwrap_or_default(),
        now_ms: report.received_ms,
        sequence: 0,
        time: clock.now(),
        claims: Vec::new(),
        new_kinds: Vec::new(),
        counted: volume::Counted::new(),
        tally: Tally::default(),
    };

    // Check for a loss of the database first, since the new records would hide it.
    ingest.tally.store_lost_ms = ingest.check_store(store, &report.request)?;

    // The gateway's clock may be wrong, so its times are converted to the collector's clock.
    let encoded = &report.request.records;
    let decoded: Vec<_> = encoded.iter().map(|bytes| decode(bytes)).collect();
    let gateway_times = decoded
        .iter()
        .map(|record| record.as_ref().map(|record| record.time_ms));
    let corrected_times = clock.correct(gateway_times);

    for ((bytes, record), time) in encoded.iter().zip(decoded).zip(corrected_times) {
        let Some(record) = record else {
            ingest.count(Err(Ignored::Malformed));
            continue;
        };
        ingest.sequence = record.sequence;
        ingest.time = time;

        // A gateway repeats records until they are acknowledged, but each must count only once.
        if ingest.is_new(store, &record, bytes)? {
            let outcome = ingest.record(record);
            ingest.count(outcome);
        }
    }

    // Report devices that claim a name or number which another device has too.
    ingest.report_duplicates();

    // Alarms about unusual kinds and volumes of messages belong to no single record.
    ingest.sequence = 0;
    ingest.time = clock.now();
    ingest.check_new_kinds();
    for activity in &report.request.activity {
        ingest.check_used_kinds(activity, clock);
    }
    ingest.check_volumes(store)?;

    Ok(ingest.finish(report, clock))
}

/// Applies what an edge says is active now. It is stored later, and not counted.
pub(crate) fn activity(observations: &mut Observations, view: &ClusterView, report: &Report) {
    let clock = Clock::new(report.request.now_ms, report.received_ms);
    for Activity {
        conversation,
        age_ms,
        answers: seen,
        ..
    } in &report.request.activity
    {
        let Some(id) = conversation else {
            continue;
        };
        if view.is_assigned(&id.device_id, &report.gateway)
            && let Some(time_ms) = clock.before_now(*age_ms)
            && let Some(device) = observations.devices.get_mut(&id.device_id)
            && let Some(index) = device.find(id)
        {
            device.replace_future_times(report.received_ms);
            device.mark_active(index, time_ms);
            device.set_edge(index, &report.gateway);
            if let Some(mut seen) = seen.clone() {
                seen.rejection = validate::text(&seen.rejection);
                let stored = device.conversations[index].answers.get_or_insert_default();
                answers::update(stored, seen, |age_ms| clock.before_now(age_ms));
            }
            if !observations.unsaved.contains(&id.device_id) {
                observations.unsaved.insert(id.device_id.clone());
            }
        }
    }
}

fn decode(bytes: &[u8]) -> Option<Record> {
    let record = Record::decode(bytes).ok()?;
    (1..=SEQUENCE_MAX)
        .contains(&record.sequence)
        .then_some(record)
}

impl Ingest<'_> {
    fn record(&mut self, record: Record) -> Result<(), Ignored> {
        let device_id = &record.device_id;
        match record.event {
            Some(Content::Conversation(seen)) => self.conversation(device_id, seen),
            Some(Content::Counters(counters)) => self.counters(&counters),
            Some(Content::Facts(seen)) => self.facts(device_id, seen),
            Some(Content::Certificate(seen)) => self.certificate(device_id, seen),
            Some(Content::Refused(refused)) => self.refused(device_id, refused),
            Some(Content::Rejected(rejected)) => self.rejected(rejected),
            Some(Content::Audited(audited)) => self.audited(device_id, audited),
            Some(Content::FlowsCut(cut)) => self.flows_cut(device_id, &cut),
            Some(Content::FlowsObserved(flows)) => self.flows_observed(device_id, &flows),
            Some(Content::ArchiveGap(gap)) => self.archive_gap(device_id, &gap),
            Some(Content::FirewallGap(gap)) => {
                self.firewall_gap(&gap);
                Ok(())
            }
            Some(Content::EventsLost(lost)) => {
                self.events_lost(&lost);
                Ok(())
            }
            Some(Content::Started(started)) => {
                self.started(&started);
                Ok(())
            }
            // Of a newer gateway.
            None => Ok(()),
        }
    }

    fn count(&mut self, outcome: Result<(), Ignored>) {
        self.tally.ignored += u64::from(outcome.is_err());
        self.tally.has_unserved |= outcome == Err(Ignored::Unserved);
    }

    /// Lets `change` work on the copy of a device, if the gateway serves it and, unless that is
    /// empty, the service.
    fn with_device(
        &mut self,
        (device_id, service): (&str, &str),
        time_ms: u64,
        change: impl FnOnce(&mut Self, &mut Device, Relation),
    ) -> Result<(), Ignored> {
        let relation = self.scope.relation(device_id, service, time_ms);
        let relation = relation.ok_or(Ignored::Unserved)?;
        let (id, mut device) = self.changes.take_device(self.observations, device_id);
        device.replace_future_times(self.now_ms);
        change(self, &mut device, relation);
        self.changes.put_device(id, device);
        Ok(())
    }

    /// An event of the record that is being read.
    fn event(&self, kind: EventKind, device_id: &str, message: String) -> Event {
        Event {
            time_ms: self.time.ms,
            kind: kind.to_string(),
            device_id: device_id.to_owned(),
            gateway: self.scope.gateway.to_string(),
            sequence: self.sequence,
            message,
            ..Event::default()
        }
    }

    /// Adds an event with its subject, and the values before and after.
    fn push(&mut self, event: Event, [subject, before, after]: [&str; 3]) {
        self.changes.push_event(Event {
            subject: subject.to_owned(),
            before: before.to_owned(),
            after: after.to_owned(),
            ..event
        });
    }

    fn finish(mut self, report: &Report, clock: Clock) -> Tally {
        self.report_clock(clock.offset_ms);
        self.report_ignored();
        let mut reporter = self.reporter;
        let now_ms = self.now_ms;
        let pause_ms = now_ms.abs_diff(reporter.last_report_ms);
        if reporter.last_report_ms != 0 && pause_ms > OUTAGE_MS {
            reporter.resumed_ms = now_ms;
        }
        reporter.gateway = report.gateway.to_string();
        self.scope.role.as_str().clone_into(&mut reporter.role);
        if reporter.first_report_ms == 0 {
            reporter.first_report_ms = now_ms;
        }
        reporter.last_report_ms = now_ms;
        reporter.backlog = report.request.backlog.min(COUNT_MAX);
        if reporter.backlog == 0 {
            reporter.caught_up_ms = now_ms;
        }
        reporter.clock_offset_ms = clock.offset_ms;
        reporter.records += self.tally.stored;
        reporter.ignored += self.tally.ignored;
        reporter.lost = reporter.lost.saturating_add(self.tally.lost).min(COUNT_MAX);
        self.changes.reporters.push(reporter);
        self.tally
    }

    /// Once each time that the clock becomes wrong.
    fn report_clock(&mut self, offset_ms: i64) {
        let before_ms = self.reporter.clock_offset_ms.unsigned_abs();
        if offset_ms.unsigned_abs() <= CLOCK_WRONG_MS || before_ms > CLOCK_WRONG_MS / 2 {
            return;
        }
        let message = format!(
            "The clock of {} is {} {} the collector's; its times are corrected.",
            self.scope.gateway,
            duration_text(offset_ms.unsigned_abs()),
            if offset_ms < 0 { "behind" } else { "ahead of" },
        );
        self.push(self.event(EventKind::ClockWrong, "", message), [""; 3]);
    }

    fn report_ignored(&mut self) {
        let since_ms = self.now_ms.saturating_sub(self.reporter.ignored_event_ms);
        if self.tally.ignored == 0 || since_ms < REPEATED_EVENT_MS {
            return;
        }
        self.reporter.ignored_event_ms = self.now_ms;
        let why = if self.tally.has_unserved {
            "about devices or services that it does not serve"
        } else {
            "malformed"
        };
        let gateway = self.scope.gateway;
        let message = format!("Records of {gateway} were ignored: they are {why}.");
        self.push(self.event(EventKind::RecordsIgnored, "", message), [""; 3]);
    }
}
