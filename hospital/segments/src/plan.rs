//! The rules of all segments, and the addresses that containment orders cut off.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use collector_api::v1::FirewallOrder;
use common::error::Error;
use common::networks::{in_common, parse_network, single_address};
use ipnet::IpNet;
use kms_client::documents::Segment;
use kms_client::model::{ContainLevel, Device, DeviceState, EntryStatus, Route};

use crate::entry::Permit;
use crate::firewall::NO_ADDRESS;
use crate::rules::Rules;
use inventory::Stored;
use inventory::{needs_naming, standard_criticality};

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
    /// The single addresses that the routes of each device permit.
    addresses: BTreeMap<String, BTreeSet<IpAddr>>,
}

impl Plan {
    /// Fails if a segment is not valid, or has an address of another.
    pub fn new(
        segments: &Segments,
        devices: &[Device],
        routes: &[(Route, EntryStatus)],
    ) -> Result<Self, Error> {
        let mut plan = Self::default();
        let mut sources = Vec::new();
        for (route, _) in routes {
            let networks = route.from.iter().filter_map(|it| parse_network(it).ok());
            sources.extend(networks.map(|network| (network, route.listen)));
            for address in route.from.iter().filter_map(|it| single_address(it)) {
                let addresses = plan.addresses.entry(route.device.clone()).or_default();
                addresses.insert(address);
            }
        }
        for (name, document) in segments {
            let rules = plan.rules(name, document);
            let mut rules = rules.map_err(|error| unreadable(name, &error))?;
            let is_own = |from: &IpNet| rules.networks.iter().any(|own| overlap(own, from));
            let listeners = sources.iter().filter(|(from, _)| is_own(from));
            let listeners = listeners.map(|(_, listen)| *listen);
            let is_beyond = |ip: IpAddr| {
                !ip.is_unspecified() && !rules.contains(ip) && !rules.gateways.contains(&ip)
            };
            rules.listeners = listeners.filter(|it| is_beyond(it.ip())).collect();
            plan.segments.push(rules);
        }
        plan.check_overlaps()?;
        plan.leave_out(devices);
        plan.contain(devices, routes);
        Ok(plan)
    }

    #[must_use]
    pub fn segment(&self, name: &str) -> Option<&Rules> {
        self.segments.iter().find(|rules| rules.name == name)
    }

    #[must_use]
    pub fn segment_of(&self, address: IpAddr) -> Option<&Rules> {
        self.segments.iter().find(|rules| rules.contains(address))
    }

    /// The single addresses that a device's routes permit.
    pub fn addresses(&self, device_id: &str) -> impl Iterator<Item = IpAddr> + use<'_> {
        self.addresses.get(device_id).into_iter().flatten().copied()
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
                    self.isolated.contains(&address)
                        || segments.any(|it| it.restricted.contains(&address))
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
                let addresses = entry.devices.iter().flat_map(|id| self.addresses(id));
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

    /// A class does not count, since a device gets it by what was observed.
    fn leave_out(&mut self, devices: &[Device]) {
        let [mut left_out, mut included, mut less_critical] = [(); 3].map(|()| BTreeSet::new());
        let in_service = || devices.iter().filter(|it| it.state != DeviceState::Revoked);
        let ids: BTreeSet<_> = in_service().map(|device| &device.id).collect();
        for (at, rules) in self.segments.iter_mut().enumerate() {
            let segment = &rules.document.value;
            let former = segment
                .left_out_addresses
                .iter()
                .filter(|(_, id)| ids.contains(id));
            let former =
                former.filter_map(|(address, id)| Some((address.parse().ok()?, id.clone())));
            rules.left_out = former.filter(|(it, _)| rules.contains(*it)).collect();
            less_critical.extend(segment.less_critical.iter().map(|id| (at, id.clone())));
            left_out.extend(segment.left_out.iter().map(|id| (at, id.clone())));
            included.extend(segment.included.iter().map(|id| (at, id.clone())));
        }
        for device in in_service() {
            let declared = device.inventory.as_ref().map_or("", |it| &it.criticality);
            let is_critical = needs_naming(standard_criticality(declared));
            for address in self.addresses.get(&device.id).into_iter().flatten() {
                let Some(at) = self.segments.iter().position(|it| it.contains(*address)) else {
                    continue;
                };
                let key = (at, device.id.clone());
                let is_included = included.contains(&key)
                    || (declared.is_empty() && less_critical.contains(&key));
                if left_out.contains(&key) || (is_critical && !is_included) {
                    self.segments[at].left_out.insert(*address, key.1);
                }
            }
        }
    }

    /// An order filters no address that a gateway has, or a device under a lesser order.
    fn contain(&mut self, devices: &[Device], routes: &[(Route, EntryStatus)]) {
        let level = |device: &Device| device.containment.level.min(ContainLevel::Isolate);
        let devices = || devices.iter().filter(|device| !device.is_retired());
        let mut users = HashMap::<IpAddr, Vec<&Device>>::new();
        for device in devices() {
            for address in self.addresses(&device.id) {
                users.entry(address).or_default().push(device);
            }
        }
        let declared = self.segments.iter().flat_map(|it| it.gateways.clone());
        let listening = routes.iter().map(|(route, _)| route.listen.ip());
        let gateways: BTreeSet<_> = declared.chain(listening).collect();
        let has_network = |route: &&Route| route.from.iter().any(|it| single_address(it).is_none());
        let with_networks = routes.iter().map(|(route, _)| route).filter(has_network);
        let with_networks: BTreeSet<_> = with_networks.map(|route| &route.device).collect();
        for device in devices().filter(|it| level(it) >= ContainLevel::Restrict) {
            let mut order = FirewallOrder {
                device_id: device.id.clone(),
                epoch: device.containment.epoch,
                ..FirewallOrder::default()
            };
            if !self.addresses.contains_key(&device.id) {
                order.problem = NO_ADDRESS.to_owned();
            } else if with_networks.contains(&device.id) {
                order.problem = "a route accepts it from a whole network too".to_owned();
            }
            for address in self.addresses(&device.id).collect::<Vec<_>>() {
                let other = users[&address].iter().find(|it| level(it) < level(device));
                let segment = self.segments.iter_mut().find(|it| it.contains(address));
                if let Some(other) = other {
                    order.problem = format!("{address} is also the address of {}", other.id);
                } else if gateways.contains(&address) {
                    order.problem = format!("{address} is also the address of a gateway");
                } else if level(device) == ContainLevel::Isolate {
                    self.isolated.insert(address);
                    if let Some(rules) = segment {
                        rules
                            .isolated
                            .insert(address, device.containment.ordered_ms);
                    }
                    order.addresses.push(address.to_string());
                } else if let Some(rules) = segment {
                    rules.restricted.insert(address);
                    order.addresses.push(address.to_string());
                } else {
                    order.problem = format!("{address} is in no segment");
                }
            }
            self.orders.push(order);
        }
    }
}

fn overlap(one: &IpNet, other: &IpNet) -> bool {
    one.contains(other) || other.contains(one)
}

pub(super) fn unreadable(name: &str, error: &Error) -> Error {
    Error::invalid(format!(
        "the segment {name} is not valid: {}",
        error.message()
    ))
}
