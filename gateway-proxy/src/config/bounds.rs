//! Where the cluster may make this gateway listen or connect (ADR 0052). What the settings file
//! itself names is not held to the bounds.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;

use common::error::Error;
use ipnet::IpNet;
use net::address::HostPort;
use net::identity::Endpoint;

use super::file::{BoundsSection, ReverseBoundsSection, Role};
use super::{ConfigError, meaningless, parse_network};
use crate::host_address::is_missing;

/// `[bounds]`, checked, and the addresses that are refused whatever it says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// `bounds` or `reverse_bounds`.
    table: &'static str,
    /// The setting that names the networks: `listen` or `connect`.
    setting: &'static str,
    /// The networks as they are written.
    written: Vec<String>,
    networks: Vec<IpNet>,
    ports: Vec<RangeInclusive<u16>>,
    /// Whether `ward up` runs the gateway. Only then is loopback allowed.
    is_one_machine: bool,
    /// Where processes of Ward listen.
    own: Vec<OwnAddress>,
    /// `[reverse_bounds]`; `None` where the gateway takes no reverse routes from the cluster.
    reverse: Option<Box<Self>>,
}

/// An address at which a process of Ward listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnAddress {
    /// Unspecified for every address of this host. `None` for a host name: it may lead anywhere at
    /// any time, so its port is refused on every host.
    ip: Option<IpAddr>,
    port: u16,
}

/// Why the bounds refuse an address, and what to do.
#[derive(Debug, thiserror::Error)]
pub enum OutOfBounds {
    #[error("{address} is {kind} address, which no bounds allow; choose another address")]
    Forbidden {
        address: SocketAddr,
        kind: &'static str,
    },
    #[error("{0} is a port of Ward itself, which no bounds allow; choose another port")]
    OwnPort(SocketAddr),
    #[error(
        "{ip} is outside this gateway's bounds ({written}); choose another address, or add it to \
         `{table}.{setting}` in gateway.toml"
    )]
    Address {
        ip: IpAddr,
        written: String,
        table: &'static str,
        setting: &'static str,
    },
    #[error(
        "port {port} is outside this gateway's bounds ({written}); choose another port, or add it \
         to `{table}.ports` in gateway.toml"
    )]
    Port {
        port: u16,
        written: String,
        table: &'static str,
    },
}

impl Bounds {
    pub(super) fn check(written: &BoundsSection, role: Role) -> Result<Self, ConfigError> {
        let lists = [&written.listen[..], &written.connect, &written.ports];
        Self::of_table("bounds", role == Role::Edge, lists)
    }

    /// The same with `[reverse_bounds]`, in which a core listens and an edge connects.
    pub(super) fn with_reverse(
        self,
        written: &ReverseBoundsSection,
        role: Role,
    ) -> Result<Self, ConfigError> {
        let lists = [&written.listen[..], &written.connect, &written.ports];
        let reverse = Self::of_table("reverse_bounds", role == Role::Core, lists)?;
        Ok(Self {
            reverse: Some(Box::new(reverse)),
            ..self
        })
    }

    fn of_table(
        table: &'static str,
        listens: bool,
        [listen, connect, ports]: [&[String]; 3],
    ) -> Result<Self, ConfigError> {
        let ((setting, networks), (other, misplaced)) = if listens {
            (("listen", listen), ("connect", connect))
        } else {
            (("connect", connect), ("listen", listen))
        };
        if !misplaced.is_empty() {
            let message = format!("belongs to the other role; write `{setting}` here");
            return meaningless(format!("{table}.{other}"), message);
        }
        Ok(Self {
            table,
            setting,
            written: networks.to_vec(),
            networks: each(table, setting, networks, parse_network)?,
            ports: each(table, "ports", ports, parse_ports)?,
            is_one_machine: false,
            own: Vec::new(),
            reverse: None,
        })
    }

    /// Every address and port in both directions, but for those that are always refused.
    pub(crate) fn unlimited() -> Self {
        let networks = [Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
        let networks = networks.map(|ip| IpNet::new_assert(ip, 0));
        let mut bounds = Self {
            table: "bounds",
            setting: "listen",
            written: networks.iter().map(ToString::to_string).collect(),
            networks: networks.into(),
            ports: vec![1..=u16::MAX],
            is_one_machine: false,
            own: Vec::new(),
            reverse: None,
        };
        bounds.reverse = Some(Box::new(bounds.clone()));
        bounds
    }

    /// The same on a host where Ward listens at these addresses.
    pub(crate) fn on_host(mut self, own: Vec<OwnAddress>, is_one_machine: bool) -> Self {
        let reverse = self.reverse.take();
        Self {
            reverse: reverse.map(|it| Box::new(it.on_host(own.clone(), is_one_machine))),
            is_one_machine,
            own,
            ..self
        }
    }

    /// Where people change the routes that are not the cluster's. `ward up` rewrites gateway.toml.
    pub(super) fn origin_of_file_routes(&self) -> &'static str {
        if self.is_one_machine {
            "`ward up --route`"
        } else {
            "gateway.toml"
        }
    }

