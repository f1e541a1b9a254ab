//! The data of the three pages.

use collector_api::{CollectorClient, event, v1};
use common::error::Error;
use common::reason::Reason;
use inventory::limits::{COLLECTOR_WAIT, DAY_MS};
use inventory::{Detail, Query, Row};
use kms_client::model::PendingGateway;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::cache::Current;
use crate::exchange::{self, Request, Response};
use crate::limits::{GAPS_MAX, TABLE_ROWS_MAX};
use crate::overview::{DiagnosedRow, FilterValues, area};
use crate::privileges::Buttons;
use crate::session::Session;
use crate::state::State;

/// The data of a page, and what all pages say about their data.
#[derive(Serialize)]
struct Page<'a, T> {
    #[serde(flatten)]
    data: T,
    status: Status<'a>,
}

#[derive(Serialize)]
struct Status<'a> {
    /// The time that ages are counted from.
    now_ms: u64,
    is_observed: bool,
    is_read_only: bool,
    notices: &'a [String],
    /// Since when the observations are out of date, and the collector's error if there is one.
    stale: Option<(u64, Option<&'a str>)>,
    /// Since when the cluster has not answered, and the error.
    cluster_outage: Option<(u64, String)>,
}

/// The parameter `selection`, as JSON.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Selection {
    query: Query,
    area: Option<String>,
    offset: usize,
    limit: usize,
}

#[derive(Serialize)]
struct Table<'a> {
    total: usize,
    matching: usize,
    offset: usize,
    rows: Vec<DiagnosedRow>,
    filter_values: &'a FilterValues,
}

#[derive(Serialize)]
struct Device {
    #[serde(flatten)]
    detail: Detail,
    /// `None` if the collector did not answer.
    history: Option<History>,
    /// The gateways that have not carried out its order; `None` if that is not known.
    pending: Option<Vec<PendingGateway>>,
    buttons: Buttons,
    /// How many devices have its fingerprint.
    siblings: usize,
}

#[derive(Serialize)]
struct History {
    hours: Vec<v1::TrafficSeries>,
    days: Vec<v1::TrafficSeries>,
    gaps: Vec<v1::Event>,
}

pub(super) async fn overview(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    page(state, &current, &*current.overview)
}

pub(super) async fn table(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let (current, selection) = (state.cache.get()?, Selection::of(request)?);
    let rows = selection.rows(&current);
    let limit = selection.limit.clamp(1, TABLE_ROWS_MAX);
    // The last page, if rows have gone since.
    let offset = (selection.offset).min(rows.len().saturating_sub(1) / limit * limit);
    let shown = rows.iter().skip(offset).take(limit);
    let shown = shown.map(|row| DiagnosedRow::of(&current.snapshot, &current.refusals, row));
    let table = Table {
        total: current.snapshot.rows.len(),
        matching: rows.len(),
        offset,
        rows: shown.collect(),
        filter_values: &current.overview.filter_values,
    };
    page(state, &current, table)
}

pub(super) async fn csv(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    // Each download has a record of its own.
    if let Some(subject) = session.subject() {
        Box::pin(state.client.record_view(subject, None)).await?;
    }
    let current = state.cache.get()?;
    let csv = inventory::export::csv(&Selection::of(request)?.rows(&current));
    // Without the byte order mark Excel does not read it as UTF-8.
    let csv = format!("\u{feff}{csv}");
    Ok(exchange::content("text/csv; charset=utf-8", csv))
}

