//! The data of the overview, the table of devices, and the page of one device.

use std::cmp::Reverse;
use std::collections::HashSet;

use collector_api::event::EventKind;
use collector_api::finding::FindingState;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::reason::Reason;
use common::time::DAY_MS;
use findings::support::SupportState;
use inventory::limits::COLLECTOR_WAIT;
use inventory::{AdviceStep, Detail, Query, Row, model};
use kms_client::health::AreaVerdict;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::timeout;

use super::finding_list::Readable;
use super::page::{Rows, page, record_download, record_view};
use super::segments::controls_of;
use super::system::{Item, failed_routes};
use crate::cache::Current;
use crate::cache::findings::{Devices, Listed, Worst};
use crate::cache::progress::Orders;
use crate::exchange::{self, Request, Response};
use crate::limits::GAPS_MAX;
use crate::overview::{DiagnosedRow, FilterValues, Overview, area};
use crate::privileges::Buttons;
use crate::session::Session;
use crate::state::State;

/// The parameter `selection`, as JSON.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Selection {
    query: Query,
    area: Option<String>,
    /// The rating of the worst open finding; or `open` for any, `accepted`, or `none`.
    finding: Option<String>,
    support: Option<SupportState>,
    /// The title of a model, whose devices may be declared under any of its names.
    model: Option<String>,
    /// Whether the worst finding sorts before the query's column.
    sorts_by_finding: bool,
    /// The id of an unknown host: only devices in service, first those whose port refused it.
    candidates_for: Option<String>,
    offset: usize,
    limit: usize,
}

#[derive(Serialize)]
struct OverviewData<'a> {
    #[serde(flatten)]
    overview: &'a Overview,
    /// `None` if the collector has not answered.
    findings: Option<&'a v1::FindingTotals>,
    failed_routes: Vec<Item>,
    /// `None` if the cluster has not answered.
    backups: Option<&'a AreaVerdict>,
    /// `None` if the cluster does not answer.
    delivery: Option<AreaVerdict>,
}

#[derive(Serialize)]
struct Table<'a> {
    total: usize,
    #[serde(flatten)]
    rows: Rows<RatedRow>,
    filter_values: &'a FilterValues,
    buttons: Buttons,
}

#[derive(Serialize)]
struct RatedRow {
    #[serde(flatten)]
    row: DiagnosedRow,
    worst: Option<serde_json::Value>,
    /// Whether nothing was found if it has no `worst`; otherwise that is not known.
    is_checked: bool,
    support: Option<SupportState>,
}

#[derive(Serialize)]
struct Device {
    #[serde(flatten)]
    detail: Detail,
    /// The advice of the diagnosis, with what its commands do.
    advice_steps: Vec<AdviceStep>,
    /// `None` if the collector did not answer.
    history: Option<History>,
    /// The core gateways that are set to archive none of its payloads.
    without_payloads_at: Vec<String>,
    has_former_archive: bool,
    #[serde(flatten)]
    orders: Orders,
    /// Those that are not resolved; `None` if the collector did not answer.
    findings: Option<Vec<Readable>>,
    controls: serde_json::Value,
    buttons: Buttons,
    may_read_audit: bool,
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
    let listed = state.cache.findings.get();
    let data = OverviewData {
        overview: &current.overview,
        findings: listed.response.totals.as_ref(),
        failed_routes: failed_routes(&current.declared),
        backups: current.declared.backups.as_ref(),
        delivery: state.cache.cluster.delivery(),
    };
    page(state, &current, data)
}

pub(super) async fn table(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let selection = Selection::of(request)?;
    let listed = state.cache.findings.get();
    let rows = selection.rows(&current, &listed)?;
    let rated = |row: &&Row| RatedRow {
        row: DiagnosedRow::of(&current.snapshot, row),
        worst: worst_of(listed.devices.as_deref(), row).map(
            |it| json!({"rating": it.rating.as_str(), "is_open": it.is_open, "number": it.number}),
        ),
        is_checked: listed.has_checked(row.enrolled_ms),
        support: (listed.devices.as_ref()).and_then(|it| it.support.get(&row.id).copied()),
    };
    let table = Table {
        total: current.snapshot.rows.len(),
        rows: Rows::of(&rows, selection.offset, selection.limit, rated),
        filter_values: &current.overview.filter_values,
        buttons: state.actor(session)?.privileges.buttons(),
    };
    page(state, &current, table)
}

pub(super) async fn csv(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_download(state, session).await?;
    let current = state.cache.get()?;
    let rows = Selection::of(request)?.rows(&current, &state.cache.findings.get())?;
    Ok(exchange::csv(&inventory::export::csv(&rows)))
}

