//! Installs the node and the gateways, and writes the files that people use later.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use common::reason::Reason;

use super::World;
use crate::cluster::machine::Machine;
use crate::peers::authority::{Authority, CertificateExpiry};
use crate::peers::hl7::AckServer;
use crate::peers::provider::Provider;
use crate::process::files::create_private_folder;
use crate::process::ports::free_address;
use crate::process::tool::Tool;
use crate::process::wait;
use crate::scenario::sequences::access::layout::{
    APPLICATION_KEY, CONSOLE, DEVICES, GATEWAYS, ISOLATED_DEVICE, NODE_FOLDER, NODE_SETTINGS,
    OPERATOR_FOLDER, POLICIES, PROBE_POLICY, SEAL_FILE, gateway_folder,
};
use crate::scenario::sequences::loopback;
use crate::scenario::sequences::step::Step;
use crate::scenario::sequences::world::Setup;
use crate::site::settings::{self, RESULTS};

impl World {
    /// The hospital before Ward is installed.
    pub(crate) fn new(setup: &Setup) -> Self {
        let dir = tempfile::tempdir_in(&setup.dir).expect("a temporary folder");
        let authority = Authority::new("Web servers");
        let certificate = authority.issue("127.0.0.1", CertificateExpiry::Later);
        let machine = |name| Machine::new(dir.path(), name).expect(Machine::NEEDS);

        let world = Self {
            processes: BTreeMap::new(),
            is_starting: false,
            server: AckServer::start(),
            bytes_before_isolation: 0,
            listeners: DEVICES.map(|device| (device, free_address())).into(),
            provider: Provider::start(&certificate),
            ward: std::path::absolute(&setup.ward).expect("a path"),
            machines: GATEWAYS.map(|name| (name, machine(name))).into(),
            central_machine: machine("central"),
            clock_offset: Duration::ZERO,
            name_count: 0,
            dir,
        };

        world.write("web-ca.pem", &authority.pem);
        world.write("web.pem", &certificate.chain);
        world.write("web.key", &certificate.key);
        world.write("client-secret", "secret");

        for (name, rule) in POLICIES.into_iter().chain([PROBE_POLICY]) {
            world.write(name, format!("@id(\"{name}\")\n{rule}\n"));
        }
        world
    }

    pub(super) fn install(&mut self, step: &Step) {
        let habits = (1..step.arguments.len()).map(|position| step.parsed(position));
        self.provider.set_habits(habits.collect());

        let tool = Tool {
            program: self.ward.clone(),
            operator: self.path(OPERATOR_FOLDER).into(),
        };
        create_private_folder(Path::new(&self.path("backups")));

        if step.argument(0) == "up" {
            self.install_up();
        } else {
            self.install_node(&tool);
            self.install_gateways(&tool);
        }

        tool.run_as_operator(&["key", "add", APPLICATION_KEY], Some(Reason::NameTaken));
        tool.enroll(
            &[CONSOLE, "--role", "viewer"],
            &["--out", &self.path(CONSOLE)],
        );
        self.isolate_device(&tool);
    }

    /// It is served before, so nothing but the order stops it.
    fn isolate_device(&mut self, tool: &Tool) {
        wait::until("the second device is served", || {
            self.send(ISOLATED_DEVICE).ok()
        });

        let line = format!("device contain {ISOLATED_DEVICE} --level isolate --yes --wait=60");
        tool.run_as_operator(&Vec::from_iter(line.split(' ')), None);
        self.bytes_before_isolation = self.server.received().len();
    }

    /// Backups begin with the next start.
    fn install_up(&mut self) {
        self.start("up");
        let ready = wait::within(2 * wait::DEADLINE, || self.exists("ready").then_some(()));
        assert!(ready.is_some(), "{}", self.read("up.log"));

        let text = self.read(NODE_SETTINGS) + &loopback::backup_settings(&self.path("backups"));
        self.write(NODE_SETTINGS, &text);
    }

    fn install_node(&mut self, tool: &Tool) {
        let home = self.path(NODE_FOLDER);
        let text = loopback::node_settings(&home, &self.path(SEAL_FILE), &self.path("backups"));

        create_private_folder(Path::new(&home));
        self.write(NODE_SETTINGS, &text);

        tool.run(&[
            "init",
            "--out",
            &home,
            "--operator-out",
            &self.path(OPERATOR_FOLDER),
        ]);
        self.start("node").wait_ready();
    }

    fn install_gateways(&mut self, tool: &Tool) {
        let tunnel = free_address();
        let core = settings::tunnel(tunnel) + &RESULTS.service(self.server.address, &DEVICES);

        let mut edge = String::new();
        for (device, listener) in &self.listeners {
            let add = ["device", "add", device, "--gateway", "edge"];
            tool.run_as_operator(&add, Some(Reason::DeviceExists));
            edge += &RESULTS.route(device, *listener, (tunnel, "core"));
        }

        for (role, tables) in [("core", core), ("edge", edge)] {
            loopback::install_gateway(tool, &self.path(&gateway_folder(role)), role, &tables);
            self.start(role).wait_ready();
        }
    }
}
