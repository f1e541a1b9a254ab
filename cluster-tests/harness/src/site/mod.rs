//! A site on one machine: a cluster of three nodes and pairs of gateways, enrolled on the command
//! line, each process with its own settings.
//!
//! Clients reach each node through a [`Relay`], whose address the node advertises; so a gateway can
//! be cut off from the KMS and from nothing else.
//!
//! [`Relay`]: crate::network::relay::Relay

mod machines;
pub(crate) mod settings;

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::reason::Reason;
use futures::StreamExt;
use kms_client::Client;
use kms_client::model::NewDevice;
use rustix::process::{Pid, Signal};
use tokio::runtime::Handle;

use crate::cluster::clients::metrics_page;
use crate::cluster::clock::{CLOCKS_FOLLOW, Clock};
use crate::cluster::machine::Machine;
use crate::cluster::{Cluster, FaultSupport, Plan};
use crate::network::relay::Relay;
use crate::process::ports::free_address;
use crate::process::service::{Running, Service, signal};
use crate::process::tool::path_text;
use crate::process::{files, wait};

/// The cluster and its gateways while they run. Dropping it kills every process.
pub struct Site {
    // First, so that gateways end before the nodes.
    gateways: BTreeMap<String, Gateway>,
    /// The nodes, and the tool as their operator.
    pub cluster: Cluster,
    /// Further options of the gateways that are started from now on.
    pub gateway_options: &'static [&'static str],
    /// Their program, if it is not the tool under test.
    pub gateway_program: Option<PathBuf>,
    /// How long their first start may take.
    start_timeout: Duration,
    root: PathBuf,
    /// The gateways' clock, where the site has clocks of its own, and how far it is ahead.
    clock: Option<(Clock, Duration)>,
    /// Whether each gateway gets a machine of its own.
    has_machines: bool,
}

/// A gateway, which can be killed and started again.
struct Gateway {
    service: Service,
    machine: Option<Machine>,
    running: Option<Running>,
    ops: SocketAddr,
}

/// A device of a pair.
pub struct DevicePort {
    pub device: String,
    pub address: SocketAddr,
}

