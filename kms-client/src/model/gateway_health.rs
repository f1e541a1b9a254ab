//! The health of gateways: each reports its condition when it renews its lease.

use std::net::IpAddr;
use std::time::Duration;

use common::disk::DiskReport;
use common::status::Status;
use common::version::ProgramReport;
use ward_proto::{DEVICES_WITHOUT_PAYLOADS_MAX, v1};

/// The condition of a gateway when it last got a lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayHealth {
    /// The gateway's id.
    pub gateway_id: String,
    /// How long ago that was.
    pub last_contact: Duration,
    /// How long a lease runs. A gateway that gets no other one serves each device for its offline
    /// allowance after that, and no longer.
    pub lease: Duration,
    /// What it reported; `None` for gateways of the first release.
    pub condition: Option<GatewayCondition>,
}

/// The condition that a gateway reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GatewayCondition {
    /// Whether its own `/ready` answers that it is.
    pub ready: bool,
    /// How many devices its settings name.
    pub devices: u32,
    /// What it does not do for devices that it should serve; empty when nothing is wrong.
    pub faults: Vec<GatewayFault>,
    /// Whether it has an archive and no store for its segments: they are only on its own disk.
    pub archive_without_store: bool,
}

/// Something that a gateway does not do for some of its devices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GatewayFault {
    /// Why, in one word such as `NO_LEASE` or `ARCHIVE_STALLED`.
    pub reason: String,
    /// What that means for the devices: `not_served`, `partly_served`, `not_archived`, `at_risk`.
    pub effect: String,
    /// The number of devices that the fault affects.
    pub devices: u32,
    /// How long the fault had lasted when the gateway reported it.
    pub lasts: Duration,
}

/// What a gateway reports of an address that moves between the hosts of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FloatingReport {
    /// The address that devices connect to.
    pub address: IpAddr,
    /// For how long the gateway's host has lacked it; `None` while it has it.
    pub absent_for: Option<Duration>,
}

/// What Ward's own gateway reports with its [`GatewayCondition`]. It grows with the gateway.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct HostReport {
    pub floating: Vec<FloatingReport>,
    pub disks: Vec<DiskReport>,
    pub devices_without_payloads: Vec<String>,
    /// Whether its ledger agrees with the cluster's anchor; `None` without an archive.
    pub ledger: Option<Status>,
    pub program: Option<ProgramReport>,
    /// That of `firewall-rules --follow`, while it runs.
    pub rules_program: Option<ProgramReport>,
}

impl GatewayHealth {
    /// For how long the gateway has had no lease, if its last one has expired.
    #[must_use]
    pub fn without_lease(&self) -> Option<Duration> {
        self.last_contact
            .checked_sub(self.lease)
            .filter(|over| !over.is_zero())
    }
}

pub(crate) fn condition_to_wire(
    condition: &GatewayCondition,
    host: &HostReport,
) -> v1::GatewayCondition {
    let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let address = |report: &FloatingReport| v1::FloatingAddress {
        address: report.address.to_string(),
        absent_ms: report.absent_for.map(milliseconds),
    };
    let fault = |fault: &GatewayFault| v1::GatewayFault {
        reason: fault.reason.clone(),
        effect: fault.effect.clone(),
        devices: fault.devices,
        for_ms: milliseconds(fault.lasts),
    };
    let without_payloads = host
        .devices_without_payloads
        .iter()
        .take(DEVICES_WITHOUT_PAYLOADS_MAX);

    let ledger = match host.ledger {
        None => v1::LedgerState::NoArchive,
        Some(Status::Good(_)) => v1::LedgerState::Anchored,
        Some(Status::Bad { .. }) => v1::LedgerState::Diverged,
        Some(Status::Unknown { .. }) => v1::LedgerState::Unconfirmed,
    };

    v1::GatewayCondition {
        ledger: ledger.into(),
        devices_without_payloads: without_payloads.cloned().collect(),
        floating: host.floating.iter().map(address).collect(),
        program: host.program.clone().map(Into::into),
        rules_program: host.rules_program.clone().map(Into::into),
        disks: host.disks.iter().map(v1::DiskSpace::from).collect(),
        archive_without_store: condition.archive_without_store,
        ready: condition.ready,
        devices: condition.devices,
        faults: condition.faults.iter().map(fault).collect(),
    }
}

/// The gateways of a cluster's status that have got a lease since the nodes started.
pub(crate) fn health_from_wire(gateways: &[v1::GatewayStatus]) -> Vec<GatewayHealth> {
    let reported = gateways.iter().filter_map(|gateway| {
        let health = gateway.health.as_ref()?;
        Some(GatewayHealth {
            gateway_id: gateway.gateway_id.clone(),
            last_contact: Duration::from_millis(health.heard_ms),
            lease: Duration::from_millis(health.lease_ms),
            condition: health.condition.as_ref().map(condition_from_wire),
        })
    });
    reported.collect()
}

fn condition_from_wire(condition: &v1::GatewayCondition) -> GatewayCondition {
    let fault = |fault: &v1::GatewayFault| GatewayFault {
        reason: fault.reason.clone(),
        effect: fault.effect.clone(),
        devices: fault.devices,
        lasts: Duration::from_millis(fault.for_ms),
    };
    GatewayCondition {
        archive_without_store: condition.archive_without_store,
        ready: condition.ready,
        devices: condition.devices,
        faults: condition.faults.iter().map(fault).collect(),
    }
}
