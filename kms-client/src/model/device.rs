//! Devices and the inventory.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use common::case_id::RETIRED;
use common::error::Error;
use common::reason::Reason;
use envelope::id::KeyId;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::{id_from_wire, malformed_answer};

/// What the inventory holds of a device. Every field may be empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The manufacturer.
    pub vendor: String,
    /// The model's name.
    pub model: String,
    /// The serial number.
    pub serial: String,
    /// As the vendor writes it.
    pub software_version: String,
    /// The MAC address, in lower case with colons, such as `00:1b:44:11:3a:b7`.
    pub mac: String,
    /// The hospital ward, room or other place where the device is.
    pub location: String,
    /// The department or person that answers for it.
    pub owner: String,
    /// How much harm its failure does: `life-support`, `diagnostic`, `administrative`.
    pub criticality: String,
    /// What it carries: `patient-data`, `none`.
    pub data_sensitivity: String,
}

/// A device to enrol.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewDevice {
    /// 1 to 64 of `a-z 0-9 - . _`.
    pub id: String,
    /// What is known of it.
    pub inventory: Inventory,
    /// The edge gateway that serves it; `None` means any.
    pub gateway: Option<String>,
    /// For how long a gateway that cannot reach the KMS serves it, in whole seconds and at most
    /// 24 hours, or [`NO_OFFLINE_LIMIT`](super::NO_OFFLINE_LIMIT). `None` means the cluster's
    /// default.
    pub offline_allowance: Option<Duration>,
}

/// Whether a device may communicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeviceState {
    /// The device is not revoked; a containment order may still limit it.
    Active,
    /// It is permanently forbidden to communicate.
    Revoked,
}

impl DeviceState {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Revoked => "revoked",
        }
    }
}

/// An enrolled device, with its inventory data, state and containment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// The device's id, unique in the cluster.
    pub id: String,
    /// Its inventory; `None` in the answers of containment verbs, and for gateways that list
    /// devices.
    pub inventory: Option<Inventory>,
    /// Whether the device is active or permanently revoked.
    pub state: DeviceState,
    /// The id of the device's key, which is named `device/<id>`.
    pub key_id: KeyId,
    /// The edge gateway that serves it; `None` means any.
    pub gateway: Option<String>,
    /// When it was enrolled, in milliseconds since 1970-01-01 UTC.
    pub enrolled_ms: u64,
    /// Previous revision plus one at each change.
    pub revision: u64,
    /// How far it is contained.
    pub containment: Containment,
    /// For how long a gateway that cannot reach the KMS serves it, or
    /// [`NO_OFFLINE_LIMIT`](super::NO_OFFLINE_LIMIT).
    pub offline_allowance: Duration,
}

impl Device {
    /// Whether gateways that cannot reach the KMS stop serving it at some time.
    #[must_use]
    pub fn has_offline_limit(&self) -> bool {
        self.offline_allowance < super::NO_OFFLINE_LIMIT
    }

    /// Whether it is revoked because it was taken out of service.
    #[must_use]
    pub fn is_retired(&self) -> bool {
        self.state == DeviceState::Revoked && self.containment.case_id == RETIRED
    }
}

pub(crate) fn inventory_to_wire(inventory: &Inventory) -> v1::Inventory {
    let inventory = inventory.clone();
    v1::Inventory {
        vendor: inventory.vendor,
        model: inventory.model,
        serial: inventory.serial,
        software_version: inventory.software_version,
        mac: inventory.mac,
        location: inventory.location,
        owner: inventory.owner,
        criticality: inventory.criticality,
        data_sensitivity: inventory.data_sensitivity,
    }
}

pub(crate) fn device_from_wire(device: Option<v1::Device>) -> Result<Device, Error> {
    let device = device.ok_or_else(|| malformed_answer("device"))?;
    let state = state_from_wire(device.state)?;
    Ok(Device {
        id: device.device_id,
        inventory: device.inventory.map(inventory_from_wire),
        state,
        key_id: id_from_wire("key id", &device.key_id)?,
        gateway: Some(device.gateway).filter(|gateway| !gateway.is_empty()),
        enrolled_ms: device.enrolled_ms,
        revision: device.revision,
        containment: containment_from_wire(device.containment)?,
        offline_allowance: Duration::from_secs(device.offline_allowance_s.into()),
    })
}

