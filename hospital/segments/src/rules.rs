//! The rules of one segment, and the one function that decides on a connection.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use kms_client::documents::Segment;

use crate::entry::{Direction, Permit, Transport};
use inventory::Stored;

#[derive(Clone, Debug, Default)]
pub struct Rules {
    pub name: String,
    pub document: Stored<Segment>,
    pub networks: Vec<IpNet>,
    /// All traffic from and to them is permitted.
    pub gateways: BTreeSet<IpAddr>,
    /// Where its devices' routes listen, beyond its boundary.
    pub listeners: BTreeSet<SocketAddr>,
    /// With those that have ended.
    pub permits: Vec<Permit>,
    /// The members that enforcing leaves out, with their devices.
    pub left_out: BTreeMap<IpAddr, String>,
    /// The members that are filtered in any case, by an order.
    pub restricted: BTreeSet<IpAddr>,
    /// The members whose traffic is dropped, each with the time of its order.
    pub isolated: BTreeMap<IpAddr, u64>,
}

/// A connection between a member and a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    pub direction: Direction,
    pub transport: Transport,
    pub member: IpAddr,
    pub peer: IpAddr,
    /// The one that is connected to.
    pub port: u16,
}

impl Rules {
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|it| it.contains(&address))
    }

    #[must_use]
    pub fn is_enforced(&self) -> bool {
        self.document.value.enforced_ms != 0
    }

    #[must_use]
    pub fn mode(&self) -> &'static str {
        if self.is_enforced() {
            "enforce"
        } else {
            "audit"
        }
    }

    /// Whether it permits a connection at a time. The mode only decides whether a firewall acts on
    /// that.
    #[must_use]
    pub fn permits(&self, connection: &Connection, time_ms: u64) -> bool {
        let Connection { member, peer, .. } = *connection;
        let is_route = (connection.direction, connection.transport)
            == (Direction::Out, Transport::Tcp)
            && self.listeners.contains(&(peer, connection.port).into());
        is_route
            || self.contains(peer)
            || self.gateways.contains(&member)
            || self.gateways.contains(&peer)
            || (self.permits.iter()).any(|it| it.is_in_force(time_ms) && it.covers(connection))
    }

    /// Whether its peer is one whose traffic may pass no router, so that no sensor sees it.
    #[must_use]
    pub fn is_only_for_boxes(&self, permit: &Permit) -> bool {
        let peer = permit.peer.addr();
        let is_broadcast = peer == IpAddr::from([255, 255, 255, 255]);
        self.networks.iter().any(|it| it.contains(&permit.peer))
            || peer.is_multicast()
            || is_broadcast
    }

    /// Whether a firewall drops the connections of this member that are not permitted.
    #[must_use]
    pub fn filters(&self, member: IpAddr) -> bool {
        self.restricted.contains(&member)
            || (self.is_enforced() && !self.left_out.contains_key(&member))
    }

    /// What a firewall filters, without overlaps; [`Self::unfiltered`] are its exceptions.
    pub(super) fn filtered(&self) -> Vec<IpNet> {
        if self.is_enforced() {
            return self.networks.clone();
        }
        self.restricted.iter().copied().map(IpNet::from).collect()
    }

    pub(super) fn unfiltered(&self) -> impl Iterator<Item = IpAddr> {
        let left_out = self.left_out.keys();
        let left_out = left_out.filter(|address| !self.restricted.contains(address));
        let gateways = self.gateways.iter().filter(|it| self.contains(**it));
        left_out.chain(gateways).copied()
    }
}

impl Permit {
    /// Whatever the time.
    #[must_use]
    pub fn covers(&self, connection: &Connection) -> bool {
        (self.direction, self.transport) == (connection.direction, connection.transport)
            && self.peer.contains(&connection.peer)
            && self.has_port(connection.port)
            && self.is_for(connection.member)
    }
}
