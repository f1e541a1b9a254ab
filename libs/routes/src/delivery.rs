//! Whether the traffic of a route arrives (ADR 0111): what gateways report, and what nodes conclude
//! from all reports. The messages of `ward/v1/delivery.proto` explain each field.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use common::text::counted;
use common::time::rounded;
use serde::Serialize;

pub use crate::faults::CORE_UNREACHABLE;

/// Of two verdicts on one route, the greater counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryState {
    #[default]
    Unknown,
    /// A probe has passed the checks of the gateways.
    Ready,
    /// A real flow has recently reached its destination, or is still open.
    Delivering,
    /// Life support has sent nothing for several of its usual pauses.
    Quiet,
    /// All recent attempts have failed.
    Failing,
}

/// The verdict on a route or reverse route.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteDelivery {
    pub device: String,
    pub service: String,
    pub state: DeliveryState,
    pub reason: String,
    /// For how long it has failed or been quiet; otherwise the age of the evidence.
    pub lasts: Duration,
    pub is_used: bool,
    /// The gateway's host lacks the floating address of the route.
    pub is_passive: bool,
    pub is_life_support: bool,
    pub quiet_for: Option<Duration>,
    pub usual_pause: Option<Duration>,
    pub failing_paths: Vec<FailingPath>,
    /// Nodes fill this field and the following ones.
    pub gateway: String,
    pub is_absent: bool,
    /// It depends on the device's class. [`Self::apply_class`] decides it.
    pub may_be_life_support: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FailingPath {
    pub core: String,
    pub reason: String,
}

/// What an edge knows of a core that its routes use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoreContact {
    pub core: String,
    pub is_unreachable: bool,
    /// 0 before the first tunnel.
    pub incarnation: u32,
}

/// What one gateway has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryReport {
    pub routes: Vec<RouteDelivery>,
    pub cores: Vec<CoreContact>,
    pub route_count: u32,
    pub service_checks: Vec<ServiceCheckResult>,
    pub own_addresses: Vec<IpAddr>,
    pub probed_ports: Vec<ProbedPorts>,
}

/// How a host answers at a port, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PortAnswer {
    Blocked,
    /// By the host, or by its firewall.
    Refused,
    Open,
}

/// The ports of one address that have given the same answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbedPorts {
    pub address: IpAddr,
    pub is_udp: bool,
    pub answer: PortAnswer,
    pub ports: Vec<u16>,
}

/// Another edge that can have the same floating address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partner {
    pub own_addresses: Vec<IpAddr>,
    pub probed_ports: Vec<ProbedPorts>,
    pub does_better: bool,
}

/// What a node answers to a [`DeliveryReport`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportAnswer {
    pub service_checks: Vec<ServiceCheck>,
    pub partners: Vec<Partner>,
}

/// An operator's request that the cores try a service once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceCheck {
    pub id: u64,
    pub service: String,
}

/// What one core has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceCheckResult {
    pub id: u64,
    pub core: String,
    /// [`CONNECTED`], [`SERVICE_UNKNOWN`], [`UDP`], or the reason of a failure.
    pub outcome: String,
    pub detail: String,
}

/// Which verdicts are requested besides the [notable](RouteDelivery::is_notable) ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryQuery {
    pub all_routes: bool,
    pub devices: Vec<String>,
    /// If there are any, only their reports are requested.
    pub gateways: Vec<String>,
    /// Also those with an unusual pause. A node sets it while a class of life support exists.
    pub with_pauses: bool,
}

/// A gateway that could not take over from another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SpareFault {
    /// The gateway that has found it.
    pub gateway: String,
    pub spare: String,
    pub reason: String,
    /// How many routes it concerns, and the first of them.
    pub routes: u32,
    pub device: String,
    pub service: String,
}

/// A node's summary of the reports of all gateways.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterDelivery {
    /// Ordered by device and service.
    pub routes: Vec<RouteDelivery>,
    pub spare_faults: Vec<SpareFault>,
    /// The gateways without a recent report.
    pub unreported: Vec<String>,
    pub has_routes: bool,
    /// Differs after each change of a class.
    pub classes_revision: u64,
    pub service_checks: Vec<ServiceCheckResult>,
}

