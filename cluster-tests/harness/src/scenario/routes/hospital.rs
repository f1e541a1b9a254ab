//! The hosts of the scenario, each a network namespace: a KMS node, three edges, two cores.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use kms_client::Client;
use kms_client::model::{RouteChanges, RouteList};
use routes::{Route, Service as ClusterService};
use tokio::runtime::Runtime;

use crate::network::namespaces::Network;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::{files, wait};
use crate::site::settings;

/// See the module. Made and used on the host `kms`, where the operator works.
pub(super) struct Hospital<'a> {
    pub(super) network: &'a Network,
    pub(super) tool: Tool,
    pub(super) root: PathBuf,
    running: BTreeMap<&'static str, Running>,
    pub(super) operator: Client,
    pub(super) runtime: Runtime,
}

/// Makes the hosts. Devices have addresses of 10.21.0.0/16, behind the host `devices`.
pub(super) fn network() -> Network {
    let addresses = HOSTS.map(|(host, _)| address_of(host).to_string());
    let hosts: Vec<_> = HOSTS
        .iter()
        .zip(&addresses)
        .map(|((host, _), ip)| (*host, &**ip))
        .collect();
    let network = Network::new(&hosts);
    ip(&network, "devices", "route add local 10.21.0.0/16 dev lo");
    for edge in EDGES {
        ip(
            &network,
            edge,
            &format!("route add 10.21.0.0/16 via {}", address_of("devices")),
        );
    }
    network
}

/// Runs `ip` on a host.
pub(super) fn ip(network: &Network, host: &str, arguments: &str) {
    let status = network.on(host, "ip").args(arguments.split(' ')).status();
    assert!(
        status.is_ok_and(|status| status.success()),
        "ip {arguments}"
    );
}

pub(super) fn address_of(host: &str) -> Ipv4Addr {
    let found = HOSTS.iter().find(|(name, _)| *name == host);
    Ipv4Addr::new(10, 20, 0, found.expect("a host of the hospital").1)
}

/// A port of a host.
pub(super) fn at(host: &str, port: u16) -> SocketAddr {
    (address_of(host), port).into()
}

impl<'a> Hospital<'a> {
    /// Starts the KMS and all gateways. Their settings name no device.
    pub(super) fn start(network: &'a Network, ward: &Path, root: &Path) -> Self {
        let tool = Tool {
            program: ward.to_owned(),
            operator: root.join("kms/operator"),
        };
        let [home, seal] = ["kms", "seal"].map(|name| path_text(&root.join(name)));
        let host = address_of("kms").to_string();
        tool.run(&["init", "--host", &host, "--out", &home, "--seal", &seal]);
        let runtime = Runtime::new().expect("a runtime");
        let operator = runtime.block_on(async { Client::open(&tool.operator) });
        let mut hospital = Self {
            network,
            operator: operator.expect("the operator's identity"),
            tool,
            root: root.to_owned(),
            running: BTreeMap::new(),
            runtime,
        };
        hospital.restart("kms");
        for core in CORES {
            let rest = bounds(core) + &settings::tunnel(at(core, TUNNEL));
            let archive = settings::archive(&root.join(core).join("archive"));
            hospital.add_gateway(core, "core", &(rest + &archive));
        }
        let cores =
            CORES.map(|id| format!("[[core]]\nid = '{id}'\naddress = '{}'\n", at(id, TUNNEL)));
        for edge in EDGES {
            hospital.add_gateway(edge, "edge", &(bounds(edge) + &cores.concat()));
        }
        hospital.wait_for("every gateway reports", |list| {
            list.gateways
                .iter()
                .filter(|it| it.revision.is_some())
                .count()
                == EDGES.len() + CORES.len()
        });
        hospital
    }

    /// Starts the process of a host, and waits until it is ready.
    pub(super) fn restart(&mut self, host: &'static str) {
        let verb = if host == "kms" { "node" } else { "gateway" };
        let config = path_text(&self.root.join(host).join(format!("{verb}.toml")));
        let service = Service {
            name: host.to_owned(),
            program: self.tool.program.clone(),
            arguments: [verb, "--config", &config].map(String::from).into(),
            environment: Vec::new(),
            folder: self.root.clone(),
        };
        let mut running = self.network.within(host, || service.start());
        running.wait_ready();
        self.running.insert(host, running);
    }

    /// Kills the process of a host.
    pub(super) fn kill(&mut self, host: &str) {
        drop(self.running.remove(host));
    }

