//! The names and addresses of the hospital. It is small, so that drawn steps collide.
//!
//! ```text
//! beds     10.21.0.0/24 ─┐          ┌─ 10.20.0.0/24 ── eth0 ─┐
//!                        ├─ router ─┤                        edge-1 with edge-1b; edge-2
//! controls 10.22.0.0/24 ─┘          └─ 10.30.0.0/24 ─┬ eth1 ─┘
//!                                                    ├ center: node, core, collector
//!                                                    ├ two hosts for a second core
//!                                                    └ server
//! ```

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};

use strum::{Display, EnumIter, EnumString};

/// What no step changes of a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Device {
    pub(crate) id: &'static str,
    /// Its name in HL7 messages. Devices with the same name are one class.
    pub(crate) class: &'static str,
    /// The port of its routes. On a shared listener Ward would refuse most drawn routes.
    pub(crate) port: u16,
}

impl Device {
    const fn new(id: &'static str, class: &'static str, port: u16) -> Self {
        Self { id, class, port }
    }

    /// The address that it really has, whatever is declared.
    pub(crate) fn mac(self) -> String {
        format!("02:00:00:00:00:{:02}", self.port % 100)
    }
}

/// What a device exchanges with the server. A route's service has the name of its traffic.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Traffic {
    /// HL7 on a route.
    Lab,
    /// UDP on a route.
    Vitals,
    /// HL7 from the server, on a reverse route.
    Orders,
    /// TCP without a route.
    Alarms,
    /// UDP without a route.
    Waveforms,
    /// TCP from the server, without a route.
    Polls,
}

impl Traffic {
    pub(crate) const ROUTED: [Self; 3] = [Self::Lab, Self::Vitals, Self::Orders];
    pub(crate) const UNROUTED: [Self; 3] = [Self::Alarms, Self::Waveforms, Self::Polls];

    pub(crate) fn is_routed(self) -> bool {
        Self::ROUTED.contains(&self)
    }

    pub(crate) fn is_udp(self) -> bool {
        matches!(self, Self::Vitals | Self::Waveforms)
    }

    pub(crate) fn is_from_server(self) -> bool {
        matches!(self, Self::Orders | Self::Polls)
    }

    /// The port of the final receiver.
    pub(crate) fn port(self) -> u16 {
        match self {
            Self::Lab => 2575,
            Self::Vitals => 2576,
            Self::Orders => 2577,
            Self::Alarms => 24000,
            Self::Waveforms => 24001,
            Self::Polls => 24002,
        }
    }

    /// The value of `--protocol` for its route or service.
    pub(crate) fn protocol(self) -> &'static str {
        if self.is_udp() { "udp" } else { "hl7" }
    }
}

/// The edge that serves a device.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edge {
    /// The group of the [`MEMBERS`].
    #[strum(serialize = "edge-1")]
    Pair,
    /// The gateway with which the pair is compared.
    #[strum(serialize = "edge-2")]
    Single,
}

impl Edge {
    /// Where devices connect.
    pub(crate) fn address(self) -> Ipv4Addr {
        match self {
            Self::Pair => Ipv4Addr::new(10, 20, 0, 4),
            Self::Single => Ipv4Addr::new(10, 20, 0, 13),
        }
    }

    /// A flow of this edge's control device, which no step names and no segment contains.
    pub(crate) fn control(self, traffic: Traffic) -> Flow {
        let (device, host) = match self {
            Self::Pair => (Device::new("control-1", "CONTROL", 2591), 11),
            Self::Single => (Device::new("control-2", "CONTROL", 2592), 12),
        };

        Flow {
            device,
            traffic,
            address: Ipv4Addr::new(10, 22, 0, host),
            edge: self,
        }
    }
}

/// The second exists from the step `add-core` on.
#[derive(Clone, Copy, Debug, Display, EnumString, PartialEq, Eq)]
pub(crate) enum Core {
    #[strum(serialize = "core-1")]
    First,
    #[strum(serialize = "core-2")]
    Second,
}

/// One kind of traffic of one device, with the device's present address and edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Flow {
    pub(crate) device: Device,
    pub(crate) traffic: Traffic,
    pub(crate) address: Ipv4Addr,
    pub(crate) edge: Edge,
}

impl Flow {
    /// The address that its sender uses.
    pub(crate) fn destination(&self) -> SocketAddr {
        match self.traffic {
            Traffic::Lab | Traffic::Vitals => (self.edge.address(), self.device.port).into(),
            Traffic::Orders => (CENTER, self.device.port).into(),
            Traffic::Alarms | Traffic::Waveforms => (SERVER, self.traffic.port()).into(),
            Traffic::Polls => (self.address, self.traffic.port()).into(),
        }
    }

