//! What runs, where, and with which settings; shared by the supervisors.
//!
//! A supervisor calls [`Plan::prepare`] before every start. It replaces a port that another program
//! uses by now, and rewrites every file that has it.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use tokio::sync::watch;

use super::collector_ports::{CollectorPorts, HeldPorts};
use super::route_listeners::{self, RouteDirection, RouteListener};
use super::settings;
use super::tls::TlsProfiles;
use crate::cluster_file::ClusterFile;
use crate::error::{Failure, Reason};
use crate::layout::{Layout, ProcessName};
use crate::output::print_note;
use crate::ports::{HeldPort, choose, is_free};
use crate::stack::ArchiveMode;
use crate::stack::options::{CollectorMode, UpOptions};

/// The stack of one data directory, as it runs now.
pub(crate) struct Plan {
    layout: Layout,
    options: UpOptions,
    cluster: Mutex<ClusterFile>,
    tunnel: watch::Sender<u16>,
    collector: OnceLock<HeldPorts>,
    /// The devices that this start could not enrol.
    omitted: OnceLock<BTreeSet<String>>,
    /// The ports of nodes and gateways. While a process is down, the system would otherwise give
    /// them to other programs, also as the source ports of their connections.
    held: Mutex<Vec<HeldPort>>,
}

impl Plan {
    /// Plans the stack; nothing is written yet.
    pub(crate) fn new(layout: Layout, cluster: ClusterFile, options: UpOptions) -> Self {
        let (tunnel, _) = watch::channel(cluster.core.tunnel);
        Self {
            layout,
            options,
            held: Mutex::new(hold(&cluster)),
            cluster: Mutex::new(cluster),
            tunnel,
            collector: OnceLock::new(),
            omitted: OnceLock::new(),
        }
    }

    pub(crate) fn layout(&self) -> &Layout {
        &self.layout
    }

    pub(crate) fn listeners(&self) -> &[RouteListener] {
        &self.options.listeners
    }

    /// Leaves these devices out of the gateways' settings: an edge does not report that it is ready
    /// while it has a route of an unknown device. Their routes stay saved for the next start.
    pub(crate) fn omit_routes_of(&self, devices: BTreeSet<String>) {
        self.omitted.get_or_init(|| devices);
    }

    /// The listeners that the gateways get.
    pub(crate) fn served_listeners(&self) -> Vec<RouteListener> {
        let mut listeners = self.listeners().to_vec();
        if let Some(omitted) = self.omitted.get() {
            listeners.retain(|it| !omitted.contains(&it.route.device.to_string()));
        }
        listeners
    }

    /// The folder of the identity that enrols and registers.
    pub(crate) fn operator(&self) -> PathBuf {
        let named = self.options.operator.clone();
        named.unwrap_or_else(|| self.layout.operator())
    }

    pub(crate) fn tls(&self) -> &TlsProfiles {
        &self.options.tls
    }

    pub(crate) fn archive(&self) -> ArchiveMode {
        self.options.archive
    }

    /// Where the KMIP listener listens; `None` without one.
    pub(crate) fn kmip(&self) -> Option<SocketAddr> {
        self.options.kmip
    }

    /// The cluster's file as it is now.
    pub(crate) fn cluster(&self) -> ClusterFile {
        self.locked().clone()
    }

    /// Chooses the ports of the collector, if there is to be one; before any settings are written.
    pub(crate) fn take_collector_ports(&self) -> Result<(), Failure> {
        if self.options.collector == CollectorMode::On {
            let mut reserved = self.cluster().into_ports();
            reserved.extend(self.listeners().iter().map(|it| it.listen.port()));
            let held = HeldPorts::take(&self.layout, &reserved)?;
            self.collector.get_or_init(|| held);
        }
        Ok(())
    }

    /// The ports of the collector; `None` without one.
    pub(crate) fn collector(&self) -> Option<CollectorPorts> {
        self.collector.get().map(|held| held.ports)
    }

    /// Records that the cluster exists: from now on its files are never replaced.
    pub(crate) fn set_founded(&self) -> Result<(), Failure> {
        let mut cluster = self.locked();
        cluster.founded = true;
        cluster.store(&self.layout.cluster_file())
    }

    /// Records the id that the cluster gave to `node-{number}`, where it is another one: it lost
    /// its disk and joined again. All identity folders get the new list of members.
    pub(crate) fn set_node_id(&self, number: u64, given: u64) -> Result<(), Failure> {
        let mut cluster = self.locked();
        let Some(node) = cluster.node_mut(number).filter(|node| node.id != given) else {
            return Ok(());
        };
        let former = std::mem::replace(&mut node.id, given);
        print_note(format_args!(
            "node-{number} is member {given} of the cluster now; it was {former}"
        ));
        cluster.store(&self.layout.cluster_file())?;
        settings::write_endpoints(&self.layout, &cluster)
    }

