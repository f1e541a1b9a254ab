//! The addresses at which firewalls apply containment orders.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use collector_api::v1::FirewallOrder;
use common::networks::single_address;
use inventory::{Declared, Stored};
use kms_client::documents::OrderAddresses;
use kms_client::model::{ContainLevel, Device};

use crate::firewall::NO_ADDRESS;
use crate::rules::Rules;
use crate::sources::Sources;

/// By the id of the contained device.
pub type OrderDocuments = BTreeMap<String, Stored<OrderAddresses>>;

/// By address and device.
pub(super) type Ordered = BTreeMap<IpAddr, BTreeMap<String, ContainLevel>>;

/// The document of the order that a device is under.
pub(crate) fn document_of<'a>(
    documents: &'a OrderDocuments,
    device: &Device,
) -> Option<&'a OrderAddresses> {
    let document = &documents.get(&device.id)?.value;
    let order = &device.containment;

    // An order that replaces another inherits its addresses until its own are stored.
    let is_current = document.ordered_ms == order.ordered_ms
        || order.epoch.checked_sub(1) == Some(document.epoch);
    (is_current && is_contained(device)).then_some(document)
}

/// For a firewall, a revocation is an isolation.
fn level(device: &Device) -> ContainLevel {
    device.containment.level.min(ContainLevel::Isolate)
}

/// Adds the orders to the segments, and returns what becomes of each.
pub(super) fn apply_orders(
    segments: &mut [Rules],
    declared: &Declared,
    sources: &Sources,
    documents: &OrderDocuments,
) -> (Vec<FirewallOrder>, Ordered) {
    let contained = Vec::from_iter(
        declared
            .devices
            .iter()
            .filter(|device| is_contained(device)),
    );
    if contained.is_empty() {
        return Default::default();
    }

    let users = Users::of(segments, declared, sources, documents);
    let mut firewall = Firewall {
        segments,
        sources,
        ordered: Ordered::new(),
    };

    let none = OrderAddresses::default();
    let mut orders = Vec::new();
    for device in contained {
        let document = document_of(documents, device).unwrap_or(&none);
        orders.push(firewall.apply(device, document, &users));
    }
    (orders, firewall.ordered)
}

/// Whether a device is under an order that firewalls apply.
pub(crate) fn is_contained(device: &Device) -> bool {
    device.containment.level >= ContainLevel::Restrict && !device.is_retired()
}

struct Firewall<'a> {
    segments: &'a mut [Rules],
    sources: &'a Sources,
    ordered: Ordered,
}

impl Firewall<'_> {
    fn apply(
        &mut self,
        device: &Device,
        document: &OrderAddresses,
        users: &Users<'_>,
    ) -> FirewallOrder {
        let blocked = document.blocked.iter().filter_map(|text| text.parse().ok());
        let blocked: BTreeSet<IpAddr> = blocked.collect();
        let addresses = &blocked | &self.sources.addresses(&device.id).collect();

        let mut order = FirewallOrder {
            device_id: device.id.clone(),
            epoch: device.containment.epoch,
            ..FirewallOrder::default()
        };
        if addresses.is_empty() {
            order.problem = NO_ADDRESS.to_owned();
        } else if users.with_networks.contains(&device.id) {
            order.problem = "a route accepts it from a whole network too".to_owned();
        }

        for address in addresses {
            let spared_for = document
                .spared
                .get(&address.to_string())
                .map(String::as_str);
            let other = spared_for.or_else(|| users.other(address, device));

            if let Some(other) = other.filter(|_| !blocked.contains(&address)) {
                order.problem = format!("{address} is also the address of {other}");
            } else if self.filter(address, device) {
                order.addresses.push(address.to_string());
            } else {
                order.problem = format!("{address} is in no segment");
            }
        }
        order
    }

    /// Returns whether a firewall can apply the order: a restriction needs a segment.
    fn filter(&mut self, address: IpAddr, device: &Device) -> bool {
        let ordered = self.ordered.entry(address).or_default();
        ordered.insert(device.id.clone(), level(device));

        let is_isolation = level(device) == ContainLevel::Isolate;
        let Some(rules) = self
            .segments
            .iter_mut()
            .find(|rules| rules.contains(address))
        else {
            return is_isolation;
        };
        if is_isolation {
            rules
                .isolated
                .insert(address, device.containment.ordered_ms);
        } else {
            let ordered_ms = device.containment.ordered_ms;
            let first_ms = rules.restricted.entry(address).or_insert(ordered_ms);
            *first_ms = ordered_ms.min(*first_ms);
        }
        true
    }
}

/// Who is declared to have each address.
struct Users<'a> {
    devices: HashMap<IpAddr, Vec<&'a Device>>,
    gateways: BTreeSet<IpAddr>,
    documents: &'a OrderDocuments,
    /// The devices that a route accepts from more than single addresses.
    with_networks: BTreeSet<&'a String>,
}

impl<'a> Users<'a> {
    fn of(
        segments: &[Rules],
        declared: &'a Declared,
        sources: &Sources,
        documents: &'a OrderDocuments,
    ) -> Self {
        let gateways = segments.iter().flat_map(|rules| &rules.gateways);
        let mut users = Self {
            devices: HashMap::new(),
            gateways: gateways.copied().collect(),
            with_networks: BTreeSet::new(),
            documents,
        };

        for device in declared
            .devices
            .iter()
            .filter(|device| !device.is_retired())
        {
            for address in sources.addresses(&device.id) {
                users.devices.entry(address).or_default().push(device);
            }
        }
        for (route, _) in &declared.routes {
            users.gateways.insert(route.listen.ip());
            if route.from.iter().any(|from| single_address(from).is_none()) {
                users.with_networks.insert(&route.device);
            }
        }
        users
    }

    /// A device under a lesser order that has this address too, or that the order of
    /// such a device spares, or a gateway.
    fn other(&self, address: IpAddr, contained: &Device) -> Option<&'a str> {
        let mut devices = self.devices.get(&address).into_iter().flatten();
        let device = devices.find_map(|other| {
            if level(other) < level(contained) {
                return Some(&other.id);
            }
            document_of(self.documents, other)?
                .spared
                .get(&address.to_string())
        });

        let gateway = self.gateways.contains(&address).then_some("a gateway");
        device.map(String::as_str).or(gateway)
    }
}
