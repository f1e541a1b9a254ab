//! The names and addresses of the bed with a box. A sequence installs it at its first step there.
//!
//! ```text
//! ecg-1 ══ box-1 ─┬─ 10.23.0.0/24 ── router ── center (core-1) ══ records
//!      neighbour ─┘
//! ```
//!
//! The double lines are the two local links. The core has `keep_source`, and its host is the router
//! of the server `records`.

mod action;
mod name;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use strum::{Display, EnumIter, EnumString};

pub use self::action::Action;
pub(crate) use self::name::{Message, Name};
use super::layout::{CENTER, CORE};

/// What the device exchanges with its server. A route's service has the name of its stream.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Stream {
    /// TCP, for a route with `keep_source`.
    Results,
    /// The same over IPv6.
    Results6,
    /// UDP with fragments, for a route with `keep_source`.
    Curves,
    /// The same over IPv6.
    Curves6,
    /// UDP with fragments, for a route without `keep_source`.
    Logs,
    /// TCP, for a reverse route.
    Worklists,
    /// UDP with fragments, for a reverse route.
    Settings,
    /// UDP without a route.
    Alerts,
    /// UDP with fragments, without a route.
    Images,
    /// TCP over IPv6, without a route.
    Prints6,
    /// TCP from the server, without a route.
    Fetches,
    /// UDP over IPv6 from the server, without a route.
    Queries6,
}

impl Stream {
    pub(crate) const FORWARD: [Self; 5] = [
        Self::Results,
        Self::Results6,
        Self::Curves,
        Self::Curves6,
        Self::Logs,
    ];

    pub(crate) fn is_routable(self) -> bool {
        Self::FORWARD.contains(&self) || self.is_reverse()
    }

    pub(crate) fn is_reverse(self) -> bool {
        matches!(self, Self::Worklists | Self::Settings)
    }

    pub(crate) fn is_from_server(self) -> bool {
        self.is_reverse() || matches!(self, Self::Fetches | Self::Queries6)
    }

    pub(crate) fn has_fragments(self) -> bool {
        matches!(
            self,
            Self::Curves | Self::Curves6 | Self::Logs | Self::Settings | Self::Images
        )
    }

    pub(crate) fn is_udp(self) -> bool {
        self.has_fragments() || matches!(self, Self::Alerts | Self::Queries6)
    }

    pub(crate) fn transport(self) -> &'static str {
        if self.is_udp() { "udp" } else { "tcp" }
    }

    /// The port of its receiver, and of its reverse route's listener.
    pub(crate) fn port(self) -> u16 {
        2700 + self as u16
    }

    /// The fixed port from which its datagrams are sent.
    pub(crate) fn sender_port(self) -> u16 {
        self.port() + 1000
    }

    pub(crate) fn server(self) -> SocketAddr {
        (self.address(31, 7), self.port()).into()
    }

    /// `host` is one of [`HOST_NUMBERS`].
    pub(crate) fn device(self, host: u8) -> SocketAddr {
        (self.address(23, host), self.port()).into()
    }

    /// The address that its sender uses.
    pub(crate) fn destination(self, device_host: u8) -> SocketAddr {
        if self.is_reverse() {
            (CENTER, self.port()).into()
        } else if self.is_from_server() {
            self.device(device_host)
        } else {
            self.server()
        }
    }

    /// The device's subnet.
    pub(crate) fn network(self) -> &'static str {
        NETWORKS[usize::from(self.is_ipv6())]
    }

    pub(crate) fn any_address(self) -> IpAddr {
        if self.is_ipv6() {
            Ipv6Addr::UNSPECIFIED.into()
        } else {
            Ipv4Addr::UNSPECIFIED.into()
        }
    }

    fn is_ipv6(self) -> bool {
        matches!(
            self,
            Self::Results6 | Self::Curves6 | Self::Prints6 | Self::Queries6
        )
    }

    fn address(self, subnet: u8, host: u8) -> IpAddr {
        let text = if self.is_ipv6() {
            format!("fd00:{subnet}::{host}")
        } else {
            format!("10.{subnet}.0.{host}")
        };

        text.parse().expect("an address")
    }
}

/// A process, with the name of its log. In a step about rules, a gateway stands for its host.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unit {
    #[strum(serialize = "box-1")]
    Box,
    #[strum(serialize = "rules-box-1")]
    BoxRules,
    #[strum(serialize = "core-1")]
    Core,
    #[strum(serialize = "rules-core-1")]
    CoreRules,
}

impl Unit {
    pub(crate) fn host(self) -> &'static str {
        match self {
            Self::Box | Self::BoxRules => BOX,
            Self::Core | Self::CoreRules => "center",
        }
    }

    /// The folder of its gateway, within that of the sequence.
    pub(crate) fn folder(self) -> &'static str {
        match self {
            Self::Box | Self::BoxRules => "root/var/lib/ward/gateway",
            Self::Core | Self::CoreRules => CORE,
        }
    }
}

/// A host's own firewall.
#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Firewall {
    /// Removes all other tables and accepts everything, as Debian's file does.
    Flushing,
    /// Tracks connections, so the kernel reassembles fragments.
    Tracking,
    /// Drops what the host would receive for another host's address.
    Strict,
}

// These are also the names of the hosts.
pub(crate) const DEVICE: &str = "ecg-1";
pub(crate) const BOX: &str = "box-1";
pub(crate) const NEIGHBOUR: &str = "neighbour";
pub(crate) const SERVER: &str = "records";

pub(crate) const SEGMENT: &str = "bay";
pub(crate) const NETWORKS: [&str; 2] = ["10.23.0.0/24", "fd00:23::/64"];

/// The last parts of the addresses that the device and its neighbour can have, in both families.
pub(crate) const HOST_NUMBERS: [u8; 3] = [64, 65, 66];
