//! XFRM policies (ip-xfrm(8)) that block what may be routed while no table has checked it.
//!
//! Routing rules would outlast a flush too. But `rp_filter` applies them to the opposite direction,
//! without marks, and so would drop traffic that has no route at all times.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use common::ids::GatewayId;
use gateway_proxy::firewall::{AnswerRules, RuleSet, Transport};
use ipnet::IpNet;

use crate::host::firewall::script::Family;

pub(super) struct Policies {
    /// Whether the packets come from the servers, as at a core.
    is_core: bool,
    servers: BTreeMap<IpAddr, Server>,
    /// The first of four that identify this gateway's policies.
    priority: u32,
}

struct Server {
    /// The smallest network with all its devices.
    all_devices: IpNet,
    devices_by_port: BTreeMap<(Transport, u16), Vec<IpNet>>,
}

impl Policies {
    pub(super) fn new(id: &GatewayId, rules: &RuleSet, answers: &AnswerRules) -> Self {
        let mut servers = BTreeMap::new();
        for rule in rules.iter().chain(answers.permitted.iter()) {
            let Some(address) = rule.server else {
                continue;
            };
            let server = servers.entry(address.ip()).or_insert(Server {
                all_devices: rule.devices,
                devices_by_port: BTreeMap::new(),
            });

            while !server.all_devices.contains(&rule.devices)
                && let Some(larger) = server.all_devices.supernet()
            {
                server.all_devices = larger;
            }
            let devices = server
                .devices_by_port
                .entry((rule.transport, address.port()));
            devices.or_default().push(rule.devices);
        }

        Self {
            is_core: rules.iter().any(|rule| rule.server.is_none()),
            servers,
            priority: first_priority(id),
        }
    }

    /// `SOURCE . DESTINATION` of all forwarded packets that they may block.
    pub(super) fn hosts(&self, family: Family) -> Vec<String> {
        let servers = self.servers.iter().filter(|(ip, _)| family.has(**ip));
        let ends = servers.map(|(ip, server)| self.ends(*ip, server.all_devices));
        ends.map(|(source, destination)| format!("{source} . {destination}"))
            .collect()
    }

    /// Commands that replace the gateway's policies by these, unless the kernel has them.
    pub(super) fn script(&self) -> String {
        let commands = self.commands();
        let version = self.version(&commands);
        let exempt = self.priority - EXEMPTION_OFFSET;
        let [allow, block, next_allow, next_block] = [0, 1, 2, 3].map(|it| self.priority + it);

        format!(
            "
# These policies block routed traffic while the tables are missing. To undo them:
#   {DELETE} {allow}
#   {DELETE} {block}
#   {DELETE} {exempt}
set_policies() {{
    allow=\"action allow priority $1\"
    block=\"action block priority $2\"
    unchecked='mark 0 mask 0xffffffff'
    outdated='mark {CHECKED:#x} mask {CHECKED_BITS:#x}'
    ip -batch - <<END
{commands}END
    {DELETE} $3
    {DELETE} $4
}}
version='{version}'
if ! {IS_SUPPORTED}; then
    echo 'without the module xfrm_user, a flush of nftables lets plain text pass' >&2
elif ! ip xfrm policy get $version > /dev/null 2>&1; then
    # Those that stay have other priorities while the former ones are deleted.
    set_policies {next_allow} {next_block} {allow} {block}
    set_policies {allow} {block} {next_allow} {next_block}
    ip xfrm policy update $version priority {allow}
fi
"
        )
    }

    /// A command that succeeds if the kernel has them.
    pub(super) fn condition(&self) -> String {
        let version = self.version(&self.commands());
        format!("ip xfrm policy get {version} > /dev/null")
    }

    /// Commands that delete all policies of the gateway.
    pub(super) fn removal(&self) -> String {
        let priorities = self.priority..self.priority + 4;
        let commands: String = priorities
            .chain([self.priority - EXEMPTION_OFFSET])
            .map(|it| format!("    {DELETE} {it}\n"))
            .collect();
        format!("if {IS_SUPPORTED}; then\n{commands}fi\n")
    }

    fn commands(&self) -> String {
        let servers = self.servers.iter();
        let policies = servers.flat_map(|(ip, server)| self.of_server(*ip, server));
        policies
            .map(|policy| format!("xfrm policy update {policy}\n"))
            .collect()
    }