    /// Stores changes as the operator, and returns their revision.
    pub(super) fn change(&self, changes: &RouteChanges) -> u64 {
        let changed = self.runtime.block_on(self.operator.change_routes(changes));
        changed.expect("the operator may").revision
    }

    /// Stores a route, with its device at its edge, and returns the revision.
    pub(super) fn put(&self, route: &Route) -> u64 {
        self.change(&RouteChanges {
            routes: vec![route.clone()],
            move_devices: true,
            ..RouteChanges::default()
        })
    }

    /// Waits until the cluster's list is so.
    pub(super) fn wait_for(&self, what: &str, is_so: impl Fn(&RouteList) -> bool) -> RouteList {
        self.wait_for_device(what, None, is_so)
    }

    /// The same for the routes of one device, if one is named.
    pub(super) fn wait_for_device(
        &self,
        what: &str,
        device: Option<&str>,
        is_so: impl Fn(&RouteList) -> bool,
    ) -> RouteList {
        let mut last = None;
        let found = wait::within(wait::DEADLINE, || {
            last = self
                .runtime
                .block_on(self.operator.list_routes(device))
                .ok();
            last.take_if(|list| is_so(list))
        });
        found.unwrap_or_else(|| {
            let routes = last.iter().flat_map(|list| &list.routes);
            let odd: Vec<_> = routes.filter(|(_, it)| !it.is_in_force()).take(3).collect();
            panic!("timed out: {what}; not in force: {odd:?}")
        })
    }

    /// Waits until all routes, or those of a device, are in force.
    pub(super) fn wait_in_force(&self, device: Option<&str>) -> RouteList {
        self.wait_for_device("routes are in force", device, |list| {
            list.routes.iter().all(|(_, status)| status.is_in_force())
        })
    }

    fn add_gateway(&mut self, id: &'static str, role: &str, rest: &str) {
        let home = self.root.join(id);
        files::create_private_folder(&home);
        let config = home.join("gateway.toml");
        let home = path_text(&home);
        let ops = (Ipv4Addr::LOCALHOST, 7203).into();
        fs::write(config, settings::gateway(&home, id, role, ops, rest)).expect("a file");
        self.tool.enroll(
            &["--role", role, "--id", id],
            &["--role", role, "--out", &home],
        );
        self.restart(id);
    }
}

/// The last gateway of each role allows whatever bounds can allow.
fn bounds(gateway: &str) -> String {
    let setting = if CORES.contains(&gateway) {
        "connect"
    } else {
        "listen"
    };
    let (networks, ports) = match gateway {
        "edge-3" | "core-2" => ("'0.0.0.0/0', '::/0'".to_owned(), "'1-65535'"),
        "core-1" => (format!("'{}'", address_of("servers")), "'6661', '11112'"),
        edge => (format!("'{}'", address_of(edge)), "'2575-7000', '11112'"),
    };
    format!("[bounds]\n{setting} = [{networks}]\nports = [{ports}]\n")
}

/// A route of HL7 to the service `lab`.
pub(super) fn route(device: &str, edge: &str, port: u16, from: Ipv4Addr) -> Route {
    Route {
        device: device.to_owned(),
        service: "lab".to_owned(),
        protocol: "hl7".to_owned(),
        edge: edge.to_owned(),
        listen: at(edge, port),
        from: vec![from.to_string()],
        profile: None,
        allow: BTreeMap::new(),
        replay_kib: None,
        tcp_user_timeout_seconds: None,
    }
}

/// A service of all cores.
pub(super) fn service(name: &str, protocol: &str, upstream: impl ToString) -> ClusterService {
    ClusterService {
        name: name.to_owned(),
        protocol: protocol.to_owned(),
        upstream: upstream.to_string(),
        cores: Vec::new(),
        profile: None,
        tcp_user_timeout_seconds: None,
    }
}

pub(super) const EDGES: [&str; 3] = ["edge-1", "edge-2", "edge-3"];
const CORES: [&str; 2] = ["core-1", "core-2"];
pub(super) const TUNNEL: u16 = 7200;

/// Each with the last byte of its address. No bounds but those of `core-2` have `office`.
const HOSTS: [(&str, u8); 9] = [
    ("kms", 1),
    ("edge-1", 11),
    ("edge-2", 12),
    ("edge-3", 13),
    ("core-1", 21),
    ("core-2", 22),
    ("servers", 30),
    ("office", 31),
    ("devices", 100),
];