impl DeliveryState {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Ready => "ready",
            Self::Delivering => "delivering",
            Self::Quiet => "quiet",
            Self::Failing => "failing",
        }
    }
}

impl RouteDelivery {
    /// Whether every status needs it. Only the reports of a whole group show that life support is
    /// quiet, so each of those is.
    #[must_use]
    pub fn is_notable(&self) -> bool {
        self.has_problem() || self.is_life_support
    }

    /// For how long the device has sent nothing, if life support would be quiet after that time.
    #[must_use]
    pub fn unusual_pause(&self) -> Option<Duration> {
        let usual_pause = self.usual_pause?;
        self.quiet_for.filter(|time| is_quiet(*time, usual_pause))
    }

    /// Judges the route as one of life support, for which an unusual pause is a fault.
    pub fn set_life_support(&mut self) {
        self.is_life_support = true;
        self.may_be_life_support = false;

        if let Some(pause) = self.unusual_pause()
            && self.state != DeliveryState::Failing
        {
            // A device that waits for an answer on a path that fails is not quiet by itself.
            self.state = if self.has_failure() {
                DeliveryState::Failing
            } else {
                DeliveryState::Quiet
            };
            self.lasts = pause;
        }
    }

    /// Takes whether the device's class makes it life support; `None` if that is not known.
    pub fn apply_class(&mut self, is_life_support: Option<bool>) {
        match is_life_support {
            Some(true) if self.may_be_life_support => self.set_life_support(),
            Some(_) => self.may_be_life_support = false,
            None => {}
        }
    }

    /// Whether it is a fault if its device is life support by its class, and none otherwise.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        let is_expected = self.is_used && !self.is_absent;
        self.may_be_life_support
            && is_expected
            && self.unusual_pause().is_some()
            && !self.is_fault()
    }

    #[must_use]
    pub fn has_problem(&self) -> bool {
        self.state >= DeliveryState::Quiet || !self.failing_paths.is_empty()
    }

    /// Whether its last attempts have failed, even if not yet for long.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        !self.reason.is_empty() && self.reason != CONTAINED
    }

    /// Whether a device that is expected to get through does not.
    #[must_use]
    pub fn is_fault(&self) -> bool {
        self.state >= DeliveryState::Quiet && self.is_used && !self.is_absent
    }

    /// The verdict as a clause that follows the route's name.
    #[must_use]
    pub fn text(&self) -> String {
        let lasts = rounded(self.lasts);
        match self.state {
            DeliveryState::Unknown if self.reason == CONTAINED => "is contained".to_owned(),
            DeliveryState::Unknown => "has no recent evidence".to_owned(),
            DeliveryState::Ready => "passes its gateways, and has no recent flow".to_owned(),
            DeliveryState::Delivering => format!("delivered {lasts} ago"),
            DeliveryState::Quiet => {
                let usual = rounded(self.usual_pause.unwrap_or_default());
                format!("has been quiet for {lasts}, and usually pauses for at most {usual}")
            }
            DeliveryState::Failing => format!("has failed for {lasts}: {}", self.reason),
        }
    }
}

/// Whether life support counts as quiet after sending nothing for so long.
#[must_use]
pub fn is_quiet(quiet_for: Duration, usual_pause: Duration) -> bool {
    quiet_for >= quiet_time(usual_pause)
}

/// After this time without traffic, life support is quiet.
#[must_use]
pub fn quiet_time(usual_pause: Duration) -> Duration {
    usual_pause.saturating_mul(QUIET_PAUSES).max(QUIET_MIN)
}

impl DeliveryQuery {
    #[must_use]
    pub fn includes(&self, route: &RouteDelivery) -> bool {
        self.all_routes
            || route.is_notable()
            || (self.with_pauses && route.unusual_pause().is_some())
            || self.devices.contains(&route.device)
    }
}

