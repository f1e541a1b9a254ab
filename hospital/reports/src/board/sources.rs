//! Reads what a report is made of.

use collector_api::event::{EventKind, LOSSES};
use collector_api::finding::FindingState;
use collector_api::{CollectorClient, v1};
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use findings::Decision;
use firmware::{Approved, DeviceFirmware};
use inventory::Snapshot;
use inventory::documents::{Named, load};
use jiff::tz::TimeZone;
use kms_client::Client;
use kms_client::health::AreaState;
use kms_client::model::{EntryStatus, Route};
use segments::{Check, load_declared, load_plan, load_traffic};

use super::month::Month;
use crate::events::read_events;
use crate::limits::TREND_MONTHS_MAX;

/// What the collector and the cluster have answered.
#[derive(Debug)]
pub struct Sources<'a> {
    pub month: Month,
    /// In which acceptances end with a day.
    pub zone: TimeZone,
    pub snapshot: &'a Snapshot,
    /// The open and accepted findings now, with their devices.
    pub findings: v1::ListFindingsResponse,
    /// The totals of each day, the oldest first.
    pub days: Vec<v1::FindingTotals>,
    /// All decisions, the oldest first.
    pub decisions: Vec<Named<Decision>>,
    /// What each feed contains now.
    pub feeds: Vec<v1::FeedContent>,
    pub safeguards: SafeguardSources,
}

/// Each is `None` if it could not be read. The report says so, and has its other sections.
#[derive(Debug, Default)]
pub struct SafeguardSources {
    pub segments: Option<Vec<Check>>,
    pub routes: Option<Vec<(Route, EntryStatus)>>,
    /// Of each device in service.
    pub firmware: Option<Vec<DeviceFirmware>>,
    /// Alarms and losses of records, since the month began.
    pub events: Option<v1::ListEventsResponse>,
    /// Whether the cluster's backups work.
    pub backups: Option<AreaState>,
    pub cases: Option<Vec<cases::Listed>>,
    /// Why some are `None`; sentences for people.
    pub errors: Vec<String>,
}

impl<'a> Sources<'a> {
    /// Reads them for a month, by default the current one. The cluster audits these reads.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a month that has not begun; what cluster and collector answer.
    pub async fn load(
        client: &Client,
        collector: &CollectorClient,
        snapshot: &'a Snapshot,
        month: Option<Month>,
    ) -> Result<Self, Error> {
        let findings = collector.list_findings(v1::ListFindingsRequest {
            states: vec![
                FindingState::Open.to_string(),
                FindingState::Accepted.to_string(),
            ],
            with_occurrences: true,
            refresh: true,
            ..v1::ListFindingsRequest::default()
        });
        let findings = Box::pin(findings).await?;
        let current = Month::of(findings.now_ms);
        let month = month.unwrap_or(current);
        if month > current {
            let message = format!("{month} has not begun; name {current} or an earlier month");
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        let since_ms = month.minus(TREND_MONTHS_MAX - 1).range_ms().start;
        let trend = collector.get_finding_trend(v1::GetFindingTrendRequest { since_ms });
        let days = Box::pin(trend).await?.days;
        let feeds = Box::pin(collector.list_feeds(v1::ListFeedsRequest {}))
            .await?
            .feeds;
        let (decisions, _) = Box::pin(load(client, DocumentKind::Decision)).await?;
        let safeguards = SafeguardSources::load(client, collector, snapshot, month);
        let safeguards = Box::pin(safeguards).await;
        Ok(Self {
            month,
            zone: TimeZone::try_system().unwrap_or(TimeZone::UTC),
            snapshot,
            findings,
            days,
            decisions,
            feeds: feeds.into_iter().filter_map(|it| it.content).collect(),
            safeguards,
        })
    }
}

impl SafeguardSources {
    async fn load(
        client: &Client,
        collector: &CollectorClient,
        snapshot: &Snapshot,
        month: Month,
    ) -> Self {
        let mut all = Self::default();
        if let Some(declared) = all.or_note("routes", load_declared(client).await) {
            let checks = check_segments(client, collector, snapshot, &declared).await;
            all.routes = Some(declared.routes);
            all.segments = all.or_note("segments", checks);
        }
        let approved = all.or_note("firmware", Approved::load(client).await);
        all.firmware = approved.map(|approved| {
            let devices = snapshot.rows.iter().filter(|row| row.is_in_service());
            devices.map(|row| approved.of_device(row)).collect()
        });
        let kinds = [EventKind::Alarm].into_iter().chain(LOSSES).collect();
        let events = read_events(collector, kinds, month.range_ms().start).await;
        all.events = all.or_note("alarms", events);

        let status = Box::pin(client.cluster_report()).await;
        all.backups = all.or_note("backups", status.map(|it| it.health.backups().state));
        all.cases = all.or_note("incidents", Box::pin(cases::list(client)).await);
        all
    }

    fn or_note<T>(&mut self, what: &str, read: Result<T, Error>) -> Option<T> {
        let error = read.as_ref().err();
        let error = error.map(|it| format!("The {what} could not be read: {}.", it.message()));
        self.errors.extend(error);
        read.ok()
    }
}

async fn check_segments(
    client: &Client,
    collector: &CollectorClient,
    snapshot: &Snapshot,
    declared: &inventory::Declared,
) -> Result<Vec<Check>, Error> {
    let plan = load_plan(client, declared).await?;
    let hosts = load_traffic(collector, &Vec::from_iter(&plan.segments)).await?;
    Ok(Check::all(&plan, snapshot, &hosts))
}