pub(crate) fn state_from_wire(state: i32) -> Result<DeviceState, Error> {
    match v1::DeviceState::try_from(state) {
        Ok(v1::DeviceState::Active) => Ok(DeviceState::Active),
        Ok(v1::DeviceState::Revoked) => Ok(DeviceState::Revoked),
        Ok(v1::DeviceState::Unspecified) | Err(_) => Err(malformed_answer("device state")),
    }
}

fn inventory_from_wire(inventory: v1::Inventory) -> Inventory {
    Inventory {
        vendor: inventory.vendor,
        model: inventory.model,
        serial: inventory.serial,
        software_version: inventory.software_version,
        mac: inventory.mac,
        location: inventory.location,
        owner: inventory.owner,
        criticality: inventory.criticality,
        data_sensitivity: inventory.data_sensitivity,
    }
}

/// How far a device is contained.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr,
)]
#[strum(serialize_all = "snake_case")]
pub enum ContainLevel {
    /// The device is not contained.
    #[default]
    None,
    /// Its flows are forwarded; gateways report each of them.
    Observe,
    /// Only flows to the named services are forwarded.
    Restrict,
    /// No flow is forwarded until it is released.
    Isolate,
    /// No flow is ever forwarded again.
    Revoke,
}

impl ContainLevel {
    /// Its name in JSON and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl fmt::Display for ContainLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for ContainLevel {
    type Err = Error;

    /// Reads a level that can be ordered; `none` is what a release brings.
    fn from_str(text: &str) -> Result<Self, Error> {
        match text {
            "observe" => Ok(Self::Observe),
            "restrict" => Ok(Self::Restrict),
            "isolate" => Ok(Self::Isolate),
            "revoke" => Ok(Self::Revoke),
            _ => Err(Error::new(
                Reason::InvalidArgument,
                "a level is observe, restrict, isolate or revoke",
            )),
        }
    }
}

/// The containment order in force for a device.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Containment {
    /// How strictly the device is contained.
    pub level: ContainLevel,
    /// At level restrict: the services that its flows may still reach.
    pub services: Vec<String>,
    /// Grows by one with each order, release, new offline limit and end of plain text; 0 before
    /// any. Gateways acknowledge it.
    pub epoch: u64,
    /// When it was ordered, in milliseconds since 1970-01-01 UTC; 0 when there was none.
    pub ordered_ms: u64,
    /// The identity that ordered it, a SPIFFE URI, or empty.
    pub by: String,
    /// The case it belongs to, or empty.
    pub case_id: String,
    /// Whether nobody needs to acknowledge this epoch any more.
    pub settled: bool,
}

/// How far a device shall be contained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainOrder {
    /// How far; anything but none.
    pub level: ContainLevel,
    /// At level restrict, and only there: the services that its flows may still reach.
    pub services: Vec<String>,
    /// The case it belongs to; stored as [`case_label`](common::case_id::case_label) writes it.
    pub case_id: Option<String>,
}

impl ContainOrder {
    /// An order of this level, for no case.
    #[must_use]
    pub fn of(level: ContainLevel) -> Self {
        Self {
            level,
            services: Vec::new(),
            case_id: None,
        }
    }
}

/// A gateway that an order still waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingGateway {
    /// The gateway's id.
    pub gateway_id: String,
    /// After this time it can no longer forward against the order, even if it never answers
    /// again. More than 49 days mean that there is no such time.
    pub remaining: Duration,
}

/// How far the containment order in force for a device is carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainmentReport {
    /// The device as it is now.
    pub device: Device,
    /// The gateways that are waited for.
    pub pending: Vec<PendingGateway>,
}

impl ContainmentReport {
    /// Whether on each path a gateway has acknowledged, or can no longer forward for the device
    /// against the order.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.pending.is_empty()
    }
}

