//! All that was seen of one IP address outside of Ward's routes.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::sighting::{Sighting, Source, Transport};
use crate::limits::{HOST_PEERS_MAX, HOST_PORTS_MAX};

/// A host. It is stored as JSON under these names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Host {
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
    /// When the collector last got a sighting; the file may have been much older.
    pub(crate) stored_ms: u64,
    pub(crate) sources: BTreeSet<Source>,
    pub(crate) mac: Option<String>,
    pub(crate) hostname: Option<String>,
    pub(crate) peers: Vec<Peer>,
    pub(crate) open_ports: BTreeSet<(Transport, u16)>,
}

/// Where a host connected to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Peer {
    pub(crate) transport: Transport,
    pub(crate) address: SocketAddr,
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
    /// Whether a gateway listens there, and refused the connection.
    pub(crate) refused: bool,
}

impl Host {
    /// The host as one sighting shows it; a time in the future counts as now.
    pub(crate) fn sighted(sighting: Sighting, now_ms: u64) -> Self {
        let time_ms = sighting.time_ms.min(now_ms).max(1);
        let peer = sighting.peer.map(|(transport, address)| Peer {
            transport,
            address,
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            refused: sighting.source == Source::Route,
        });
        Self {
            first_seen_ms: time_ms,
            last_seen_ms: time_ms,
            stored_ms: now_ms,
            sources: [sighting.source].into(),
            mac: sighting.mac,
            hostname: sighting.hostname,
            peers: Vec::from_iter(peer),
            open_ports: BTreeSet::from_iter(sighting.open_ports),
        }
    }

    /// Adds all that another record of the same address has. Adding it again changes nothing, and
    /// an older one replaces nothing.
    pub(crate) fn merge(&mut self, other: Self) {
        let is_latest = other.last_seen_ms >= self.last_seen_ms;
        if self.sources.is_empty() || other.first_seen_ms < self.first_seen_ms {
            self.first_seen_ms = other.first_seen_ms;
        }
        self.last_seen_ms = self.last_seen_ms.max(other.last_seen_ms);
        self.stored_ms = self.stored_ms.max(other.stored_ms);
        self.sources.extend(other.sources);
        for (known, seen) in [
            (&mut self.mac, other.mac),
            (&mut self.hostname, other.hostname),
        ] {
            if seen.is_some() && (is_latest || known.is_none()) {
                *known = seen;
            }
        }
        for port in other.open_ports {
            if self.open_ports.len() < HOST_PORTS_MAX {
                self.open_ports.insert(port);
            }
        }
        for peer in other.peers {
            self.add_peer(peer);
        }
    }

    fn add_peer(&mut self, peer: Peer) {
        let is_same = |it: &&mut Peer| (it.transport, it.address) == (peer.transport, peer.address);
        if let Some(known) = self.peers.iter_mut().find(is_same) {
            known.first_seen_ms = known.first_seen_ms.min(peer.first_seen_ms);
            known.last_seen_ms = known.last_seen_ms.max(peer.last_seen_ms);
            known.refused |= peer.refused;
        } else if self.peers.len() < HOST_PEERS_MAX {
            self.peers.push(peer);
        } else if let Some(oldest) = self.peers.iter_mut().min_by_key(|it| it.last_seen_ms)
            && oldest.last_seen_ms < peer.last_seen_ms
        {
            *oldest = peer;
        }
    }
}
