//! The part of a core's guard table that decides on what servers send to devices, where it fits no
//! socket of the gateway.
//!
//! The table learns addresses and ports from the gateway's own packets, so it has them before the
//! first answer. [`AnswerRules`] restores them after a flush or a boot. All of it runs before
//! routing, where this host would make ICMP errors that quote the packet.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use gateway_proxy::firewall::{
    AnswerRules, RETURN_PROBE_PORT, Rule, RuleSet, StrayAnswers, Transport,
};
use gateway_proxy::limits::ANSWER_PORT_TIMEOUT;
use ipnet::IpNet;

use super::policies::INFRASTRUCTURE_PORTS;
use crate::host::firewall::script::{Family, MARK, set_rule};

/// The sets and chains for one family; none at an edge.
pub(super) fn declarations(rules: &RuleSet, answers: &AnswerRules, family: Family) -> String {
    let of_core = rules.iter().filter(|rule| rule.server.is_none());
    let devices = of_core
        .map(|rule| rule.devices)
        .filter(|it| family.has(it.addr()));
    let devices = IpNet::aggregate(&devices.collect());
    let Some(first) = devices.first() else {
        return String::new();
    };

    let table = AnswerTable {
        answers,
        family,
        is_ipv4: first.addr().is_ipv4(),
        devices: devices.iter().map(ToString::to_string).collect(),
        answer: Keys::new(family, ("saddr", "sport"), ("daddr", "dport")),
        request: Keys::new(family, ("daddr", "dport"), ("saddr", "sport")),
    };
    [
        table.sets(),
        table.verdicts(),
        table.port_changes(),
        table.errors(),
        table.unmatched(),
        table.received(),
        table.sent(),
    ]
    .concat()
}

struct AnswerTable<'a> {
    answers: &'a AnswerRules,
    family: Family,
    is_ipv4: bool,
    /// All networks from which the gateway may connect.
    devices: Vec<String>,
    answer: Keys,
    request: Keys,
}

/// The keys of the sets, from the fields of a packet in one direction.
struct Keys {
    /// Server, transport and device.
    hosts: String,
    /// The same with the server's port.
    route: String,
    /// The same with both ports.
    flow: String,
    /// Server, device, and the device's UDP port.
    port: String,
}

impl Keys {
    fn new(
        family: Family,
        (server, server_port): (&str, &str),
        (device, device_port): (&str, &str),
    ) -> Self {
        let ip = family.nft;
        let hosts = format!("{ip} {server} . meta l4proto . {ip} {device}");
        Self {
            route: format!("{hosts} . th {server_port}"),
            flow: format!("{hosts} . th {server_port} . th {device_port}"),
            port: format!("{ip} {server} . {ip} {device} . udp {device_port}"),
            hosts,
        }
    }
}

