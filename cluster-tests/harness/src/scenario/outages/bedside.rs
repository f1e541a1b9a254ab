//! Nodes, gateways and a collector around one monitor, and how each fault is caused and undone.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use tokio::runtime::Handle;

use super::faults::{ADD_ROUTE, Step};
use super::peers::Peers;
use crate::cluster::clock::Clock;
use crate::peers::authority::{Authority, CertificateExpiry};
use crate::process::ports::free_addresses;
use crate::process::service::{Running, Service, signal};
use crate::process::tool::path_text;
use crate::site::{Site, settings};

pub(super) struct Bedside {
    pub(super) peers: Peers,
    collector: Running,
    pub(super) site: Site,
    clocks: BTreeMap<&'static str, Clock>,
    /// What stands for `{dir}`, `{listen}` and `{free}`.
    values: [(&'static str, String); 3],
}

impl Bedside {
    pub(super) fn start(runtime: &Handle, ward: &Path, dir: &Path) -> Option<Self> {
        let clocks = ["edge", "core", "collector"].map(|name| Some((name, Clock::new(dir, name)?)));
        let clocks: BTreeMap<_, _> = clocks.into_iter().collect::<Option<_>>()?;
        let [listen, free, down, tunnel, reports] = free_addresses();
        let authority = Authority::new("hospital");
        write_files(dir, &authority);
        let mut site = Site::with_elections(runtime, ward, dir);
        let folder = path_text(dir);
        // As under `ward up`, routes of the cluster may use loopback.
        site.gateway_options = &["--one-machine"];
        let collector = start_collector(&site, reports, &clocks["collector"]);
        let both =
            format!("[collector]\naddress = \"{reports}\"\n[bounds]\nports = [\"1024-65535\"]\n");
        // The profiles come last, so that a setting can be appended.
        let core = format!(
            "{both}connect = [\"127.0.0.1\"]\n{}[service_profile.lab]\n",
            settings::tunnel(tunnel)
        );
        let edge = format!(
            "{both}listen = [\"127.0.0.1\"]\n[[core]]\nid = \"core\"\naddress = \"{tunnel}\"\n\
             [tls.devices]\nclient_ca = \"{folder}/ca.pem\"\n\
             certificates = [{{ chain = \"{folder}/edge.pem\", key = \"{folder}/edge.key\" }}]\n\
             [route_profile.bed]\n"
        );
        for (role, rest) in [("core", core), ("edge", edge)] {
            site.start_gateway_with(clocks[role].environment(), role, role, &rest);
        }
        let peers = Peers::start(
            listen,
            &authority.issue("127.0.0.1", CertificateExpiry::Past),
        );
        let values = [
            ("{dir}", folder),
            ("{listen}", listen.to_string()),
            ("{free}", free.to_string()),
        ];
        let bedside = Self {
            peers,
            collector,
            site,
            clocks,
            values,
        };
        for (name, server) in [("lab", bedside.peers.server), ("down", down)] {
            bedside.run(&format!(
                "service add {name} --protocol hl7 --upstream {server} --profile lab --wait=60"
            ));
        }
        bedside.run(ADD_ROUTE);
        bedside.run("route add mon-2 --listen {listen} --from 127.0.1.2 --service lab");
        Some(bedside)
    }

    pub(super) fn apply(&mut self, step: &Step) {
        match *step {
            Step::Server(fault) => self.peers.state().server = Some(fault),
            Step::Monitor(fault) => self.peers.state().monitor = Some(fault),
            Step::Command(command, _) => self.run(command),
            Step::Profile(name, line) => self.reload(name, |text| text + &self.fill(line)),
            Step::Kill(name) => self.site.kill(name),
            Step::Pause(name) => self.signal(name, Signal::STOP),
            Step::Restart(name) => self.restart(name),
            Step::Partition(name) => self.site.cut_off(&[name]),
            Step::Clock(name, hours) => {
                self.clocks[name].set(Duration::from_hours(hours.unsigned_abs()), hours > 0);
                std::thread::sleep(crate::cluster::clock::CLOCKS_FOLLOW);
            }
        }
    }

    pub(super) fn undo(&mut self, step: &Step) {
        match *step {
            Step::Server(_) => self.peers.state().server = None,
            Step::Monitor(_) => self.peers.state().monitor = None,
            Step::Command(_, command) => self.run(command),
            Step::Profile(name, line) => {
                self.reload(name, |text| text.replace(&self.fill(line), ""))
            }
            Step::Kill(name) => self.site.restart(name),
            Step::Pause(name) => self.signal(name, Signal::CONT),
            Step::Restart(_) => {}
            Step::Partition(_) => self.site.reopen(),
            Step::Clock(name, _) => self.clocks[name].set(Duration::ZERO, true),
        }
    }

    fn fill(&self, text: &str) -> String {
        let values = self.values.iter();
        values.fold(text.to_owned(), |text, (name, value)| {
            text.replace(name, value)
        })
    }

    fn run(&self, command: &str) {
        let command = self.fill(command);
        self.site
            .cluster
            .tool
            .run_as_operator(&Vec::from_iter(command.split(' ')), None);
    }

    fn reload(&self, gateway: &str, change: impl FnOnce(String) -> String) {
        let path = self.site.home(gateway).join("gateway.toml");
        fs::write(
            &path,
            change(fs::read_to_string(&path).expect("its settings")),
        )
        .expect("a file");
        self.run(&format!("gateway reload --config {}", path_text(&path)));
    }

    fn restart(&mut self, gateway: &str) {
        self.site.kill(gateway);
        self.site.restart(gateway);
    }

    fn signal(&self, name: &str, with: Signal) {
        let cluster = &self.site.cluster;
        match name {
            "collector" => signal(self.collector.pid(), with),
            "nodes" => cluster
                .numbers()
                .filter_map(|node| cluster.pid(node))
                .for_each(|pid| signal(pid, with)),
            gateway => self.site.signal(&[gateway], with),
        }
    }
}

fn write_files(dir: &Path, authority: &Authority) {
    let issued = authority.issue("127.0.0.1", CertificateExpiry::Later);
    let policy =
        "@id(\"forbid\") forbid (principal, action == Ward::Action::\"Connect\", resource);";
    for (name, text) in [
        ("ca.pem", &*authority.pem),
        ("edge.pem", &issued.chain),
        ("edge.key", &issued.key),
        ("forbid.cedar", policy),
    ] {
        fs::write(dir.join(name), text).expect("a file");
        fs::set_permissions(
            dir.join(name),
            std::os::unix::fs::PermissionsExt::from_mode(0o600),
        )
        .expect("a file");
    }
}

fn start_collector(site: &Site, listen: SocketAddr, clock: &Clock) -> Running {
    let tool = &site.cluster.tool;
    let home = path_text(&site.home("collector"));
    tool.enroll(
        &["--role", "app", "--id", "collector"],
        &["--role", "app", "--out", &home],
    );
    tool.run_as_operator(&["collector", "register", &listen.to_string()], None);
    let config = format!("{home}/collector.toml");
    fs::write(&config, format!("listen = \"{listen}\"\n")).expect("a file");
    let service = Service {
        name: "collector".to_owned(),
        program: tool.program.clone(),
        arguments: ["collector", "--config", &config].map(String::from).into(),
        environment: clock.environment(),
        folder: site.cluster.root().to_owned(),
    };
    let mut running = service.start();
    running.wait_ready();
    running
}
