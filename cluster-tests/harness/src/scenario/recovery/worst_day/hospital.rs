//! The hosts of the worst day, each a network namespace, and what runs on them before it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use super::device::Device;
use crate::network::namespaces::Network;
use crate::peers::hl7::AckServer;
use crate::process::tool::Tool;
use crate::scenario::recovery::gateway::{Gateway, GatewayPlan};
use crate::scenario::recovery::host::{Host, backup_section};
use crate::scenario::recovery::operator::launcher;
use crate::site::settings::{self, RESULTS};

/// The network, and the folders of its hosts.
pub(super) struct Hospital {
    pub(super) network: Network,
    pub(super) root: PathBuf,
    ward: PathBuf,
    increment_s: u32,
}

impl Hospital {
    pub(super) fn new(ward: &Path, root: &Path, increment_s: u32) -> Self {
        let addresses = HOSTS.map(|host| address(host).to_string());
        let hosts = HOSTS.iter().zip(&addresses);
        let hosts: Vec<_> = hosts.map(|(host, address)| (*host, &**address)).collect();
        Self {
            network: Network::new(&hosts),
            root: root.to_owned(),
            ward: ward.to_owned(),
            increment_s,
        }
    }

    /// The folder of the backups, as all nodes have it mounted.
    pub(super) fn target(&self) -> PathBuf {
        self.root.join("nas")
    }

    pub(super) fn archive(&self) -> PathBuf {
        self.root.join("core-1/archive")
    }

    pub(super) fn program(&self, host: &str) -> PathBuf {
        let path = self.root.join(format!("ward-on-{host}"));
        if path.exists() {
            path
        } else {
            launcher(path, &self.network.on(host, &self.ward))
        }
    }

    /// Three hosts for nodes, `kms` or `new`.
    pub(super) fn hosts(&self, prefix: &str) -> Vec<Host> {
        let host = |number| {
            let name = format!("{prefix}-{number}");
            let mut host = Host::at(&self.program(&name), &self.root, &name, address(&name));
            host.sections = backup_section(&self.target(), self.increment_s);
            host
        };
        (1..=3).map(host).collect()
    }

    /// Starts the server and its core gateway, for these devices.
    pub(super) fn start_core(&self, operator: &Tool, devices: &[&str]) -> Gateway {
        let server = self.network.within("core-1", AckServer::start);
        let sections = [
            settings::tunnel(tunnel()),
            settings::archive(&self.archive()),
            RESULTS.service(server.address, devices),
        ];
        self.start_gateway(operator, "core-1", sections.concat())
    }

    pub(super) fn start_gateway(&self, operator: &Tool, id: &str, sections: String) -> Gateway {
        let plan = GatewayPlan {
            program: &self.program(id),
            root: &self.root,
            id,
            ops: (Ipv4Addr::LOCALHOST, 7203).into(),
            sections,
        };
        Gateway::start(operator, &plan)
    }

    pub(super) fn start_device(&self, route: &Route) -> Device {
        let start = || Device::start(&route.device, route.listen);
        self.network.within("devices", start)
    }
}

/// A device and its port at an edge gateway.
pub(super) struct Route {
    pub(super) device: String,
    pub(super) edge: &'static str,
    listen: SocketAddr,
}

impl Route {
    pub(super) fn new(device: String, edge: &'static str, number: usize) -> Self {
        let port = u16::try_from(2_575 + number).expect("a port");
        let listen = SocketAddr::new(address(edge), port);
        Self {
            device,
            edge,
            listen,
        }
    }

    /// Enrols the device, and returns the route for its edge's settings.
    pub(super) fn enroll(&self, operator: &Tool) -> String {
        operator.json(&["device", "enroll", &self.device, "--gateway", self.edge]);
        RESULTS.route(&self.device, self.listen, (tunnel(), "core-1"))
    }
}

fn tunnel() -> SocketAddr {
    SocketAddr::new(address("core-1"), 7200)
}

fn address(host: &str) -> IpAddr {
    let (number, _) = (1..)
        .zip(HOSTS)
        .find(|(_, it)| *it == host)
        .expect("a host");
    Ipv4Addr::new(10, 20, 0, number).into()
}

const HOSTS: [&str; 11] = [
    "kms-1", "kms-2", "kms-3", "new-1", "new-2", "new-3", "core-1", "edge-1", "edge-2", "devices",
    "desk",
];