    fn of_server(&self, ip: IpAddr, server: &Server) -> Vec<String> {
        let server_port = if self.is_core { "sport" } else { "dport" };
        let forwarded = |devices: IpNet, protocol: &str, action: &str| {
            let (source, destination) = self.ends(ip, devices);
            let selector = format!("src {source} dst {destination} proto {protocol} dir fwd");
            ["unchecked", "outdated"].map(|mark| format!("{selector} ${mark} ${action}"))
        };
        let mut policies = Vec::new();

        for ((transport, port), devices) in &server.devices_by_port {
            let name = transport.as_str();
            let protocol = if self.is_core && *transport == Transport::Udp {
                // A server may answer from another port.
                name.to_owned()
            } else {
                format!("{name} {server_port} {port}")
            };
            let networks = IpNet::aggregate(devices).into_iter();
            policies.extend(networks.map(|network| forwarded(network, &protocol, "block")));
        }

        let transports = server.devices_by_port.keys().map(|(it, _)| it.as_str());
        for name in BTreeSet::from_iter(transports) {
            // Fragments have the port 0. `ip` takes that for any port, unless it follows another.
            let fragments = format!("{name} {server_port} 1 {server_port} 0");
            policies.push(forwarded(server.all_devices, &fragments, "block"));
        }

        for port in INFRASTRUCTURE_PORTS {
            if self.is_core && !server.devices_by_port.contains_key(&(Transport::Udp, port)) {
                let protocol = format!("udp {server_port} {port}");
                policies.push(forwarded(server.all_devices, &protocol, "allow"));
            }
        }

        // Unreachable, time exceeded and parameter problem, which quote a packet.
        let (icmp, errors, host_unreachable) = match ip {
            IpAddr::V4(_) => ("icmp", [3, 11, 12], "type 3 code 1"),
            IpAddr::V6(_) => ("ipv6-icmp", [1, 3, 4], "type 1 code 3"),
        };
        let errors = errors.map(|error| format!("{icmp} type {error}"));
        policies.extend(errors.map(|error| forwarded(server.all_devices, &error, "block")));

        // This host would quote the gateway's packets to the host whose address they have.
        let (_, impersonated) = self.ends(ip, server.all_devices);
        let own = format!("dst {impersonated} proto {icmp} {host_unreachable} dir out");
        [policies.concat(), vec![format!("{own} $unchecked $block")]].concat()
    }

    /// The source and the destination of what must not be forwarded.
    fn ends(&self, server: IpAddr, devices: IpNet) -> (IpNet, IpNet) {
        if self.is_core {
            (server.into(), devices)
        } else {
            (devices, server.into())
        }
    }

    /// A policy that no packet matches, and whose presence shows that these `commands` have run.
    fn version(&self, commands: &str) -> String {
        let digest = Ipv4Addr::from_bits(checksum(commands) ^ self.priority);
        format!("src {} dst {digest} dir fwd", Ipv4Addr::BROADCAST)
    }
}

fn first_priority(id: &GatewayId) -> u32 {
    PRIORITY_MIN + 4 * (checksum(id.as_str()) >> 8)
}

/// Of the policies that let checked packets pass. It comes before the others of every gateway.
pub(super) fn exemption_priority(id: &GatewayId) -> u32 {
    first_priority(id) - EXEMPTION_OFFSET
}

/// FNV-1a. Later versions must find the same priorities.
pub(super) fn checksum(text: &str) -> u32 {
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    text.bytes().fold(0x811c_9dc5, step)
}

/// DNS, DHCP and NTP, which the server of a route may offer too.
pub(super) const INFRASTRUCTURE_PORTS: [u16; 4] = [53, 67, 123, 547];

/// A guard table has seen the packet, and it belongs to none of that table's routes.
pub(super) const CHECKED: u32 = 0x5b;
/// The higher bits, which other programs seldom test, have the table's version.
pub(super) const CHECKED_BITS: u32 = 0x000f_ffff;

/// Large numbers come last, so the host's own policies for IPsec stay in force.
const PRIORITY_MIN: u32 = 4_000_000_000;
const EXEMPTION_OFFSET: u32 = 1 << 27;
const DELETE: &str = "ip xfrm policy deleteall priority";
const IS_SUPPORTED: &str = "ip xfrm policy count > /dev/null 2>&1";
