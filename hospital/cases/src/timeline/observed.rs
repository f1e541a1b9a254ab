//! The collector's events and changes of findings as lines of a timeline.

use collector_api::event::LOSSES;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::local_time::local;
use common::text::counted;
use common::time::DAY_MS;
use findings::Findings;
use kms_client::Client;

use super::times::Detection;
use super::{LINES_MAX, Line, Scope, Source};

#[derive(Default)]
pub(super) struct Observed {
    pub(super) lines: Vec<Line>,
    pub(super) gaps: Vec<String>,
    pub(super) detection: Detection,
    /// How many events report that others are missing.
    losses: u64,
}

pub(super) async fn read(client: &Client, scope: &Scope<'_>) -> Observed {
    let mut observed = Observed::default();
    if let Err(error) = Box::pin(observed.read(client, scope)).await {
        let why = error.message();
        observed.gaps.push(format!(
            "Events and changes of findings are missing: {why}."
        ));
        observed.detection = Detection::default();
    }
    if let more @ 1.. = observed.losses.saturating_sub(LOSSES_NAMED_MAX) {
        let more = counted(more, "more time");
        observed.gaps.push(format!(
            "Events were lost {more}; `ward collector events` lists them."
        ));
    }
    observed
}

impl Observed {
    async fn read(&mut self, client: &Client, scope: &Scope<'_>) -> Result<(), Error> {
        let collector = Box::pin(Findings::connect(client)).await?.collector;
        let status = collector.get_collector_status(v1::GetCollectorStatusRequest::default());
        let status = Box::pin(status).await?;
        let begin_ms = status
            .created_ms
            .max(status.now_ms.saturating_sub(RETENTION_MS));
        if begin_ms > scope.period.start {
            let begin = local(begin_ms);
            self.gaps
                .push(format!("The collector's records begin only at {begin}."));
        }
        self.read_events(&collector, scope).await?;
        self.read_changes(&collector, scope).await
    }

    async fn read_events(
        &mut self,
        collector: &CollectorClient,
        scope: &Scope<'_>,
    ) -> Result<(), Error> {
        let mut request = v1::ListEventsRequest {
            since_ms: scope.period.start,
            limit: PAGE_ITEMS,
            ..v1::ListEventsRequest::default()
        };
        for _ in 0..PAGES_MAX {
            let page = Box::pin(collector.list_events(request.clone())).await?;
            for event in page.events {
                request.before_id = event.id;
                self.add_event(scope, event);
            }
            if !page.more {
                return Ok(());
            }
            if self.lines.len() >= LINES_MAX {
                break;
            }
        }
        self.add_limit("events");
        Ok(())
    }

    async fn read_changes(
        &mut self,
        collector: &CollectorClient,
        scope: &Scope<'_>,
    ) -> Result<(), Error> {
        let mut request = v1::ListFindingChangesRequest {
            since_ms: scope.period.start,
            limit: PAGE_ITEMS,
            ..v1::ListFindingChangesRequest::default()
        };
        let events = self.lines.len();
        for _ in 0..PAGES_MAX {
            let page = Box::pin(collector.list_finding_changes(request.clone())).await?;
            for change in page.changes {
                request.before_id = change.id;
                self.add_change(scope, change);
            }
            if !page.more {
                return Ok(());
            }
            if self.lines.len() - events >= LINES_MAX {
                break;
            }
        }
        self.add_limit("changes of findings");
        self.detection = Detection::default();
        Ok(())
    }

    fn add_limit(&mut self, what: &str) {
        self.gaps.push(format!(
            "There are too many {what} to read all; the oldest are missing."
        ));
    }

    fn add_event(&mut self, scope: &Scope<'_>, event: v1::Event) {
        // A loss is reported after the time that it concerns, so those after the period count too.
        if LOSSES.iter().any(|kind| event.is(*kind)) {
            self.losses += 1;
            if self.losses <= LOSSES_NAMED_MAX {
                let time = local(event.time_ms);
                self.gaps
                    .push(format!("Events may be missing ({time}): {}", event.message));
            }
        }
        if !scope.devices.contains(event.device_id.as_str())
            || !scope.period.contains(&event.time_ms)
        {
            return;
        }
        let findings = &scope.case.findings;
        if let Some(alarm) = &event.alarm
            && event.time_ms <= scope.case.opened_ms
            && (findings.is_empty() || findings.iter().any(|it| it.rule == alarm.rule))
        {
            lower(&mut self.detection.evidence_ms, alarm.time_ms);
            lower(&mut self.detection.alarm_ms, event.time_ms);
        }
        let gateway = Some(&event.gateway).filter(|id| !id.is_empty());
        self.lines.push(Line {
            time_ms: event.time_ms,
            source: Source::Event,
            who: gateway
                .map(|id| format!("gateway:{id}"))
                .unwrap_or_default(),
            device: event.device_id,
            text: event.message,
        });
    }

    fn add_change(&mut self, scope: &Scope<'_>, change: v1::FindingChange) {
        let finding = change.finding.unwrap_or_default();
        let device = change.occurrence.unwrap_or_default().device_id;
        let mut findings = scope.case.findings.iter();
        let is_of_case =
            findings.any(|it| it.rule == finding.rule && it.subject == finding.subject);
        let is_of_device = scope.devices.contains(device.as_str());
        if !((is_of_case || is_of_device) && scope.period.contains(&change.time_ms)) {
            return;
        }
        let is_opening = matches!(change.kind.as_str(), "opened" | "reopened");
        if is_of_case && is_of_device && is_opening && change.time_ms <= scope.case.opened_ms {
            lower(&mut self.detection.finding_ms, change.time_ms);
        }
        self.lines.push(Line {
            time_ms: change.time_ms,
            source: Source::Finding,
            who: String::new(),
            device,
            text: format!("F-{} {}: {}", finding.number, change.kind, change.message),
        });
    }
}

/// The time 0 is unknown.
fn lower(earliest_ms: &mut Option<u64>, time_ms: u64) {
    if time_ms != 0 && earliest_ms.is_none_or(|earliest_ms| time_ms < earliest_ms) {
        *earliest_ms = Some(time_ms);
    }
}

/// How long a collector has events at least, unless it reports that it has deleted some early.
const RETENTION_MS: u64 = 365 * DAY_MS;
const PAGE_ITEMS: u32 = 5_000;
const PAGES_MAX: usize = 200;
const LOSSES_NAMED_MAX: u64 = 5;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of};

    #[test]
    fn events_of_its_devices_are_lines_and_a_loss_is_a_gap() {
        let case = case_of(&["pump-1"]);
        let scope = Scope::of(&case);
        let mut observed = Observed::default();
        for (kind, device, time_ms) in [
            ("refused", "pump-1", OPENED_MS),
            ("refused", "pump-2", OPENED_MS),
            ("refused", "pump-1", OPENED_MS - DAY_MS),
            ("events_lost", "", OPENED_MS),
        ] {
            let event = v1::Event {
                kind: kind.to_owned(),
                device_id: device.to_owned(),
                time_ms,
                ..v1::Event::default()
            };
            observed.add_event(&scope, event);
        }
        assert_eq!((observed.lines.len(), observed.gaps.len()), (1, 1));
        assert_eq!(observed.lines[0].device, "pump-1");
    }
}
