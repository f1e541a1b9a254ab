//! How devices and their containment are printed.

use std::collections::BTreeMap;

use common::status::Status;
use common::time::rfc3339_or_unknown;
use inventory::containment::{BYPASS_REMEDY, action, completion};
use inventory::{Field, Fields, RouteVerdict, Row, State};
use kms_client::model::{
    Absence, ContainLevel, Containment, ContainmentReport, Device, DeviceState, Inventory,
    PendingGateway,
};
use routes::flow_policy::plain_order_id;
use segments::FirewallEffect;
use segments::vlan::SwitchEffect;
use serde::Serialize;
use sys::terminal::visible_value;

use super::observed::ObservedView;
use crate::output::Output;
use crate::text::shown_identity;
use crate::time::local;
use crate::{screen, table_layout};

/// The column at which values begin.
const INDENT: usize = 18;

#[derive(Serialize)]
pub(super) struct ReportView {
    #[serde(flatten)]
    device: DeviceView,
    /// None when no order is in force.
    #[serde(flatten)]
    progress: Option<ProgressView>,
    /// Absent where Ward has no firewall rules. It is no part of `complete`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) firewall: Option<FirewallEffect>,
    /// Absent where the order concerns no switch. It is no part of `complete` either.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) switch: Option<SwitchEffect>,
}

impl ReportView {
    pub(crate) fn new(
        device: Device,
        complete: Option<bool>,
        pending: Vec<PendingGateway>,
    ) -> Self {
        let device = DeviceView::from(device);
        let progress = ProgressView {
            complete,
            pending,
            stated_by: Vec::new(),
        };
        Self {
            progress: device.is_contained().then_some(progress),
            device,
            firewall: None,
            switch: None,
        }
    }

    fn progress_rows(&self) -> impl Iterator<Item = (&'static str, String)> {
        let firewall = self
            .firewall
            .iter()
            .map(|it| ("firewall", it.message.clone()));
        self.progress
            .iter()
            .flat_map(ProgressView::rows)
            .chain(firewall)
            .chain(self.switch.iter().map(|it| ("switch", it.message.clone())))
    }
}

impl ReportView {
    /// The device, how far it is contained, and how far that is carried out.
    pub(super) fn cells(&self) -> (String, String, Option<String>) {
        let order = self.progress.as_ref().map(|progress| {
            let pending = progress.pending.iter().map(|gateway| &*gateway.gateway_id);
            let pending: Vec<_> = pending.collect();
            match progress.complete {
                Some(true) => completion(&progress.stated_by),
                Some(false) => format!("waits for {}", pending.join(", ")),
                None => "progress not known".to_owned(),
            }
        });
        let (id, level) = self.device.id_and_level();
        (id.to_owned(), level.to_owned(), order)
    }

    /// With more about its device.
    pub(super) fn map(self, change: impl FnOnce(DeviceView) -> DeviceView) -> Self {
        Self {
            device: change(self.device),
            ..self
        }
    }
}

/// The progress of an order, and the operators by whose statements it is complete.
pub(super) type StatedReport = (ContainmentReport, Vec<String>);

impl From<StatedReport> for ReportView {
    fn from((report, stated_by): StatedReport) -> Self {
        let complete = Some(report.is_complete());
        let mut view = Self::new(report.device, complete, report.pending);
        if let Some(progress) = &mut view.progress {
            progress.stated_by = stated_by;
        }
        view
    }
}

impl Output for ReportView {
    fn text(&self) -> String {
        self.device.text() + &lines(self.progress_rows())
    }
}

/// The answer to an order or a release: what has happened, without the rest of the device.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct AnswerView(pub(super) ReportView);