pub(super) async fn device(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let (current, id) = (state.cache.get()?, request.parameter("id"));
    let row = current.snapshot.row(&id).ok_or_else(|| {
        let message = "no device or host has this id";
        Error::new(Reason::DeviceNotFound, message)
    })?;
    record_view(state, session, row.is_enrolled().then_some(&id)).await?;
    let collector = current.answering_collector();
    let (detail, history, pending) = tokio::join!(
        Box::pin(Detail::observe(&current.declared, collector, &id)),
        Box::pin(History::read(collector, row, current.snapshot.now_ms)),
        Box::pin(state.cache.progress.pending(&state.client, row)),
    );
    let detail = match detail {
        Ok(detail) if detail.is_observed => detail,
        Ok(_) | Err(_) => cached_detail(&current, row),
    };
    let rows = current.snapshot.rows.iter();
    let is_sibling = |it: &&Row| it.is_in_service() && it.fingerprint() == row.fingerprint();
    let device = Device {
        detail,
        history,
        pending,
        buttons: state.privileges.buttons(),
        siblings: rows.filter(is_sibling).count(),
    };
    page(state, &current, device)
}

/// Writes the audit record of a person's view, unless the session has a recent one.
async fn record_view(state: &State, session: &Session, id: Option<&str>) -> Result<(), Error> {
    let Some(subject) = session.subject().filter(|_| !session.is_recorded(id)) else {
        return Ok(());
    };
    let recorded = Box::pin(state.client.record_view(subject, id)).await;
    recorded.map_err(|error| {
        let message = format!("this page is shown only with an audit record: {error}");
        Error::new(error.reason(), message)
    })?;
    session.set_recorded(id);
    Ok(())
}

fn page(state: &State, current: &Current, data: impl Serialize) -> Result<Response, Error> {
    let status = Status {
        now_ms: current.snapshot.now_ms,
        is_observed: current.snapshot.is_observed,
        is_read_only: state.privileges.is_read_only(),
        notices: &current.snapshot.notices,
        stale: current.staleness(),
        cluster_outage: state.privileges.outage(),
    };
    exchange::json(&Page { data, status })
}

/// What the last snapshot has of a row.
fn cached_detail(current: &Current, row: &Row) -> Detail {
    Detail {
        now_ms: current.snapshot.now_ms,
        is_observed: false,
        row: row.clone(),
        comparison: row.comparison(),
        facts: Vec::new(),
        certificates: Vec::new(),
        events: Vec::new(),
        diagnosis: current.snapshot.diagnose(row, &[]),
        notices: Vec::new(),
    }
}

impl Selection {
    fn of(request: &Request) -> Result<Self, Error> {
        serde_json::from_str(&request.parameter("selection")).map_err(|_| {
            let message = "this address has a filter that does not exist; clear the filters";
            Error::new(Reason::InvalidArgument, message)
        })
    }

    fn rows<'a>(&self, current: &'a Current) -> Vec<&'a Row> {
        let mut rows = current.snapshot.select(&self.query);
        if let Some(name) = &self.area {
            rows.retain(|row| row.is_enrolled() && area(row) == name);
        }
        rows
    }
}

impl History {
    async fn read(collector: Option<&CollectorClient>, row: &Row, now_ms: u64) -> Option<Self> {
        let collector = collector.filter(|_| row.is_enrolled())?;
        let traffic = |daily, days: u64, step_ms: u64| {
            // What is older belongs to a former device with this id.
            let since_ms = now_ms
                .saturating_sub(days * DAY_MS)
                .max(row.history_start_ms);
            Box::pin(collector.get_traffic(v1::GetTrafficRequest {
                device_id: row.id.clone(),
                daily,
                since_ms: since_ms / step_ms * step_ms,
            }))
        };
        let gaps = Box::pin(collector.list_events(v1::ListEventsRequest {
            device_id: row.id.clone(),
            kinds: vec![event::ARCHIVE_GAP.to_owned()],
            since_ms: row.history_start_ms,
            limit: GAPS_MAX,
            ..v1::ListEventsRequest::default()
        }));
        let (hours, days) = (traffic(false, 1, DAY_MS / 24), traffic(true, 365, DAY_MS));
        let all = timeout(COLLECTOR_WAIT, async {
            tokio::try_join!(hours, days, gaps)
        });
        let (hours, days, gaps) = all.await.ok()?.ok()?;
        Some(Self {
            hours: hours.series,
            days: days.series,
            gaps: gaps.events,
        })
    }
}