impl AnswerTable<'_> {
    fn sets(&self) -> String {
        let ip = self.family.nft;
        let address = if self.is_ipv4 {
            "ipv4_addr"
        } else {
            "ipv6_addr"
        };
        let single = format!("type {address}");
        let hosts = format!("{single} . inet_proto . {address}");
        let route = format!("{hosts} . inet_service");
        let flow = format!("{route} . inet_service");

        let lasting = |name: &str, key: &str, elements: BTreeSet<String>| {
            let elements = set_rule("elements =", &Vec::from_iter(elements), "");
            format!(
                "    set {name}_{ip} {{\n        {key};\n        \
                 flags dynamic; size {ELEMENTS_MAX};\n{elements}    }}\n"
            )
        };
        let expiring = |name: &str, key: &str, timeout_s: u64, size: usize| {
            format!(
                "    set {name}_{ip} {{\n        {key};\n        \
                 flags dynamic, timeout; timeout {timeout_s}s; size {size};\n    }}\n"
            )
        };

        let used = self.of_family(&self.answers.used).map(route_element);
        let sources = self
            .of_family(&self.answers.used)
            .map(|(rule, _)| rule.devices.addr().to_string());
        let fragment = format!("typeof {}", self.fragment_key());
        let mut sets = vec![
            format!("    counter {DROPPED}_{ip} {{ }}\n"),
            lasting("sources", &single, sources.collect()),
            lasting("servers", &single, BTreeSet::new()),
            lasting("hosts", &hosts, self.known().map(hosts_element).collect()),
            lasting("used", &route, used.collect()),
            lasting("bypassed", &route, BTreeSet::new()),
            expiring("direct", &flow, DIRECT_TIMEOUT_S, ELEMENTS_MAX),
            expiring("requested", &flow, DIRECT_TIMEOUT_S, ELEMENTS_MAX),
            expiring("fragments", &fragment, 1, ELEMENTS_MAX),
            expiring(DROPPED, &flow, StrayAnswers::RECENT.as_secs(), DROPPED_MAX),
        ];

        let key = format!("type {address} . {address} . inet_service");
        let timeout_s = ANSWER_PORT_TIMEOUT.as_secs();
        for port in &self.answers.udp_ports {
            sets.push(expiring(
                &format!("ports_{port}"),
                &key,
                timeout_s,
                ELEMENTS_MAX,
            ));
        }
        sets.concat()
    }

    /// The chains in which the others end.
    fn verdicts(&self) -> String {
        let ip = self.family.nft;
        let flow = &self.answer.flow;
        let first = self.family.first_fragment;
        let fragment = self.fragment_key();

        format!(
            "    chain routed_{ip} {{
        socket transparent 1 meta mark set {MARK} accept
        # The device would have reset it too. Without data, no answer is lost.
        tcp flags & psh == 0 reject with tcp reset
        update @{DROPPED}_{ip} {{ {flow} counter }}
        counter name {DROPPED}_{ip}
        reject with tcp reset
        drop
    }}
    chain unrouted_{ip} {{
        {first} update @fragments_{ip} {{ {fragment} }}
    }}
"
        )
    }

    /// A chain for each UDP service that makes its port the source of a datagram.
    fn port_changes(&self) -> String {
        let ip = self.family.nft;
        let chain = |port: &u16| {
            format!(
                "    chain from_{port}_{ip} {{
        # 0 means that there is no checksum, and the kernel would adjust it all the same.
        udp checksum 0 udp sport set {port} udp checksum set 0 goto routed_{ip}
        udp sport set {port} goto routed_{ip}
    }}
"
            )
        };
        self.answers.udp_ports.iter().map(chain).collect()
    }

    /// Drops ICMP errors that quote a packet to a routed service, whoever has made them.
    fn errors(&self) -> String {
        let ip = self.family.nft;
        let (quoted_server, quoted_transport, quoted_port) = if self.is_ipv4 {
            ("@th,192,32", "@th,136,8", "@th,240,16")
        } else {
            ("@th,256,128", "@th,112,8", "@th,400,16")
        };
        let drop = format!("counter name {DROPPED}_{ip} drop");

        let mut rules = BTreeSet::new();
        for (rule, server) in self.of_family(&self.answers.permitted) {
            let to_server = match server.ip() {
                IpAddr::V4(address) => format!("{quoted_server} {:#x}", address.to_bits()),
                IpAddr::V6(address) => format!("{quoted_server} {:#x}", address.to_bits()),
            };
            let transport = match rule.transport {
                Transport::Tcp => IPPROTO_TCP,
                Transport::Udp => IPPROTO_UDP,
            };
            let port = server.port();
            rules.insert(format!(
                "{to_server} {quoted_transport} {transport} {quoted_port} {port}"
            ));
            if !self.is_ipv4 {
                rules.insert(format!("{to_server} {quoted_transport} {IPPROTO_FRAGMENT}"));
            }
        }
        // For a server whose address only the table knows so far.
        for port in &self.answers.udp_ports {
            let quoted = format!("{quoted_transport} {IPPROTO_UDP} {quoted_port} {port}");
            rules.insert(format!("{ip} saddr @servers_{ip} {quoted}"));
        }

        let rules: String = rules
            .iter()
            .map(|rule| format!("        {rule} {drop}\n"))
            .collect();
        format!("    chain errors_{ip} {{\n{rules}    }}\n")
    }

    /// Decides on a packet of a route's server to its device that no socket has taken.
    fn unmatched(&self) -> String {
        let ip = self.family.nft;
        let Keys { route, flow, .. } = &self.answer;
        let later = self.family.later_fragment;
        let fragment = self.fragment_key();
        let infrastructure = INFRASTRUCTURE_PORTS.map(|port| port.to_string()).join(", ");

        let declared: Vec<_> = self
            .of_family(&self.answers.declared)
            .map(route_element)
            .collect();
        let declared = set_rule(route, &declared, &format!("goto routed_{ip}"));
        let ports = self.answers.udp_ports.iter();
        let other_ports: String = ports.map(|port| self.other_ports(*port)).collect();

        format!(
            "    chain unmatched_{ip} {{
        # Later fragments have no ports, and follow the first one.
        {later} {fragment} @fragments_{ip} accept
        {later} meta mark set {MARK} accept
        # The address may be another host's by now. Only that host's packets prolong this.
        {flow} @requested_{ip} goto unrouted_{ip}
        meta l4proto udp {route} @used_{ip} goto routed_{ip}
        # What a host has begun past the gateways was never in a tunnel.
        tcp flags & syn != 0 {route} @used_{ip} \\
            update @direct_{ip} {{ {flow} }} accept
        {flow} @direct_{ip} \\
            update @direct_{ip} {{ {flow} }} goto unrouted_{ip}
        {route} @bypassed_{ip} goto unrouted_{ip}
        {route} @used_{ip} goto routed_{ip}
{declared}        udp sport {{ {infrastructure} }} goto unrouted_{ip}
{other_ports}        goto unrouted_{ip}
    }}
