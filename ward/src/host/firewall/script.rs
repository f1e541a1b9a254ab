//! The firewall rules and routes of a gateway's host, so that the gateway can take devices'
//! connections on their way to their servers, and connect to servers in the devices' names: a shell
//! script.
//!
//! Packets get a mark, and what has the mark is for this host, whatever address it is sent to. No
//! address is translated, so that there is no table of connections that could forget one. What has
//! the mark is never forwarded: where something else takes the routing rule away, devices wait.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use common::ids::GatewayId;
use gateway_proxy::firewall::{LoadedRules, ROUTING_TABLE as TABLE, Rule, RuleSet, Transport};

use crate::error::{Failure, Reason};
use crate::output::shell_quoted;

/// The `script` of these rules, for those who load them by hand: it also writes `firewall.json`.
pub(crate) fn recording_script(
    script: &str,
    rules: &RuleSet,
    state_dir: &Path,
) -> Result<String, Failure> {
    let file = std::path::absolute(LoadedRules::path(state_dir)).ok();
    let file = file.map(|file| shell_quoted(&file));
    let Some(file) = file.filter(|file| !file.contains(char::is_control)) else {
        let sentence =
            "a script cannot name this state_dir; choose a path without control characters";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let [tcp, udp] = [Transport::Tcp, Transport::Udp].map(|transport| {
        let rules = rules.only(transport);
        let entries: Vec<_> = rules.iter().map(|rule| format!("\"{rule}\"")).collect();
        entries.join(",\n")
    });
    // Root writes into a folder of the gateway's user: `conv=excl` and `-T` follow no link there.
    Ok(format!(
        r#"{script}
# By this file the gateway knows when these rules were loaded. When you undo them:
#   rm -f {file}
file={file}
dir=$(dirname "$file")
if [ ! -d "$dir" ]; then
    mkdir -m 700 "$dir"
    chown -h --reference="$(dirname "$dir")" "$dir"
fi
umask 022
rm -f "$file" "$file.new"
dd of="$file.new" conv=excl status=none <<END
{{"boot_id": "$(cat /proc/sys/kernel/random/boot_id)",
"loaded_s": $(cut -d . -f 1 /proc/uptime), "intercepted": [
{tcp}
], "intercepted_udp": [
{udp}
]}}
END
mv -T "$file.new" "$file"
"#
    ))
}

/// The script that replaces a router's first table by these rules.
pub(super) fn script(id: &GatewayId, rules: &RuleSet) -> String {
    let table = table(id);
    let rules = FAMILIES.map(|family| {
        let text = marks(rules, family);
        (!text.is_empty()).then_some(text)
    });
    let families = FAMILIES.iter().zip(&rules);
    let families: Vec<_> = families
        .filter_map(|(family, rule)| rule.is_some().then_some(family))
        .collect();
    if families.is_empty() {
        return format!(
            "\
#!/bin/sh
# Gateway `{id}` needs no firewall rules: no route is `transparent`, and no service has
# `keep_source`. Those of the cluster count only within [bounds]. Its earlier rules are removed.
set -eu
nft -f - <<'END'
table inet {table}
delete table inet {table}
END
"
        );
    }
    let undo: String = families.iter().map(|family| family.undo()).collect();
    let deliver: String = families.iter().map(|family| family.deliver()).collect();
    let rules: String = rules.into_iter().flatten().collect();
    format!(
        "\
#!/bin/sh
# What the kernel must know for gateway `{id}`. Run it as root at each start of the host, and
# again when the gateway's settings or its routes in the cluster have changed. To undo it:
#
#   nft delete table inet {table}
{undo}#
# (only the first line, where another gateway of this host still needs the others)
set -eu

# The whole table is replaced at once.
nft -f - <<'END'
table inet {table}
delete table inet {table}
table inet {table} {{
    chain deliver {{
        type filter hook prerouting priority mangle; policy accept;
{rules}    }}
    # Should the rules below be missing: nothing that is the gateway's goes on in clear.
    chain kept {{
        type filter hook forward priority filter; policy accept;
        meta mark {MARK} drop
    }}
}}
END

# What has the mark is for this host, whatever address it is sent to. `kernel`: systemd-networkd
# removes what others have made, but for that.
{deliver}"
    )
}

/// A table for each gateway of a host, with a name that nft allows.
pub(super) fn table(id: &GatewayId) -> String {
    let clean = |letter: char| {
        if letter.is_ascii_alphanumeric() {
            letter
        } else {
            '_'
        }
    };
    format!(
        "ward_{}",
        id.as_str().chars().map(clean).collect::<String>()
    )
}

/// The rules that mark what is for the gateway.
pub(super) fn marks(rules: &RuleSet, family: Family) -> String {
    let tcp = rules.only(Transport::Tcp);
    let streams = requests(&tcp, family).or_else(|| answers(&tcp, family));
    let udp = rules.only(Transport::Udp);
    let by_ports = streams.unwrap_or_default() + &datagrams(&udp, family);
    if by_ports.is_empty() {
        return by_ports;
    }

    later_fragments(&udp, family) + &by_ports
}

/// Decides on the fragments that have no ports, for which some kernels would take their payload.
/// An edge marks all those of UDP between a route's hosts.
fn later_fragments(udp: &RuleSet, family: Family) -> String {
    let ip = family.nft;
    let later = family.later_fragment;
    let fields = format!("meta l4proto udp {later} {ip} saddr . {ip} daddr");
    let marked = set_rule(
        &fields,
        &host_pairs(udp, family),
        &format!("meta mark set {MARK}"),
    );

    format!("{marked}        {later} accept\n")
}

/// Marks what devices send to their servers.
fn requests(rules: &RuleSet, family: Family) -> Option<String> {
    let mut closed = Vec::new();
    let mut open = Vec::new();
    for rule in rules.iter() {
        let Some(server) = rule.server.filter(|server| family.has(server.ip())) else {
            continue;
        };
        let to = format!("{} . {}", server.ip(), server.port());
        if rule.devices.prefix_len() == 0 {
            closed.push(to);
        } else {
            open.push(format!("{} . {to}", rule.devices));
        }
    }
    let ip = family.nft;
    let icmp = family.icmp;
    let sets = [
        (
            "server . port: all connections to these are intercepted",
            format!("{ip} daddr . tcp dport"),
            closed,
        ),
        (
            "device . server . port: connections of other hosts are routed as before",
            format!("{ip} saddr . {ip} daddr . tcp dport"),
            open,
        ),
    ];
    let mut text = String::new();
    for (comment, fields, elements) in sets.iter().filter(|(.., elements)| !elements.is_empty()) {
        let elements = elements.join(",\n            ");
        text += &format!(
            "        # {comment}\n        {fields} {{\n            {elements}\n        }} \
             meta mark set {MARK}\n"
        );
    }
    (!text.is_empty()).then(|| {
        format!(
            "{text}        # what routers say of these connections: a packet is too long, for one\n\
             \x20       meta l4proto {icmp} socket transparent 1 meta mark set {MARK}\n"
        )
    })
}

/// Marks what servers answer to connections that were made in a device's name.
fn answers(rules: &RuleSet, family: Family) -> Option<String> {
    let rules = rules.iter().filter(|rule| family.has(rule.devices.addr()));
    let devices: Vec<_> = rules.map(|rule| rule.devices.to_string()).collect();
    (!devices.is_empty()).then(|| {
        let ip = family.nft;
        let icmp = family.icmp;
        let devices = devices.join(",\n            ");
        format!(
            "        # answers to connections of the gateway's own, and what routers say of these;\n\
             \x20       # the servers' way to the devices must lead through this host\n\
             \x20       {ip} daddr {{\n            {devices}\n        }} \
             meta l4proto {{ tcp, {icmp} }} socket transparent 1 meta mark set {MARK}\n"
        )
    })
}

/// Marks datagrams in either role, and ICMP errors about them, which quote their payload.
fn datagrams(rules: &RuleSet, family: Family) -> String {
    let pairs = host_pairs(rules, family);
    let rules = rules.iter().filter(|rule| family.has(rule.devices.addr()));

    // With the port in the middle, no release reads an element from the kernel as one for TCP.
    let flows = rules.clone().filter_map(|rule| {
        let devices = rule.devices;
        let server = rule.server?;
        Some(format!("{devices} . {} . {}", server.port(), server.ip()))
    });
    let devices = rules.filter(|rule| rule.server.is_none());
    let devices: Vec<_> = devices.map(|rule| rule.devices.to_string()).collect();
    let ip = family.nft;
    let both = format!("{ip} saddr . {ip} daddr");
    let mark = format!("meta mark set {MARK}");
    let icmp = family.icmp;
    let errors = family.errors;
    let quotes_udp = family.quotes_udp;
    let of_sockets = if pairs.is_empty() && devices.is_empty() {
        String::new()
    } else {
        format!("        meta l4proto {icmp} socket transparent 1 {mark}\n")
    };
    [
        (
            format!("{ip} saddr . udp dport . {ip} daddr"),
            flows.collect(),
            "",
        ),
        // A device's error may arrive after the gateway's socket was closed.
        (format!("{errors} {quotes_udp} {both}"), pairs, ""),
        (
            format!("meta l4proto udp {ip} daddr"),
            devices,
            "socket transparent 1 ",
        ),
    ]
    .map(|(fields, elements, more)| set_rule(&fields, &elements, &format!("{more}{mark}")))
    .concat()
        + &of_sockets
}

/// `DEVICES . SERVER` of an edge's rules for one transport. No two overlap.
pub(super) fn host_pairs(rules: &RuleSet, family: Family) -> Vec<String> {
    let rules = rules.iter().filter(|rule| family.has(rule.devices.addr()));
    let without_port = |rule: Rule| Rule {
        server: rule.server.map(|server| SocketAddr::new(server.ip(), 0)),
        ..rule
    };
    let hosts: RuleSet = rules.map(without_port).collect();

    let pair = |rule: Rule| Some(format!("{} . {}", rule.devices, rule.server?.ip()));
    hosts.iter().filter_map(pair).collect()
}

/// A rule for packets whose `fields` are among the `elements`; none without elements.
pub(super) fn set_rule(fields: &str, elements: &[String], action: &str) -> String {
    if elements.is_empty() {
        return String::new();
    }
    let elements = elements.join(",\n            ");
    format!("        {fields} {{\n            {elements}\n        }} {action}\n")
}

/// A script that lists the gateway's table, and fails if the routing that `rules` need is missing.
/// `more` runs between the two.
pub(super) fn check_script(id: &GatewayId, rules: &RuleSet, more: &str) -> String {
    let is_used = |family: &&Family| rules.iter().any(|rule| family.has(rule.devices.addr()));
    let routing: String = FAMILIES
        .iter()
        .filter(is_used)
        .map(|family| family.check())
        .collect();
    let table = table(id);
    format!(
        "set -eu\ntables=$(nft list tables inet || true)\n\
         if echo \"$tables\" | grep -qx 'table inet {table}'; then\n\
         nft -n list table inet {table}\nfi\n{more}{routing}"
    )
}

/// How the tools name a family of addresses.
#[derive(Clone, Copy)]
pub(super) struct Family {
    is_ipv4: bool,
    pub(super) nft: &'static str,
    icmp: &'static str,
    pub(super) ip: &'static str,
    pub(super) first_fragment: &'static str,
    /// Matches each fragment but the first.
    pub(super) later_fragment: &'static str,
    /// Matches the last of the later fragments.
    pub(super) last_fragment: &'static str,
    /// The field that is the same in all fragments of a packet.
    pub(super) fragment_id: &'static str,
    /// Matches the ICMP messages that quote a packet.
    pub(super) errors: &'static str,
    /// Matches those of them that quote a datagram.
    quotes_udp: &'static str,
}

impl Family {
    pub(super) fn has(self, ip: IpAddr) -> bool {
        ip.is_ipv4() == self.is_ipv4
    }

    pub(super) fn deliver(self) -> String {
        let ip = self.ip;
        format!(
            "{ip} rule show fwmark {MARK} table {TABLE} | grep -q . ||\n    \
             {ip} rule add priority {PRIORITY} fwmark {MARK} lookup {TABLE} protocol kernel\n\
             {ip} route replace local default dev lo table {TABLE} protocol kernel\n"
        )
    }

    fn check(self) -> String {
        let ip = self.ip;
        format!(
            "{ip} rule show fwmark {MARK} table {TABLE} | grep -q .\n\
             {ip} route show table {TABLE} | grep -q '^local default dev lo'\n"
        )
    }

    fn undo(self) -> String {
        let ip = self.ip;
        format!(
            "#   {ip} rule del fwmark {MARK} lookup {TABLE}\n#   {ip} route flush table {TABLE}\n"
        )
    }
}

pub(super) const FAMILIES: [Family; 2] = [
    Family {
        is_ipv4: true,
        nft: "ip",
        icmp: "icmp",
        ip: "ip -4",
        first_fragment: "ip frag-off & 0x3fff == 0x2000",
        later_fragment: "ip frag-off & 0x1fff != 0",
        last_fragment: "ip frag-off & 0x2000 == 0",
        fragment_id: "ip id",
        errors: "ip frag-off & 0x1fff == 0 icmp type { 3-5, 11, 12 }",
        quotes_udp: "@th,136,8 17",
    },
    Family {
        is_ipv4: false,
        nft: "ip6",
        icmp: "ipv6-icmp",
        ip: "ip -6",
        first_fragment: "frag frag-off 0 frag more-fragments 1",
        later_fragment: "frag frag-off != 0",
        last_fragment: "frag more-fragments 0",
        fragment_id: "frag id",
        errors: "icmpv6 type 1-4",
        quotes_udp: "@th,112,8 17",
    },
];

/// Of the routing rules: before those of VPNs and the like, which match all packets.
pub(super) const PRIORITY: u32 = 87;
/// `W`, which nobody else is likely to use.
pub(super) const MARK: &str = "0x57";

#[cfg(test)]
mod tests {
    use gateway_proxy::config::Config;
    use gateway_proxy::firewall::rules_of;

    use super::*;

    const EDGE: &str = r#"
id = "edge-1"
role = "edge"
identity_dir = "i"
state_dir = "s"
[ops]
listen = "127.0.0.1:7203"
"#;

    fn route(device: &str, listen: &str, from: &str, transparent: bool) -> String {
        format!(
            "[[route]]\ndevice = \"{device}\"\nprotocol = \"hl7\"\nlisten = \"{listen}\"\n\
             from = [\"{from}\"]\ntransparent = {transparent}\ncore = \"10.2.0.2:7200\"\n\
             core_id = \"core-1\"\nservice = \"lab\"\n"
        )
    }

    fn printed(text: &str, closed: bool) -> String {
        let config = Config::check(toml::from_str(text).unwrap()).unwrap();
        let script = script(&config.id, &rules_of(&config, closed));
        assert!(script.starts_with("#!/bin/sh\n# "), "{script}");
        for line in script.lines() {
            assert!(line.chars().count() <= 100, "{line}");
        }
        script
    }

    #[test]
    fn an_edge_gets_what_its_devices_send_to_their_servers() {
        let routes = [
            route("mon-1", "10.3.0.7:2575", "10.1.0.2", true),
            route("mon-2", "10.3.0.7:2575", "10.1.0.4/31", true),
            route("mon-3", "10.1.0.1:2575", "10.1.0.9", false),
        ];
        let text = format!("{EDGE}{}", routes.concat());
        let script = printed(&text, false);
        let both = "{\n            10.1.0.2/32 . 10.3.0.7 . 2575,\n            \
                    10.1.0.4/31 . 10.3.0.7 . 2575\n        } meta mark set 0x57";
        assert!(script.contains(both), "{script}");
        assert!(!script.contains("10.1.0.9"), "it connects to the gateway");
        assert!(!script.contains("-6"), "nothing is of IPv6");
        let closed = printed(&text, true);
        let once = "ip daddr . tcp dport {\n            10.3.0.7 . 2575\n        }";
        assert!(closed.contains(once), "{closed}");
    }

    #[test]
    fn datagrams_are_marked_with_their_later_fragments() {
        let routes = [
            route("mon-1", "10.3.0.7:514", "10.1.0.0/24", true),
            route("mon-2", "10.3.0.7:162", "10.1.0.2", true),
        ];
        let script = printed(
            &format!("{EDGE}{}", routes.concat()).replace("hl7", "udp"),
            false,
        );
        for part in [
            "10.1.0.2/32 . 162 . 10.3.0.7,",
            "meta l4proto icmp socket transparent 1 meta mark set 0x57",
            "@th,136,8 17 ip saddr . ip daddr {\n            10.1.0.0/24 . 10.3.0.7\n",
            // nft refuses elements that overlap.
            "0x1fff != 0 ip saddr . ip daddr {\n            10.1.0.0/24 . 10.3.0.7\n        }",
        ] {
            assert!(script.contains(part), "{part}: {script}");
        }
        assert!(!script.contains("tcp"), "{script}");

        // Some kernels would take their payload for ports.
        let (before_ports, _) = script.split_once("udp dport").unwrap();
        assert!(before_ports.contains("0x1fff != 0 accept"), "{script}");
    }

    #[test]
    fn families_stand_apart() {
        let routes = [
            route("mon-1", "10.3.0.7:2575", "10.1.0.2", true),
            route("mon-2", "[2001:db8::7]:2575", "2001:db8:1::/64", true),
        ];
        let script = printed(&format!("{EDGE}{}", routes.concat()), false);
        for part in [
            "ip saddr . ip daddr",
            "ip6 saddr . ip6 daddr",
            "2001:db8:1::/64 . 2001:db8::7 . 2575",
            "ip -4 rule add",
            "ip -6 rule add",
        ] {
            assert!(script.contains(part), "{part}: {script}");
        }
    }

    #[test]
    fn a_core_gets_the_answers_to_what_it_sent_in_devices_names() {
        let core = EDGE.replace("\"edge", "\"core")
            + r#"[tunnel]
listen = "10.2.0.2:7200"
[[service]]
name = "lab"
protocol = "hl7"
upstream = "10.3.0.7:2575"
devices = ["mon-1"]
"#;
        let script = printed(&core, false);
        assert!(script.contains("needs no firewall rules"), "{script}");
        let keeping = core + "from = [\"10.1.0.0/24\", \"10.2.0.9\"]\nkeep_source = true\n";
        let service = &keeping[keeping.find("[[service]]").unwrap()..];
        let part = service.replace("lab", "other").replace(".0.0/24", ".0.7");
        let script = printed(&format!("{keeping}{part}"), false);
        let devices = "ip daddr {\n            10.1.0.0/24,\n            10.2.0.9/32\n        } \
                       meta l4proto { tcp, icmp } socket transparent 1 meta mark set 0x57";
        assert!(script.contains(devices), "{script}");
        let script = printed(&keeping.replace("hl7", "udp"), false);
        for part in [
            "l4proto udp ip daddr {",
            "meta l4proto icmp socket transparent 1 meta mark set 0x57",
            "ip -4 rule add",
        ] {
            assert!(script.contains(part), "{part}: {script}");
        }
    }

    #[test]
    fn routes_of_the_cluster_get_rules_within_the_bounds() {
        let settings = "[bounds]\nlisten = ['10.3.0.7']\nports = ['2575']\n[[core]]\nid = 'core-1'\n\
                        address = '10.2.0.2:7200'\n[route_profile.way]\ntransparent = true\n";
        let file = Config::check(toml::from_str(&format!("{EDGE}{settings}")).unwrap()).unwrap();
        let route = |(device, listen)| {
            serde_json::json!({"route": {"device": device, "service": "lab", "protocol": "hl7",
                "edge": "edge-1", "listen": listen, "from": ["10.1.0.2"], "profile": "way"}})
        };
        let routes = [("mon-1", "10.3.0.7:2575"), ("mon-2", "10.3.0.8:2575")].map(route);
        let requested = serde_json::json!({"routes": routes, "services": []});
        let saved = gateway_proxy::config::SavedRoutes {
            requested: serde_json::from_value(requested).unwrap(),
            ..Default::default()
        };
        let script = script(&file.id, &rules_of(&saved.merged_with(&file).0, false));
        assert!(script.contains("10.1.0.2/32 . 10.3.0.7 . 2575"), "{script}");
        assert!(!script.contains("10.3.0.8"), "{script}");
    }

    /// Mutation: a script of comments, which leaves the former table where it was.
    #[test]
    fn who_asks_nothing_any_more_takes_back_what_was_asked() {
        let route = route("mon-1", "10.3.0.7:2575", "10.1.0.2", true);
        let output = printed(&format!("{EDGE}{route}"), false);
        let silent = printed(EDGE, false);
        for line in [
            "table inet ward_edge_1\n",
            "delete table inet ward_edge_1\n",
        ] {
            assert!(output.contains(line), "{output}");
            assert!(silent.contains(line), "{silent}");
        }
        assert!(!silent.contains("0x57"), "{silent}");
    }
}
