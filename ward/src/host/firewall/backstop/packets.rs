//! Patterns for the headers of Ethernet, IP, TCP, UDP and ICMP.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;

use super::program::Comparison::{AtLeast, AtMost, Is, IsNot};
use super::program::Width::{Bits8, Bits16, Bits32};
use super::program::{ETHERNET_BYTES, Field, Pattern, Width};

/// The IP packets of one version that match a pattern.
#[derive(Clone)]
pub(super) struct Packets {
    pub(super) pattern: Pattern,
    version: Version,
}

#[derive(Clone, Copy)]
pub(super) enum Version {
    V4,
    V6,
}

#[derive(Clone, Copy)]
pub(super) enum End {
    Source,
    Destination,
}

/// The frames that the box itself sends. Those that it bridges were not addressed to it.
pub(super) fn own() -> Pattern {
    Pattern::default().and(Field::PacketType, Is(PACKET_HOST))
}

pub(super) fn bridged() -> Pattern {
    Pattern::default().and(Field::PacketType, IsNot(PACKET_HOST))
}

/// The frames to a MAC address, which is written as `ip` prints it.
pub(super) fn to_mac(mac: &str) -> Option<Pattern> {
    let number = u64::from_str_radix(&mac.replace(':', ""), 16).ok()?;
    let start = Pattern::default().and(Field::Frame(0, Bits16), Is((number >> 32) as u32));
    Some(start.and(Field::Frame(2, Bits32), Is(number as u32)))
}

pub(super) fn with_ether_type(frames: &Pattern, ether_type: u32) -> Pattern {
    frames.and(Field::Frame(12, Bits16), Is(ether_type))
}

impl Packets {
    pub(super) fn among(frames: &Pattern, version: Version) -> Self {
        let ether_type = match version {
            Version::V4 => 0x0800,
            Version::V6 => 0x86dd,
        };
        Self {
            pattern: with_ether_type(frames, ether_type),
            version,
        }
    }

    /// Those among `frames` that have an address of `network` at this end.
    pub(super) fn with_address(frames: &Pattern, end: End, network: IpNet) -> Self {
        let (version, start) = match (network, end) {
            (IpNet::V4(_), End::Source) => (Version::V4, 12),
            (IpNet::V4(_), End::Destination) => (Version::V4, 16),
            (IpNet::V6(_), End::Source) => (Version::V6, 8),
            (IpNet::V6(_), End::Destination) => (Version::V6, 24),
        };
        let mut pattern = Self::among(frames, version).pattern;

        let masks = parts(network.netmask());
        let parts = parts(network.network()).into_iter().zip(masks);
        for ((part, mask), offset) in parts.zip((start..).step_by(4)) {
            pattern = pattern.and_bits(header(offset, Bits32), mask, Is(part));
        }
        Self { pattern, version }
    }

    /// Those in which this protocol's header follows the IP header.
    pub(super) fn protocol(&self, number: u32) -> Self {
        self.with(match self.version {
            Version::V4 => {
                let all = self.pattern.and(IPV4_PROTOCOL, Is(number));
                all.and_bits(IPV4_FRAGMENT, FRAGMENT_OFFSET, Is(0))
            }
            Version::V6 => self.pattern.and(IPV6_NEXT_HEADER, Is(number)),
        })
    }

    /// The others that may be of this protocol: later fragments, and those with extension headers.
    pub(super) fn without_ports(&self, protocol: u32) -> Pattern {
        match self.version {
            Version::V4 => {
                let all = self.pattern.and(IPV4_PROTOCOL, Is(protocol));
                all.and_bits(IPV4_FRAGMENT, FRAGMENT_OFFSET, IsNot(0))
            }
            Version::V6 => {
                let others = [TCP, UDP, ICMPV6].into_iter();
                others.fold(self.pattern.clone(), |pattern, number| {
                    pattern.and(IPV6_NEXT_HEADER, IsNot(number))
                })
            }
        }
    }

    pub(super) fn ports(&self, end: End, ports: &RangeInclusive<u16>) -> Self {
        let offset = match end {
            End::Source => 0,
            End::Destination => 2,
        };
        self.within(self.payload(offset, Bits16), ports)
    }

    /// The segments of TCP that open no connection.
    pub(super) fn except_syn(&self) -> Self {
        let flags = self.payload(13, Bits8);
        self.with(self.pattern.and_bits(flags, SYN | ACK, IsNot(SYN)))
    }

    /// By the first byte behind the IP header: the type of ICMP, or what follows an extension
    /// header.
    pub(super) fn types(&self, types: &RangeInclusive<u16>) -> Self {
        self.within(self.payload(0, Bits8), types)
    }

    pub(super) fn icmp_number(&self) -> u32 {
        match self.version {
            Version::V4 => ICMP,
            Version::V6 => ICMPV6,
        }
    }

    /// The messages of ICMP that quote a packet, without the redirects of IPv6.
    pub(super) fn errors(&self) -> Vec<Pattern> {
        let icmp = self.protocol(self.icmp_number());
        match self.version {
            Version::V4 => vec![icmp.types(&(3..=5)).pattern, icmp.types(&(11..=12)).pattern],
            Version::V6 => vec![icmp.types(&(1..=4)).pattern],
        }
    }

    fn within(&self, field: Field, range: &RangeInclusive<u16>) -> Self {
        let from_start = self.pattern.and(field, AtLeast((*range.start()).into()));
        self.with(from_start.and(field, AtMost((*range.end()).into())))
    }

    fn payload(&self, offset: u32, width: Width) -> Field {
        match self.version {
            Version::V4 => Field::Ipv4Payload(offset, width),
            Version::V6 => header(IPV6_BYTES + offset, width),
        }
    }

    fn with(&self, pattern: Pattern) -> Self {
        Self {
            pattern,
            version: self.version,
        }
    }
}

const fn header(offset: u32, width: Width) -> Field {
    Field::Frame(ETHERNET_BYTES + offset, width)
}

/// In the 32 bits that a program can compare at once.
fn parts(address: IpAddr) -> Vec<u32> {
    match address {
        IpAddr::V4(address) => vec![address.to_bits()],
        IpAddr::V6(address) => [96, 64, 32, 0]
            .map(|shift| (address.to_bits() >> shift) as u32)
            .into(),
    }
}

pub(super) const VERSIONS: [Version; 2] = [Version::V4, Version::V6];
const ICMP: u32 = 1;
pub(super) const TCP: u32 = 6;
pub(super) const UDP: u32 = 17;
pub(super) const ICMPV6: u32 = 58;

const PACKET_HOST: u32 = 0;
const IPV4_FRAGMENT: Field = header(6, Bits16);
const FRAGMENT_OFFSET: u32 = 0x1fff;
const IPV4_PROTOCOL: Field = header(9, Bits8);
const IPV6_NEXT_HEADER: Field = header(6, Bits8);
const IPV6_BYTES: u32 = 40;
const SYN: u32 = 0x02;
const ACK: u32 = 0x10;
