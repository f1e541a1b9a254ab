//! The running hospital of one sequence: its hosts, Ward's processes, and the devices' traffic.

mod clone;
mod commands;
mod cores;
mod faults;
mod inline;
mod install;
mod network;
mod paths;
mod probes;
mod radius;
mod receivers;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

pub(super) use self::commands::{Outcome, may_be_stored};
use self::cores::SecondCore;
use self::inline::Bed;
use self::radius::Radius;
pub(super) use self::radius::Vlans;
use self::receivers::Receivers;
use super::layout::{MEMBERS, Part};
use super::step::Topic;
use crate::cluster::boot_id::BootId;
use crate::cluster::clock::Clock;
use crate::cluster::disk::Disk;
use crate::cluster::machine::Machine;
use crate::network::namespaces::Network;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::{keepalived, wait};

/// The version under test, and where its files go.
pub struct Setup {
    pub ward: PathBuf,
    /// The keepalived.conf that this version ships.
    pub keepalived_file: PathBuf,
    /// Each sequence has a temporary folder in it.
    pub dir: PathBuf,
}

impl Setup {
    /// What [`Self::is_possible`] tests.
    pub fn needs(topic: Topic) -> &'static str {
        match topic {
            Topic::Traffic => {
                "root, iproute2, nftables, keepalived, FreeRADIUS, curl and systemctl"
            }
            Topic::Keys => "root, loop devices, e2fsprogs, bindfs, faketime and PyKMIP",
            Topic::Access => "root, faketime, unshare, setpriv, openssl and curl",
        }
    }

    pub fn is_possible(topic: Topic) -> bool {
        let has = |program| Command::new(program).arg("--version").output().is_ok();

        match topic {
            Topic::Traffic => {
                has("nft")
                    && has("systemctl")
                    && keepalived::is_installed()
                    && crate::peers::radius::is_installed()
                    && Network::is_possible()
            }
            Topic::Keys => {
                let temporary = tempfile::tempdir().expect("a temporary folder");
                let dir = temporary.path();
                let disk = Disk::new(dir, "probe", &dir.join("probe"), 8 << 20);

                disk.is_some()
                    && Clock::new(dir, "probe").is_some()
                    && testkit::Share::is_possible()
                    && crate::peers::kmip::python().is_some()
            }
            Topic::Access => {
                let dir = tempfile::tempdir().expect("a temporary folder");
                let has_machines = Machine::new(dir.path(), "probe").is_some();

                has_machines && has("openssl") && has("curl")
            }
        }
    }
}

/// Dropping it kills the processes, and then removes the hosts and the files.
pub(super) struct World {
    /// By the name of their log.
    processes: BTreeMap<String, Running>,
    /// Of the gateways whose host has rebooted.
    boot_ids: BTreeMap<&'static str, BootId>,
    second_core: SecondCore,
    /// Those that have the rules of a fault.
    filtering_hosts: BTreeSet<&'static str>,
    receivers: Receivers,
    /// From the first step at the box on.
    bed: Option<Bed>,
    /// From the step `add-radius` on.
    radius: Option<Radius>,
    network: Network,
    tool: Tool,
    keepalived_file: PathBuf,
    newest_case: Option<String>,
    dir: TempDir,
}

impl World {
    /// Starts a hospital in which only the control devices have routes.
    pub(super) fn start(setup: &Setup) -> Self {
        let dir = tempfile::tempdir_in(&setup.dir).expect("a temporary folder");
        let network = network::build();

        let mut world = Self {
            processes: BTreeMap::new(),
            boot_ids: BTreeMap::new(),
            second_core: SecondCore::default(),
            filtering_hosts: BTreeSet::new(),
            receivers: Receivers::start(&network),
            bed: None,
            radius: None,
            network,
            tool: Tool {
                program: std::path::absolute(&setup.ward).expect("a path"),
                operator: dir.path().join("node"),
            },
            keepalived_file: std::path::absolute(&setup.keepalived_file).expect("a path"),
            newest_case: None,
            dir,
        };

        world.install();
        world.wait_for_pair();
        world
    }

    pub(super) fn fail(&mut self, part: Part) {
        if part.is_cable() {
            return network::unplug(&self.network, part.host());
        }

        // Dropping kills it. A killed keepalived would leave a child that delays its next start.
        let process = self.processes.remove(&part.to_string()).expect("it runs");
        if part.is_keepalived() {
            process.stop();
        }
    }

    /// Starts a part, for the first time or after its failure.
    pub(super) fn start_part(&mut self, part: Part) {
        let host = part.host();
        let name = part.to_string();

        match part {
            Part::FirstCable | Part::SecondCable => network::plug_in(&self.network, host),
            Part::Node | Part::Collector => self.start_ward(host, &name, &name),
            Part::Core | Part::FirstGateway | Part::SecondGateway => {
                self.start_ward(host, &name, "gateway");
            }
            Part::FirstKeepalived | Part::SecondKeepalived => {
                let service = keepalived::service(host, &self.keepalived_file, self.dir.path());
                let running = self.network.within(host, || service.start());
                self.processes.insert(name, running);
            }
        }
    }

    /// The members that run lose their power, and start after another boot.
    pub(super) fn reboot_members(&mut self) {
        for member in MEMBERS {
            if self.processes.remove(member).is_none() {
                continue;
            }

            let first = || BootId::new(self.dir.path(), member);
            self.boot_ids.entry(member).or_insert_with(first).reboot();

            // One that never becomes ready is a violation, which the check finds.
            self.spawn_ward(member, member, "gateway");
        }
    }

    /// Waits until one member has the floating address, and the other could take it.
    pub(super) fn wait_for_pair(&self) {
        wait::until("one member is master and one is backup", || {
            let mut states = MEMBERS.map(|host| keepalived::state(host, self.dir.path()));
            states.sort();

            (states == ["BACKUP", "MASTER"]).then_some(())
        });
    }

    fn start_ward(&mut self, host: &str, name: &str, command: &str) {
        self.spawn_ward(host, name, command).wait_ready();
    }

    /// `command` is `node`, `collector` or `gateway`.
    fn spawn_ward(&mut self, host: &str, name: &str, command: &str) -> &mut Running {
        let settings = self.path(&format!("{name}/{command}.toml"));
        let mut service = Service {
            name: name.to_owned(),
            program: self.tool.program.clone(),
            arguments: vec![command.to_owned(), "--config".to_owned(), settings],
            environment: Vec::new(),
            folder: self.dir.path().to_owned(),
        };

        if let Some(boot_id) = self.boot_ids.get(name) {
            (service.program, service.arguments) =
                boot_id.command(&service.program, &service.arguments);
        }

        let running = self.network.within(host, || service.start());
        self.processes.insert(service.name, running);
        self.processes.get_mut(name).expect("it was inserted")
    }

    /// Runs a command that must succeed, and returns its output.
    fn run_as_operator(&self, line: &str) -> Vec<u8> {
        let data_dir = self.path("node");
        let mut arguments = vec!["--data-dir", &data_dir];
        arguments.extend(line.split_whitespace());

        self.network.within("center", || self.tool.run(&arguments))
    }

    /// Writes a file into the sequence's folder, and returns its path.
    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);

        std::fs::write(&path, content).expect("a file");
        path
    }

    fn path(&self, name: &str) -> String {
        path_text(&self.dir.path().join(name))
    }
}
