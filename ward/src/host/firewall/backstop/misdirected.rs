//! Filters for a box whose cables are swapped, or whose address has passed to another host. They
//! depend on the box's own addresses, so only `--follow` loads them.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use gateway_proxy::config::{Config, Inline, ReverseRoute, RoleConfig, SavedRoutes};

use super::packets::{End, Packets, TCP, UDP, VERSIONS, bridged, to_mac};
use super::program::{Pattern, Verdict, programs};
use super::shell::{filters, hash, prelude};
use crate::error::Failure;
use crate::host::interfaces::Link;

/// The script that loads those that are missing.
pub(in crate::host::firewall) fn script(file: &Config, inline: &Inline) -> Result<String, Failure> {
    // The check of the routes' rules reports a file that cannot be read.
    let saved = SavedRoutes::load(&file.state_dir).unwrap_or_default();
    let reverse = match saved.merged_with(file).0.role {
        RoleConfig::Edge(edge) => edge.reverse,
        RoleConfig::Core(_) => Vec::new(),
    };
    let mut tunnels = Vec::from_iter(file.core_addresses().into_iter().map(from_address));
    let mut answers = String::new();

    if !reverse.is_empty() {
        let links = Link::all()?;
        for bridge in links.iter().filter(|link| link.ifname == inline.bridge) {
            tunnels.extend(from_cores(&reverse, &bridge.address));
            for address in bridge.global() {
                let routes = reverse.iter();
                answers.extend(routes.filter_map(|route| answers_script(route, address.local)));
            }
        }
    }

    let tunnels = prelude(inline) + &tunnels_script(inline, &tunnels);
    Ok(format!("set -eu\n{tunnels}{answers}"))
}

fn from_address(core: SocketAddr) -> Pattern {
    let packets = Packets::with_address(&Pattern::default(), End::Source, core.ip().into());
    let port = core.port()..=core.port();
    packets.protocol(TCP).ports(End::Source, &port).pattern
}

/// What the cores of these routes send. One with a host name is known by its port alone, unless
/// the device answers the box from the same port.
fn from_cores(routes: &[ReverseRoute], own_mac: &str) -> Vec<Pattern> {
    let cores = routes.iter().map(|route| &route.core.address);
    let cores: BTreeSet<_> = cores.map(|core| (core.host(), core.port())).collect();

    let mut patterns = Vec::new();
    for (host, port) in cores {
        if let Ok(ip) = host.parse() {
            patterns.push(from_address(SocketAddr::new(ip, port)));
        } else if routes.iter().all(|route| route.target.port() != port)
            && let Some(to_box) = to_mac(own_mac)
        {
            patterns.extend(VERSIONS.map(|version| {
                let segments = Packets::among(&to_box, version).protocol(TCP);
                let from_port = segments.ports(End::Source, &(port..=port));
                from_port.ports(End::Destination, &EPHEMERAL_PORTS).pattern
            }));
        }
    }
    patterns
}

/// A box that has the network at its device's port gets no tunnel, and so decrypts nothing.
fn tunnels_script(inline: &Inline, dropped: &[Pattern]) -> String {
    let port = &inline.device_port;
    let filters = filters(1, dropped, Verdict::Drop);
    format!(
        "for uplink in $uplinks; do remove_other_filters \"dev $uplink\" ingress 1 ''; done
set -- 'dev {port}' ingress 1 '{filters}'
has_filters \"$@\" || load_filters \"$@\"
"
    )
}

/// Drops what the device answers on this route to this address of the box. The device may go on
/// with that for ever, so the filter has a handle that no load removes.
fn answers_script(route: &ReverseRoute, own: IpAddr) -> Option<String> {
    let target = route.target.host().parse::<IpAddr>();
    if target.is_ok_and(|target| target.is_ipv4() != own.is_ipv4()) {
        return None;
    }

    let protocol = if route.protocol.is_udp() { UDP } else { TCP };
    let port = route.target.port()..=route.target.port();
    let sent = Packets::with_address(&bridged(), End::Destination, own.into());
    let dropped = [
        sent.protocol(protocol).ports(End::Source, &port).pattern,
        sent.without_ports(protocol),
    ];

    let code = programs(&dropped, Verdict::Drop).concat();
    let handle = format!("0x58{:.6}", hash(&code));
    Some(format!(
        "for uplink in $uplinks; do
    tc filter replace dev \"$uplink\" egress pref 1 handle {handle} bpf da bytecode '{code}'
done
"
    ))
}

/// Those from which Linux connects.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=u16::MAX;
