//! The nftables rules that make a host's kernel note who connects to whom: a shell script. It is
//! printed and never run here. The rules accept every packet, and read only its headers.

use ipnet::IpNet;
use segments::port_nft::HAS_PAYLOAD;

/// The script. It notes connections from and to `networks` that this host routes, and those that
/// arrive at the interfaces `mirrors`.
pub(crate) fn script(networks: &[IpNet], mirrors: &[String]) -> String {
    let networks = IpNet::aggregate(&networks.to_vec());
    let mut table = sets("routed", &networks);
    // Before the host's own filter, so that attempts which it drops are noted too.
    table += &hook("routed", "forward", &["routed_networks"]);
    // Behind it: an answer that it drops does not count.
    table += &hook("routed_passed", "postrouting", &["routed_answers"]);
    if !mirrors.is_empty() {
        table += &sets("mirror", &networks);
    }
    let mut interfaces = String::new();
    for (at, mirror) in mirrors.iter().enumerate() {
        table += &hook(
            &format!("mirror_{at}"),
            &format!("ingress device \"{mirror}\""),
            &["mirror_networks", "mirror_answers"],
        );
        interfaces += &format!("ip link set dev {mirror} up promisc on\n");
    }
    format!(
        "\
#!/bin/sh
# Makes the kernel note the connections that do not pass Ward. Run it as root at each start of the
# host. To send them to the collector, and to undo it:
#
#   nft -j list table inet {TABLE} | ward discovery import -
#   nft delete table inet {TABLE}
set -eu
{interfaces}
nft -f - <<'END'
table inet {TABLE}
delete table inet {TABLE}
table inet {TABLE} {{
{table}}}
END
"
    )
}

/// The sets for each family of addresses, and the chains that fill them.
fn sets(source: &str, networks: &[IpNet]) -> String {
    let mut families = String::new();
    let mut select = String::new();
    let mut answers = String::new();
    for (version, ip) in [(4, "ip"), (6, "ip6")] {
        let own = networks
            .iter()
            .filter(|it| it.addr().is_ipv4() == (version == 4));
        let own: Vec<_> = own.map(ToString::to_string).collect();
        if own.is_empty() {
            continue;
        }
        let name = format!("{source}{version}");
        let own = own.join(", ");
        let typed = format!("ipv{version}_addr . ipv{version}_addr . inet_proto . inet_service");
        for (suffix, more) in SETS {
            families += &format!(
                "    set {name}{suffix} {{
        type {typed}{more}
        flags dynamic, timeout; timeout {TIMEOUT}; size {ELEMENTS_MAX}
    }}
"
            );
        }
        families += &chains(&name, ip, &own, source == "routed");
        for end in ["saddr", "daddr"] {
            let rule = format!("        meta protocol {ip} {ip} {end} {{ {own} }} goto {name}");
            select += &format!("{rule}_select\n");
            answers += &format!("{rule}_answer\n");
        }
    }
    format!(
        "{families}    chain {source}_networks {{\n{select}    }}
    chain {source}_answers {{\n{answers}    }}\n"
    )
}

/// Only a router knows whether a later packet of a connection has passed its filter.
fn chains(name: &str, ip: &str, own: &str, is_router: bool) -> String {
    let family = format!("meta protocol {ip}");
    let key = format!("{ip} saddr . {ip} daddr . meta l4proto . th dport");
    let reverse = format!("{ip} daddr . {ip} saddr . meta l4proto . th sport");
    let answered = format!("update @{name}_answered {{ {reverse} }} return");
    let mut answers = format!("{family} tcp flags & (syn | ack) == syn | ack {answered}");
    if is_router {
        answers += "\n        tcp flags & rst != 0 return";
        let known = ["answered", "in", "first"].map(|set| format!("{reverse} @{name}_{set}"));
        for test in known.iter().map(String::as_str).chain([BY_PORTS_AN_ANSWER]) {
            answers += &format!("\n        {family} meta l4proto tcp {test} {answered}");
        }
    }

    let data = HAS_PAYLOAD.map(|test| format!("{test} jump {name}_payload"));
    let data = data.join("\n        ");

    // With the MAC address first, nft adds a test of the frame's type that a VLAN tag fails.
    format!(
        "    chain {name}_note {{
        {family} {ip} saddr {{ {own} }} update @{name} {{ {key} . ether saddr }}
        {family} {ip} daddr {{ {own} }} update @{name}_in {{ {key} }}
    }}
    chain {name}_select {{
        tcp flags & (syn | ack) == syn goto {name}_note
        tcp flags & rst != 0 return
        # A known connection that goes on.
        {family} {key} @{name}_first update @{name}_first {{ {key} }} goto {name}_note
        {family} {key} . ether saddr @{name} goto {name}_note
        {family} {key} @{name}_in goto {name}_note
        tcp flags & syn != 0 return
        {family} {reverse} @{name}_answered return
        # Where no first packet shows who the client is, the ports do.
        th sport >= 32768 th dport < 32768 goto {name}_note
        {BY_PORTS_AN_ANSWER} return
        th sport >= 1024 th dport < 1024 goto {name}_note
        th sport < 1024 th dport >= 1024 return
        # Otherwise it is the end that is seen first.
        {family} {reverse} @{name}_first return
        {family} update @{name}_first {{ {key} }} goto {name}_note
    }}
    chain {name}_payload {{
        {family} {key} @{name}_in update @{name}_data {{ {key} }} return
        {family} {reverse} @{name}_in update @{name}_data {{ {reverse} }}
    }}
    chain {name}_answer {{
        {data}
        {answers}
    }}
"
    )
}

fn hook(chain: &str, hook: &str, targets: &[&str]) -> String {
    let jump = |target| format!("        meta l4proto {{ tcp, udp }} jump {target}\n");
    let jumps: String = targets.iter().map(jump).collect();
    format!(
        "    chain {chain} {{
        type filter hook {hook} priority -10; policy accept;
{jumps}    }}
"
    )
}

/// The ends of the sets' names, and what their elements have besides client, server and port:
/// connections from the networks, those to them, those of these with data, those that were
/// answered, and those whose client is a guess.
const SETS: [(&str, &str); 5] = [
    ("", " . ether_addr"),
    ("_in", ""),
    ("_data", ""),
    ("_answered", ""),
    ("_first", ""),
];
const BY_PORTS_AN_ANSWER: &str = "th sport < 32768 th dport >= 32768";
const TABLE: &str = "ward_discovery";
/// An element lasts this long after its last packet; imports must be more frequent.
const TIMEOUT: &str = "1d";
/// Of one set; a full one is printed as some 10 MB of JSON.
const ELEMENTS_MAX: u32 = 65_536;