"
        )
    }

    /// Gives an answer from another port of the server that of the service, as its socket expects.
    fn other_ports(&self, port: u16) -> String {
        let ip = self.family.nft;
        let key = &self.answer.port;
        let set = format!("@ports_{port}_{ip}");
        let action = format!("update {set} {{ {key} }} goto from_{port}_{ip}");

        // Many devices listen at the same port number as their server.
        let used = self.of_family(&self.answers.used);
        let same_number = used
            .filter(|(rule, _)| rule.transport == Transport::Udp)
            .map(|(rule, server)| (server, SocketAddr::new(rule.devices.addr(), port)));
        let fixed: BTreeSet<_> = same_number
            .chain(self.answers.device_ports.iter().copied())
            .filter(|(server, _)| server.port() == port && self.family.has(server.ip()))
            .map(|(server, device)| {
                format!("{} . {} . {}", server.ip(), device.ip(), device.port())
            })
            .collect();

        let fixed = set_rule(key, &Vec::from_iter(fixed), &action);
        format!("        {key} {set} \\\n            {action}\n{fixed}")
    }

    fn received(&self) -> String {
        let ip = self.family.nft;
        let errors = self.family.errors;
        let first = self.family.first_fragment;
        let later = self.family.later_fragment;
        let fragment = self.fragment_key();
        let Keys {
            hosts, port: key, ..
        } = &self.answer;
        let Keys {
            hosts: request,
            route,
            flow,
            ..
        } = &self.request;

        let requests = self.direct_requests();
        let mut answered = String::new();
        let mut bypassed = String::new();
        for port in &self.answers.udp_ports {
            let refresh = format!("update @ports_{port}_{ip} {{ {key} }}");
            answered += &format!("        meta mark {MARK} udp sport {port} {refresh}\n");
            bypassed += &format!("        udp dport {port} add @bypassed_{ip} {{ {route} }}\n");
        }

        format!(
            "    chain direct_{ip} {{
        update @direct_{ip} {{ {flow} }}
{bypassed}    }}
    chain received_{ip} {{
        type filter hook prerouting priority 299; policy accept;
        {first} delete @fragments_{ip} {{ {fragment} }}
{answered}        meta mark {MARK} accept
        # Some kernels would read ports from the payload of a later fragment.
        {later} {hosts} @hosts_{ip} goto unmatched_{ip}
        {later} accept
        tcp sport {RETURN_PROBE_PORT} socket transparent 1 meta mark set {MARK} accept
        {errors} {ip} daddr @sources_{ip} goto errors_{ip}
{requests}        {hosts} @hosts_{ip} goto unmatched_{ip}
        meta l4proto udp {request} @hosts_{ip} goto direct_{ip}
    }}
