//! Filters for a box whose cables are swapped, or whose address has passed to another host. They
//! depend on the box's own addresses, so only `--follow` loads them.

use std::net::{IpAddr, SocketAddr};

use gateway_proxy::config::{Config, Inline, ReverseRoute, RoleConfig, SavedRoutes};

use super::packets::{End, Packets, TCP, UDP, bridged};
use super::program::{Pattern, Verdict, programs};
use super::shell::{filters, hash, prelude};
use crate::error::Failure;
use crate::host::interfaces::Link;

/// The script that loads those that are missing.
pub(in crate::host::firewall) fn script(file: &Config, inline: &Inline) -> Result<String, Failure> {
    let mut script = prelude(inline) + &tunnels_script(inline, &file.core_addresses());

    // The check of the routes' rules reports a file that cannot be read.
    let saved = SavedRoutes::load(&file.state_dir).unwrap_or_default();
    if let RoleConfig::Edge(edge) = saved.merged_with(file).0.role
        && !edge.reverse.is_empty()
    {
        let links = Link::all()?;
        let bridge = links.iter().filter(|link| link.ifname == inline.bridge);
        for address in bridge.flat_map(Link::global) {
            let routes = edge.reverse.iter();
            script.extend(routes.filter_map(|route| answers_script(route, address.local)));
        }
    }

    Ok(format!("set -eu\n{script}"))
}

/// A box that has the network at its device's port gets no tunnel, and so decrypts nothing.
fn tunnels_script(inline: &Inline, cores: &[SocketAddr]) -> String {
    let from_core = |core: &SocketAddr| {
        let packets = Packets::with_address(&Pattern::default(), End::Source, core.ip().into());
        let port = core.port()..=core.port();
        packets.protocol(TCP).ports(End::Source, &port).pattern
    };
    let dropped: Vec<_> = cores.iter().map(from_core).collect();

    let port = &inline.device_port;
    let filters = filters(1, &dropped, Verdict::Drop);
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
