//! The edge gateways that have made tunnels to this core, with their devices. By these
//! `ward gateway refuse` tells an edge's id from a mistyped one, also while the core is stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use net::identity::{Incarnation, Lineage, Role};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct KnownEdges {
    by_device: BTreeMap<String, Holders>,
}

/// The edges that have a certificate of one device.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct Holders {
    /// The device's, which changes when it moves to another edge.
    incarnation: u32,
    edges: BTreeSet<String>,
}

/// The devices and edges of the tunnels that were made since [`KnownEdges::add`] last took them.
/// Bounded by the certificates that the cluster has issued. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct NewTunnels(Arc<Mutex<BTreeSet<(Incarnation, String)>>>);

impl KnownEdges {
    /// Empty where the file cannot be read: the edges' next tunnels fill it again.
    #[must_use]
    pub fn load(state_dir: &Path) -> Self {
        let bytes = crate::state_file::read(&path(state_dir)).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    #[must_use]
    pub fn ids(&self) -> BTreeSet<String> {
        let holders = self.by_device.values();
        holders.flat_map(|it| it.edges.iter().cloned()).collect()
    }

    /// The devices that have tunnels through any of these edges.
    #[must_use]
    pub fn devices_of(&self, edges: &[String]) -> Vec<String> {
        let is_behind = |holders: &Holders| edges.iter().any(|it| holders.edges.contains(it));
        let behind = self.by_device.iter().filter(|(_, it)| is_behind(it));
        behind.map(|(device, _)| device.clone()).collect()
    }

    /// Returns whether anything has changed.
    pub(crate) fn add(&mut self, tunnels: &NewTunnels) -> bool {
        let mut has_changed = false;
        let tunnels = std::mem::take(&mut *tunnels.lock());

        for (device, edge) in tunnels {
            let holders = self.by_device.entry(device.id).or_default();
            if holders.incarnation != device.number {
                holders.incarnation = device.number;
                holders.edges.clear();
            }
            has_changed |= holders.edges.insert(edge);
        }
        has_changed
    }

    pub(crate) fn save(&self, state_dir: &Path) -> io::Result<()> {
        sys::file::write_atomic(&path(state_dir), &serde_json::to_vec(self)?, 0o600)
    }
}

impl NewTunnels {
    /// Notes a tunnel by its device's certificate.
    pub(crate) fn push(&self, lineage: &Lineage) {
        let mut incarnations = lineage.incarnations().iter();
        let device = incarnations.find(|it| it.role == Role::Device);

        if let (Some(device), Some(edge)) = (device, lineage.gateway()) {
            self.lock().insert((device.clone(), edge.id.clone()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<(Incarnation, String)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn path(state_dir: &Path) -> PathBuf {
    state_dir.join("known-edges.json")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(known: &mut KnownEdges, device: &str, edge: &str) -> bool {
        let tunnels = NewTunnels::default();
        let tunnel = (device.parse().unwrap(), edge.to_owned());
        tunnels.lock().insert(tunnel);
        known.add(&tunnels)
    }

    #[test]
    fn a_device_is_behind_each_member_of_its_group_until_it_moves() {
        let mut known = KnownEdges::default();
        let first = ["edge-1".to_owned()];

        assert!(add(&mut known, "device/mon-1#1", "edge-1"));
        assert!(add(&mut known, "device/mon-1#1", "edge-1b"));
        assert!(!add(&mut known, "device/mon-1#1", "edge-1"));
        assert_eq!(known.devices_of(&first), ["mon-1"]);

        assert!(add(&mut known, "device/mon-1#2", "edge-2"));
        assert!(known.devices_of(&first).is_empty());
    }
}
