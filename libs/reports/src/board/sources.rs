//! Reads what a report is made of.

use collector_api::finding::FindingState;
use collector_api::{CollectorClient, v1};
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use findings::{Decision, Named, load};
use inventory::Snapshot;
use jiff::tz::TimeZone;
use kms_client::Client;

use super::month::Month;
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
        Ok(Self {
            month,
            zone: TimeZone::try_system().unwrap_or(TimeZone::UTC),
            snapshot,
            findings,
            days,
            decisions,
            feeds: feeds.into_iter().filter_map(|it| it.content).collect(),
        })
    }
}
