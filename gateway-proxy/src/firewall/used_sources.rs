//! `used-sources.json` in a core's `state_dir`: from which address of a device it has last
//! connected to which addresses of a server. The settings may name only a network and a host name,
//! and the process that loads the firewall rules needs addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use common::ids::{DeviceId, ServiceName};
use serde::{Deserialize, Serialize};
use sys::connect::ADDRESSES_MAX;
use tokio::sync::Notify;

use super::loaded::read_json;
use crate::config::Service;
use crate::limits::{ANSWER_PORTS_MAX, ROUTES_MAX};

/// By service and device.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct UsedSources(BTreeMap<String, UsedSource>);

#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct UsedSource {
    /// As the service named it.
    upstream: String,
    pub(crate) address: IpAddr,
    /// Servers may still send to these, and the process for the rules may not have seen them. The
    /// newest last.
    #[serde(default)]
    pub(crate) former_addresses: Vec<IpAddr>,
    /// The newest last.
    pub(crate) servers: Vec<IpAddr>,
    /// UDP ports of the device that may be fixed: those of its first sessions, and those at which
    /// it only receives.
    pub(crate) ports: BTreeSet<u16>,
}

impl UsedSource {
    fn inherit_addresses(&mut self, former: &Self) {
        let inherited = former.former_addresses.iter().chain([&former.address]);
        for address in inherited.rev() {
            let is_known = *address == self.address || self.former_addresses.contains(address);
            if !is_known && self.former_addresses.len() < FORMER_ADDRESSES_MAX {
                self.former_addresses.insert(0, *address);
            }
        }
    }
}

impl UsedSources {
    /// Empty if the file cannot be read: the gateway's next connections fill it again.
    pub(crate) fn load(state_dir: &Path) -> Self {
        read_json(&path(state_dir)).unwrap_or_default()
    }

    /// That of a route, unless the route's addresses have changed since.
    pub(crate) fn get(&self, device: &DeviceId, service: &Service) -> Option<&UsedSource> {
        let used = self.0.get(&key(device, &service.name))?;
        let is_current = used.upstream == service.upstream.to_string()
            && service.sources_of(device).lists(used.address);
        is_current.then_some(used)
    }
}

#[must_use]
pub fn path(state_dir: &Path) -> PathBuf {
    state_dir.join("used-sources.json")
}

/// Notes a connection or session from a device's address.
pub(crate) fn add(device: &DeviceId, service: &Service, source: SocketAddr, server: SocketAddr) {
    let new = UsedSource {
        upstream: service.upstream.to_string(),
        address: source.ip(),
        former_addresses: Vec::new(),
        servers: Vec::new(),
        ports: BTreeSet::new(),
    };

    let mut all = of_process();
    if all.len() >= SOURCES_MAX {
        all.pop_first();
    }
    let used = all
        .entry(key(device, &service.name))
        .or_insert_with(|| new.clone());
    if (&used.upstream, used.address) != (&new.upstream, new.address) {
        let former = std::mem::replace(used, new);
        used.inherit_addresses(&former);
    }

    // The sessions of the answer ports may come before the device's own.
    let is_among_first = service.protocol.is_udp() && used.ports.len() <= ANSWER_PORTS_MAX;
    if is_among_first && used.ports.insert(source.port()) {
        CHANGED.notify_one();
    }

    if !used.servers.contains(&server.ip()) {
        if used.servers.len() >= ADDRESSES_MAX {
            used.servers.remove(0);
        }
        used.servers.push(server.ip());
        CHANGED.notify_one();
    }
}

/// Reads what former processes have used, for [`was_used`].
pub(crate) fn load_former(state_dir: &Path) {
    FORMER.get_or_init(|| UsedSources::load(state_dir));
}

/// Whether this core has connected to the service's present upstream for the device.
pub(crate) fn was_used(device: &DeviceId, service: &Service) -> bool {
    let key = key(device, &service.name);
    let upstream = service.upstream.to_string();
    let has = |all: &BTreeMap<String, UsedSource>| {
        all.get(&key).is_some_and(|used| used.upstream == upstream)
    };

    has(&of_process()) || FORMER.get().is_some_and(|former| has(&former.0))
}

/// Notes a port at which the device only receives.
pub(crate) fn add_port(device: &DeviceId, service: &ServiceName, source: SocketAddr) {
    if let Some(used) = of_process().get_mut(&key(device, service))
        && used.address == source.ip()
        && used.ports.len() < PORTS_MAX
        && used.ports.insert(source.port())
    {
        CHANGED.notify_one();
    }
}

/// Returns when there is something to [`save`]. For one task only.
pub(crate) async fn changed() {
    CHANGED.notified().await;
}

/// Adds those of this process to the file. After a failure, [`changed`] returns again.
pub(crate) fn save(state_dir: &Path) -> io::Result<()> {
    let mut all = UsedSources::load(state_dir);
    while all.0.len() > SOURCES_MAX {
        all.0.pop_first();
    }

    for (key, mut used) in take_for_file() {
        if let Some(former) = all.0.get(&key) {
            used.inherit_addresses(former);
        }

        // After a restart, servers still send to the ports of the former sessions.
        if let Some(former) = all.0.get(&key).filter(|it| it.address == used.address) {
            let free = PORTS_MAX.saturating_sub(used.ports.len());
            let missing = &former.ports - &used.ports;
            used.ports.extend(missing.into_iter().take(free));
        }
        all.0.insert(key, used);
    }

    write(state_dir, &all).inspect_err(|_| CHANGED.notify_one())
}

/// Former addresses then stay only in the file, where [`forget`] can remove them.
fn take_for_file() -> BTreeMap<String, UsedSource> {
    let mut all = of_process();
    let taken = all.clone();
    for used in all.values_mut() {
        used.former_addresses.clear();
    }
    taken
}

/// Removes former addresses of devices from the file.
pub fn forget(state_dir: &Path, freed: &[IpAddr]) -> io::Result<()> {
    let mut all = UsedSources::load(state_dir);
    if freed.is_empty() || all.0.is_empty() {
        return Ok(());
    }

    for used in all.0.values_mut() {
        used.former_addresses.retain(|it| !freed.contains(it));
    }
    write(state_dir, &all)
}

/// Whoever may read the settings may print the rules.
fn write(state_dir: &Path, all: &UsedSources) -> io::Result<()> {
    sys::file::write_atomic(&path(state_dir), &serde_json::to_vec(all)?, 0o644)
}

fn key(device: &DeviceId, service: &ServiceName) -> String {
    format!("{service}/{device}")
}

fn of_process() -> MutexGuard<'static, BTreeMap<String, UsedSource>> {
    static ALL: Mutex<BTreeMap<String, UsedSource>> = Mutex::new(BTreeMap::new());
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

static FORMER: OnceLock<UsedSources> = OnceLock::new();
static CHANGED: Notify = Notify::const_new();

const SOURCES_MAX: usize = 2 * ROUTES_MAX;
const FORMER_ADDRESSES_MAX: usize = 8;
const PORTS_MAX: usize = 2 * ANSWER_PORTS_MAX;