"
        )
    }

    /// Notes the flows in which a host sends to a service past the gateways. A connection may be
    /// older than the table, or than the gateway's first use of that address.
    fn direct_requests(&self) -> String {
        let ip = self.family.nft;
        let Keys { route, flow, .. } = &self.request;
        let note = format!("update @requested_{ip} {{ {flow} }}");

        let permitted: Vec<_> = self
            .of_family(&self.answers.permitted)
            .filter(|(rule, _)| rule.transport == Transport::Tcp)
            .map(|(rule, server)| format!("{} . {} . {}", rule.devices, server.ip(), server.port()))
            .collect();

        // Neither an attempt nor a reset shows that the host has such a connection.
        let fields = format!("tcp flags & (syn | rst) == 0 {ip} saddr . {ip} daddr . tcp dport");
        let segments = set_rule(&fields, &permitted, &note);
        format!("{segments}        meta l4proto udp {route} @used_{ip} \\\n            {note}\n")
    }

    /// Learns from what the gateway sends in a device's name.
    fn sent(&self) -> String {
        let ip = self.family.nft;
        let errors = self.family.errors;
        let Keys {
            hosts,
            route,
            flow,
            port: key,
        } = &self.request;

        let action = format!("fib saddr type != local goto foreign_{ip}");
        let foreign = set_rule(&format!("{ip} saddr"), &self.devices, &action);
        let mut sessions = String::new();
        for port in &self.answers.udp_ports {
            sessions +=
                &format!("        udp dport {port} update @ports_{port}_{ip} {{ {key} }}\n");
            sessions += &format!("        udp dport {port} goto learn_{ip}\n");
        }

        format!(
            "    chain learn_{ip} {{
        add @sources_{ip} {{ {ip} saddr }}
        add @servers_{ip} {{ {ip} daddr }}
        add @hosts_{ip} {{ {hosts} }}
        add @used_{ip} {{ {route} }}
        delete @direct_{ip} {{ {flow} }}
        delete @requested_{ip} {{ {flow} }}
    }}
    chain foreign_{ip} {{
        meta l4proto tcp goto learn_{ip}
{sessions}    }}
    chain sent_{ip} {{
        type filter hook output priority filter; policy accept;
        tcp flags & (syn | ack) != syn accept
        {errors} {ip} daddr @sources_{ip} goto errors_{ip}
{foreign}    }}
"
        )
    }

    fn fragment_key(&self) -> String {
        let ip = self.family.nft;
        format!("{} . {ip} saddr . {ip} daddr", self.family.fragment_id)
    }

    /// The rules for single addresses of devices.
    fn known(&self) -> impl Iterator<Item = (Rule, SocketAddr)> {
        self.of_family(&self.answers.used)
            .chain(self.of_family(&self.answers.declared))
    }

    /// Each with its server.
    fn of_family(&self, rules: &RuleSet) -> impl Iterator<Item = (Rule, SocketAddr)> {
        let rules = rules.iter().filter_map(|rule| Some((rule, rule.server?)));
        rules.filter(|(_, server)| self.family.has(server.ip()))
    }
}

fn hosts_element((rule, server): (Rule, SocketAddr)) -> String {
    let transport = rule.transport.as_str();
    format!("{} . {transport} . {}", server.ip(), rule.devices.addr())
}

fn route_element((rule, server): (Rule, SocketAddr)) -> String {
    format!("{} . {}", hosts_element((rule, server)), server.port())
}

/// The beginning of the names of the counters, and of the sets with a counter for each flow.
const DROPPED: &str = "dropped";
const DROPPED_MAX: usize = 4_096;
const ELEMENTS_MAX: usize = 1 << 20;
/// Longer than the usual interval of TCP's keepalives.
const DIRECT_TIMEOUT_S: u64 = 3 * 3_600;

const IPPROTO_TCP: u8 = 6;
pub(crate) const IPPROTO_UDP: u8 = 17;
const IPPROTO_FRAGMENT: u8 = 44;
