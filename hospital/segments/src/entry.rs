//! One entry of a segment, as a type that cannot be wrong.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use common::error::Error;
use common::networks::parse_network;
use ipnet::IpNet;
use kms_client::documents::SegmentEntry;
use serde::Serialize;
use strum::{Display, EnumString};

/// Who connects, seen from a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Display, EnumString, Serialize)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Direction {
    Out,
    In,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Display, EnumString, Serialize)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum Transport {
    Tcp,
    Udp,
    Icmp,
}

impl Transport {
    /// That of a route's protocol, such as `hl7`.
    pub(crate) fn of_protocol(protocol: &str) -> Self {
        if protocol == "udp" {
            Self::Udp
        } else {
            Self::Tcp
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permit {
    pub number: u32,
    pub direction: Direction,
    pub transport: Transport,
    pub peer: IpNet,
    /// Ascending and apart; empty for all.
    pub ports: Vec<RangeInclusive<u16>>,
    /// `None` for all members. A device that has lost its address leaves the list empty.
    pub members: Option<Vec<IpAddr>>,
    /// A whole second, as a firewall compares it; 0 for never.
    pub until_ms: u64,
}

impl Permit {
    /// Reads an entry. `members` are the addresses of its devices.
    pub fn parse(entry: &SegmentEntry, members: Vec<IpAddr>) -> Result<Self, Error> {
        let direction = entry.direction.parse();
        let transport = entry.transport.parse();
        let permit = Self {
            number: entry.number,
            direction: direction.map_err(|_| Error::invalid("a direction is out or in"))?,
            transport: transport.map_err(|_| Error::invalid("a transport is tcp, udp or icmp"))?,
            peer: parse_network(&entry.peer)?,
            ports: parse_ports(&entry.ports)?,
            members: (!entry.devices.is_empty()).then_some(members),
            until_ms: entry.until_ms / 1000 * 1000,
        };
        let problem = match (permit.transport, permit.ports.is_empty()) {
            (Transport::Icmp, false) => "icmp has no ports",
            (_, true) if permit.peer.prefix_len() == 0 => {
                "this would permit every address on every port: name the ports, or a network"
            }
            _ if permit.peer.addr() != permit.peer.addr().to_canonical() => {
                "write an address of IPv4 without ::ffff:"
            }
            _ => return Ok(permit),
        };
        Err(Error::invalid(problem))
    }

    #[must_use]
    pub fn is_in_force(&self, time_ms: u64) -> bool {
        self.until_ms == 0 || time_ms < self.until_ms
    }

    #[must_use]
    pub fn has_port(&self, port: u16) -> bool {
        self.ports.is_empty() || self.ports.iter().any(|range| range.contains(&port))
    }

    #[must_use]
    pub fn is_for(&self, member: IpAddr) -> bool {
        self.members.as_ref().is_none_or(|it| it.contains(&member))
    }

    /// Whether it permits all that `other` does, for at least as long. Members are not compared.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        let has_range = |range: &RangeInclusive<u16>| {
            let mut own = self.ports.iter();
            own.any(|own| own.contains(range.start()) && own.contains(range.end()))
        };
        let has_ports =
            self.ports.is_empty() || (!other.ports.is_empty() && other.ports.iter().all(has_range));
        let lasts = self.until_ms == 0 || (other.until_ms != 0 && other.until_ms <= self.until_ms);

        (self.direction, self.transport) == (other.direction, other.transport)
            && self.peer.contains(&other.peer)
            && has_ports
            && lasts
    }

    /// Whether a firewall needs a rule for it now.
    pub(super) fn is_exported(&self, now_ms: u64) -> bool {
        self.is_in_force(now_ms) && self.members.as_ref().is_none_or(|it| !it.is_empty())
    }

    /// Such as `443` and `5900-5910`.
    #[must_use]
    pub fn port_names(&self) -> Vec<String> {
        let name = |range: &RangeInclusive<u16>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        self.ports.iter().map(name).collect()
    }
}

/// Such as `out tcp 10.8.0.1 port 443`.
#[must_use]
pub fn describe_entry(entry: &SegmentEntry) -> String {
    let mut text = format!("{} {} {}", entry.direction, entry.transport, entry.peer);
    if !entry.ports.is_empty() {
        text += &format!(" port {}", entry.ports.join(","));
    }
    text
}

/// nft refuses a set whose ranges overlap, so those are joined.
fn parse_ports(names: &[String]) -> Result<Vec<RangeInclusive<u16>>, Error> {
    let range = |name: &String| {
        let (first, last) = name.split_once('-').unwrap_or((name, name));
        let range = first.parse::<u16>().ok()?..=last.parse().ok()?;
        (*range.start() > 0 && !range.is_empty()).then_some(range)
    };
    let ranges: Option<Vec<_>> = names.iter().map(range).collect();
    let mut ranges = ranges.ok_or_else(|| {
        Error::invalid("write a port from 1 to 65535, or a range such as 5900-5910")
    })?;
    ranges.sort_by_key(|range| *range.start());
    ranges.dedup_by(|next, known| {
        let overlaps = next.start() <= known.end();
        if overlaps {
            *known = *known.start()..=*known.end().max(next.end());
        }
        overlaps
    });
    Ok(ranges)
}