pub(super) async fn device(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let current = state.cache.get()?;
    let id = request.parameter("id");
    let row = current.snapshot.row(&id).ok_or_else(|| {
        let message = "no device or host has this id";
        Error::new(Reason::DeviceNotFound, message)
    })?;
    record_view(state, session, row.is_enrolled().then_some(&id)).await?;
    let collector = current.answering_collector();
    let (detail, history, orders, findings) = tokio::join!(
        Box::pin(Detail::observe(&current.declared, collector, &id)),
        Box::pin(History::read(collector, row, current.snapshot.now_ms)),
        Box::pin(
            state
                .cache
                .progress
                .orders(&state.client, &current.declared, row)
        ),
        Box::pin(findings_of(collector, row)),
    );
    let mut detail = match detail {
        Ok(detail) if detail.is_observed => detail,
        Ok(_) | Err(_) => cached_detail(&current, row),
    };
    let plan = current.controls.plan.as_ref();
    segments::care::diagnose_by_plan(plan, &current.snapshot, &mut detail);

    let rows = current.snapshot.rows.iter();
    let is_sibling = |it: &&Row| it.is_in_service() && it.fingerprint() == row.fingerprint();
    let gateways = current.declared.gateways.iter();
    let omitting = gateways.filter(|it| it.without_payloads.contains(&row.id));
    let device = Device {
        controls: controls_of(&current, &detail.row),
        advice_steps: detail.diagnosis.advice.steps().to_vec(),
        detail,
        history,
        without_payloads_at: omitting.map(|it| it.id.clone()).collect(),
        has_former_archive: state.cache.cluster.has_former_archive(),
        orders,
        findings,
        buttons: state.actor(session)?.privileges.buttons(),
        may_read_audit: super::page::may_read_audit(session),
        siblings: rows.filter(is_sibling).count(),
    };
    page(state, &current, device)
}

async fn findings_of(collector: Option<&CollectorClient>, row: &Row) -> Option<Vec<Readable>> {
    let states = [
        FindingState::Open,
        FindingState::Accepted,
        FindingState::NotAffected,
    ];
    let listed = collector?.list_findings(v1::ListFindingsRequest {
        device_id: row.id.clone(),
        states: states.map(|it| it.to_string()).to_vec(),
        ..v1::ListFindingsRequest::default()
    });
    let listed = timeout(COLLECTOR_WAIT, listed).await.ok()?.ok()?;
    Some(listed.findings.iter().map(Readable::new).collect())
}

fn worst_of(devices: Option<&Devices>, row: &Row) -> Option<Worst> {
    devices?.worst.get(&row.id).copied()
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
        diagnosis: current.snapshot.diagnose(row),
        notices: Vec::new(),
        local_orders: current.snapshot.local_orders(row),
    }
}

impl Selection {
    fn of(request: &Request) -> Result<Self, Error> {
        serde_json::from_str(&request.parameter("selection")).map_err(|_| {
            let message = "this address has a filter that does not exist; clear the filters";
            Error::new(Reason::InvalidArgument, message)
        })
    }

    fn rows<'a>(&self, current: &'a Current, listed: &Listed) -> Result<Vec<&'a Row>, Error> {
        let mut rows = current.snapshot.select(&self.query);
        if let Some(name) = &self.area {
            rows.retain(|row| row.is_enrolled() && area(row) == name);
        }
        if let Some(title) = &self.model {
            let all = model::list(&current.declared.profiles, &current.snapshot.rows);
            let named = all.iter().filter(|it| model::title(&it.profile) == *title);
            let ids = HashSet::<&str>::from_iter(named.flat_map(|it| it.devices.clone()));
            rows.retain(|row| ids.contains(&*row.id));
        }

        let devices = || {
            listed.current_devices().ok_or_else(|| {
                let message = "the findings are not known now, so they cannot filter the devices";
                Error::new(Reason::Unavailable, message)
            })
        };
        if let Some(requested) = &self.support {
            let states = &devices()?.support;
            rows.retain(|row| states.get(&row.id) == Some(requested));
        }
        if let Some(requested) = self.finding.as_deref() {
            let devices = devices()?;
            rows.retain(|row| match worst_of(Some(devices), row) {
                Some(it) if it.is_open => [it.rating.as_str(), "open"].contains(&requested),
                Some(_) => requested == "accepted",
                None => requested == "none" && listed.has_checked(row.enrolled_ms),
            });
        }
        if let Some(id) = &self.candidates_for {
            let host = current.snapshot.row(id);
            let peers = host.into_iter().flat_map(|it| &it.peers);
            let ports: Vec<_> = peers.filter(|it| it.refused).map(|it| &it.name).collect();
            rows.retain(|row| row.is_in_service());
            rows.sort_by_key(|row| !row.routes.iter().any(|it| ports.contains(&&it.listen)));
        }
        if self.sorts_by_finding {
            let worst = |row: &Row| worst_of(listed.devices.as_deref(), row);
            let key = |row: &Row| worst(row).map(|it| (it.is_open, it.rating));
            if self.query.reverse {
                rows.sort_by_cached_key(|row| key(row));
            } else {
                rows.sort_by_cached_key(|row| Reverse(key(row)));
            }
        }
        Ok(rows)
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
            kinds: vec![EventKind::ArchiveGap.to_string()],
            since_ms: row.history_start_ms,
            limit: GAPS_MAX,
            ..v1::ListEventsRequest::default()
        }));
        let hours = traffic(false, 1, DAY_MS / 24);
        let days = traffic(true, 365, DAY_MS);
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