impl ClusterDelivery {
    /// `None` if it was not requested, or nothing is known of it.
    #[must_use]
    pub fn route(&self, device: &str, service: &str) -> Option<&RouteDelivery> {
        let found = self
            .routes
            .binary_search_by(|it| (&*it.device, &*it.service).cmp(&(device, service)));
        found.ok().map(|index| &self.routes[index])
    }

    /// The routes that fail the check.
    pub fn faults(&self) -> impl Iterator<Item = &RouteDelivery> {
        self.routes.iter().filter(|route| route.is_fault())
    }

    /// The routes whose devices' classes decide whether they fail the check.
    pub fn undecided(&self) -> impl Iterator<Item = &RouteDelivery> {
        self.routes.iter().filter(|route| route.is_undecided())
    }
}

impl SpareFault {
    #[must_use]
    pub fn remedy(&self) -> &'static str {
        match self.reason.as_str() {
            CORE_UNREACHABLE => "start that core, or open its port to the edge",
            CORE_NOT_LISTED => {
                "add it to the edge's `[[core]]` tables, or name the cores of the service"
            }
            FORMER_HOST => "put the new host's address into the edge's `[[core]]` table",
            PORT_BLOCKED | PORT_UNREACHABLE => PORT_REMEDY,
            "UPSTREAM_REFUSED" | "UPSTREAM_UNREACHABLE" => {
                "let that gateway reach the server, then run `ward service check`"
            }
            _ => "see `ward gateway status` on its host",
        }
    }
}

impl fmt::Display for SpareFault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gateway = &self.gateway;
        let spare = &self.spare;
        let reason = &self.reason;

        match reason.as_str() {
            FORMER_HOST => write!(out, "{gateway} uses a former host of {spare}"),
            CORE_UNREACHABLE if self.routes == 0 => write!(out, "{gateway} does not reach {spare}"),
            CORE_NOT_LISTED => write!(out, "{gateway} does not list {spare}, so it has no spare"),
            _ => {
                let routes = counted(self.routes.into(), "route");
                write!(out, "{spare} is no spare for {routes}")?;
                if gateway != spare {
                    write!(out, " of {gateway}")?;
                }
                if !self.device.is_empty() {
                    write!(out, ", such as {} to {}", self.device, self.service)?;
                }
                write!(out, ": {reason}")
            }
        }
    }
}

/// The reason of a route that an order stops. That is no fault.
pub const CONTAINED: &str = "DEVICE_CONTAINED";

/// An edge uses one core for a route that another core serves too.
pub const CORE_NOT_LISTED: &str = "CORE_NOT_LISTED";

/// An edge reaches a host whose gateway has joined again elsewhere.
pub const FORMER_HOST: &str = "FORMER_HOST";

/// The partner's probes of a route's port get a worse answer than this edge's probes get there.
pub const PORT_BLOCKED: &str = "PORT_BLOCKED";

/// The partner no longer reaches a route's port at the floating address, and its own may be blocked
/// too.
pub const PORT_UNREACHABLE: &str = "PORT_UNREACHABLE";

pub const PORT_REMEDY: &str = "open the route's port in the firewall of that edge's host, for the \
    devices and for the other edge, at the floating address and at the host's own";

pub const CONNECTED: &str = "CONNECTED";

pub const SERVICE_UNKNOWN: &str = "SERVICE_UNKNOWN";

/// The service has no connections, so it cannot be tried without sending something.
pub const UDP: &str = "UDP";

/// The most devices that a [`DeliveryQuery`] names.
pub const QUERY_DEVICES_MAX: usize = 1_000;

/// For so long nodes pass on a request to check a service.
pub const SERVICE_CHECK_AGE_MAX: Duration = Duration::from_secs(10);

/// A gateway reports at least so often, and at once after a change.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// An older report is no evidence.
pub const REPORT_AGE_MAX: Duration = Duration::from_secs(25);

const QUIET_PAUSES: u32 = 3;

/// Longer than a device needs to connect again after a gateway has failed.
const QUIET_MIN: Duration = Duration::from_secs(15);
