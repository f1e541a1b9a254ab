//! Reads interfaces, neighbours and routes (linux/rtnetlink.h).

use std::io;
use std::net::IpAddr;

use super::message::{Attributes, Message, after, field};
use super::socket::Socket;

/// What rules and the uplink depend on. The kernel also announces changes of anything else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Interface {
    pub(crate) index: u32,
    pub(crate) name: String,
    pub(crate) master: Option<u32>,
    pub(crate) flags: u32,
    pub(crate) mac: Option<Mac>,
    pub(crate) mtu: Option<u32>,
    pub(crate) carrier_changes: Option<u32>,
}

pub(crate) type Mac = [u8; 6];

impl Interface {
    pub(crate) fn all() -> io::Result<Vec<Self>> {
        Socket::routing()?.dump(RTM_GETLINK, &[0; LINK_HEADER_BYTES], Self::parse)
    }

    pub(super) fn parse(message: Message<'_>) -> Option<Self> {
        let attributes = message.attributes(LINK_HEADER_BYTES);
        let number = |kind| attributes.array(kind).map(u32::from_ne_bytes);
        Some(Self {
            index: interface_of(message)?,
            name: attributes.text(IFLA_IFNAME)?.to_owned(),
            master: number(IFLA_MASTER),
            flags: u32::from_ne_bytes(field(message.body, 8)?),
            mac: attributes.array(IFLA_ADDRESS),
            mtu: number(IFLA_MTU),
            carrier_changes: number(IFLA_CARRIER_CHANGES),
        })
    }
}

/// The hosts that a bridge has learned at one of its ports.
pub(crate) fn learned_at(port: u32) -> io::Result<Vec<Mac>> {
    let of_port = [[AF_BRIDGE, 0, 0, 0], port.to_ne_bytes(), [0; 4], [0; 4]].concat();
    Socket::routing()?.dump(RTM_GETNEIGH, &of_port, |message| {
        let state = u16::from_ne_bytes(field(message.body, 8)?);
        let is_learned = interface_of(message)? == port && state & NUD_PERMANENT == 0;
        let mac = message.attributes(HEADER_BYTES).array(NDA_LLADDR);
        mac.filter(|_| is_learned)
    })
}

/// The addresses that this host has resolved on an interface.
pub(crate) fn neighbours(interface: u32) -> io::Result<Vec<(IpAddr, Mac)>> {
    Socket::routing()?.dump(RTM_GETNEIGH, &[0; HEADER_BYTES], |message| {
        let attributes = message.attributes(HEADER_BYTES);
        let neighbour = (ip(attributes.get(NDA_DST)?)?, attributes.array(NDA_LLADDR)?);
        (interface_of(message)? == interface).then_some(neighbour)
    })
}

pub(crate) fn default_routers() -> io::Result<Vec<IpAddr>> {
    let routes = Socket::routing()?.dump(RTM_GETROUTE, &[0; HEADER_BYTES], |message| {
        let [_, prefix_length, _, _, table] = field(message.body, 0)?;
        let is_default = prefix_length == 0 && table == RT_TABLE_MAIN;
        is_default.then(|| routers(&message.attributes(HEADER_BYTES)))
    })?;
    Ok(routes.concat())
}

fn routers(route: &Attributes<'_>) -> Vec<IpAddr> {
    let mut routers = Vec::from_iter(route.get(RTA_GATEWAY));

    let mut hops = route.get(RTA_MULTIPATH).unwrap_or_default();
    while let Some(length) = field(hops, 0).map(u16::from_ne_bytes).map(usize::from)
        && let Some(hop) = hops.get(HOP_HEADER_BYTES..length)
    {
        routers.extend(Attributes(hop).get(RTA_GATEWAY));
        hops = after(hops, length);
    }

    routers.into_iter().filter_map(ip).collect()
}

/// Of a link, an address, a neighbour, a qdisc or a filter.
pub(super) fn interface_of(message: Message<'_>) -> Option<u32> {
    field(message.body, 4).map(u32::from_ne_bytes)
}

pub(crate) fn ip(bytes: &[u8]) -> Option<IpAddr> {
    let ipv4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let ipv6 = <[u8; 16]>::try_from(bytes).map(IpAddr::from);
    ipv4.or(ipv6).ok()
}

/// Of a neighbour, a route or a routing rule.
pub(super) const HEADER_BYTES: usize = 12;
const LINK_HEADER_BYTES: usize = 16;
const HOP_HEADER_BYTES: usize = 8;

pub(super) const AF_BRIDGE: u8 = 7;
const RTM_GETLINK: u16 = 18;
const RTM_GETROUTE: u16 = 26;
const RTM_GETNEIGH: u16 = 30;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_MTU: u16 = 4;
const IFLA_MASTER: u16 = 10;
const IFLA_CARRIER_CHANGES: u16 = 35;
const NDA_DST: u16 = 1;
const NDA_LLADDR: u16 = 2;
const NUD_PERMANENT: u16 = 0x80;
const RTA_GATEWAY: u16 = 5;
const RTA_MULTIPATH: u16 = 9;
const RT_TABLE_MAIN: u8 = 254;