    /// The arguments of `ward route add` for a flow from the server.
    pub(crate) fn reverse_route(&self) -> String {
        let Self {
            device,
            traffic,
            address,
            edge,
        } = self;

        format!(
            "{} --reverse --service {traffic} --protocol hl7 --edge {edge} --target {address}:{} \
             --listen {CORE}={} --from {SERVER}",
            device.id,
            traffic.port(),
            self.destination(),
        )
    }

    /// Its row under [`ROUTE_COLUMNS`].
    pub(crate) fn route_row(&self, service: &str, from: &str) -> String {
        let id = self.device.id;
        let protocol = self.traffic.protocol();

        format!(
            "{id},{service},{protocol},{},{},{from}",
            self.edge,
            self.destination()
        )
    }
}

impl fmt::Display for Flow {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} of {}", self.traffic, self.device.id)
    }
}

/// A part of the hospital that can fail. A process has the name of its log.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    // Parts are repaired in this order, so each stands after those that it needs.
    #[strum(serialize = "cable-edge-1")]
    FirstCable,
    #[strum(serialize = "cable-edge-1b")]
    SecondCable,
    #[strum(serialize = "node")]
    Node,
    #[strum(serialize = "collector")]
    Collector,
    #[strum(serialize = "core-1")]
    Core,
    #[strum(serialize = "edge-1")]
    FirstGateway,
    #[strum(serialize = "edge-1b")]
    SecondGateway,
    #[strum(serialize = "keepalived-edge-1")]
    FirstKeepalived,
    #[strum(serialize = "keepalived-edge-1b")]
    SecondKeepalived,
}

impl Part {
    pub(crate) fn host(self) -> &'static str {
        match self {
            Self::Node | Self::Collector | Self::Core => "center",
            Self::FirstCable | Self::FirstGateway | Self::FirstKeepalived => MEMBERS[0],
            Self::SecondCable | Self::SecondGateway | Self::SecondKeepalived => MEMBERS[1],
        }
    }

    /// Whether it is a member's cable towards the devices.
    pub(crate) fn is_cable(self) -> bool {
        matches!(self, Self::FirstCable | Self::SecondCable)
    }

    pub(crate) fn is_keepalived(self) -> bool {
        matches!(self, Self::FirstKeepalived | Self::SecondKeepalived)
    }
}

/// The addresses that devices can have: one more than there are devices.
pub(crate) fn addresses() -> impl Iterator<Item = Ipv4Addr> {
    (21..=27).map(|host| Ipv4Addr::new(10, 21, 0, host))
}

/// Any of them can get any criticality.
pub(crate) const DEVICES: [Device; 6] = [
    Device::new("mon-1", "MONITOR", 2581),
    Device::new("mon-2", "MONITOR", 2582),
    Device::new("pump-1", "PUMP", 2583),
    Device::new("pump-2", "PUMP", 2584),
    Device::new("vent-1", "VENTILATOR", 2585),
    Device::new("vent-2", "VENTILATOR", 2586),
];

/// The gateways of the pair, and their hosts.
pub(crate) const MEMBERS: [&str; 2] = ["edge-1", "edge-1b"];

/// The edges' hosts with their own addresses. Those of the pair are in keepalived's shipped file.
pub(crate) const EDGE_HOSTS: [(&str, &str); 3] = [
    ("edge-1", "10.20.0.11"),
    ("edge-1b", "10.20.0.12"),
    ("edge-2", "10.20.0.13"),
];

/// Each replacement moves the second core to the other one.
pub(crate) const SECOND_CORE_HOSTS: [(&str, Ipv4Addr); 2] = [
    ("core-2a", Ipv4Addr::new(10, 30, 0, 21)),
    ("core-2b", Ipv4Addr::new(10, 30, 0, 22)),
];

pub(crate) const CORE: &str = "core-1";
pub(crate) const CENTER: Ipv4Addr = Ipv4Addr::new(10, 30, 0, 5);
pub(crate) const SERVER: Ipv4Addr = Ipv4Addr::new(10, 30, 0, 7);

pub(crate) const SEGMENT: &str = "icu";

pub(crate) const QUARANTINE_VLAN: u32 = 666;

/// The network of all [`addresses`].
pub(crate) const BEDS: &str = "10.21.0.0/24";

/// The network of the first three [`addresses`].
pub(crate) const SOME_BEDS: &str = "10.21.0.16/29";

/// The header of a list for `ward route import`.
pub(crate) const ROUTE_COLUMNS: &str = "device,service,protocol,edge,listen,from";
