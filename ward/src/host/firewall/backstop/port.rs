//! The frames that a filtered port passes.
//!
//! Both this filter and that of `segments::port_nft` apply at all times. So where a program cannot
//! decide on an entry, as on its end, the frame passes here and is left to nftables.

use inventory::PortMode;
use segments::port::PortFilter;
use segments::{Direction, Permit, Transport};

use super::packets::{End, ICMPV6, Packets, TCP, UDP, VERSIONS, own, with_ether_type};
use super::program::Pattern;

/// `None` if the port passes everything. `Out` is from the device.
pub(super) fn passed(filter: &PortFilter, direction: Direction) -> Option<Vec<Pattern>> {
    match filter.mode {
        PortMode::Audit | PortMode::LeftOut => None,
        PortMode::Isolate => Some(always(direction)),
        PortMode::Enforce => Some([always(direction), permitted(filter, direction)].concat()),
    }
}

fn always(direction: Direction) -> Vec<Pattern> {
    let all = Pattern::default();
    let [ipv4, ipv6] = VERSIONS.map(|version| Packets::among(&all, version));

    let (dhcp, dhcpv6) = match direction {
        Direction::Out => (67..=67, 547..=547),
        Direction::In => (68..=68, 546..=546),
    };
    let neighbour_discovery = ipv6.protocol(ICMPV6).types(&(130..=143));
    let listener_discovery = ipv6.protocol(HOP_BY_HOP).types(&(58..=58));

    vec![
        own(),
        with_ether_type(&all, ARP),
        with_ether_type(&all, EAPOL),
        ipv4.protocol(UDP).ports(End::Destination, &dhcp).pattern,
        ipv6.protocol(UDP).ports(End::Destination, &dhcpv6).pattern,
        neighbour_discovery.pattern,
        listener_discovery.pattern,
    ]
}

fn permitted(filter: &PortFilter, direction: Direction) -> Vec<Pattern> {
    let all = Pattern::default();
    let [ipv4, ipv6] = VERSIONS.map(|version| Packets::among(&all, version));

    let mut passed = vec![ipv4.protocol(IGMP).pattern];
    if direction == Direction::In {
        passed.extend([ipv4.errors(), ipv6.errors()].concat());
    }

    let peer = match direction {
        Direction::Out => End::Destination,
        Direction::In => End::Source,
    };
    for gateway in filter.gateways() {
        passed.push(Packets::with_address(&all, peer, gateway.into()).pattern);
    }
    for permit in filter.entries() {
        let packets = Packets::with_address(&all, peer, permit.peer);
        passed.extend(of_permit(&packets, permit, direction));
    }
    passed
}

fn of_permit(of_peer: &Packets, permit: &Permit, direction: Direction) -> Vec<Pattern> {
    let protocol = match permit.transport {
        Transport::Tcp => TCP,
        Transport::Udp => UDP,
        Transport::Icmp => of_peer.icmp_number(),
    };
    let packets = of_peer.protocol(protocol);

    let (packets, end) = if permit.direction == direction {
        (packets, End::Destination)
    } else if permit.transport == Transport::Tcp {
        (packets.except_syn(), End::Source)
    } else {
        (packets, End::Source)
    };

    let mut passed = vec![of_peer.without_ports(protocol)];
    for ports in &permit.ports {
        passed.push(packets.ports(end, ports).pattern);
    }
    if permit.ports.is_empty() {
        passed.push(packets.pattern);
    }
    passed
}

const ARP: u32 = 0x0806;
const EAPOL: u32 = 0x888e;
const HOP_BY_HOP: u32 = 0;
const IGMP: u32 = 2;
