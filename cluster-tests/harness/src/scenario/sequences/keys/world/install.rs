//! Installs and starts the node, the gateways and the agent.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use super::World;
use super::agent::Agent;
use super::volumes::Volumes;
use crate::cluster::clock::Clock;
use crate::peers::hl7::AckServer;
use crate::process::files::create_private_folder;
use crate::process::ports::free_address;
use crate::process::tool::{Tool, path_text};
use crate::scenario::sequences::keys::layout::{DEVICES, Process, Volume};
use crate::scenario::sequences::loopback;
use crate::scenario::sequences::world::Setup;
use crate::site::settings::{self, RESULTS};

impl World {
    pub(crate) fn start(setup: &Setup) -> Self {
        let dir = tempfile::tempdir_in(&setup.dir).expect("a temporary folder");

        let mut world = Self {
            processes: BTreeMap::new(),
            is_connected: false,
            agent: Agent {
                address: free_address(),
                token_file: dir.path().join("agent/token"),
            },
            array: None,
            server: AckServer::start(),
            listeners: BTreeMap::new(),
            volumes: Volumes::new(dir.path()),
            tool: Tool {
                program: std::path::absolute(&setup.ward).expect("a path"),
                operator: dir.path().join("node/operator"),
            },
            clock: Clock::new(dir.path(), "all").expect("faketime"),
            clock_offset: Duration::ZERO,
            value_count: 0,
            saved_file: None,
            dir,
        };

        world.install_node();
        world.install_gateways();
        world.install_agent();

        world
    }

    /// Each file of settings ends with the table that the step `set` changes.
    fn install_node(&mut self) {
        let home = self.path("node");
        let seal = self.path("seal");
        let backups = path_text(&self.volumes.folder(Volume::Backups));
        let text = loopback::node_settings(&home, &seal, &backups);

        create_private_folder(Path::new(&home));
        fs::write(self.settings_file(Process::Node), text).expect("a file");

        self.tool.run(&["init", "--out", &home]);
        self.start_process(Process::Node);
    }

    fn install_gateways(&mut self) {
        for device in DEVICES {
            self.set_up(&format!("device add {device} --gateway edge"));
        }

        let (core, edge) = self.tables_for(Process::Core);
        self.install_gateway("core", &core);
        self.install_gateway("edge", &edge);
    }

    /// Chooses the addresses of a core. Returns its own tables, and the edge's routes to it.
    pub(super) fn tables_for(&mut self, core: Process) -> (String, String) {
        let tunnel = free_address();
        let own = [
            settings::tunnel(tunnel),
            RESULTS.service(self.server.address, &DEVICES),
            settings::archive(&self.written_folder(core)),
        ];

        let mut routes = String::new();
        for device in DEVICES {
            let listener = free_address();
            self.listeners.insert((device, core), listener);
            routes += &RESULTS.route(device, listener, (tunnel, &core.to_string()));
        }
        (own.concat(), routes)
    }

    fn install_gateway(&mut self, role: &str, tables: &str) {
        let home = self.path(role);

        loopback::install_gateway(&self.tool, &home, role, tables);
        self.start_gateway(role);
    }

    pub(super) fn start_gateway(&mut self, id: &str) {
        let line = format!("gateway --config {}/gateway.toml", self.path(id));

        self.spawn(id, &line).wait_ready();
    }

    fn install_agent(&mut self) {
        let home = self.path("agent");

        self.tool
            .enroll(&["--role", "app", "--id", "db"], &["--out", &home]);
        self.set_up("key grant app:db --permanent");
        self.set_up("secret grant app:db app/db/* --write --permanent");

        let address = self.agent.address;
        let token_file = path_text(&self.agent.token_file);
        let line = format!("--data-dir {home} agent --listen {address} --token-file {token_file}");
        self.spawn("agent", &line).wait_ready();
    }

    fn set_up(&self, line: &str) {
        self.tool
            .run_as_operator(&Vec::from_iter(line.split(' ')), None);
    }
}
