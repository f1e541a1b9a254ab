//! The firewall rules and routes of a gateway's host, so that the gateway can take devices'
//! connections on their way to their servers, and connect to servers in the devices' names: a shell
//! script. It is printed and never run here: a host's packet filter is its administrator's.
//!
//! Packets get a mark, and what has the mark is for this host, whatever address it is sent to. No
//! address is translated, so that there is no table of connections that could forget one. What has
//! the mark is never forwarded: where something else takes the routing rule away, devices wait.

use std::collections::BTreeSet;
use std::net::IpAddr;

use common::ids::GatewayId;
use gateway_proxy::config::{AllowedSources, Config, CoreConfig, EdgeConfig, RoleConfig};

/// The script for this gateway. `closed`: nobody else gets past it to the same servers.
pub(crate) fn script(config: &Config, closed: bool) -> String {
    let id = &config.id;
    let table = table(id);
    let rules = match &config.role {
        RoleConfig::Edge(edge) => FAMILIES.map(|it| requests(edge, it, closed)),
        RoleConfig::Core(core) => FAMILIES.map(|it| answers(core, it)),
    };
    let families = FAMILIES.iter().zip(&rules);
    let families: Vec<_> = families
        .filter_map(|(family, rule)| rule.is_some().then_some(family))
        .collect();
    if families.is_empty() {
        return format!(
            "\
#!/bin/sh
# Gateway `{id}` needs no firewall rules: no route is `transparent`, and no service has
# `keep_source`. Its earlier rules are removed.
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
fn table(id: &GatewayId) -> String {
    let clean = |letter: char| match letter.is_ascii_alphanumeric() {
        true => letter,
        false => '_',
    };
    format!(
        "ward_{}",
        id.as_str().chars().map(clean).collect::<String>()
    )
}

/// Marks what devices send to their servers.
fn requests(edge: &EdgeConfig, family: Family, closed: bool) -> Option<String> {
    let transparent = edge.routes.iter().filter(|route| route.transparent);
    let elements: BTreeSet<_> = transparent
        .filter(|route| family.has(route.listen.ip()))
        .flat_map(|route| {
            let to = format!("{} . {}", route.listen.ip(), route.listen.port());
            let networks = route.from.iter();
            let networks = networks.filter(move |from| family.has(from.addr()));
            networks.map(move |from| match closed {
                true => to.clone(),
                false => format!("{from} . {to}"),
            })
        })
        .collect();
    let ip = family.nft;
    let (comment, fields) = match closed {
        true => (
            "server . port: all connections to these are intercepted",
            format!("{ip} daddr . tcp dport"),
        ),
        false => (
            "device . server . port: connections of other hosts are routed as before",
            format!("{ip} saddr . {ip} daddr . tcp dport"),
        ),
    };
    let elements = elements.into_iter().collect::<Vec<_>>();
    (!elements.is_empty()).then(|| {
        let elements = elements.join(",\n            ");
        let icmp = family.icmp;
        format!(
            "        # {comment}\n        {fields} {{\n            {elements}\n        }} \
             meta mark set {MARK}\n\
             \x20       # what routers say of these connections: a packet is too long, for one\n\
             \x20       meta l4proto {icmp} socket transparent 1 meta mark set {MARK}\n"
        )
    })
}

/// Marks what servers answer to connections that were made in a device's name.
fn answers(core: &CoreConfig, family: Family) -> Option<String> {
    let keeping = core
        .services
        .iter()
        .filter(|service| service.preserve_source);
    let sources = keeping.flat_map(|it| it.from_by_device.values().chain([&it.from]));
    let networks = sources.flat_map(AllowedSources::iter);
    let devices: BTreeSet<_> = networks.filter(|from| family.has(from.addr())).collect();
    let mut devices: Vec<_> = devices.into_iter().collect();
    // Services may name a network and a subnet of it, which nft refuses; the subnet sorts later.
    devices.dedup_by(|part, whole| whole.contains(&part.addr()));
    let devices: Vec<_> = devices.iter().map(ToString::to_string).collect();
    (!devices.is_empty()).then(|| {
        let (ip, icmp) = (family.nft, family.icmp);
        let devices = devices.join(",\n            ");
        format!(
            "        # answers to connections of the gateway's own, and what routers say of these;\n\
             \x20       # the servers' way to the devices must lead through this host\n\
             \x20       {ip} daddr {{\n            {devices}\n        }} \
             meta l4proto {{ tcp, {icmp} }} socket transparent 1 meta mark set {MARK}\n"
        )
    })
}

/// How the tools name a family of addresses.
#[derive(Clone, Copy)]
struct Family {
    is_ipv4: bool,
    nft: &'static str,
    icmp: &'static str,
    ip: &'static str,
}

impl Family {
    fn has(self, ip: IpAddr) -> bool {
        ip.is_ipv4() == self.is_ipv4
    }

    fn deliver(self) -> String {
        let ip = self.ip;
        format!(
            "{ip} rule show | grep -q 'fwmark {MARK} lookup {TABLE}' ||\n    \
             {ip} rule add fwmark {MARK} lookup {TABLE} protocol kernel\n\
             {ip} route replace local default dev lo table {TABLE} protocol kernel\n"
        )
    }

    fn undo(self) -> String {
        let ip = self.ip;
        format!(
            "#   {ip} rule del fwmark {MARK} lookup {TABLE}\n#   {ip} route flush table {TABLE}\n"
        )
    }
}

const FAMILIES: [Family; 2] = [
    Family {
        is_ipv4: true,
        nft: "ip",
        icmp: "icmp",
        ip: "ip -4",
    },
    Family {
        is_ipv4: false,
        nft: "ip6",
        icmp: "ipv6-icmp",
        ip: "ip -6",
    },
];

/// `W`, which nobody else is likely to use.
const MARK: &str = "0x57";
/// The routing table for what has the mark.
const TABLE: u32 = 157;

#[cfg(test)]
mod tests {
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
        let script = script(&config, closed);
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
        let script = script(&saved.merged_with(&file).0, false);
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
