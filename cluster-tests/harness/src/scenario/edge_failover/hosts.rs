//! Two edges with one floating address, their devices, and one host for all else: a node, the core
//! and the servers. Each host is a network namespace.

use std::collections::HashMap;
use std::fs;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::network::namespaces::Network;
use crate::peers::hl7;
use crate::process::programs::{python_with, script};
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::{keepalived, wait};

/// What the hosts need.
pub const TOOLS: &str =
    "an edge group (needs root, iproute2, keepalived, curl and pip's pynetdicom)";

/// The edges, and their hosts. The second is in the group that has the id of the first.
pub const EDGES: [&str; 2] = ["edge-1", "edge-1b"];

/// Where the HL7 device connects.
pub const FLOATING: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 20, 0, 4)), 2575);

/// Where a server connects to reach that device.
pub const REVERSE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 20, 0, 5)), 2600);

/// The hosts while they run. Dropping it kills every process, then the network goes.
pub struct EdgeGroup {
    /// By the name of their log.
    pub processes: HashMap<String, Running>,
    pub network: Network,
    tool: Tool,
    python: PathBuf,
    dir: PathBuf,
}

impl EdgeGroup {
    /// Starts everything but keepalived and the devices; `None` without [`TOOLS`]. The routes are
    /// applied then, and no host has the floating address.
    ///
    /// # Panics
    /// When a process does not start, or a route does not come into force.
    pub fn start(ward: &Path, dir: &Path) -> Option<Self> {
        let has_tools = keepalived::is_installed();
        let python = python_with("pynetdicom").filter(|_| has_tools && Network::is_possible())?;
        let mut group = Self {
            processes: HashMap::new(),
            network: Network::new(&HOSTS),
            tool: Tool {
                program: std::path::absolute(ward).expect("a path"),
                operator: dir.join("node"),
            },
            python,
            dir: dir.to_owned(),
        };
        group.start_peers("center", "servers", "10.20.0.5");
        let node = path_text(&group.tool.operator);
        let init = ["init", "--host", "10.20.0.5", "--out", &node];
        group.network.within("center", || group.tool.run(&init));
        group.start_ward(
            "center",
            "node",
            &["node", "--config", &format!("{node}/node.toml")],
        );
        group.operator("device add mon-1 --gateway edge-1");
        group.enroll("center", "core-1", "core", &[]);
        group.start_gateway("center", "core-1");
        group.enroll(EDGES[0], EDGES[0], "edge", &[]);
        group.enroll(EDGES[1], EDGES[1], "edge", &["--group", EDGES[0]]);
        // Only now, or the standby is offered the settings that the first has stored.
        for edge in EDGES {
            group.start_gateway(edge, edge);
        }
        for (device, service, protocol, port) in [
            ("mon-1", "lab", "hl7", 2575),
            ("ct-1", "pacs", "dicom", 11112),
        ] {
            group.operator(&format!(
                "service add {service} --protocol {protocol} --upstream 10.20.0.5:{port} --wait=60"
            ));
            group.add_route(device, service, port);
        }
        wait::until("the servers listen", || {
            let lab = SocketAddr::new(REVERSE.ip(), FLOATING.port());
            group
                .is_answered("center", lab, wait::DEADLINE)
                .then_some(())
        });
        Some(group)
    }

    /// Runs the tool as the operator; returns its JSON as text.
    ///
    /// # Panics
    /// When it fails.
    pub fn operator(&self, line: &str) -> String {
        let arguments: Vec<_> = line.split(' ').collect();
        let run = || self.tool.run_as_operator(&arguments, None);
        String::from_utf8(self.network.within("center", run)).expect("text")
    }

    /// Adds a route on the floating address, which must come into force at both edges.
    ///
    /// # Panics
    /// When it does not.
    pub fn add_route(&self, device: &str, service: &str, port: u16) {
        let added = self.operator(&format!(
            "route add {device} --edge edge-1 --service {service} --listen 10.20.0.4:{port} \
             --from 10.20.0.0/24 --wait=60"
        ));
        let added: serde_json::Value = serde_json::from_str(&added).expect("JSON");
        let applied = added["applied"].as_array().expect("a list");
        for edge in EDGES {
            assert!(applied.iter().any(|it| *it == edge), "{added}");
        }
    }

    /// A gateway's settings file.
    pub fn settings(&self, id: &str) -> String {
        path_text(&self.dir.join(id).join("gateway.toml"))
    }

    /// What a process has logged.
    pub fn log(&self, name: &str) -> String {
        fs::read_to_string(self.dir.join(format!("{name}.log"))).unwrap_or_default()
    }

    /// Starts a gateway, and waits until it is ready.
    pub fn start_gateway(&mut self, host: &str, id: &str) {
        self.start_ward(host, id, &["gateway", "--config", &self.settings(id)]);
    }

