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
    /// Where its devices' routes listen, beyond its boundary. Not for restricted members.
    pub listeners: BTreeSet<(Transport, SocketAddr)>,
    /// What reverse routes and those of restricted members need. They have no number.
    pub route_permits: Vec<Permit>,
    /// The reverse routes to its members, permitted or not.
    pub reverse_routes: Vec<ReverseEnd>,
    /// The routes that no rule permits, since their edge's address is not known.
    pub unpermitted_routes: Vec<RouteEnd>,
    /// With those that have ended.
    pub permits: Vec<Permit>,
    /// The members that enforcing leaves out, with their devices.
    pub left_out: BTreeMap<IpAddr, String>,
    /// The networks in which life support may have any address, each with such a device.
    pub left_out_pools: BTreeMap<IpNet, String>,
    /// The addresses of the devices that it is enforced for. No pool leaves them out.
    pub filtered_devices: BTreeSet<IpAddr>,
    /// The critical devices that a person has named for it.
    pub included: BTreeSet<String>,
    /// The members that are filtered in any case, each with the time of its order.
    pub restricted: BTreeMap<IpAddr, u64>,
    /// The members whose traffic is dropped, each with the time of its order.
    pub isolated: BTreeMap<IpAddr, u64>,
}

/// A route between a member and its edge.
#[derive(Clone, Debug)]
pub struct RouteEnd {
    pub(crate) device: String,
    pub(crate) service: String,
    pub(crate) edge: String,
    pub(crate) direction: Direction,
    pub(crate) transport: Transport,
    pub(crate) member: IpAddr,
    /// The one that is connected to.
    pub(crate) port: u16,
}

