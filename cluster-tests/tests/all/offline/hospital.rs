//! A node, a core and an edge, whose devices send HL7. Each gateway has a machine of its own.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster_harness::network::capture::contains;
use cluster_harness::peers::hl7::{self, AckServer};
use cluster_harness::process::ports::free_address;
use cluster_harness::process::tool::path_text;
use cluster_harness::process::wait;
use cluster_harness::site::Site;
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

pub(super) const GATEWAYS: [&str; 2] = ["core", "edge"];

/// No order concerns it.
pub(super) const MONITOR: &str = "mon-1";
/// The tests isolate it.
pub(super) const PUMP: &str = "pump-1";
/// It has an offline allowance of an hour.
pub(super) const KIOSK: &str = "kiosk-1";
/// The tests allow it plain text.
pub(super) const ANALYSER: &str = "lab-1";

const DEVICES: [&str; 4] = [MONITOR, PUMP, KIOSK, ANALYSER];

/// Dropping it kills the processes, and then removes the files.
pub(super) struct Hospital {
    pub(super) site: Site,
    /// Where each device connects, by the edge's host.
    listeners: BTreeMap<(&'static str, &'static str), SocketAddr>,
    /// Behind the core.
    server: AckServer,
    /// Where the edge sends plain text.
    plain_server: AckServer,
    tunnel: SocketAddr,
    message_count: AtomicUsize,
    _runtime: Runtime,
    dir: TempDir,
}

impl Hospital {
    /// Returns when each device was served. `None` if the test is skipped.
    pub(super) fn start() -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let runtime = Runtime::new().unwrap();

        let mut hospital = Self {
            site: Site::with_machines(runtime.handle(), WARD.as_ref(), dir.path())?,
            listeners: BTreeMap::new(),
            server: AckServer::start(),
            plain_server: AckServer::start(),
            tunnel: free_address(),
            message_count: AtomicUsize::new(0),
            _runtime: runtime,
            dir,
        };

        for device in DEVICES {
            let allowance_s = (device == KIOSK).then_some(3_600);
            hospital.site.enroll(device, "edge", allowance_s);
        }
        hospital.start_core();
        hospital.start_edge("edge");

