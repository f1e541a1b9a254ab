//! Reads the collector's events for a report.

use collector_api::event::EventKind;
use collector_api::{CollectorClient, v1};
use common::error::Error;

use crate::limits::{REPORT_PAGE_EVENTS, REPORT_PAGES_MAX};

/// The newest first. `more` says that there are too many to read all.
pub(crate) async fn read_events(
    collector: &CollectorClient,
    kinds: Vec<EventKind>,
    since_ms: u64,
) -> Result<v1::ListEventsResponse, Error> {
    let mut request = v1::ListEventsRequest {
        kinds: kinds.iter().map(ToString::to_string).collect(),
        since_ms,
        limit: REPORT_PAGE_EVENTS,
        ..v1::ListEventsRequest::default()
    };
    let mut all = v1::ListEventsResponse::default();
    for _ in 0..REPORT_PAGES_MAX {
        let page = Box::pin(collector.list_events(request.clone())).await?;
        all.more = page.more;
        all.events.extend(page.events);
        match all.events.last() {
            Some(last) if all.more => request.before_id = last.id,
            _ => break,
        }
    }
    Ok(all)
}