/// A reverse route, and what is known of the address that its edge connects from.
#[derive(Clone, Debug)]
pub struct ReverseEnd {
    pub(crate) route: RouteEnd,
    /// Those that routes show, or have shown.
    pub(crate) sources: BTreeSet<IpAddr>,
    pub(crate) edge_address: EdgeAddress,
    /// Whether the restriction of its member closes it.
    pub(crate) is_closed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EdgeAddress {
    /// The edge binds it, or is a box and needs none.
    Known,
    /// It is taken to be a declared gateway, one within the segment, or a stored one.
    Assumed,
    Unknown,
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

    /// Whether all addresses of a network are its members.
    pub(crate) fn encloses(&self, network: &IpNet) -> bool {
        self.networks.iter().any(|own| own.contains(network))
    }

    /// The peers with which all traffic is permitted: its networks and its gateways.
    pub(crate) fn open_networks(&self) -> impl Iterator<Item = IpNet> {
        let gateways = self.gateways.iter().copied().map(IpNet::from);
        self.networks.iter().copied().chain(gateways)
    }

    pub(crate) fn is_open_to(&self, peer: IpAddr) -> bool {
        self.contains(peer) || self.gateways.contains(&peer)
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
        let is_route = self.is_to_listener(connection) && !self.is_restricted(member);
        let mut permits = self.permits.iter().chain(&self.route_permits);

        is_route
            || self.is_open_to(peer)
            || self.is_unfiltered_gateway(member)
            || permits.any(|permit| permit.is_in_force(time_ms) && permit.covers(connection))
    }

    /// As [`Self::permits`], for an observed connection: it may be older than a restriction.
    #[must_use]
    pub fn has_permitted(&self, connection: &Connection, time_ms: u64) -> bool {
        let ordered_ms = self.restricted.get(&connection.member);
        let is_before_order = ordered_ms.is_some_and(|ordered_ms| time_ms < *ordered_ms);

        self.permits(connection, time_ms) || (is_before_order && self.is_routed(connection))
    }

    /// Whether routes permit a connection while its member is not restricted.
    pub(crate) fn is_routed(&self, connection: &Connection) -> bool {
        let is_of = |end: &ReverseEnd| {
            end.sources.contains(&connection.peer)
                && end.route.permit(connection.peer.into()).covers(connection)
        };

        self.is_to_listener(connection) || self.reverse_routes.iter().any(is_of)
    }

    fn is_to_listener(&self, connection: &Connection) -> bool {
        let listener = SocketAddr::new(connection.peer, connection.port);

        connection.direction == Direction::Out
            && self.listeners.contains(&(connection.transport, listener))
    }

    pub(crate) fn is_restricted(&self, member: IpAddr) -> bool {
        self.restricted.contains_key(&member)
    }

    /// An address that was restricted before it was declared a gateway stays so.
    pub(crate) fn is_unfiltered_gateway(&self, member: IpAddr) -> bool {
        self.gateways.contains(&member) && !self.is_restricted(member)
    }

    /// Its networks without the restricted members.
    pub(crate) fn unrestricted(&self) -> Vec<IpNet> {
        let restricted = self.restricted.keys().copied().collect();
        let networks = self.networks.iter();
        networks
            .flat_map(|network| without(*network, &restricted))
            .collect()
    }

    /// The entries in force that are meant for a device, whatever its address.
    pub(crate) fn permits_of(
        &self,
        device_id: &str,
        time_ms: u64,
    ) -> impl Iterator<Item = &Permit> {
        let entries = self.permits.iter().zip(&self.document.value.entries);

        entries.filter_map(move |(permit, entry)| {
            let is_own = entry.devices.is_empty() || entry.devices.iter().any(|id| id == device_id);
            (is_own && permit.is_in_force(time_ms)).then_some(permit)
        })
    }

    pub(crate) fn unpermitted_routes_of(
        &self,
        device_id: &str,
        member: IpAddr,
    ) -> impl Iterator<Item = &RouteEnd> {
        let routes = self.unpermitted_routes.iter();
        routes.filter(move |route| route.member == member && route.device == device_id)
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
        self.is_restricted(member) || self.is_enforced_for(member)
    }

    /// Whether it filters a member also without an order.
    pub(crate) fn is_enforced_for(&self, member: IpAddr) -> bool {
        self.is_enforced() && self.left_out_for(member).is_none()
    }

    /// The device for which enforcing leaves a member out.
    pub(crate) fn left_out_for(&self, member: IpAddr) -> Option<&String> {
        let mut pools = self.left_out_pools.iter();
        let of_pool = pools.find_map(|(pool, id)| pool.contains(&member).then_some(id));

        let of_pool = of_pool.filter(|_| !self.filtered_devices.contains(&member));
        self.left_out.get(&member).or(of_pool)
    }

    /// What a firewall filters, without overlaps; [`Self::unfiltered`] are its exceptions.
    pub(super) fn filtered(&self) -> Vec<IpNet> {
        if self.is_enforced() {
            return self.networks.clone();
        }
        self.restricted.keys().copied().map(IpNet::from).collect()
    }

    pub(super) fn unfiltered(&self) -> impl Iterator<Item = IpNet> {
        let left_out = self.left_out.keys();
        let gateways = self.gateways.iter().filter(|it| self.contains(**it));
        let mut addresses = Vec::from_iter(left_out.chain(gateways).copied());
        addresses.retain(|address| !self.is_restricted(*address));

        // nft refuses a set whose elements overlap.
        let mut holes = self.filtered_devices.clone();
        holes.extend(self.restricted.keys().chain(&addresses));
        let pools = IpNet::aggregate(&self.left_out_pools.keys().copied().collect());
        let parts = pools
            .into_iter()
            .flat_map(move |pool| without(pool, &holes));

        addresses.into_iter().map(IpNet::from).chain(parts)
    }
}

/// The largest networks that have all addresses of `network` except for `holes`.
fn without(network: IpNet, holes: &BTreeSet<IpAddr>) -> Vec<IpNet> {
    if holes
        .range(network.network()..=network.broadcast())
        .next()
        .is_none()
    {
        return vec![network];
    }

    // A single address has no halves.
    let halves = network
        .subnets(network.prefix_len() + 1)
        .into_iter()
        .flatten();
    halves.flat_map(|half| without(half, holes)).collect()
}

impl RouteEnd {
    pub(crate) fn permit(&self, peer: IpNet) -> Permit {
        Permit {
            number: 0,
            direction: self.direction,
            transport: self.transport,
            peer,
            ports: vec![self.port..=self.port],
            members: Some(vec![self.member]),
            until_ms: 0,
        }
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
