//! The rules and routes of a box, as a shell script.
//!
//! ```text
//! device ── device_port ══ bridge ══ uplink ── wall socket
//!                            │ frames to a route's server, with the mark
//!                         gateway
//! ```
//!
//! Only this script adds the device's port to the bridge, after nft has taken the rules and tc the
//! backstop. So the bridge forwards nothing at a boot until they are loaded, nor if nft fails.

use std::collections::BTreeSet;
use std::net::IpAddr;

use common::ids::GatewayId;
use gateway_proxy::config::Inline;
use gateway_proxy::firewall::{RuleSet, Transport};
use gateway_proxy::marks::RECEIVED;

use super::script::{FAMILIES, Family, MARK, PRIORITY, set_rule, table};
use super::{backstop, direct_table, reverse_table};

/// The script that replaces a box's rules by these.
pub(crate) fn script(id: &GatewayId, inline: &Inline, rules: &RuleSet) -> String {
    let table = table(id);
    let bridge = &inline.bridge;
    let port = &inline.device_port;
    let tables = host_table(&table, bridge, rules)
        + &bridge_table(&table, port, rules)
        + &reverse_table::script(port)
        + &direct_table::script(port, rules);
    let backstop = backstop::for_routes(inline, rules);
    let fragments: String = servers(&rules.only(Transport::Udp))
        .map(|(family, _)| unrouted_fragments(&table, port, rules, family))
        .collect();

    let (routing, answers) = routing(bridge, rules);

    format!(
        "\
#!/bin/sh
# What the kernel must know for the box `{id}`.
# Its routes are in force only while ward-gateway-rules-follow runs this and checks the bridge.
set -eu

{backstop}
# From udev, for an adapter that is not in the bridge yet.
if [ -n \"${{WARD_NEW_UPLINK-}}\" ]; then
    backstop load_filters
    exit
fi

# Until the bridge exists, frames for the gateway get an address that nobody has.
set -- $(ip -br link show dev {bridge} 2> /dev/null || true)
mac=${{3:-02:00:00:00:00:00}}

if ! nft -f - <<END
{tables}END
then
    # Without rules or their backstop, the device must not pass.
    backstop load_filters || nft list table bridge {table} 2> /dev/null | grep -q drop ||
        ip link set dev {port} nomaster down
    exit 1
fi
{fragments}
# Answers have the server's address, and go straight to the device, whatever its subnet.
{routing}
# Without it the rules still work, and the gateway reports a fault.
backstop load_filters || true

if [ -n \"$uplinks\" ] &&
    {{ ip link show dev {bridge} up | grep -q . && ip link show dev {port}; }} > /dev/null 2>&1
then
    # 802.1X and LLDP pass.
    ip link set dev {bridge} type bridge group_fwd_mask {GROUP_FORWARD_MASK:#x}
{answers}    # A port that is in the bridge may be off because the uplink is.
    ip link show dev {port} | grep -qF ' master {bridge} ' ||
        ip link set dev {port} master {bridge} up
fi
"
    )
}

/// The commands for routing: those that always work, and those that need the bridge.
fn routing(bridge: &str, rules: &RuleSet) -> (String, String) {
    let mut routing = String::new();
    let mut answers = String::new();
    for (family, servers) in servers(rules) {
        let ip = family.ip;
        routing += &family.deliver();
        routing += &format!("{ip} route replace unreachable default metric 4096 {IN_TABLE}\n");
        for server in servers {
            routing += &format!(
                "{} ||\n    {ip} rule add priority {PRIORITY} iif lo from {server} {IN_TABLE}\n",
                has_rule(family, server)
            );
        }
        answers += &format!("    {ip} route replace default dev {bridge} {IN_TABLE}\n");
    }
    (routing, answers)
}

/// Commands that list the bridge's table. They print [`COMPLETE`] if the bridge has all it needs,
/// and [`HAS_BACKSTOP`].
pub(super) fn check_script(id: &GatewayId, inline: &Inline, rules: &RuleSet) -> String {
    let table = table(id);
    let bridge = &inline.bridge;
    let port = &inline.device_port;
    let mut routing = String::new();
    for (family, servers) in servers(rules) {
        let ip = family.ip;
        routing += &format!("{ip} route show {IN_TABLE} | grep -q '^default dev {bridge} ' &&\n");
        for server in servers {
            routing += &format!("{} &&\n", has_rule(family, server));
        }
    }

    let backstop = backstop::for_routes(inline, rules);
    let reverse = reverse_table::TABLE;
    let direct = direct_table::TABLE;

    // Traffic changes the named sets, and a changed listing would reload the rules.
    format!(
        "{backstop}if backstop has_filters; then echo {HAS_BACKSTOP}; fi\n\
         echo \"$uplinks\"\n\
         nft --terse list table {reverse} | cksum\n\
         nft --terse --stateless list table {direct} | cksum\n\
         listed=$(nft -n list table bridge {table} | sed '/^\tset /,/^\t}}/d')\n\
         echo \"$listed\"\n\
         set -- $(ip -br link show dev {bridge} up || true)\n\
         if echo \"$listed\" | grep -q \"ether daddr set ${{3:-none}}\" &&\n{routing}\
         ip link show dev {port} | grep -qF ' master {bridge} '\nthen echo {COMPLETE}\nfi\n"
    )
}

/// The table for what the box's own IP stack routes and sends.
fn host_table(table: &str, bridge: &str, rules: &RuleSet) -> String {
    let answers = server_rules(rules, |family| format!("{} saddr", family.nft), "drop");

    format!(
        "\
table inet {table}
delete table inet {table}
table inet {table} {{
    # Should the routing rule be missing: nothing that is the gateway's goes on in clear.
    chain kept {{
        type filter hook forward priority filter; policy accept;
        meta mark {{ {MARK}, {RECEIVED:#x} }} drop
    }}
    # Nor do its answers take another interface, such as a radio.
    chain answers {{
        type filter hook output priority filter; policy accept;
        oifname {{ \"{bridge}\", \"lo\" }} accept
{answers}    }}
}}
"
    )
}

fn bridge_table(table: &str, port: &str, rules: &RuleSet) -> String {
    let from_device = format!("iifname \"{port}\" ");
    let taken = requests(rules, &from_device, &format!("meta mark set {MARK}"));
    let dropped = requests(rules, "", "drop");
    // With swapped cables, a reset for a server might be in the name of another host.
    let resets = format!("oifname \"{port}\" tcp flags & rst != 0 ");
    let misdirected = requests(&rules.only(Transport::Tcp), &resets, "drop");

    let to_servers = |family: Family| format!("{} daddr", family.nft);
    let checked = format!("meta mark set {:#x}", backstop::unrouted_mark(rules));
    let unrouted = server_rules(rules, to_servers, &checked);
    let answers = server_rules(rules, |family| format!("{} saddr", family.nft), "drop");
    // The device's errors quote the gateway's answers.
    // Without `meta protocol`, nft would not match those with a VLAN tag.
    let quoting = |it: Family| format!("meta protocol {0} {1} {0} daddr", it.nft, it.errors);
    let errors = server_rules(rules, quoting, "drop");

    format!(
        "\
table bridge {table}
delete table bridge {table}
table bridge {table} {{
    chain requests {{
        type filter hook prerouting priority dstnat; policy accept;
{taken}    }}
    # A chain of its own, so that the table of connections first sees the frame as it was sent.
    chain deliver {{
        type filter hook prerouting priority dstnat + 2; policy accept;
        {from_device}meta mark {MARK} meta pkttype set host ether daddr set $mac
    }}
    # In either direction, since the cables may be swapped.
    chain bridged {{
        type filter hook forward priority filter - 2; policy accept;
{dropped}{errors}{unrouted}    }}
    # What the box routed would evade the filter of the port. That filter runs first, and takes
    # any mark for a route's.
    chain received {{
        type filter hook input priority filter + 1; policy accept;
        meta mark != {MARK} meta mark set {RECEIVED:#x}
    }}
    # Answers, and errors that quote a packet, leave by the device's port only.
    chain answers {{
        type filter hook output priority filter; policy accept;
{misdirected}        oifname \"{port}\" accept
        icmp type {{ destination-unreachable, redirect, time-exceeded, parameter-problem }} drop
        icmpv6 type {{ 1-4, nd-redirect }} drop
{answers}    }}
}}
"
    )
}

/// For each family, a rule for packets whose `field` has the address of a server.
fn server_rules(rules: &RuleSet, field: impl Fn(Family) -> String, action: &str) -> String {
    let rules = servers(rules).map(|(family, servers)| {
        let servers: Vec<_> = servers.iter().map(ToString::to_string).collect();
        set_rule(&field(family), &servers, action)
    });
    rules.collect()
}

/// Rules for what is sent to the servers, and for all later fragments: those have no ports.
fn requests(rules: &RuleSet, condition: &str, action: &str) -> String {
    let mut text = String::new();
    for family in FAMILIES {
        let mut ports = BTreeSet::new();
        let mut hosts = BTreeSet::new();
        for rule in rules.iter() {
            if let Some(server) = rule.server.filter(|server| family.has(server.ip())) {
                let address = server.ip();
                let transport = rule.transport.as_str();
                ports.insert(format!("{address} . {transport} . {}", server.port()));
                hosts.insert(format!("{transport} . {address}"));
            }
        }
        let ip = family.nft;
        let later = family.later_fragment;
        let fields = format!("{condition}{later} meta l4proto . {ip} daddr");
        text += &set_rule(&fields, &Vec::from_iter(hosts), action);
        let fields = format!("{condition}{ip} daddr . meta l4proto . th dport");
        text += &set_rule(&fields, &Vec::from_iter(ports), action);
    }
    text
}

/// A command that lets a datagram's later fragments pass if its first one was not for a route.
///
/// An id may next be that of a route's datagram. So it is removed with the last fragment, with any
/// other first fragment, and after a second; and it is not added while a route's datagram with that
/// id may be unfinished. Whatever is not in the set stays in the box.
fn unrouted_fragments(table: &str, port: &str, rules: &RuleSet, family: Family) -> String {
    let ip = family.nft;
    let set = format!("unrouted_{ip}");
    let routed = format!("routed_{ip}");
    // With the id first, no release reads an element as a route's rule.
    let key = format!("{} . {ip} saddr . {ip} daddr", family.fragment_id);

    let from_device = format!("iifname \"{port}\" meta l4proto udp");
    let first = format!("{from_device} {}", family.first_fragment);
    let later = format!("{from_device} {} {key} @{set}", family.later_fragment);
    let last = family.last_fragment;
    // A fragment that is too short to have a port has no mark either.
    let is_unrouted = format!("meta mark != {MARK} udp dport != 0 {key} != @{routed}");
    let taken = format!("meta mark {MARK} update @{routed} {{ {key} }}");
    let any_later = family.later_fragment;
    let pass = format!("meta mark set {:#x} accept", backstop::unrouted_mark(rules));

    format!(
        "
# Fragments to a server's other ports pass. If nft is too old for this, all else still works.
nft -f - <<END || true
add set bridge {table} {set} {{ typeof {key}; flags dynamic, timeout; timeout 1s; size 65535; }}
add set bridge {table} {routed} {{ typeof {key}; flags dynamic, timeout; timeout 1s; size 262144; }}
insert rule bridge {table} requests {later} accept
add rule bridge {table} requests {first} {taken}
add rule bridge {table} requests {from_device} {any_later} {taken}
add rule bridge {table} requests {first} delete @{set} {{ {key} }}
add rule bridge {table} requests {first} {is_unrouted} update @{set} {{ {key} }}
insert rule bridge {table} bridged {later} {pass}
insert rule bridge {table} bridged {later} {last} delete @{set} {{ {key} }} {pass}
END
"
    )
}

/// The addresses of the servers, for each family that has some.
fn servers(rules: &RuleSet) -> impl Iterator<Item = (Family, BTreeSet<IpAddr>)> {
    FAMILIES.into_iter().filter_map(move |family| {
        let all = rules.iter().filter_map(|rule| Some(rule.server?.ip()));
        let servers: BTreeSet<_> = all.filter(|server| family.has(*server)).collect();
        (!servers.is_empty()).then_some((family, servers))
    })
}

fn has_rule(family: Family, server: IpAddr) -> String {
    let ip = family.ip;
    format!("{ip} rule show iif lo from {server} {IN_TABLE} | grep -q .")
}

/// The bits of the group addresses of 802.1X and LLDP, which a bridge drops by default.
pub(crate) const GROUP_FORWARD_MASK: u16 = 0x4008;
pub(super) const COMPLETE: &str = "bridge-is-complete";
pub(super) const HAS_BACKSTOP: &str = "backstop-is-loaded";
/// The routing table for answers. `kernel`: systemd-networkd removes what others have made.
const IN_TABLE: &str = "table 158 protocol kernel";