impl Site {
    /// Makes a cluster of three nodes with slow timers below `root`, and waits until all vote.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start(runtime: &Handle, ward: &Path, root: &Path) -> Self {
        let support = FaultSupport {
            slow_timers: true,
            ..FaultSupport::default()
        };
        Self::start_with(runtime, ward, root, NODES, support).expect("relays need nothing")
    }

    /// The same with the product's timers, for a scenario in which nodes fail or are overloaded.
    ///
    /// # Panics
    /// When it does not start.
    pub fn with_elections(runtime: &Handle, ward: &Path, root: &Path) -> Self {
        let support = FaultSupport::default();
        Self::start_with(runtime, ward, root, NODES, support).expect("relays need nothing")
    }

    /// As [`Self::start`], with its own wall clocks. `None` where there are none; the skip is
    /// reported.
    ///
    /// # Panics
    /// When it does not start.
    pub fn with_clocks(runtime: &Handle, ward: &Path, root: &Path) -> Option<Self> {
        let support = FaultSupport {
            clocks: true,
            slow_timers: true,
            ..FaultSupport::default()
        };
        let mut site = Self::start_with(runtime, ward, root, NODES, support)?;
        let clock = Clock::new(root, "gateways").expect("the nodes have theirs");
        site.clock = Some((clock, Duration::ZERO));
        Some(site)
    }

    fn start_with(
        runtime: &Handle,
        ward: &Path,
        root: &Path,
        nodes: usize,
        support: FaultSupport,
    ) -> Option<Self> {
        let plan = Plan {
            ward: ward.to_owned(),
            root: root.to_owned(),
            nodes,
            fault_support: FaultSupport {
                relays: true,
                ..support
            },
        };
        Some(Self {
            gateways: BTreeMap::new(),
            cluster: Cluster::start(runtime, &plan)?,
            root: root.to_owned(),
            gateway_options: &[],
            gateway_program: None,
            start_timeout: wait::DEADLINE,
            clock: None,
            has_machines: false,
        })
    }

    /// Advances the wall clock of every process of the site; all have followed when this returns.
    ///
    /// # Panics
    /// When the site has no clocks of its own.
    pub fn advance_clocks(&mut self, time: Duration) {
        let (clock, ahead) = self.clock.as_mut().expect("clocks of its own");
        *ahead += time;
        clock.set(*ahead, true);
        for node in self.cluster.numbers() {
            self.cluster.skew_clock(node, *ahead, true);
        }
        for machine in self
            .gateways
            .values_mut()
            .filter_map(|it| it.machine.as_mut())
        {
            machine.set_clock(*ahead, 0);
            machine.add_uptime(time);
        }
        // The clock of a process cannot be read from outside.
        std::thread::sleep(CLOCKS_FOLLOW);
    }

    /// The time by the clocks of its processes, in milliseconds since 1970-01-01 UTC.
    pub fn now_ms(&self) -> u64 {
        sys::clock::wall_ms() + self.elapsed().as_secs() * 1000
    }

    /// The folder of the operator's identity.
    pub fn operator(&self) -> PathBuf {
        self.cluster.tool.operator.clone()
    }

    /// Starts the gateways `edge-N` and `core-N`, with a route to `upstream` for each device. A
    /// device is enrolled with the offline allowance that is named, in seconds, or the usual one.
    ///
    /// # Panics
    /// When they do not start.
    pub fn start_pair(
        &mut self,
        number: usize,
        devices: &[(String, Option<u32>)],
        upstream: SocketAddr,
    ) -> Vec<DevicePort> {
        let edge = format!("edge-{number}");
        let core = format!("core-{number}");
        let tunnel = free_address();
        let ids: Vec<&str> = devices.iter().map(|(device, _)| device.as_str()).collect();
        self.start_gateway(
            &core,
            "core",
            &self.core_with_archive(&core, tunnel, upstream, &ids),
        );
        let mut entries = Vec::new();
        let mut settings = String::new();
        for (device, allowance) in devices {
            self.enroll(device, &edge, *allowance);
            let address = free_address();
            settings += &STREAM.route(device, address, (tunnel, &core));
            let device = device.clone();
            entries.push(DevicePort { device, address });
        }
        self.start_gateway(&edge, "edge", &settings);
        entries
    }

    /// Starts the gateway `core` and edges for many devices. Returns each edge's listener, which
    /// [`DEVICES_PER_EDGE`] of them share, each with its [`source_address`].
    ///
    /// # Panics
    /// When they do not start.
    pub fn many_devices(
        &mut self,
        runtime: &Handle,
        devices: usize,
        upstream: SocketAddr,
        archives: bool,
    ) -> Vec<SocketAddr> {
        let tunnel = free_address();
        let ids: Vec<String> = (0..devices)
            .map(|number| format!("device-{number}"))
            .collect();
        let names: Vec<&str> = ids.iter().map(String::as_str).collect();
        let core = if archives {
            self.core_with_archive("core", tunnel, upstream, &names)
        } else {
            settings::tunnel(tunnel) + &STREAM.service(upstream, &names)
        };
        self.start_gateway("core", "core", &core);

        self.start_timeout += CERTIFICATE_TIME_MAX.mul_f64(devices as f64);
        let edges = ids.chunks(DEVICES_PER_EDGE).enumerate();
        edges
            .map(|(index, ids)| self.start_shared_edge(runtime, index, ids, tunnel))
            .collect()
    }

    /// Enrols the devices of one of these edges and starts it; returns its listener.
    fn start_shared_edge(
        &mut self,
        runtime: &Handle,
        index: usize,
        ids: &[String],
        tunnel: SocketAddr,
    ) -> SocketAddr {
        let name = format!("edge-{index}");
        let client = Client::open(self.operator()).expect("the operator's identity");
        let enroll = futures::stream::iter(ids).for_each_concurrent(32, async |id| {
            let device = NewDevice {
                id: id.clone(),
                gateway: Some(name.clone()),
                ..NewDevice::default()
            };
            client.enroll_device(&device).await.expect("it is enrolled");
        });
        runtime.block_on(enroll);

        let listen = free_address();
        let mut edge = String::new();
        for (number, device) in (index * DEVICES_PER_EDGE..).zip(ids) {
            edge += &STREAM.route(device, listen, (tunnel, "core"));
            edge += &format!("from = [\"{}\"]\n", source_address(number));
        }
        self.start_gateway(&name, "edge", &edge);
        listen
    }

    /// Settings of a core that archives in its folder what goes to the server.
    fn core_with_archive(
        &self,
        core: &str,
        tunnel: SocketAddr,
        upstream: SocketAddr,
        devices: &[&str],
    ) -> String {
        [
            settings::tunnel(tunnel),
            settings::archive(&self.home(core).join("archive")),
            STREAM.service(upstream, devices),
        ]
        .concat()
    }

    /// Enrols a device at an edge, with this offline allowance in seconds or the usual one.
    ///
    /// # Panics
    /// When it is refused.
    pub fn enroll(&self, device: &str, edge: &str, allowance: Option<u32>) {
        let mut enroll = vec!["device", "enroll", device, "--gateway", edge];
        let seconds = allowance.map(|seconds| seconds.to_string());
        if let Some(seconds) = &seconds {
            enroll.extend(["--offline-allowance", seconds]);
        }
        let done = Some(Reason::DeviceExists);
        self.cluster.tool.run_as_operator(&enroll, done);
    }

    /// The folder of a device's identity at its edge, once it has one.
    ///
    /// # Panics
    /// When it gets none.
    pub fn device_identity(&self, edge: &str, device: &str) -> PathBuf {
        let folder = self.home(edge).join("state/devices").join(device);
        wait::until("a device's certificate", || {
            folder.join("cert.pem").exists().then_some(())
        });
        folder
    }

    /// The folder of a gateway: its settings, identity, state and archive.
    pub fn home(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// The process of the gateway with this name.
    ///
    /// # Panics
    /// When there is none.
    pub fn pid(&self, name: &str) -> Pid {
        let gateway = self.gateways.get(name).expect("a gateway of the site");
        gateway.running.as_ref().expect("it runs").pid()
    }

    /// Kills a gateway; it stays down.
    ///
    /// # Panics
    /// When there is none of this name.
    pub fn kill(&mut self, name: &str) {
        let gateway = self.gateways.get_mut(name).expect("a gateway of the site");
        drop(gateway.running.take());
    }

    /// Asks a gateway to end, as for its replacement, and starts it again.
    ///
    /// # Panics
    /// When it fails, or does not start.
    pub fn replace(&mut self, name: &str) {
        let gateway = self.gateways.get_mut(name).expect("a gateway of the site");
        gateway.running.take().expect("it runs").stop();
        gateway.start();
    }

    /// Starts a gateway that is down, and waits until it serves.
    ///
    /// # Panics
    /// When it does not start.
    pub fn restart(&mut self, name: &str) {
        let gateway = self.gateways.get_mut(name).expect("a gateway of the site");
        gateway.start();
    }

    /// Sends a signal to the gateways with these names.
    pub fn signal(&self, names: &[&str], with: Signal) {
        for name in names {
            signal(self.pid(name), with);
        }
    }

    /// Whether the gateways' connections to the KMS can be told apart on this machine.
    pub fn can_cut_off(&self) -> bool {
        let mut gateways = self.gateways.keys();
        gateways.all(|name| Relay::can_identify(self.pid(name)))
    }

    /// Cuts these gateways off from the KMS, and from nothing else.
    pub fn cut_off(&self, names: &[&str]) {
        let processes: Vec<Pid> = names.iter().map(|name| self.pid(name)).collect();
        for relay in &self.cluster.relays {
            relay.cut(&processes);
        }
    }

    /// The sum of all figures on a gateway's metrics page whose lines begin so; `None` while it
    /// does not answer.
    ///
    /// # Panics
    /// When there is none of this name.
    pub fn metric(&self, name: &str, line: &str) -> Option<f64> {
        let page = metrics_page(self.gateways.get(name).expect("a gateway").ops)?;
        let figures = page.lines().filter(|it| it.starts_with(line));
        let figures = figures.filter_map(|it| it.rsplit(' ').next()?.parse::<f64>().ok());
        Some(figures.sum())
    }

    /// Prints the last lines of each gateway's log, for a failure whose folder is removed.
    pub fn print_ends_of_logs(&self) {
        for gateway in self.gateways.values() {
            gateway.service.print_end_of_log();
        }
    }

    /// Restores the connections to the KMS.
    pub fn reopen(&self) {
        for relay in &self.cluster.relays {
            relay.reopen();
        }
    }

    /// Asks every process to end; none may fail.
    ///
    /// # Panics
    /// When one does.
    pub fn stop(mut self) {
        self.stop_gateways();
        self.cluster.stop();
    }

    /// Asks the gateways to end; what they have archived can still be opened.
    ///
    /// # Panics
    /// When one fails.
    pub fn stop_gateways(&mut self) {
        // By name: cores, then edges.
        for gateway in self.gateways.values_mut() {
            if let Some(running) = gateway.running.take() {
                running.stop();
            }
        }
    }

    /// Enrols a gateway and starts it: with the settings that all of a site have, and the `rest`.
    /// The name `ID@HOST` is a host that replaces the one of the gateway `ID`.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start_gateway(&mut self, name: &str, role: &str, rest: &str) {
        let environment = match &self.clock {
            Some((clock, _)) => clock.environment(),
            None => Vec::new(),
        };
        self.start_gateway_with(environment, name, role, rest);
    }

    /// The same, with additional environment variables.
    ///
    /// # Panics
    /// When it does not start.
    pub fn start_gateway_with(
        &mut self,
        environment: Vec<(String, String)>,
        name: &str,
        role: &str,
        rest: &str,
    ) {
        let home = self.root.join(name);
        files::create_private_folder(&home);
        let home = path_text(&home);
        let ops = free_address();
        let id = name.split_once('@').map_or(name, |(id, _)| id);
        let settings = settings::gateway(&home, id, role, ops, rest);
        let config = format!("{home}/gateway.toml");
        fs::write(&config, settings).expect("a file");
        let tool = &self.cluster.tool;
        tool.enroll(
            &["--role", role, "--id", id],
            &["--role", role, "--out", &home],
        );
        let service = Service {
            name: name.to_owned(),
            program: self
                .gateway_program
                .as_ref()
                .unwrap_or(&tool.program)
                .clone(),
            arguments: ["gateway", "--config", &config]
                .iter()
                .chain(self.gateway_options)
                .map(ToString::to_string)
                .collect(),
            environment,
            folder: self.root.clone(),
        };

        let mut gateway = Gateway {
            service,
            machine: self.has_machines.then(|| self.create_machine(name)),
            running: None,
            ops,
        };
        gateway.spawn().wait_ready_at_most(self.start_timeout);
        self.gateways.insert(name.to_owned(), gateway);
    }
}

impl Gateway {
    fn start(&mut self) {
        self.spawn().wait_ready();
    }

    fn spawn(&mut self) -> &mut Running {
        let running = match &self.machine {
            Some(machine) => machine.start(&self.service),
            None => self.service.start(),
        };
        self.running.insert(running)
    }
}

/// The address of the device with this number among [`many_devices`](Site::many_devices), all of
/// them loopback.
pub fn source_address(number: usize) -> Ipv4Addr {
    let first = u32::from(Ipv4Addr::new(127, 1, 0, 1));
    Ipv4Addr::from(first + u32::try_from(number).expect("fewer than loopback has addresses"))
}

/// The server of pairs and crowds.
const STREAM: settings::Service<'_> = settings::Service {
    name: "stream",
    protocol: "tcp",
};

/// The data threads of each gateway.
pub const DATA_THREADS: usize = 2;

/// The routes of so many fit into an edge's settings.
pub const DEVICES_PER_EDGE: usize = 5_000;

/// What each device may add to the first start of its edge.
const CERTIFICATE_TIME_MAX: Duration = Duration::from_millis(100);

const NODES: usize = 3;
