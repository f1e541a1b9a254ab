//! The table in which a box notes the datagrams that a route's server sends directly to its device.
//!
//! A core does not know which address of a pool is the device's until that has used the route. The
//! box's gateway opens a session for what is noted here, and so tells the core.

use std::collections::BTreeSet;

use gateway_proxy::firewall::{RuleSet, StrayAnswers, Transport};

use super::script::{FAMILIES, Family, set_rule};

/// The script for `nft -f`. It leaves what the sets have.
pub(super) fn script(port: &str, rules: &RuleSet) -> String {
    let datagrams = rules.only(Transport::Udp);
    let noted = FAMILIES.map(|family| note(&datagrams, family)).concat();
    let flow = |address: &str| {
        let timeout_s = StrayAnswers::RECENT.as_secs();
        format!(
            "type {address} . inet_proto . {address} . inet_service . inet_service;
        size 256; flags dynamic, timeout; timeout {timeout_s}s;"
        )
    };
    let [ipv4, ipv6] = ["ipv4_addr", "ipv6_addr"].map(flow);

    format!(
        "\
table {TABLE}
flush table {TABLE}
table {TABLE} {{
    counter answers {{ }}
    set senders {{ type ether_addr; size 256; flags dynamic, timeout; timeout 1d; }}
    set answers_ip {{
        {ipv4}
    }}
    set answers_ip6 {{
        {ipv6}
    }}
    # After the filter of the port.
    chain bridged {{
        type filter hook forward priority filter + 1; policy accept;
        iifname \"{port}\" update @senders {{ ether saddr }}
        iifname \"{port}\" accept
        # Switches also flood frames for neighbours to the device.
        delete @senders {{ ether saddr }}
        ether daddr != @senders accept
{noted}    }}
}}
"
    )
}

fn note(rules: &RuleSet, family: Family) -> String {
    let servers: BTreeSet<_> = rules
        .iter()
        .filter_map(|rule| rule.server)
        .filter(|server| family.has(server.ip()))
        .map(|server| format!("{} . {}", server.ip(), server.port()))
        .collect();

    let ip = family.nft;
    let flow = format!("{ip} saddr . meta l4proto . {ip} daddr . udp sport . udp dport");
    let noted = set_rule(
        &format!("meta protocol {ip} {ip} saddr . udp sport"),
        &Vec::from_iter(servers),
        &format!("update @answers_{ip} {{ {flow} counter }} counter name answers"),
    );

    // Some kernels would take the payload of a later fragment for its ports.
    format!(
        "        meta protocol {ip} {} accept\n{noted}",
        family.later_fragment
    )
}

pub(super) const TABLE: &str = "bridge ward-direct";