impl Output for AnswerView {
    fn text(&self) -> String {
        let ReportView {
            device, progress, ..
        } = &self.0;
        let id = &device.device_id;
        let order = &device.containment;
        let action = action(order);
        let headline = match progress.as_ref().map(ProgressView::status) {
            None if order.ordered_ms == 0 => format!("{id} was not contained; nothing has changed"),
            None => format!("{id} is released since {}", local(order.ordered_ms)),
            Some(Status::Good(_)) => format!("{id} is {action}"),
            Some(Status::Bad { .. }) => {
                format!("{id} is NOT known to be {action}, although the order is recorded")
            }
            Some(Status::Unknown { .. }) => {
                format!("{id} is to be {action}; that is not confirmed yet")
            }
        };
        let progress = self.0.progress_rows();
        let rows = lines(device.order_rows().into_iter().chain(progress));
        format!("{}\n{rows}", visible_value(&headline))
    }
}

/// A line for each row that has a value.
fn lines(rows: impl Iterator<Item = (&'static str, String)>) -> String {
    let known = rows.filter(|(_, value)| !value.is_empty());
    let columns = screen::get().map_or(usize::MAX, |screen| screen.columns);
    let line = |(name, value): (_, String)| {
        let value = table_layout::broken(&visible_value(&value), columns.saturating_sub(INDENT));
        let value = value.replace('\n', &format!("\n{:INDENT$}", ""));
        format!("{:INDENT$}{value}\n", format!("{name} "))
    };
    known.map(line).collect()
}

#[derive(Serialize)]
pub(super) struct DeviceView {
    pub(crate) device_id: String,
    pub(crate) state: &'static str,
    /// Whether it is revoked because it was taken out of service.
    retired: bool,
    #[serde(skip)]
    pub(crate) state_text: &'static str,
    key: String,
    key_id: String,
    pub(crate) gateway: String,
    enrolled: String,
    #[serde(skip)]
    pub(crate) enrolled_ms: u64,
    #[serde(flatten)]
    pub(crate) inventory: Option<Inventory>,
    /// 4294967295 with `no_offline_limit`.
    offline_allowance_s: u64,
    no_offline_limit: bool,
    /// Until when its flows may go in plain text; empty when they may not, null where it is not
    /// known.
    pub(crate) plain_until: Option<String>,
    #[serde(skip)]
    pub(crate) plain_until_ms: Option<u64>,
    pub(crate) containment: Containment,
    #[serde(flatten)]
    document: Option<BTreeMap<Field, String>>,
    #[serde(flatten)]
    activity: Option<ActivityView>,
}

#[derive(Serialize)]
struct ActivityView {
    /// Current and future ones.
    absences: Vec<AbsenceView>,
    /// Null if nothing was observed, or the collector was not read.
    observed: Option<ObservedView>,
    /// Its routes in use that fail or are quiet; absent without any. They need no collector.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    undelivered_routes: Vec<RouteVerdict>,
}

#[derive(Serialize)]
pub(super) struct AbsenceView {
    from: String,
    to: String,
    reason: String,
    #[serde(skip)]
    pub(super) text: String,
}

impl From<&Absence> for AbsenceView {
    fn from(Absence { period_ms, reason }: &Absence) -> Self {
        let from = local(period_ms.start);
        let to = local(period_ms.end);
        let colon = if reason.is_empty() { "" } else { ": " };
        Self {
            from: rfc3339_or_unknown(period_ms.start),
            to: rfc3339_or_unknown(period_ms.end),
            reason: reason.clone(),
            text: format!("from {from} to {to}{colon}{reason}"),
        }
    }
}

/// The recorded state for people, to whom `active` says that a device gets through.
pub(super) fn state_text(device: &Device) -> &'static str {
    if device.is_retired() {
        State::Retired.label()
    } else if device.state == DeviceState::Active {
        State::Enrolled.label()
    } else {
        device.state.as_str()
    }
}

