//! The table that notes the TCP connections of a box's device, and logs the segments of those that
//! a route has cut. It drops nothing.

use std::net::SocketAddr;

use serde_json::Value;

use super::segment::Endpoint;
use crate::host::firewall::kernel::list_json;
use crate::host::firewall::script::MARK;

/// A connection that the device has opened past the gateway.
pub(super) struct Bridged {
    pub(super) device: Endpoint,
    pub(super) server: SocketAddr,
}

/// The script for `nft -f`. It leaves what the sets have.
pub(super) fn script(port: &str, is_isolated: bool) -> String {
    // An isolated device must not make the box send anything. The snap length covers the headers.
    let log = if is_isolated {
        String::new()
    } else {
        format!(
            "limit rate 100/second burst 200 packets \
             log group {LOG_GROUP} snaplen 74 queue-threshold 1"
        )
    };
    let families = [(4, "ip"), (6, "ip6")].map(|(version, ip)| family(version, ip, &log));
    let families = families.concat();

    // `taken` runs while the frame still has the MAC address of the server or router.
    format!(
        "\
table {TABLE}
flush table {TABLE}
table {TABLE} {{
{families}    chain taken {{
        type filter hook prerouting priority dstnat + 1; policy accept;
        meta mark {MARK} meta l4proto tcp ether type vmap {{ ip: goto take4, ip6: goto take6 }}
    }}
    chain bridged {{
        type filter hook forward priority filter - 1; policy accept;
        iifname \"{port}\" meta l4proto tcp ether type vmap {{ ip: goto out4, ip6: goto out6 }}
        oifname \"{port}\" meta l4proto tcp ether type vmap {{ ip: goto in4, ip6: goto in6 }}
    }}
}}
"
    )
}

/// A connection was cut if the first segment that a route takes of it is no SYN. A server's segment
/// counts only if the device has sent one: switches also flood those for other hosts to this port.
fn family(version: u8, ip: &str, log: &str) -> String {
    let key = format!("ipv{version}_addr . inet_service . ipv{version}_addr . inet_service");
    let sent = format!("{ip} saddr . tcp sport . {ip} daddr . tcp dport");
    let received = format!("{ip} daddr . tcp dport . {ip} saddr . tcp sport");
    let taken = format!("@taken{version}");
    let bridged = format!("@bridged{version}");

    format!(
        "    set taken{version} {{
        type {key}; size 16384; flags dynamic, timeout; timeout 10m
    }}
    set bridged{version} {{
        type ether_addr . {key}; size 4096; flags dynamic, timeout; timeout 30d
    }}
    chain take{version} {{
        tcp flags & syn == 0 {sent} != {taken} update {taken} {{ {sent} }} {log}
        update {taken} {{ {sent} }}
    }}
    chain out{version} {{
        {sent} {taken} delete {taken} {{ {sent} }}
        tcp flags & (fin | rst) != 0 delete {bridged} {{ ether saddr . {sent} }} accept
        tcp flags & psh != 0 update {bridged} {{ ether saddr . {sent} }}
    }}
    chain in{version} {{
        tcp flags & (rst | ack) == ack {received} {taken} {log}
        tcp flags & (fin | rst) != 0 delete {bridged} {{ ether daddr . {received} }} accept
        tcp flags & (syn | ack) == syn | ack update {bridged} {{ ether daddr . {received} }}
    }}
"
    )
}

/// The connections whose end the box has not seen.
pub(super) fn bridged() -> Vec<Bridged> {
    let listings = [4, 6].map(|version| list_json(&format!("set {TABLE} bridged{version}")));
    let objects = listings.iter().flatten().flatten();
    let elements = objects.filter_map(|object| object["set"]["elem"].as_array());

    elements.flatten().filter_map(connection).collect()
}

fn connection(element: &Value) -> Option<Bridged> {
    let parts = element["elem"]["val"]["concat"].as_array()?;
    let [mac, device, device_port, server, server_port] = parts.as_slice() else {
        return None;
    };

    Some(Bridged {
        device: Endpoint {
            mac: parse_mac(mac.as_str()?)?,
            address: socket_address(device, device_port)?,
        },
        server: socket_address(server, server_port)?,
    })
}

fn socket_address(ip: &Value, port: &Value) -> Option<SocketAddr> {
    let port = port.as_u64()?.try_into().ok()?;
    Some(SocketAddr::new(ip.as_str()?.parse().ok()?, port))
}

pub(super) fn parse_mac(text: &str) -> Option<[u8; 6]> {
    hex::decode(text.replace(':', "")).ok()?.try_into().ok()
}

pub(super) const TABLE: &str = "bridge ward-connections";
/// `WR`, which nobody else is likely to use.
pub(super) const LOG_GROUP: u16 = 0x5752;