/// A gateway's permission to forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    /// Not to be used before every event of the watch up to this index is carried out.
    pub index: u64,
    /// When the call that got it was sent, by `sys::clock::boottime`: it runs from then.
    pub sent_at: Duration,
    /// How long the lease is valid, counted from `sent_at`.
    pub duration: Duration,
}

impl Lease {
    /// When it ends, by `sys::clock::boottime`.
    #[must_use]
    pub fn ends_at(&self) -> Duration {
        self.sent_at.saturating_add(self.duration)
    }
}

/// A device's state and containment as they are now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceChange {
    /// The id of the device that changed.
    pub device_id: String,
    /// Whether the device is active or permanently revoked.
    pub state: DeviceState,
    /// The containment order in force.
    pub containment: Containment,
    /// For how long a gateway that cannot reach the KMS serves it.
    pub offline_allowance: Duration,
    /// Previous revision plus one at each change.
    pub revision: u64,
    /// The edge gateway that serves it; `None` means any.
    pub gateway: Option<String>,
}

pub(crate) fn level_to_wire(level: ContainLevel) -> v1::ContainLevel {
    match level {
        ContainLevel::None => v1::ContainLevel::None,
        ContainLevel::Observe => v1::ContainLevel::Observe,
        ContainLevel::Restrict => v1::ContainLevel::Restrict,
        ContainLevel::Isolate => v1::ContainLevel::Isolate,
        ContainLevel::Revoke => v1::ContainLevel::Revoke,
    }
}

pub(crate) fn containment_from_wire(order: Option<v1::Containment>) -> Result<Containment, Error> {
    let order = order.ok_or_else(|| malformed_answer("containment"))?;
    let level = match v1::ContainLevel::try_from(order.level) {
        Ok(v1::ContainLevel::None) => ContainLevel::None,
        Ok(v1::ContainLevel::Observe) => ContainLevel::Observe,
        Ok(v1::ContainLevel::Restrict) => ContainLevel::Restrict,
        Ok(v1::ContainLevel::Isolate) => ContainLevel::Isolate,
        Ok(v1::ContainLevel::Revoke) => ContainLevel::Revoke,
        Ok(v1::ContainLevel::Unspecified) | Err(_) => {
            return Err(malformed_answer("containment level"));
        }
    };
    Ok(Containment {
        level,
        services: order.services,
        epoch: order.epoch,
        ordered_ms: order.ordered_ms,
        by: order.by,
        case_id: order.case_id,
        settled: order.settled,
    })
}

pub(crate) fn report_from_wire(
    device: Device,
    progress: Option<admin::ContainmentProgress>,
) -> Result<ContainmentReport, Error> {
    let progress = progress.ok_or_else(|| malformed_answer("containment progress"))?;
    if progress.complete != progress.pending.is_empty() {
        return Err(malformed_answer("containment progress"));
    }
    let pending = progress.pending.into_iter().map(|gateway| PendingGateway {
        gateway_id: gateway.gateway_id,
        remaining: Duration::from_millis(gateway.remaining_ms),
    });
    Ok(ContainmentReport {
        device,
        pending: pending.collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_that_can_be_ordered_read_back_from_their_names() {
        for level in [
            ContainLevel::Observe,
            ContainLevel::Restrict,
            ContainLevel::Isolate,
            ContainLevel::Revoke,
        ] {
            assert_eq!(level.to_string().parse::<ContainLevel>().unwrap(), level);
        }
        for text in ["none", "", "Isolate", "cut"] {
            let refused = text.parse::<ContainLevel>().unwrap_err();
            assert_eq!(refused.reason(), Reason::InvalidArgument, "{text}");
        }
    }

    #[test]
    fn a_lease_runs_from_the_moment_of_its_request() {
        let lease = Lease {
            index: 1,
            sent_at: Duration::from_secs(100),
            duration: Duration::from_secs(10),
        };
        assert_eq!(lease.ends_at(), Duration::from_secs(110));
    }
}