impl From<Device> for DeviceView {
    fn from(device: Device) -> Self {
        Self {
            offline_allowance_s: device.offline_allowance.as_secs(),
            no_offline_limit: !device.has_offline_limit(),
            plain_until: None,
            plain_until_ms: None,
            retired: device.is_retired(),
            state_text: state_text(&device),
            enrolled_ms: device.enrolled_ms,
            containment: device.containment,
            state: device.state.as_str(),
            key: format!("device/{}", device.id),
            key_id: device.key_id.to_string(),
            gateway: device.gateway.unwrap_or_default(),
            enrolled: rfc3339_or_unknown(device.enrolled_ms),
            device_id: device.id,
            inventory: device.inventory,
            document: None,
            activity: None,
        }
    }
}

impl DeviceView {
    fn rows(&self) -> Vec<(&'static str, &str)> {
        let is_blocked = matches!(
            self.containment.level,
            ContainLevel::Restrict | ContainLevel::Isolate
        );
        let mut rows: Vec<(&str, &str)> = vec![
            ("device", &self.device_id),
            (
                "state",
                if is_blocked {
                    "contained"
                } else {
                    self.state_text
                },
            ),
            ("key", &self.key),
            ("key id", &self.key_id),
            ("gateway", &self.gateway),
        ];
        if let Some(inventory) = &self.inventory {
            rows.extend([
                ("vendor", &*inventory.vendor),
                ("model", &inventory.model),
                ("serial", &inventory.serial),
                ("software version", &inventory.software_version),
                ("mac", &inventory.mac),
                ("location", &inventory.location),
                ("owner", &inventory.owner),
                ("criticality", &inventory.criticality),
                ("data sensitivity", &inventory.data_sensitivity),
            ]);
        }
        let mut document: Vec<_> = self.document.iter().flatten().collect();
        // The released text has the kind first.
        document.sort_by_key(|(field, _)| **field != Field::Kind);
        for (field, value) in document {
            rows.push((field.spaced_name(), value));
        }
        let absences = self.activity.iter().flat_map(|it| &it.absences);
        rows.extend(absences.map(|absence| ("absent", &*absence.text)));
        rows
    }

    pub(super) fn with_document(mut self, fields: &Fields) -> Self {
        self.document = Some(fields.document(self.enrolled_ms).fields);
        self
    }

    /// With what its row has beyond the cluster's record.
    pub(super) fn with_row(self, row: &Row) -> Self {
        self.with_observed(row, ObservedView::of(row))
    }

    /// As [`DeviceView::with_row`], with more of what was observed.
    pub(super) fn with_observed(mut self, row: &Row, observed: Option<ObservedView>) -> Self {
        let absences = row.absences.iter().map(AbsenceView::from).collect();
        self.state_text = row.state.label();
        self.activity = Some(ActivityView {
            absences,
            observed,
            undelivered_routes: row.undelivered_routes().cloned().collect(),
        });
        self.with_document(&row.declared)
    }

    /// With the order for plain text that there is for it among these, where they are known.
    pub(super) fn in_plain(mut self, orders: Option<&BTreeMap<String, u64>>) -> Self {
        let until = orders.and_then(|orders| orders.get(&plain_order_id(&self.device_id)));
        self.plain_until_ms = until.copied();
        self.plain_until = orders.map(|_| {
            self.plain_until_ms
                .map(rfc3339_or_unknown)
                .unwrap_or_default()
        });
        self
    }

    /// Its id, and how far it is contained.
    pub(super) fn id_and_level(&self) -> (&str, &str) {
        if self.retired {
            (&self.device_id, self.state_text)
        } else {
            (&self.device_id, self.containment.level.as_str())
        }
    }

    /// Whether an order is in force.
    pub(super) fn is_contained(&self) -> bool {
        self.containment.level != ContainLevel::None
    }

