//! Stores a gateway's report.

use std::sync::Arc;

use collector_api::limits::REPORT_BYTES_MAX;
use collector_api::v1::{ReportRequest, ReportResponse};
use common::error::Error;
use common::ids::GatewayId;
use common::reason::Reason;
use common::time::DAY_MS;
use kms_client::model::GatewayRole;

use super::Collector;
use super::writer::Writer;
use crate::cluster::view::ClusterView;
use crate::ingest::{self, Report, Tally};
use crate::model::Changes;

/// What became of a report. Unless it is stored, nothing of it is.
enum Attempt {
    Stored(ReportResponse),
    NeedsView,
    /// A new absence or enrolment may explain a changed identity.
    NeedsDeclarations,
}

impl Collector {
    /// Returns when the records are on disk. Nothing is ignored on the basis of an old view of the
    /// cluster: if that cannot be read now, the gateway has to send the report again.
    pub(crate) async fn report(
        self: &Arc<Self>,
        gateway: &GatewayId,
        request: ReportRequest,
    ) -> Result<ReportResponse, Error> {
        let arrived = sys::clock::monotonic();
        let received_ms = sys::clock::wall_ms();
        self.check_clock(received_ms)?;
        if request.records.iter().map(Vec::len).sum::<usize>() > REPORT_BYTES_MAX {
            let message = format!("the records of a report have at most {REPORT_BYTES_MAX} bytes");
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        let mut report = Arc::new(Report {
            gateway: gateway.clone(),
            request,
            received_ms,
            declarations: self.evaluator.declarations(),
        });
        let first = Arc::clone(&report);
        let stored = self.blocking(move |it| it.store_report(&first, false));
        match stored.await? {
            Attempt::Stored(response) => return Ok(response),
            Attempt::NeedsView => {}
            Attempt::NeedsDeclarations => Box::pin(self.read_declarations_since(arrived)).await,
        }
        self.directory.view_since(arrived).await?;
        Arc::make_mut(&mut report).declarations = self.evaluator.declarations();
        let stored = self.blocking(move |it| it.store_report(&report, true));
        if let Attempt::Stored(response) = stored.await? {
            return Ok(response);
        }
        let message = format!("{gateway} has not announced itself to the cluster yet");
        Err(Error::new(Reason::Unavailable, message))
    }

    /// A clock that is far behind would make the right times of all gateways wrong.
    pub(super) fn check_clock(&self, now_ms: u64) -> Result<(), Error> {
        if now_ms + DAY_MS >= self.client.identity().facts().not_before_ms {
            return Ok(());
        }
        let message = "the collector's clock is before the start of its certificate: set it, or the \
                       nodes' clocks if those are ahead";
        Err(Error::new(Reason::Unavailable, message))
    }

    /// Stores the moves of devices, so that their former edges can deliver their backlog.
    pub(super) fn store_assignments(
        &self,
        writer: &mut Writer,
        view: &ClusterView,
        now_ms: u64,
    ) -> Result<(), Error> {
        if writer.view_version != view.version {
            let changes = ingest::scope::assignments(&self.observations(), view, now_ms);
            if changes.needs_commit() {
                self.commit(writer, changes, now_ms)?;
            }
            writer.view_version = view.version;
        }
        Ok(())
    }

    fn store_report(&self, report: &Report, is_view_new: bool) -> Result<Attempt, Error> {
        let mut writer = self.writer();
        let view = self.directory.view().unwrap_or_default();
        let Some(&role) = view.routes.roles.get(report.gateway.as_str()) else {
            return Ok(Attempt::NeedsView);
        };
        self.store_assignments(&mut writer, &view, report.received_ms)?;
        let observations = self.observations();
        let mut changes = Changes::to(&observations);
        let stored = (&*observations, &writer.store);
        let tally = ingest::records(stored, (&view, role), report, &mut changes)?;
        drop(observations);
        if tally.has_changed_identity && !is_view_new {
            return Ok(Attempt::NeedsDeclarations);
        }
        if tally.has_unserved && !is_view_new {
            return Ok(Attempt::NeedsView);
        }
        let alarms = changes.events.iter().filter_map(|it| it.alarm.as_ref());
        let severities: Vec<_> = alarms.map(|it| it.severity.clone()).collect();
        if changes.needs_commit() {
            self.commit(&mut writer, changes, report.received_ms)?
        } else {
            self.observations_mut(&mut writer).apply(changes)
        }
        if role == GatewayRole::Edge {
            ingest::activity(&mut self.observations_mut(&mut writer), &view, report);
        }
        count(tally);
        if !severities.is_empty() {
            self.evaluator.new_alert.notify_one();
        }
        for severity in severities {
            metrics::counter!("ward_collector_alarms_total", "severity" => severity).increment(1);
        }
        let store_lost_ms = tally.store_lost_ms;
        Ok(Attempt::Stored(ReportResponse { store_lost_ms }))
    }
}

fn count(tally: Tally) {
    for (outcome, records) in [
        ("stored", tally.stored),
        ("repeated", tally.repeated),
        ("ignored", tally.ignored),
        ("lost", tally.lost),
    ] {
        metrics::counter!("ward_collector_records_total", "outcome" => outcome).increment(records);
    }
}
