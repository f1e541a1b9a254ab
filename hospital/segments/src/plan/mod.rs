//! The rules of all segments, and the addresses that containment orders cut off.

mod left_out;
mod orders;
mod restrictions;
mod reverse;
mod routes;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use collector_api::v1::FirewallOrder;
use common::error::Error;
use common::networks::{in_common, parse_network};
use inventory::{Declared, Stored};
use ipnet::IpNet;
use kms_client::documents::Segment;
use kms_client::model::ContainLevel;

pub(crate) use self::left_out::declared_criticality;
use self::left_out::{Devices, leave_out};
pub use self::orders::OrderDocuments;
use self::orders::{Ordered, apply_orders};
pub(crate) use self::orders::{document_of, is_contained};
use self::restrictions::Restrictions;
use self::routes::{permit_open_services, permit_routes};
use crate::entry::Permit;
use crate::rules::{Connection, Rules};
use crate::sources::Sources;

/// By name.
pub type Segments = BTreeMap<String, Stored<Segment>>;

#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// By name.
    pub segments: Vec<Rules>,
    /// All their traffic is dropped.
    pub isolated: BTreeSet<IpAddr>,
    /// What becomes of each order, by device.
    pub orders: Vec<FirewallOrder>,
    /// The orders at each address, also the restrictions that lack a segment.
    pub(crate) ordered: Ordered,
    /// By contained device: the others that a person has named with its order.
    pub(crate) included: BTreeMap<String, Vec<String>>,
    pub(crate) sources: Sources,
    /// By device: the addresses that segments and orders have kept when its routes changed.
    former: BTreeMap<String, BTreeSet<IpAddr>>,
}

impl Plan {
    /// Computes the firewall rules for all network segments and all contained (quarantined)
    /// devices.
    ///
    /// `declared` has the devices with their routes and containment orders. `orders` has the
    /// addresses that each order additionally blocks or spares. Observed traffic is deliberately no
    /// input, so that an intruder cannot create a rule by sending packets.
    ///
    /// # Errors
    ///
    /// Fails if a segment is not valid, or if two segments overlap.
    pub fn new(
        segments: &Segments,
        orders: &OrderDocuments,
        declared: &Declared,
    ) -> Result<Self, Error> {
        let devices: Devices<'_> = declared
            .devices
            .iter()
            .filter(|device| !device.is_retired())
            .map(|device| (device.id.as_str(), device))
            .collect();
        let mut plan = Self {
            sources: Sources::of(declared),
            former: former_addresses(segments, orders, &devices),
            ..Self::default()
        };

        for (name, document) in segments {
            let parsed = plan.rules(name, document);
            let rules = parsed.map_err(|error| unreadable(name, &error))?;
            plan.segments.push(rules);
        }
        plan.check_overlaps()?;

        // Devices of life support or unknown criticality stay unfiltered unless a person named
        // them.
        let rules = &mut plan.segments;
        leave_out(rules, &devices, &plan.sources);

        // Containment comes first, because it limits which routes and services are permitted.
        (plan.orders, plan.ordered) = apply_orders(rules, declared, &plan.sources, orders);
        let restrictions = Restrictions::of(&plan.ordered, &devices);
        permit_routes(rules, declared, &plan.sources, &restrictions);
        permit_open_services(rules, &devices, &mut plan.orders);

        // Note which other devices a person has agreed to cut off with each contained device.
        for device in orders.keys().filter_map(|id| devices.get(id.as_str())) {
            let included = document_of(orders, device).map(|document| document.included.clone());
            plan.included
                .insert(device.id.clone(), included.unwrap_or_default());
        }

        // If several orders apply at one address, the strictest counts.
        for (address, levels) in &plan.ordered {
            let is_isolated = levels.values().any(|level| *level == ContainLevel::Isolate);
            if is_isolated {
                plan.isolated.insert(*address);
            }
        }
        Ok(plan)
    }