    /// Sees every change of the core's tunnel port.
    pub(crate) fn watch_tunnel(&self) -> watch::Receiver<u16> {
        self.tunnel.subscribe()
    }

    /// Makes sure that `name` can be started: its ports free, its settings written.
    pub(crate) fn prepare(&self, name: ProcessName) -> Result<(), Failure> {
        let mut cluster = self.locked();
        if replace_taken(&mut cluster, name)? {
            let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
            held.extend(hold(&cluster));
            let ports = cluster.clone().into_ports();
            held.retain(|held| ports.contains(&held.port()));
            held.sort_by_key(HeldPort::port);
            held.dedup_by_key(|held| held.port());
            cluster.store(&self.layout.cluster_file())?;
            settings::write_endpoints(&self.layout, &cluster)?;
            self.tunnel.send_if_modified(|port| {
                std::mem::replace(port, cluster.core.tunnel) != cluster.core.tunnel
            });
        }
        let settings = settings::Settings {
            layout: &self.layout,
            cluster: &cluster,
            options: &self.options,
            listeners: &self.served_listeners(),
            collector: self.collector(),
        };
        settings.write(name)
    }

    /// The flags of `name` beyond those of every process.
    pub(crate) fn flags(&self, name: ProcessName) -> Vec<String> {
        if let ProcessName::Node(_) | ProcessName::Collector = name {
            return Vec::new();
        }
        if name == ProcessName::Kmip {
            return Vec::from_iter(self.kmip().map(|address| format!("--listen={address}")));
        }

        let collector = self.collector().into_iter().flat_map(|it| [it.api, it.ops]);
        let ports = self.cluster().into_ports().into_iter().chain(collector);
        let ports: Vec<_> = ports.map(|port| port.to_string()).collect();
        vec![
            "--one-machine".to_owned(),
            format!("--reserved-ports={}", ports.join(",")),
        ]
    }

    /// Whether the routes are those of an earlier start, whose devices were enrolled then.
    pub(crate) fn has_saved_routes(&self) -> bool {
        self.options.routes_are_saved
    }

    /// Judges why `name` ended before it was ready: a failure when starting it again will not
    /// help, with the sentence for the user.
    pub(crate) fn classify_exit(&self, name: ProcessName, why: &Failure) -> Option<Failure> {
        if *why.reason() == Reason::PORT_IN_USE {
            // A port of ours is replaced at the next start; a device's is the user's to free.
            return match name {
                ProcessName::Edge => self.check_listeners(RouteDirection::ToService),
                ProcessName::Core => self.check_listeners(RouteDirection::ToDevice),
                ProcessName::Kmip => Some(why.clone()),
                ProcessName::Node(_) | ProcessName::Collector => None,
            };
        }
        // If a node cannot write its audit log at the start, only the user can fix the disk.
        let passes = why.may_pass() && *why.reason() != Reason::AUDIT_UNAVAILABLE;
        (!passes).then(|| why.clone())
    }

    /// The failure that the user must fix before the gateway can listen, if there is one.
    fn check_listeners(&self, direction: RouteDirection) -> Option<Failure> {
        let listeners = self
            .listeners()
            .iter()
            .filter(|listener| listener.direction == direction);
        route_listeners::check(&listeners.cloned().collect::<Vec<_>>()).err()
    }

    fn locked(&self) -> MutexGuard<'_, ClusterFile> {
        // Every change is whole before the lock is released, also when its author panicked.
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Holds those ports of the cluster at which nobody listens.
fn hold(cluster: &ClusterFile) -> Vec<HeldPort> {
    let ports = cluster.clone().into_ports().into_iter();
    ports.filter_map(|port| HeldPort::bind(port).ok()).collect()
}

/// Replaces the ports of `name` that cannot be bound now. Answers whether there were any.
fn replace_taken(cluster: &mut ClusterFile, name: ProcessName) -> Result<bool, Failure> {
    let mut any = false;
    for port in cluster.ports_of(name) {
        if is_free(*port) {
            continue;
        }
        let taken = *port;
        *port = choose(1)?[0];
        print_note(format_args!(
            "{name}: port {taken} is taken, using {port} instead"
        ));
        any = true;
    }
    Ok(any)
}
