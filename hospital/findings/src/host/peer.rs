//! Where a host connected to, and which destination is deleted when it has too many.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use collector_api::v1;
use serde::{Deserialize, Serialize};

use super::port::Transport;
use super::sighting::Source;
use crate::limits::{MEDICAL_PORTS, UNUSED_MS};

/// A destination, or a client with the port that it connects to. It is stored as JSON under these
/// names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    pub transport: Transport,
    pub address: SocketAddr,
    pub first_seen_ms: u64,
    pub last_seen_ms: u64,
    /// Whether a gateway listens there, and refused the connection.
    pub refused: bool,
    /// Who last saw it. Earlier versions did not store that.
    #[serde(default)]
    pub source: Option<Source>,
    /// As in [`Sighting`](super::Sighting).
    #[serde(default)]
    pub answered_ms: u64,
    #[serde(default)]
    pub unanswered_ms: u64,
    #[serde(default)]
    pub data_ms: u64,
}

impl Peer {
    /// Adds another record of the same destination.
    pub(super) fn merge(&mut self, other: &Self) {
        if other.last_seen_ms > self.last_seen_ms {
            (self.last_seen_ms, self.source) = (other.last_seen_ms, other.source);
        }
        self.first_seen_ms = self.first_seen_ms.min(other.first_seen_ms);
        self.refused |= other.refused;
        self.answered_ms = self.answered_ms.max(other.answered_ms);
        self.unanswered_ms = self.unanswered_ms.max(other.unanswered_ms);
        self.data_ms = self.data_ms.max(other.data_ms);
    }

    /// Whether it was tried, and is not known to have ever got through.
    pub(super) fn is_only_attempt(&self) -> bool {
        self.answered_ms == 0 && self.unanswered_ms != 0
    }

    pub(super) fn to_wire(&self, is_inbound: bool, is_forwarded: bool) -> v1::HostConnection {
        v1::HostConnection {
            is_inbound,
            transport: self.transport.as_str().to_owned(),
            peer: self.address.ip().to_string(),
            port: self.address.port().into(),
            last_seen_ms: self.last_seen_ms,
            answered_ms: self.answered_ms,
            unanswered_ms: self.unanswered_ms,
            is_forwarded,
        }
    }

    /// Destinations of one group say much the same about their host.
    fn group(&self) -> (Transport, Option<u16>, bool, bool) {
        let class = port_class(self.address.port());
        (
            self.transport,
            class,
            is_private(self.address.ip()),
            self.refused,
        )
    }
}

/// Ranks the destinations of a host that was last seen at `latest_ms`. The lowest are services of
/// the network, then those no longer in use, then the oldest of the largest group.
pub(super) fn ranking(peers: &[Peer], latest_ms: u64) -> impl Fn(&Peer) -> Rank + use<> {
    let mut sizes = BTreeMap::<_, usize>::new();
    for peer in peers {
        *sizes.entry(peer.group()).or_default() += 1;
    }
    move |peer| {
        let size = sizes.get(&peer.group()).copied().unwrap_or(1);
        Rank {
            can_be_finding: !is_network_service(peer.address),
            is_in_use: latest_ms.saturating_sub(peer.last_seen_ms) < UNUSED_MS,
            group_size: Reverse(size),
            is_medical: MEDICAL_PORTS.contains(&peer.address.port()),
            last_seen_ms: peer.last_seen_ms,
        }
    }
}

/// Compared field by field.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    can_be_finding: bool,
    is_in_use: bool,
    group_size: Reverse<usize>,
    is_medical: bool,
    last_seen_ms: u64,
}

/// Multicast, DNS, DHCP, NTP and NetBIOS's names: every host needs them, and Ward forwards none.
pub fn is_network_service(address: SocketAddr) -> bool {
    address.ip().is_multicast()
        || address.ip() == IpAddr::from([255; 4])
        || matches!(address.port(), 53 | 67 | 68 | 123 | 137 | 138 | 546 | 547)
}

/// The port if it has a finding of its own; all others share one.
pub fn port_class(port: u16) -> Option<u16> {
    (port < 1024 || MEDICAL_PORTS.contains(&port)).then_some(port)
}

pub fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_private(),
        IpAddr::V6(address) => address.is_unique_local(),
    }
}
