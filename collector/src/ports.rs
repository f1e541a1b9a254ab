//! The last report of each box about its device's port. None is stored: a box has its own audit.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use collector_api::v1::{PortAudit, PortStatus, Reporter};
use common::ids::GatewayId;
use prost::Message;

use crate::cluster::view::ClusterView;
use crate::limits::{PORT_REPORT_AGE_MAX, PORT_REPORT_BYTES_MAX};

/// By gateway id.
#[derive(Default)]
pub(crate) struct Ports(Mutex<HashMap<String, PortReport>>);

struct PortReport {
    gateway: GatewayId,
    arrived: Instant,
    status: PortStatus,
    audit: PortAudit,
}

impl Ports {
    /// Ignores a report that is larger than any that a box makes.
    pub(crate) fn note(&self, gateway: GatewayId, status: PortStatus, audit: PortAudit) {
        if status.encoded_len() + audit.encoded_len() <= PORT_REPORT_BYTES_MAX {
            let report = PortReport {
                gateway,
                arrived: sys::clock::monotonic(),
                status,
                audit,
            };
            self.all().insert(report.gateway.to_string(), report);
        }
    }

    /// Without the devices that are not assigned to the box.
    pub(crate) fn status(&self, gateway: &str, view: &ClusterView) -> Option<PortStatus> {
        let all = self.all();
        let report = all.get(gateway)?;
        let mut status = report.status.clone();
        let is_assigned = |id: &String| view.is_assigned(id, &report.gateway);
        status.devices.retain(is_assigned);
        if report.arrived.elapsed() > PORT_REPORT_AGE_MAX {
            status.mode.clear();
        }
        Some(status)
    }

    pub(crate) fn audit(&self, gateway: &str) -> Option<PortAudit> {
        self.all().get(gateway).map(|report| report.audit.clone())
    }

    /// Those that are about the devices which these boxes have now.
    pub(crate) fn audits(&self, reporters: &[Reporter]) -> Vec<PortAudit> {
        let audit = |reporter: &Reporter| {
            let devices = &reporter.port.as_ref()?.devices;
            self.audit(&reporter.gateway)
                .filter(|audit| audit.devices == *devices)
        };
        reporters.iter().filter_map(audit).collect()
    }

    fn all(&self) -> MutexGuard<'_, HashMap<String, PortReport>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Converts the times of the transfers to the collector's clock: they are compared with those of
/// routes and conversations, and a box may have no battery.
pub(crate) fn correct_times(audit: &mut PortAudit, box_now_ms: u64, now_ms: u64) {
    let transfers = audit.transfers.iter_mut();
    let times = transfers
        .flat_map(|flow| [&mut flow.last_seen_ms, &mut flow.forbidden_ms])
        .chain([
            &mut audit.transfers_read_ms,
            &mut audit.transfers_overflow_ms,
        ]);

    for time_ms in times.filter(|time_ms| **time_ms != 0) {
        let age_ms = box_now_ms.saturating_sub(*time_ms);
        *time_ms = now_ms.saturating_sub(age_ms).max(1);
    }
}
