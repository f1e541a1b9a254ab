//! What the guard uses of the observations. They make it warn or ask, and never change a rule.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};

use collector_api::v1::HostTraffic;
use inventory::addresses::is_never_routed;
use inventory::limits::PEER_CURRENT_MS;
use inventory::{Protection, Row, Snapshot};

use crate::entry::Transport;
use crate::limits::ADDRESS_TAKEN_OVER_MS;

#[derive(Clone, Debug, Default)]
pub(super) struct Sightings {
    pub(super) now_ms: u64,
    /// Whether a collector has answered.
    pub(super) is_observed: bool,
    /// Whether one is registered, and has not answered.
    pub(super) lacks_collector: bool,
    /// By device: where it was seen, unless another device has been there since.
    pub(super) addresses: HashMap<String, BTreeSet<IpAddr>>,
    /// By device: the criticality of its class, if that has one.
    pub(super) classes: HashMap<String, String>,
    /// By device: where it has connected to past Ward, and when that was last.
    pub(super) destinations: HashMap<String, Vec<(Transport, SocketAddr, u64)>>,
    pub(super) traffic: BTreeMap<IpAddr, HostTraffic>,
}

impl Sightings {
    pub(super) fn of(snapshot: &Snapshot, traffic: Vec<HostTraffic>) -> Self {
        let now_ms = snapshot.now_ms;
        let traffic = traffic.into_iter();
        let traffic = traffic.filter_map(|host| Some((host.address.parse().ok()?, host)));
        let mut sightings = Self {
            now_ms,
            is_observed: snapshot.is_observed,
            traffic: traffic.collect(),
            ..Self::default()
        };

        // Only gateways know who sends. A sensor's host gets its device by the address itself.
        let mut latest_ms = HashMap::<&str, u64>::new();
        for observed in snapshot.rows.iter().filter_map(|row| row.observed.as_ref()) {
            let latest = latest_ms.entry(&observed.address).or_default();
            *latest = observed.last_seen_ms.max(*latest);
        }
        let is_still_own = |(address, seen_ms): &(&str, u64)| {
            let latest = latest_ms.get(address).copied().unwrap_or(0);
            latest.saturating_sub(*seen_ms) < ADDRESS_TAKEN_OVER_MS
        };

        for row in snapshot.rows.iter().filter(|row| row.is_enrolled()) {
            let addresses = seen_at(row, now_ms)
                .filter(is_still_own)
                .filter_map(|(address, _)| address.parse().ok())
                .filter(|address| !is_never_routed(*address));
            sightings
                .addresses
                .insert(row.id.clone(), addresses.collect());

            let past_ward = row
                .peers
                .iter()
                .filter(|peer| peer.protection == Protection::PastWard);
            let destinations = past_ward.filter_map(|peer| {
                Some((
                    peer.protocol.parse().ok()?,
                    peer.name.parse().ok()?,
                    peer.last_seen_ms,
                ))
            });
            sightings
                .destinations
                .insert(row.id.clone(), destinations.collect());

            let criticality = row.class_criticality();
            if !criticality.is_empty() {
                sightings
                    .classes
                    .insert(row.id.clone(), criticality.to_owned());
            }
        }
        sightings
    }

    pub(super) fn is_current(&self, time_ms: u64) -> bool {
        self.now_ms.saturating_sub(time_ms) < PEER_CURRENT_MS
    }
}

/// Its last address however old that is, as for a ventilator in reserve, and its recent ones.
fn seen_at(row: &Row, now_ms: u64) -> impl Iterator<Item = (&str, u64)> {
    let hosts = row.hosts.iter();
    let recent =
        hosts.filter(move |host| now_ms.saturating_sub(host.last_seen_ms) < PEER_CURRENT_MS);

    let recent = recent.map(|host| (host.address.as_str(), host.last_seen_ms));
    recent.chain([(row.address.as_str(), row.last_seen_ms)])
}
