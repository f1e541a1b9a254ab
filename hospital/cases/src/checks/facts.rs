//! What is known of the devices of a case. The maps are by device id.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::v1::{Event, HostTraffic};
use firmware::ImageView;
use inventory::Snapshot;
use ipnet::IpNet;
use kms_client::model::Containment;
use segments::Plan;

use crate::step::{State, Verdict};

/// All that the checks of one case need, as it was read at one time.
pub struct Facts(pub(super) Known<Sources>);

/// A value, or the verdict of the checks that cannot do without it.
pub(super) type Known<T> = Result<T, Verdict>;

pub(super) struct Sources {
    pub(super) snapshot: Snapshot,
    /// Without the devices that have never had an order.
    pub(super) orders: HashMap<String, Known<Orders>>,
    pub(super) traffic: Known<Traffic>,
    /// What `restrict` permits depends on them, and which traffic fails the watch.
    pub(super) segments: Known<Plan>,
    pub(super) images: Known<Vec<ImageView>>,
    /// When the oldest password in use was written; 0 if one has no confirmed value.
    pub(super) passwords_ms: Known<HashMap<String, u64>>,
    pub(super) findings: Known<HashMap<String, Vec<Found>>>,
    /// Whether advisories and a KEV catalog are loaded, and the collector knows of no gap.
    pub(super) feeds: Known<()>,
    /// With the audited and refused messages, since the case was opened.
    pub(super) alarms: Known<HashMap<String, Vec<Event>>>,
}

#[derive(Default)]
pub(super) struct Orders {
    /// The oldest first; the last is in force.
    pub(super) history: Vec<Containment>,
    /// The gateways that the last one waits for.
    pub(super) pending: Vec<String>,
    /// An edge that the device passes whatever is ordered.
    pub(super) bypassed: Option<String>,
    /// The operators by whose statements the last one is complete.
    pub(super) stated_by: Vec<String>,
}

#[derive(Default)]
pub(super) struct Traffic {
    pub(super) addresses: HashMap<String, Vec<IpAddr>>,
    pub(super) hosts: HashMap<IpAddr, HostTraffic>,
    /// When a sensor last saw any host of a [`subnet`]. A device that is quiet is in no log.
    pub(super) observed_ms: HashMap<IpNet, u64>,
}

/// An open or accepted finding on one device.
#[derive(Default)]
pub(super) struct Found {
    pub(super) number: u64,
    pub(super) rule: String,
    pub(super) subject: String,
    pub(super) since_ms: u64,
    pub(super) is_open: bool,
    pub(super) is_exploited: bool,
    pub(super) is_of_case: bool,
}

pub(super) fn known<T>(source: &Known<T>) -> Known<&T> {
    source.as_ref().map_err(Verdict::clone)
}

pub(super) fn unknown(detail: impl Into<String>) -> Verdict {
    Verdict::new(State::Unknown, detail)
}

/// The /24 or /64 of an address.
pub(super) fn subnet(address: IpAddr) -> IpNet {
    let network = IpNet::new(address, if address.is_ipv4() { 24 } else { 64 });
    network.map_or(address.into(), |network| network.trunc())
}

pub(super) const INDICATOR: &str = "indicator";
