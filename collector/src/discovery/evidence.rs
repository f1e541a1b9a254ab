//! Copies the stored hosts for an evaluation of findings, each with the device that it is.

use std::sync::Arc;

use findings::host::{StoredHost, StoredHosts};
use inventory::Declared;

use super::list::identify;
use super::routed::Routed;
use crate::cluster::view::ClusterView;
use crate::model::Observations;

pub(crate) fn stored_hosts(
    observations: &Observations,
    view: &ClusterView,
    declared: &Declared,
) -> StoredHosts {
    let mut stored = StoredHosts::default();
    stored.scans = Arc::clone(&observations.scans);
    if observations.hosts.is_empty() {
        return stored;
    }
    let routed = Routed::of(observations);
    let identities = identify(
        observations,
        view,
        declared,
        observations.hosts.keys().copied(),
    );
    for ((address, host), identity) in observations.hosts.iter().zip(identities) {
        let forwarded = host
            .peers
            .iter()
            .filter(|peer| routed.forwards(*address, peer));
        let host = StoredHost {
            host: host.clone(),
            device_id: (identity.confidence == "certain").then_some(identity.device_id),
            forwarded: forwarded.map(|peer| peer.address).collect(),
            is_infrastructure: routed.infrastructure.contains(address),
        };
        stored.insert(*address, host);
    }
    stored
}
