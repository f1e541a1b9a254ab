//! One gateway of a snapshot.

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use kms_client::model::GatewayFault;
use routes::NO_FIREWALL_RULES;

use crate::declared::Gateway;
use crate::port_mode::PortMode;

/// A gateway as the cluster and the collector know it.
#[derive(Debug, Clone, Default)]
pub struct GatewayRow {
    pub gateway: Gateway,
    /// What the collector knows; `None` if it never reported.
    pub reporter: Option<v1::Reporter>,
}

impl GatewayRow {
    #[must_use]
    pub fn is_reporting(&self) -> bool {
        self.reporter.as_ref().is_some_and(|it| it.reporting)
    }

    /// Whether it is a box that has reported a filter on its device's port.
    pub(crate) fn filters_port(&self) -> bool {
        let port = self.reporter.as_ref().and_then(|it| it.port.as_ref());
        let mode = port.and_then(|it| it.mode.parse::<PortMode>().ok());
        mode.is_some_and(|mode| mode != PortMode::Audit)
    }

    /// Whether it is this device's box, and may filter its port by another order than this one.
    pub(crate) fn may_hold_other_order(&self, device_id: &str, epoch: u64) -> bool {
        let port = self.reporter.as_ref().and_then(|it| it.port.as_ref());
        port.is_some_and(|port| {
            port.devices == [device_id]
                && port.epoch != epoch
                && port.mode.parse() != Ok(PortMode::Audit)
        })
    }

    /// The faults for which it does not serve some devices.
    fn unserved(&self) -> impl Iterator<Item = &GatewayFault> {
        let faults = self.gateway.condition.faults.iter();
        faults.filter(|fault| fault.effect == NOT_SERVED)
    }

    /// If it is away or serves no device: for how many milliseconds, and a predicate that says so.
    pub(crate) fn outage(&self) -> Option<(u64, String)> {
        if let Some(lasts_ms) = self.gateway.without_lease_ms {
            return Some((lasts_ms, "has had no contact with the cluster".to_owned()));
        }
        // A core that serves its devices and archives none is not ready either.
        let condition = &self.gateway.condition;
        if condition.ready
            || condition
                .faults
                .iter()
                .any(|fault| fault.effect == NOT_ARCHIVED)
        {
            return None;
        }
        let fault = self.unserved().max_by_key(|fault| fault.devices)?;
        let what = if fault.reason.parse() == Ok(RefusalReason::CoreUnreachable) {
            "has reached no core gateway".to_owned()
        } else {
            format!("has served no device ({})", fault.reason)
        };
        Some((fault.lasts.as_millis() as u64, what))
    }

    /// Whether it may not know a containment order, or devices may pass it.
    pub(crate) fn may_miss_orders(&self) -> bool {
        self.gateway.may_lack_lease() || self.may_be_bypassed()
    }

    /// Whether its devices may pass it, so that the cores cannot enforce an order either.
    pub(crate) fn may_be_bypassed(&self) -> bool {
        let gateway = &self.gateway;
        let lacks_report = gateway.may_lack_lease() && gateway.condition.devices == 0;
        lacks_report || gateway.faults.iter().any(|it| it == NO_FIREWALL_RULES)
    }
}

const NOT_SERVED: &str = "not_served";
const NOT_ARCHIVED: &str = "not_archived";
