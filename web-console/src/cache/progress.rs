//! A device's containment orders, and how far the present one is carried out. Each query is
//! audited, so it is repeated only while its answer can change, and less often as an order ages.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use inventory::containment::{OrderLine, address_notes, bypass_notes, firewall_note, order_lines};
use inventory::{Declared, Row, State};
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainmentDetail, PendingGateway};
use routes::NO_FIREWALL_RULES;
use serde::Serialize;
use sys::clock::boottime;
use tokio::time::timeout;

use crate::limits::{PROGRESS_BYPASS_INTERVAL, PROGRESS_ORDERS_MAX, PROGRESS_WAIT_MAX};

/// By device and epoch.
#[derive(Default)]
pub(crate) struct Progress(Mutex<HashMap<(String, u64), Entry>>);

/// What a device's page shows of its containment.
#[derive(Serialize)]
pub(crate) struct Orders {
    /// The gateways that have not carried out its order; `None` if that is not known.
    pending: Option<Vec<PendingGateway>>,
    /// Such as `complete by statement of alice`; absent unless its order rests on a statement.
    #[serde(skip_serializing_if = "Option::is_none")]
    statement: Option<String>,
    /// The newest first; `None` if they are not known.
    orders: Option<Vec<OrderLine>>,
    /// Where it can communicate whatever is ordered.
    warnings: Vec<String>,
}

#[derive(Clone)]
struct Entry {
    first_at: Duration,
    read_at: Duration,
    /// Whether the cached device was settled then.
    is_settled: bool,
    detail: Option<ContainmentDetail>,
}

impl Progress {
    pub(crate) async fn orders(&self, client: &Client, declared: &Declared, row: &Row) -> Orders {
        let mut shown = Orders {
            pending: Some(Vec::new()),
            statement: None,
            orders: Some(Vec::new()),
            warnings: Vec::new(),
        };
        let mut faults = declared.gateways.iter().flat_map(|gateway| &gateway.faults);
        let may_bypass = faults.any(|fault| fault == NO_FIREWALL_RULES)
            || row.routes.iter().any(|route| !route.errors.is_empty());
        let device = declared.devices.iter().find(|device| device.id == row.id);
        let order = device.map(|device| &device.containment);
        let Some(order) = order.filter(|order| order.ordered_ms > 0 || may_bypass) else {
            return shown;
        };
        if order.level >= ContainLevel::Restrict && row.state != State::Retired {
            let notes = address_notes(&declared.routes, std::slice::from_ref(&row.id));
            shown.warnings = notes.iter().map(ToString::to_string).collect();
            let gateways = declared.gateways.iter();
            let notes =
                gateways.filter_map(|gateway| firewall_note(&gateway.id, &gateway.condition));
            shown.warnings.extend(notes);
        }
        let key = (row.id.clone(), order.epoch);
        match self.detail(client, key, order.settled, may_bypass).await {
            Some(detail) => {
                shown
                    .warnings
                    .extend(bypass_notes(&row.id, &detail.bypassed_routes));
                shown.orders = Some(order_lines(&detail.history));
                let by = &detail.stated_by;
                shown.statement = (!by.is_empty()).then(|| inventory::containment::completion(by));
                shown.pending = Some(detail.report.pending);
            }
            None => {
                shown.orders = None;
                shown.pending = (order.level == ContainLevel::None).then(Vec::new);
            }
        }
        shown
    }

    async fn detail(
        &self,
        client: &Client,
        key: (String, u64),
        is_settled: bool,
        may_bypass: bool,
    ) -> Option<ContainmentDetail> {
        let now = boottime();
        let known = self.entries().get(&key).cloned();
        let known = known.filter(|entry| entry.is_settled == is_settled);
        let first_at = known.as_ref().map_or(now, |entry| entry.first_at);
        if let Some(entry) = known.filter(|entry| entry.is_current(now, may_bypass)) {
            return entry.detail;
        }
        let detail = timeout(
            PROGRESS_WAIT_MAX,
            Box::pin(client.containment_detail(&key.0)),
        )
        .await;
        let detail = detail.ok().and_then(Result::ok);
        let mut entries = self.entries();
        if entries.len() >= PROGRESS_ORDERS_MAX {
            entries.clear();
        }
        let entry = Entry {
            first_at,
            read_at: now,
            is_settled,
            detail: detail.clone(),
        };
        entries.insert(key, entry);
        detail
    }

    fn entries(&self) -> MutexGuard<'_, HashMap<(String, u64), Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entry {
    fn is_current(&self, now: Duration, may_bypass: bool) -> bool {
        let pause = self.read_at.saturating_sub(self.first_at) / 4;
        let detail = self.detail.as_ref();
        if may_bypass || detail.is_some_and(|detail| !detail.bypassed_routes.is_empty()) {
            return now < self.read_at + pause.min(PROGRESS_BYPASS_INTERVAL);
        }
        detail.is_some_and(|detail| detail.report.is_complete()) || now < self.read_at + pause
    }
}