    fn order_rows(&self) -> Vec<(&'static str, String)> {
        let mut rows = Vec::new();
        let order = &self.containment;
        if self.retired {
            rows.push(("retired", local(order.ordered_ms)));
            rows.push(("by", shown_identity(&order.by)));
        } else if self.is_contained() {
            rows.push(("contained", order.level.to_string()));
            rows.push(("services", order.services.join(", ")));
            rows.push(("ordered", local(order.ordered_ms)));
            rows.push(("by", shown_identity(&order.by)));
            rows.push(("case", order.case_id.clone()));
        }
        rows
    }
}

impl Output for DeviceView {
    fn text(&self) -> String {
        let rows = self.rows().into_iter();
        let rows = rows.map(|(name, value)| (name, value.to_owned()));
        let allowance = if self.no_offline_limit {
            "none: served without a limit".to_owned()
        } else {
            format!("{} s", self.offline_allowance_s)
        };
        let settings = [
            ("enrolled", local(self.enrolled_ms)),
            ("offline allowance", allowance),
            (
                "PLAIN TEXT until",
                self.plain_until_ms.map(local).unwrap_or_default(),
            ),
        ];
        lines(rows.chain(settings).chain(self.order_rows()))
    }
}

/// How far an order is carried out, as shown.
#[derive(Serialize)]
pub(crate) struct ProgressView {
    /// Whether every gateway carried the order out or can forward no longer; null when the leader
    /// was not reached.
    pub(crate) complete: Option<bool>,
    pub(crate) pending: Vec<PendingGateway>,
    /// Absent unless the order is complete only because these operators have stated that former
    /// hosts of gateways are off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stated_by: Vec<String>,
}

/// What ends the wait of an order for a box that filters its port.
pub(super) fn unlimited_wait_advice(id: &str) -> String {
    format!(
        "it, or a former host of it, can pass the device's traffic without the KMS. If the cluster \
         is sealed, run `ward unseal` first. If it runs, see `ward gateway status` there. If it is \
         off, start it. If it is lost, run `ward cluster revoke-gateway {id}`. If it is revoked or \
         replaced, unplug that host and run `ward cluster confirm-gateway-off {id}`"
    )
}

impl ProgressView {
    fn status(&self) -> Status {
        match self.complete {
            Some(true) if !self.stated_by.is_empty() => {
                Status::observed_now(completion(&self.stated_by))
            }
            Some(true) => Status::observed_now("complete: no gateway forwards what it forbids"),
            Some(false) if self.pending.iter().any(PendingGateway::is_bypassed) => Status::bad(
                "not confirmed: the device may pass its gateway",
                BYPASS_REMEDY,
            ),
            Some(false) => Status::unknown("pending"),
            None => Status::unknown("recorded; its progress is not known"),
        }
    }

    fn rows(&self) -> Vec<(&'static str, String)> {
        let mut rows = vec![("order", self.status().to_string())];
        for gateway in &self.pending {
            let limit = if gateway.is_bypassed() {
                "until its firewall rules are confirmed".to_owned()
            } else if gateway.remaining == routes::UNLIMITED_WAIT {
                format!(
                    "without a limit: {}",
                    unlimited_wait_advice(&gateway.gateway_id)
                )
            } else {
                format!(
                    "at most {} s more",
                    gateway.remaining.as_millis().div_ceil(1000)
                )
            };
            rows.push(("waits for", format!("{}, {limit}", gateway.gateway_id)));
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_read_the_state_of_the_list_and_programs_the_recorded_one() {
        let view = DeviceView::from(Device {
            id: "mon-1".into(),
            inventory: None,
            state: DeviceState::Active,
            key_id: envelope::id::KeyId::from_bytes([1; 16]),
            gateway: None,
            enrolled_ms: 1,
            revision: 1,
            containment: Containment::default(),
            offline_allowance: std::time::Duration::ZERO,
        });
        assert!(view.rows().contains(&("state", "enrolled")));
        let view = view.with_row(&Row {
            state: State::Failing,
            ..Row::default()
        });
        assert!(view.rows().contains(&("state", "failing")));
        assert_eq!(serde_json::to_value(view).unwrap()["state"], "active");
    }
}