    /// As [`Plan::new`], without devices.
    pub fn of_segments(segments: &Segments) -> Result<Self, Error> {
        Self::new(segments, &OrderDocuments::new(), &Declared::default())
    }

    #[must_use]
    pub fn segment(&self, name: &str) -> Option<&Rules> {
        self.segments.iter().find(|rules| rules.name == name)
    }

    #[must_use]
    pub fn segment_of(&self, address: IpAddr) -> Option<&Rules> {
        self.segments.iter().find(|rules| rules.contains(address))
    }

    /// The single addresses that a device's routes name.
    pub fn addresses(&self, device_id: &str) -> impl Iterator<Item = IpAddr> + use<'_> {
        self.sources.addresses(device_id)
    }

    pub(crate) fn former_addresses(&self, id: &str) -> impl Iterator<Item = IpAddr> + use<'_> {
        self.former.get(id).into_iter().flatten().copied()
    }

    pub(crate) fn filters_anything(&self) -> bool {
        !self.ordered.is_empty() || self.segments.iter().any(Rules::is_enforced)
    }

    /// The segment that filters an address.
    pub(crate) fn filtering(&self, address: IpAddr) -> Option<&Rules> {
        let rules = self.segment_of(address)?;
        (rules.filters(address) && !rules.is_unfiltered_gateway(address)).then_some(rules)
    }

    /// Whether a segment filters a device at an address even if it is life support.
    pub(crate) fn filters_by_name(&self, device_id: &str, address: IpAddr) -> bool {
        self.filtering(address)
            .is_some_and(|it| it.is_restricted(address) || it.included.contains(device_id))
    }

    /// Returns `true` if the firewall rules for the address `connection.member` let the connection
    /// pass at `time_ms`. The time matters because permissions can expire.
    ///
    /// Only that end is judged. The rules for the other end, `connection.peer`, may still drop the
    /// connection.
    pub(crate) fn passes(&self, connection: &Connection, time_ms: u64) -> bool {
        let member = connection.member;

        // Traffic within one network segment never reaches a firewall, even from an isolated host.
        let segment = self.segment_of(member);
        let is_within_segment = segment.is_some_and(|rules| rules.contains(connection.peer));
        if is_within_segment {
            return true;
        }

        if self.isolated.contains(&member) {
            return false;
        }

        // An address that no segment filters may communicate freely.
        let allow_list = self.filtering(member);
        allow_list.is_none_or(|rules| rules.permits(connection, time_ms))
    }

    /// The addresses that firewalls restrict by this plan and not by `other`, with their devices.
    #[must_use]
    pub fn restrictions_lifted_by(&self, other: &Self) -> BTreeMap<IpAddr, String> {
        let restricted = self.segments.iter().flat_map(|it| it.restricted.keys());
        let is_lifted = |address: &IpAddr| {
            let rules = other.segment_of(*address);
            !self.isolated.contains(address) && rules.is_none_or(|it| !it.is_restricted(*address))
        };

        restricted
            .copied()
            .filter(is_lifted)
            .filter_map(|address| Some((address, self.ordered_for(address)?.to_owned())))
            .collect()
    }

    /// Whether a person has named a device with an order that applies at this address.
    pub(crate) fn is_included_at(&self, address: IpAddr, device_id: &str) -> bool {
        let included = self
            .ordered_for(address)
            .and_then(|id| self.included.get(id));
        included.is_some_and(|ids| ids.iter().any(|id| id == device_id))
    }

    /// Whether the order of a device applies at an address.
    pub(crate) fn is_ordered(&self, address: IpAddr, device_id: &str) -> bool {
        self.ordered
            .get(&address)
            .is_some_and(|levels| levels.contains_key(device_id))
    }

    /// The device with the strictest order at an address.
    pub(crate) fn ordered_for(&self, address: IpAddr) -> Option<&str> {
        let (id, _) = self
            .ordered
            .get(&address)?
            .iter()
            .max_by_key(|(_, level)| **level)?;
        Some(id)
    }

    /// The part for a firewall that may filter only these networks. A segment that is not whole
    /// within them is left out.
    #[must_use]
    pub fn within(mut self, bounds: &[IpNet]) -> Self {
        let bounds = IpNet::aggregate(&bounds.to_vec());
        let is_within = |network: &IpNet| bounds.iter().any(|bound| bound.contains(network));
        self.segments.retain(|it| it.networks.iter().all(is_within));
        self.isolated.retain(|it| is_within(&IpNet::from(*it)));
        for order in &mut self.orders {
            order.addresses.retain(|address| {
                address.parse().is_ok_and(|address: IpAddr| {
                    let mut segments = self.segments.iter();
                    self.isolated.contains(&address) || segments.any(|it| it.is_restricted(address))
                })
            });
        }
        self
    }

    fn rules(&self, name: &str, document: &Stored<Segment>) -> Result<Rules, Error> {
        let segment = &document.value;
        let networks = segment.networks.iter().map(|text| parse_network(text));
        let gateways = segment.gateways.iter().map(|text| {
            let address = text.parse::<IpAddr>();
            address.map_err(|_| Error::invalid("a gateway is one IP address, such as 10.20.0.4"))
        });
        let mut rules = Rules {
            name: name.to_owned(),
            document: document.clone(),
            networks: networks.collect::<Result<_, _>>()?,
            gateways: gateways.collect::<Result<_, _>>()?,
            included: segment.included.iter().cloned().collect(),
            ..Rules::default()
        };
        let is_unusable =
            |it: &IpNet| it.prefix_len() == 0 || it.addr() != it.addr().to_canonical();
        if rules.networks.is_empty() || rules.networks.iter().any(is_unusable) {
            return Err(Error::invalid("name its networks, such as 10.20.0.0/24"));
        }
        for entry in &segment.entries {
            let mut permit = Permit::parse(entry, Vec::new())?;
            let is_ipv4 = permit.peer.addr().is_ipv4();
            if let Some(members) = &mut permit.members {
                let addresses = entry
                    .devices
                    .iter()
                    .flat_map(|id| self.addresses(id).chain(self.former_addresses(id)));
                let addresses: BTreeSet<_> = addresses.collect();
                let is_member = |it: &IpAddr| rules.contains(*it) && it.is_ipv4() == is_ipv4;
                members.extend(addresses.into_iter().filter(is_member));
            }
            rules.permits.push(permit);
        }
        Ok(rules)
    }

    fn check_overlaps(&self) -> Result<(), Error> {
        let networks = self.segments.iter().flat_map(|rules| {
            let own = rules.networks.iter();
            own.map(|network| (*network, &*rules.name))
        });
        let Some([(one, first), (other, second)]) = in_common(networks.collect()) else {
            return Ok(());
        };
        Err(Error::invalid(format!(
            "{one} of {first} and {other} of {second} overlap: an address is in one segment only"
        )))
    }
}

fn former_addresses(
    segments: &Segments,
    orders: &OrderDocuments,
    devices: &Devices<'_>,
) -> BTreeMap<String, BTreeSet<IpAddr>> {
    let of_segments = segments
        .values()
        .flat_map(|stored| &stored.value.left_out_addresses);
    let of_orders = orders.keys().flat_map(|id| {
        let document = devices
            .get(id.as_str())
            .and_then(|device| document_of(orders, device));
        let blocked = document.into_iter().flat_map(|document| &document.blocked);
        blocked.map(move |address| (address, id))
    });

    let mut former = BTreeMap::<_, BTreeSet<_>>::new();
    for (address, id) in of_segments.chain(of_orders) {
        if devices.contains_key(id.as_str()) {
            former
                .entry(id.clone())
                .or_default()
                .extend(address.parse::<IpAddr>().ok());
        }
    }
    former
}

pub(super) fn unreadable(name: &str, error: &Error) -> Error {
    Error::invalid(format!(
        "the segment {name} is not valid: {}",
        error.message()
    ))
}