    /// Those for reverse routes, if the gateway takes any from the cluster.
    #[must_use]
    pub fn reverse(&self) -> Option<&Self> {
        self.reverse.as_deref()
    }

    /// The addresses and networks, as they are written.
    #[must_use]
    pub fn written(&self) -> &[String] {
        &self.written
    }

    /// As [`Self::written`], without the [`Self::useless`] ones.
    #[must_use]
    pub fn usable(&self) -> Vec<&str> {
        let all = self.networks.iter().zip(&self.written);
        let usable = all.filter(|(network, _)| !self.useless().any(|it| it == *network));
        usable.map(|(_, written)| written.as_str()).collect()
    }

    /// The networks that allow nothing, since all of their addresses are always refused.
    pub fn useless(&self) -> impl Iterator<Item = &IpNet> {
        self.networks.iter().filter(|network| {
            let ends = [network.network(), network.broadcast()];
            let [first, last] = ends.map(|ip| self.forbidden_kind(ip));
            first.is_some() && first == last
        })
    }

    /// Decides on an address.
    pub fn permit(&self, address: SocketAddr) -> Result<(), OutOfBounds> {
        let ip = address.ip().to_canonical();
        let port = address.port();
        if let Some(kind) = self.forbidden_kind(ip) {
            return Err(OutOfBounds::Forbidden { address, kind });
        }
        if self.own.iter().any(|own| own.covers(ip, port)) {
            return Err(OutOfBounds::OwnPort(address));
        }
        if !self.networks.iter().any(|network| network.contains(&ip)) {
            let setting = self.setting;
            let written = self.written.join(", ");
            return Err(OutOfBounds::Address {
                ip,
                written,
                table: self.table,
                setting,
            });
        }
        self.permit_port(port)
    }

    /// Decides on a port alone.
    pub(crate) fn permit_port(&self, port: u16) -> Result<(), OutOfBounds> {
        if self.ports.iter().any(|ports| ports.contains(&port)) {
            return Ok(());
        }
        let shown = self.ports.iter().map(|ports| match ports.len() {
            1 => ports.start().to_string(),
            _ => format!("{}-{}", ports.start(), ports.end()),
        });
        let written = shown.collect::<Vec<_>>().join(", ");
        Err(OutOfBounds::Port {
            port,
            written,
            table: self.table,
        })
    }

    fn forbidden_kind(&self, ip: IpAddr) -> Option<&'static str> {
        let (is_unspecified, is_link_local, is_broadcast) = match ip {
            // All of 0.0.0.0/8 means "this network" (RFC 1122 §3.2.1.3).
            IpAddr::V4(ip) => (ip.octets()[0] == 0, ip.is_link_local(), ip.is_broadcast()),
            IpAddr::V6(ip) => (ip.is_unspecified(), ip.is_unicast_link_local(), false),
        };
        let kinds = [
            (ip.is_loopback() && !self.is_one_machine, "a loopback"),
            (is_unspecified, "an unspecified"),
            (is_link_local, "a link-local"),
            (ip.is_multicast(), "a multicast"),
            (is_broadcast, "the broadcast"),
        ];
        kinds.into_iter().find_map(|(is, kind)| is.then_some(kind))
    }
}

impl OwnAddress {
    pub(crate) fn local_port(port: u16) -> Self {
        SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).into()
    }

    /// The ports of a KMS node. Where the two that clients know are laid out as `ward init` does,
    /// the two others, for peers and for metrics, follow each of them.
    pub(super) fn of_node(node: &Endpoint) -> Vec<Self> {
        let written = [Some(&node.api), node.join.as_ref()].into_iter().flatten();
        let known = written.filter_map(|address| address.parse::<HostPort>().ok());
        let mut all: Vec<_> = known.map(|address| Self::from(&address)).collect();
        if let [api, join] = all[..]
            && api.port.checked_add(2) == Some(join.port)
        {
            all.extend([api, join].map(|known| Self {
                port: known.port.saturating_add(1),
                ..known
            }));
        }
        all
    }

    pub(super) fn ip(self) -> Option<IpAddr> {
        self.ip
    }

    fn covers(self, ip: IpAddr, port: u16) -> bool {
        let is_host = |own: IpAddr| own == ip || (own.is_unspecified() && !is_missing(ip));
        self.port == port && self.ip.is_none_or(is_host)
    }
}

impl From<SocketAddr> for OwnAddress {
    fn from(address: SocketAddr) -> Self {
        Self {
            ip: Some(address.ip().to_canonical()),
            port: address.port(),
        }
    }
}

impl From<&HostPort> for OwnAddress {
    fn from(address: &HostPort) -> Self {
        Self {
            ip: address
                .host()
                .parse()
                .ok()
                .map(|ip: IpAddr| ip.to_canonical()),
            port: address.port(),
        }
    }
}