        for device in DEVICES {
            hospital.wait_until_served(device);
        }
        for gateway in GATEWAYS {
            hospital.wait_until_saved(gateway, MONITOR);
        }
        Some(hospital)
    }

    fn start_core(&mut self) {
        let settings = format!(
            "[tunnel]\nlisten = '{}'\n\
             [archive]\nmode = 'on'\ndir = '{}'\n\
             [bounds]\nconnect = {BOUNDS}\n[reverse_bounds]\nlisten = {BOUNDS}\n\
             [[service]]\nname = 'results'\nprotocol = 'hl7'\nupstream = '{}'\n\
             devices = {DEVICES:?}\n",
            self.tunnel,
            self.archive(),
            self.server.address,
        );

        self.site.start_gateway("core", "core", &settings);
    }

    /// Enrols and starts a host of the gateway `edge`, with listeners of its own.
    pub(super) fn start_edge(&mut self, host: &'static str) {
        let mut tables = vec![format!(
            "[[core]]\nid = 'core'\naddress = '{}'\n\
             [bounds]\nlisten = {BOUNDS}\n[reverse_bounds]\nconnect = {BOUNDS}\n",
            self.tunnel
        )];

        for device in DEVICES {
            let listen = free_address();
            self.listeners.insert((host, device), listen);

            tables.push(format!(
                "[[route]]\ndevice = '{device}'\nprotocol = 'hl7'\nlisten = '{listen}'\n\
                 service = 'results'\nplain = '{}'\n",
                self.plain_server.address
            ));
        }
        self.site.start_gateway(host, "edge", &tables.concat());
    }

    pub(super) fn stop_kms(&mut self) {
        self.site.cluster.kill(1);
    }

    pub(super) fn start_kms(&mut self) {
        self.site.cluster.restart(1);
    }

    pub(super) fn reboot(&mut self, gateway: &str) {
        self.site.power_off(gateway);
        self.site.restart(gateway);
    }

    pub(super) fn listener(&self, host: &'static str, device: &'static str) -> SocketAddr {
        self.listeners[&(host, device)]
    }

    pub(super) fn archive(&self) -> String {
        path_text(&self.site.home("core").join("archive"))
    }

    pub(super) fn state_file(&self, gateway: &str) -> PathBuf {
        self.site.home(gateway).join("state/containment.toml")
    }

    pub(super) fn wait_until_saved(&self, gateway: &str, text: &str) {
        wait::until(&format!("{gateway} has saved {text}"), || {
            let saved = fs::read_to_string(self.state_file(gateway)).ok()?;
            saved.contains(text).then_some(())
        });
    }

    /// A message that no other equals. Its sending application begins with the device's id.
    pub(super) fn message(&self, device: &str) -> Vec<u8> {
        let number = self.message_count.fetch_add(1, Ordering::Relaxed);

        hl7::message_from(&format!("{device}.{number}"), "1", "DOE^JANE")
    }

    pub(super) fn has_arrived(&self, message: &[u8]) -> bool {
        contains(&self.server.received(), message)
    }

    pub(super) fn has_arrived_in_plain_text(&self, message: &[u8]) -> bool {
        contains(&self.plain_server.received(), message)
    }

    /// Sends a new message on a new connection, and returns it with what the device has met.
    pub(super) fn send(&self, host: &'static str, device: &'static str) -> Sent {
        let message = self.message(device);
        let answer = hl7::exchange(self.listener(host, device), &message);

        Sent { message, answer }
    }

    #[track_caller]
    pub(super) fn wait_until_served(&self, device: &'static str) {
        self.wait_until_served_by("edge", device);
    }

    #[track_caller]
    pub(super) fn wait_until_served_by(&self, host: &'static str, device: &'static str) {
        wait::until(&format!("{host} serves {device}"), || {
            let sent = self.send(host, device);
            (sent.answer.is_ok() && self.has_arrived(&sent.message)).then_some(())
        });
    }

    /// The monitor is served before and after, so the path works, and has had time to deliver.
    #[track_caller]
    pub(super) fn assert_cut_off(&self, device: &'static str) {
        self.wait_until_served(MONITOR);
        let sent = self.send("edge", device);
        self.wait_until_served(MONITOR);

        assert!(sent.answer.is_err(), "{device} has got an answer");
        assert!(!self.has_arrived(&sent.message), "{device} has passed");
        assert!(!self.has_arrived_in_plain_text(&sent.message));
    }

    /// Runs the tool once, whatever its result.
    pub(super) fn run(&self, line: &str) -> Output {
        let mut command = self.site.command();

        command.args(line.split_whitespace()).output().unwrap()
    }

    #[track_caller]
    pub(super) fn succeed(&self, line: &str) -> Vec<u8> {
        let output = self.run(line);

        assert!(output.status.success(), "ward {line}: {output:?}");
        output.stdout
    }

    /// What the tool prints, also if it fails; null if it prints nothing.
    pub(super) fn json(&self, line: &str) -> Value {
        let output = self.run(&format!("--output json {line}"));

        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// Runs `ward gateway ORDER` on a gateway's host.
    #[track_caller]
    pub(super) fn order_locally(&self, gateway: &str, order: &str) {
        let settings = path_text(&self.site.home(gateway).join("gateway.toml"));

        self.succeed(&format!("gateway {order} --config {settings}"));
    }

    /// Isolates a device, and waits until the order is complete.
    #[track_caller]
    pub(super) fn isolate(&self, device: &str) {
        self.succeed(&format!(
            "device contain {device} --level isolate --yes --wait=60"
        ));
    }

    /// Isolates a device, and returns the gateways for which the order still waits when one end
    /// of the tunnel could have completed it.
    #[track_caller]
    pub(super) fn isolate_pending(&self, device: &str) -> Vec<String> {
        let report = self.json(&format!(
            "device contain {device} --level isolate --yes --wait=4"
        ));
        assert_eq!(report["complete"], false, "{report}");

        let pending = report["pending"].as_array().unwrap().iter();
        let mut ids: Vec<_> = pending
            .map(|gateway| gateway["gateway"].as_str().unwrap().to_owned())
            .collect();
        ids.sort();
        ids
    }

    #[track_caller]
    pub(super) fn wait_until_complete(&self, device: &str) {
        wait::until("the order is complete", || {
            let shown = self.json(&format!("device show {device}"));
            (shown["complete"] == true).then_some(())
        });
    }

    /// Two operators allow the analyser plain text for a day. Returns when the edge has the order.
    pub(super) fn allow_plain_text(&self) {
        let tool = &self.site.cluster.tool;
        let colleague = path_text(&self.dir.path().join("bob"));
        tool.enroll(&["bob", "--role", "administrator"], &["--out", &colleague]);

        let order = format!("device allow-plaintext {ANALYSER} --for 24h --reason test");
        let request = || {
            let mut command = Command::new(WARD);
            command.args(["--data-dir", &colleague]);
            command.args(order.split(' ')).output().unwrap()
        };

        // Nobody may approve for the operator who has invited them.
        let refusal = String::from_utf8(request().stderr).unwrap();
        let (_, rest) = refusal.split_once("ward approve ").expect(&refusal);
        let id = rest.split(['`', ' ', '\n']).next().unwrap();
        self.succeed(&format!("approve {id} --yes"));

        let approved = request();
        assert!(approved.status.success(), "{approved:?}");
        self.wait_until_saved("edge", "ConnectPlain");
    }

    /// Waits until `ward cluster status --check` passes for these areas.
    #[track_caller]
    pub(super) fn wait_until_good(&self, areas: &str) {
        let line = format!("cluster status --check --only {areas}");
        let passes = || self.run(&line).status.success().then_some(());

        // The last attempt shows why not.
        if wait::within(wait::DEADLINE, passes).is_none() {
            self.succeed(&line);
        }
    }
}

impl Drop for Hospital {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.site.print_ends_of_logs();
        }
    }
}

pub(super) struct Sent {
    pub(super) message: Vec<u8>,
    pub(super) answer: io::Result<Vec<u8>>,
}

/// The addresses and ports that routes of the cluster may use.
const BOUNDS: &str = "['10.20.0.0/24']\nports = ['2575-2999']";