    /// Starts a program on a host, after it has killed the process of that name.
    pub fn spawn(&mut self, host: &str, name: &str, program: &Path, arguments: &[&str]) {
        self.processes.remove(name);
        let service = Service {
            name: name.to_owned(),
            program: program.to_owned(),
            arguments: arguments.iter().map(|it| (*it).to_owned()).collect(),
            environment: Vec::new(),
            folder: self.dir.clone(),
        };
        let running = self.network.within(host, || service.start());
        self.processes.insert(name.to_owned(), running);
    }

    /// Starts keepalived at both edges, with the file that is shipped.
    pub fn start_keepalived(&mut self) {
        for edge in EDGES {
            let service = keepalived::service(edge, keepalived::SHIPPED_FILE.as_ref(), &self.dir);
            self.processes.remove(&service.name);

            let running = self.network.within(edge, || service.start());
            self.processes.insert(service.name, running);
        }
    }

    /// The state of keepalived at each edge: `MASTER`, `BACKUP`, `FAULT`, or nothing yet.
    pub fn vrrp_states(&self) -> [String; 2] {
        EDGES.map(|edge| keepalived::state(edge, &self.dir))
    }

    /// Waits until one edge is active, and the other could take over; returns the active one.
    ///
    /// # Panics
    /// When that does not happen.
    pub fn wait_for_active(&self) -> &'static str {
        wait::until("one edge is master and one is backup", || {
            let states = self.vrrp_states();
            let active = states.iter().position(|state| state == "MASTER")?;
            (states[1 - active] == "BACKUP").then_some(EDGES[active])
        })
    }

    /// Whether a new connection from `host` gets an answer to an HL7 message within `timeout`. A
    /// twentieth of it is for connecting, so that a caller can try more often than the kernel does.
    pub fn is_answered(&self, host: &str, address: SocketAddr, timeout: Duration) -> bool {
        let exchange = || -> io::Result<bool> {
            let mut tcp = TcpStream::connect_timeout(&address, timeout / 20)?;
            tcp.set_read_timeout(Some(timeout))?;
            tcp.write_all(&hl7::message("probe", "Doe^Jo"))?;
            Ok(hl7::read_frame(&mut tcp)?.is_some())
        };
        self.network.within(host, exchange).unwrap_or(false)
    }

    /// Waits until `host` is answered at the floating address.
    ///
    /// # Panics
    /// When it is not.
    pub fn wait_for_answer(&self, host: &str) {
        wait::until("a new connection is answered", || {
            self.is_answered(host, FLOATING, Duration::from_secs(1))
                .then_some(())
        });
    }

    /// Starts the `servers` or the `devices` of `numbered.py`.
    pub(super) fn start_peers(&mut self, host: &str, role: &str, address: &str) {
        let [script, journal] = [script("numbered.py"), self.journal()].map(|it| path_text(&it));
        let python = self.python.clone();
        self.spawn(host, role, &python, &[&script, role, address, &journal]);
    }

    pub(super) fn journal(&self) -> PathBuf {
        self.dir.join("journal")
    }

    fn enroll(&self, host: &str, id: &str, role: &str, group: &[&str]) {
        let out = path_text(&self.dir.join(id));
        let mut options = vec!["--role", role, "--out", out.as_str()];
        let mut settings = CORE;
        if role == "edge" {
            options.extend(["--floating", "10.20.0.4"]);
            settings = EDGE;
        }
        let invited = [&["--role", role, "--id", id], group].concat();
        self.network
            .within(host, || self.tool.enroll(&invited, &options));
        let written = fs::read_to_string(self.settings(id)).expect("its settings");
        fs::write(self.settings(id), written + settings).expect("a file");
    }

    fn start_ward(&mut self, host: &str, name: &str, arguments: &[&str]) {
        let ward = self.tool.program.clone();
        self.spawn(host, name, &ward, arguments);
        let started = self.processes.get_mut(name);
        started.expect("it was just started").wait_ready();
    }
}

/// The edges have the addresses of the shipped file.
const HOSTS: [(&str, &str); 4] = [
    ("center", "10.20.0.5"),
    ("edge-1", "10.20.0.11"),
    ("edge-1b", "10.20.0.12"),
    ("devices", "10.20.0.64"),
];

const CORE: &str = r#"
[bounds]
connect = ["10.20.0.5"]
ports = ["2575", "11112"]

[[reverse_listener]]
device = "mon-1"
protocol = "hl7"
listen = "10.20.0.5:2600"
service = "orders"
"#;

const EDGE: &str = r#"
[[core]]
id = "core-1"
address = "10.20.0.5:7200"

[[reverse_route]]
device = "mon-1"
protocol = "hl7"
target = "10.20.0.64:2575"
service = "orders"
"#;