fn each<T>(
    table: &str,
    setting: &str,
    written: &[String],
    parse: fn(&str) -> Result<T, Error>,
) -> Result<Vec<T>, ConfigError> {
    let field = format!("{table}.{setting}");
    if written.is_empty() {
        let message = format!(
            "nothing would be allowed: list what the cluster may use, or remove `[{table}]`"
        );
        return meaningless(field, message);
    }
    let parsed: Result<_, _> = written.iter().map(|text| parse(text)).collect();
    parsed.or_else(|error| meaningless(field, error.to_string()))
}

fn parse_ports(text: &str) -> Result<RangeInclusive<u16>, Error> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match [first, last].map(|port| port.trim().parse::<u16>()) {
        [Ok(first), Ok(last)] if 0 < first && first <= last => Ok(first..=last),
        _ => Err(Error::invalid(format!(
            "{text:?} is no port or range: write \"104\" or \"2575-2999\", from 1 to 65535"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(text: &str) -> Result<Bounds, ConfigError> {
        Bounds::check(&toml::from_str(text).unwrap(), Role::Core)
    }

    fn check(bounds: &Bounds, address: &str, expected: Option<&str>) {
        match (bounds.permit(address.parse().unwrap()), expected) {
            (Ok(()), None) => {}
            (Err(refusal), Some(expected)) if refusal.to_string().contains(expected) => {}
            (decided, _) => panic!("{address}: {decided:?}"),
        }
    }

    #[test]
    fn only_what_is_listed_is_permitted() {
        let text = "connect = ['10.20.0.4', '2001:db8::/32']\nports = ['2575-2999', '104']";
        let bounds = checked(text).unwrap();
        for (address, expected) in [
            ("10.20.0.4:104", None),
            ("10.20.0.4:2575", None),
            ("[::ffff:10.20.0.4]:2999", None),
            ("[2001:db8::7]:104", None),
            ("10.20.0.4:3000", Some("bounds (2575-2999, 104)")),
            ("10.20.0.4:0", Some("`bounds.ports`")),
            ("10.20.0.5:104", Some("`bounds.connect`")),
            ("[::ffff:10.20.0.5]:104", Some("`bounds.connect`")),
        ] {
            check(&bounds, address, expected);
        }
    }

    #[test]
    fn some_addresses_are_refused_whatever_the_bounds_say() {
        let mut own = OwnAddress::of_node(&Endpoint {
            node_id: net::identity::NodeId(1),
            api: "192.0.2.1:7100".into(),
            join: Some("kms.example:7102".into()),
        });
        own.push(OwnAddress::local_port(7200));
        for is_one_machine in [false, true] {
            let bounds = Bounds::unlimited().on_host(own.clone(), is_one_machine);
            let loopback = (!is_one_machine).then_some("loopback");
            for (address, expected) in [
                ("127.8.0.1:80", loopback),
                ("[::1]:80", loopback),
                ("[::ffff:127.0.0.1]:80", loopback),
                ("169.254.0.7:80", Some("link-local")),
                ("[::ffff:169.254.0.7]:80", Some("link-local")),
                ("[fe80::1]:80", Some("link-local")),
                ("0.0.0.0:80", Some("unspecified")),
                ("[::ffff:0.0.0.0]:80", Some("unspecified")),
                ("[::]:80", Some("unspecified")),
                ("224.0.0.1:80", Some("multicast")),
                ("[ff02::1]:80", Some("multicast")),
                ("255.255.255.255:80", Some("broadcast")),
                ("192.0.2.1:7100", Some("Ward itself")),
                ("[::ffff:192.0.2.1]:7100", Some("Ward itself")),
                ("192.0.2.1:7101", Some("Ward itself")),
                ("192.0.2.1:7104", None),
                ("192.0.2.2:7100", None),
                ("192.0.2.2:7102", Some("Ward itself")),
                ("127.0.0.2:7200", loopback.or(Some("Ward itself"))),
            ] {
                check(&bounds, address, expected);
            }
        }
    }

    #[test]
    fn invalid_bounds_are_refused_with_what_to_write() {
        for (text, expected) in [
            ("ports = ['104']", "bounds.connect: nothing would"),
            ("connect = ['10.0.0.0/8']", "bounds.ports: nothing would"),
            (
                "listen = ['10.0.0.1']",
                "bounds.listen: belongs to the other",
            ),
            ("connect = ['lab']", "bounds.connect: write an address"),
            (
                "connect = ['::1']\nports = ['9-8']",
                "bounds.ports: \"9-8\"",
            ),
            (
                "connect = ['::1']\nports = ['0-8']",
                "bounds.ports: \"0-8\"",
            ),
            ("connect = ['::1']\nports = ['70000']", "bounds.ports"),
        ] {
            let refused = checked(text).unwrap_err().to_string();
            assert!(refused.starts_with(expected), "{text}: {refused}");
        }
    }
}
