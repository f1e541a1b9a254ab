//! The host names that each device depends on. They are looked up from time to time: a device that
//! connects once a month needs a recent answer too when the name server fails.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;

use common::ids::DeviceId;
use futures::{StreamExt, stream};
use net::address::HostPort;
use sys::connect::{known_host, resolve};

use crate::config::{Config, RoleConfig};
use crate::limits::{LOOKUPS_MAX, NAME_REFRESH_INTERVAL};

/// Each name with its devices.
#[derive(Default)]
pub(super) struct HostNames(BTreeMap<String, Vec<DeviceId>>);

impl HostNames {
    pub(super) fn of(config: &Config) -> Self {
        let mut names = Self::default();
        match &config.role {
            RoleConfig::Edge(edge) => {
                for route in &edge.routes {
                    let cores = route.cores.iter().map(|core| &core.address);
                    cores
                        .chain(&route.plain)
                        .for_each(|it| names.add(it, &route.device));
                }
                for route in &edge.reverse {
                    names.add(&route.core.address, &route.device);
                    names.add(&route.target, &route.device);
                }
            }
            RoleConfig::Core(core) => {
                for service in &core.services {
                    service
                        .devices
                        .iter()
                        .for_each(|it| names.add(&service.upstream, it));
                }
            }
        }
        names
    }

    /// The devices that depend on the last known addresses of a name.
    pub(super) fn stale_devices(&self) -> HashSet<&DeviceId> {
        let is_stale = |host: &str| known_host(host).is_some_and(|known| known.is_stale);
        let stale = self.0.iter().filter(|(host, _)| is_stale(host));
        stale.flat_map(|(_, devices)| devices).collect()
    }

    /// Looks up the names that have no recent answer.
    pub(super) async fn refresh(&self) {
        let now = sys::clock::boottime();
        let is_due = |host: &&String| {
            known_host(host)
                .is_none_or(|it| it.is_stale || it.answered + NAME_REFRESH_INTERVAL < now)
        };
        let due: Vec<String> = self.0.keys().filter(is_due).cloned().collect();
        // A flow that needs the name reports the error.
        let query = |host: String| async move { drop(resolve(&host, 0).await) };
        stream::iter(due)
            .for_each_concurrent(LOOKUPS_MAX, query)
            .await;
    }

    fn add(&mut self, address: &HostPort, device: &DeviceId) {
        if address.host().parse::<IpAddr>().is_err() {
            self.0
                .entry(address.host().to_owned())
                .or_default()
                .push(device.clone());
        }
    }
}
