//! Starts a cluster: each node gets its disk and clock, its settings and its identity.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use super::boot_id::BootId;
use super::clock::Clock;
use super::disk::Disk;
use super::settings::{self, AdvertisedAddresses};
use super::{Cluster, Listen, Node};
use crate::network::relay::Relay;
use crate::network::socket_owner;
use crate::process::files;
use crate::process::ports::free_addresses;
use crate::process::service::Service;
use crate::process::tool::path_text;

impl Cluster {
    /// Enrols a node and starts it. `None` where it lacks the equipment.
    pub(super) fn start_node(&mut self, number: usize) -> Option<()> {
        let name = format!("node-{number}");
        let folder = self.root.join(&name);
        let machine = match self.fault_support.disk_bytes {
            Some(bytes) => Some(self.create_machine(&name, &folder, bytes)?),
            None => None,
        };
        let clock = if self.fault_support.clocks {
            Some(self.create_clock(&name)?)
        } else {
            None
        };
        // Not the root of the disk: ext4 has its folder `lost+found` there.
        let home = folder.join("node");
        let [api, peer, join, ops] = free_addresses();
        let listen = Listen {
            api,
            peer,
            join,
            ops,
        };
        let advertised = self.advertised_addresses(number, api, peer);
        let other = (number > 1).then_some(1);
        self.configure(number, &home, listen, advertised, other);
        let config = path_text(&home.join("node.toml"));
        let arguments = ["node", "--config", &config].map(String::from);
        let (program, arguments) = match &machine {
            Some((_, boot)) => boot.command(&self.tool.program, &arguments),
            None => (self.tool.program.clone(), arguments.into()),
        };
        let mut environment = clock.as_ref().map(Clock::environment).unwrap_or_default();
        if self.fault_support.slow_timers {
            environment.push(testkit::timers::variable());
        }
        self.nodes.push(Node {
            running: None,
            service: Service {
                name,
                program,
                arguments,
                environment,
                folder: self.root.clone(),
            },
            home,
            former_homes: Vec::new(),
            member: Arc::new(AtomicU64::new(number as u64)),
            advertised,
            listen,
            machine,
            clock,
        });
        self.restart(number);
        let running = self.node_mut(number).running.as_mut();
        running.expect("it was started").wait_ready();
        self.can_identify_peers(number).then_some(())
    }

    /// Writes a node's settings and enrols it: into a cluster where `other` runs, or as its first.
    pub(super) fn configure(
        &self,
        number: usize,
        home: &Path,
        listen: Listen,
        advertised_addresses: AdvertisedAddresses,
        other: Option<usize>,
    ) {
        files::create_private_folder(home);
        let seal = path_text(&self.root.join("seal"));
        let member = other.map(|other| (self.member(other), self.node(other).advertised.peer));
        let settings = settings::node(
            &path_text(home),
            listen,
            advertised_addresses,
            &seal,
            member,
            self.fault_support.snapshot_entries,
        );
        // Synced, so that it survives a power cut.
        let written = sys::file::write_atomic(&home.join("node.toml"), settings.as_bytes(), 0o600);
        written.unwrap_or_else(|error| panic!("settings of node-{number}: {error}"));
        self.enroll(&path_text(home), &seal, member.is_none());
    }

    fn advertised_addresses(
        &mut self,
        number: usize,
        api: SocketAddr,
        peer: SocketAddr,
    ) -> AdvertisedAddresses {
        let mut advertised = AdvertisedAddresses { api, peer };
        if self.fault_support.relays {
            let relay = Relay::start(&self.runtime, api);
            advertised.api = relay.address;
            self.relays.push(relay);
        }
        if self.fault_support.network {
            advertised.peer = self.network.add_node(number, peer);
        }
        advertised
    }

    fn enroll(&self, home: &str, seal: &str, is_first: bool) {
        if is_first {
            let operator = path_text(&self.tool.operator);
            let here = ["init", "--out", home, "--seal", seal];
            self.tool
                .run(&[&here[..], &["--operator-out", &operator]].concat());
        } else {
            self.tool
                .enroll(&["--role", "node"], &["--out", home, "--seal", seal]);
        }
    }

    fn create_machine(&self, name: &str, at: &Path, bytes: u64) -> Option<(Disk, BootId)> {
        let make = if self.fault_support.failing_disks {
            Disk::new_failing
        } else {
            Disk::new
        };
        let disk = make(&self.root, name, at, bytes);
        if disk.is_none() {
            testkit::skip("power cuts (only root can mount a disk; needs e2fsprogs)");
        }
        Some((disk?, BootId::new(&self.root, name)))
    }

    fn create_clock(&self, name: &str) -> Option<Clock> {
        let clock = Clock::new(&self.root, name);
        if clock.is_none() {
            testkit::skip("another wall clock (install faketime)");
        }
        clock
    }

    fn can_identify_peers(&self, node: usize) -> bool {
        let pid = self.pid(node).expect("it runs");
        let can = !self.fault_support.network || socket_owner::can_see_sockets(pid);
        if !can {
            testkit::skip("ways between nodes (only root sees whose a connection is)");
        }
        can
    }
}
