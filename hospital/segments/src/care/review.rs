//! Decides on a change: what is stored with it to make it harmless, and what it would still cut
//! off. No I/O and no clock.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use common::error::Error;
use inventory::{Declared, MOST_CRITICAL, needs_naming};
use kms_client::documents::OrderAddresses;
use kms_client::model::Device;

use super::change::{Change, Declarations, Documents, criticality};
use super::edges::{forget_edges, retain_edges};
use super::effect::Effect;
use super::loss::{Cause, Loss};
use super::losses::{Comparison, present_losses};
use super::sightings::Sightings;
use crate::plan::{OrderDocuments, Plan, declared_criticality, document_of, is_contained};
use crate::rules::Rules;
use crate::sources::{network_name, single};

/// The guard's decision on a change.
#[derive(Debug, Default)]
pub struct Review {
    /// What would be cut off although the documents are stored.
    pub losses: Vec<Loss>,
    /// The addresses that firewalls would no longer restrict, with their devices.
    pub lifted: BTreeMap<IpAddr, String>,
    /// What the named devices lack afterwards, whatever the cause.
    pub(super) lacking: Vec<Loss>,
    /// The segments whose new rules a critical device needs at once.
    pub(super) opened_segments: BTreeSet<String>,
    /// Sentences for whoever makes the change.
    pub(super) warnings: Vec<String>,
    /// A contained device whose box would stop filtering its port.
    pub(super) opened_port: Option<String>,
    /// The documents as they were read.
    pub(super) former: Documents,
    /// The documents as they must be when the change takes effect.
    pub(super) documents: Documents,
    /// Whether the decision may be another if more devices are read.
    pub(super) depends_on_others: bool,
}

pub(super) fn review(
    before: &Declarations<'_>,
    change: Change<'_>,
    sightings: &Sightings,
) -> Result<Review, Error> {
    let mut sightings = Cow::Borrowed(sightings);
    if let Change::CriticalClass {
        devices,
        criticality,
    } = change
    {
        let classes = devices
            .iter()
            .map(|id| ((*id).to_owned(), criticality.to_owned()));
        sightings.to_mut().classes.extend(classes);
    }

    let after = before.after(change);
    let mut reviewer = Reviewer {
        former: &before.declared,
        former_plan: before.plan()?,
        plan: after.plan()?,
        after,
        sightings: &sightings,
        warnings: Vec::new(),
    };

    let named = change.devices();
    reviewer.retain_rules(change, &named)?;

    // To spare an address from an order can reveal that its segment filters it too.
    let mut losses = reviewer.losses();
    let had_losses = !losses.is_empty();
    while reviewer.withhold_rules(change, &losses) {
        reviewer.plan = reviewer.after.plan()?;
        losses = reviewer.losses();
    }
    reviewer.accept_peers_of_orders(&mut losses);
    let effect = Effect {
        before: &reviewer.former_plan,
        after: &reviewer.plan,
        devices: reviewer.after.protected(&reviewer.plan, &sightings),
        sightings: &sightings,
        named: &named,
    };
    reviewer.warnings.extend(effect.warnings());

    let changes_orders = reviewer.after.documents.orders != before.documents.orders;
    Ok(Review {
        losses: Vec::from_iter(losses),
        lifted: reviewer.former_plan.restrictions_lifted_by(&reviewer.plan),
        lacking: effect.lacking(),
        opened_segments: effect.opened_segments(),
        opened_port: opened_port(before, &reviewer.after),
        depends_on_others: !matches!(change, Change::Segment { .. })
            && (had_losses || changes_orders || reviewer.may_lack_routes(&effect)),
        warnings: reviewer.warnings,
        former: before.documents.clone(),
        documents: reviewer.after.documents,
    })
}

fn opened_port(before: &Declarations<'_>, after: &Declarations<'_>) -> Option<String> {
    let afterwards = after.contained_at_boxes();
    let mut devices = before.contained_at_boxes().into_iter();

    let (id, _) =
        devices.find(|(id, was_alone)| *was_alone && afterwards.get(id) == Some(&false))?;
    Some(id.to_owned())
}

/// Its methods that return `bool` say whether they have changed a document.
struct Reviewer<'a> {
    former: &'a Declared,
    former_plan: Plan,
    after: Declarations<'a>,
    plan: Plan,
    sightings: &'a Sightings,
    warnings: Vec<String>,
}

impl Reviewer<'_> {
    /// Amends the documents so that the present rules stay.
    fn retain_rules(&mut self, change: Change<'_>, named: &BTreeSet<&str>) -> Result<(), Error> {
        let has_amended = [
            self.forget_choices(change, named),
            self.retain_addresses(named),
            self.retain_orders(),
            self.prepare_releases(),
        ];
        if has_amended.contains(&true) {
            self.plan = self.after.plan()?;
        }

        // This depends on which addresses stay restricted.
        let segments = &mut self.after.documents.segments;
        let has_forgotten = forget_edges(change, &self.plan, segments);
        let retained = retain_edges(&self.former_plan, &self.plan, segments);
        if has_forgotten || !retained.is_empty() {
            self.plan = self.after.plan()?;
        }

        self.warnings.extend(retained);
        Ok(())
    }

    fn losses(&self) -> BTreeSet<Loss> {
        let mut devices = self.after.protected(&self.plan, self.sightings);

        // A device does not leave its address because a route no longer names it.
        for device in &mut devices {
            device
                .addresses
                .extend(self.former_plan.addresses(device.id));
        }

        let comparison = Comparison {
            before: &self.former_plan,
            after: &self.plan,
            sightings: self.sightings,
        };
        let mut losses = comparison.at_devices(&devices, &self.after.ports());
        losses.extend(comparison.at_peers(&devices, &self.after));
        losses.extend(comparison.of_routes(&devices, self.former, &self.after.declared));
        losses
    }

    /// As for a new order, the peers of a contained device are not spared.
    fn accept_peers_of_orders(&mut self, losses: &mut BTreeSet<Loss>) {
        losses.retain(|loss| {
            let (Cause::Peer { address, .. }
            | Cause::IsolatedPeer { address, .. }
            | Cause::Server { address, .. }) = loss.cause
            else {
                return true;
            };

            let is_filtered_by_order = self.plan.isolated.contains(&address)
                || (self.plan.ordered_for(address).is_some()
                    && self.former_plan.filtering(address).is_none());
            let is_by_order = is_filtered_by_order && !self.former_plan.isolated.contains(&address);
            if is_by_order {
                self.warnings.push(format!("under an order, {loss}"));
            }
            !is_by_order
        });
    }

    /// Routes of devices that were not read can leave out a pool, or show an edge's address.
    fn may_lack_routes(&self, effect: &Effect<'_>) -> bool {
        let devices = &effect.devices;
        let without_rules = Comparison {
            before: &Plan::default(),
            after: &self.plan,
            sightings: self.sightings,
        };

        let has_filtered_target = self.after.declared.reverse_routes.iter().any(|stored| {
            effect.named.contains(stored.route.device.as_str())
                && self
                    .plan
                    .filters_by_name(&stored.route.device, stored.route.target.ip())
        });

        let mut segments = self.former_plan.segments.iter().zip(&self.plan.segments);
        let retains_edge = segments.any(|(former, rules)| {
            former.document.value.edge_addresses != rules.document.value.edge_addresses
        });

        has_filtered_target
            || retains_edge
            || !present_losses(&self.plan, devices, self.sightings).is_empty()
            || !without_rules.at_peers(devices, &self.after).is_empty()
    }

    /// A device is no longer filtered for a class that it has lost, or by its predecessor's name.
    fn forget_choices(&mut self, change: Change<'_>, named: &BTreeSet<&str>) -> bool {
        let is_new_device = matches!(change, Change::EnrollAgain { .. });
        if !is_new_device && !matches!(change, Change::CriticalClass { .. }) {
            return false;
        }

        let documents = &mut self.after.documents;
        for stored in documents.segments.values_mut() {
            let segment = &mut stored.value;
            segment
                .less_critical
                .retain(|id| !named.contains(id.as_str()));
            if is_new_device {
                segment.included.retain(|id| !named.contains(id.as_str()));
            }
        }

        for port in documents.ports.values_mut().map(|stored| &mut stored.value) {
            let is_filtered_by_class = port.criticality.is_empty() && !port.is_included;
            port.is_left_out |= is_filtered_by_class && named.contains(port.device.as_str());
        }
        true
    }

    /// An enforced segment remembers the addresses that the routes of a critical device give up.
    fn retain_addresses(&mut self, named: &BTreeSet<&str>) -> bool {
        let devices = self.after.declared.devices.iter().filter(|device| {
            named.contains(device.id.as_str())
                && !device.is_retired()
                && needs_naming(criticality(device, self.sightings))
        });

        let mut has_amended = false;
        for device in devices {
            let id = &device.id;
            let present = BTreeSet::from_iter(self.plan.sources.all(id));

            for source in self
                .former_plan
                .sources
                .all(id)
                .filter(|it| !present.contains(it))
            {
                let rules = self.former_plan.segment_of(source.addr()).filter(|rules| {
                    let is_known = single(source).is_some()
                        || (declared_criticality(device) == MOST_CRITICAL
                            && rules.encloses(&source));

                    rules.is_enforced() && is_known && !is_filtered_by_class(device, rules)
                });

                let segments = &mut self.after.documents.segments;
                if let Some(stored) = rules.and_then(|rules| segments.get_mut(&rules.name)) {
                    stored
                        .value
                        .left_out_addresses
                        .insert(network_name(source), id.clone());
                    has_amended = true;
                }
            }
        }
        has_amended
    }

    /// An order goes on filtering each address that it has filtered.
    fn retain_orders(&mut self) -> bool {
        let mut has_amended = false;

        for (address, devices) in &self.former_plan.ordered {
            // A restriction that has had no effect there does not begin to filter a gateway.
            let is_gateway = self
                .plan
                .segment_of(*address)
                .is_some_and(|rules| rules.gateways.contains(address));
            let was_filtered = self.former_plan.isolated.contains(address)
                || self.former_plan.filtering(*address).is_some();
            if is_gateway && !was_filtered {
                continue;
            }

            for id in devices
                .keys()
                .filter(|id| !self.plan.is_ordered(*address, id))
            {
                let Some(document) = self.after.order_document(id) else {
                    continue;
                };

                document.blocked.push(address.to_string());
                has_amended = true;
                self.warnings.push(format!(
                    "firewalls go on filtering {address}, whoever has it, until {id} is released \
                     or retired"
                ));
            }
        }
        has_amended
    }

    /// A release passes no guard, and ends what the order has retained. So an enforced
    /// segment retains those of a critical device too.
    fn prepare_releases(&mut self) -> bool {
        let Documents {
            segments, orders, ..
        } = &mut self.after.documents;
        let mut has_amended = false;

        for device in &self.after.declared.devices {
            let document = document_of(orders, device)
                .filter(|_| needs_naming(criticality(device, self.sightings)));

            for text in document.into_iter().flat_map(|document| &document.blocked) {
                let rules = text
                    .parse()
                    .ok()
                    .and_then(|address| self.plan.segment_of(address));
                let rules = rules
                    .filter(|rules| rules.is_enforced() && !is_filtered_by_class(device, rules));

                if let Some(stored) = rules.and_then(|rules| segments.get_mut(&rules.name)) {
                    let addresses = &mut stored.value.left_out_addresses;
                    addresses
                        .entry(text.clone())
                        .or_insert_with(|| device.id.clone());
                    has_amended = true;
                }
            }
        }
        has_amended
    }

    /// Lets the change happen without the new rules that would cause these losses.
    fn withhold_rules(&mut self, change: Change<'_>, losses: &BTreeSet<Loss>) -> bool {
        // New rules are the purpose of a segment's change, so it is refused instead.
        let may_postpone = !matches!(change, Change::Segment { .. });
        let mut has_amended = false;

        for loss in losses {
            has_amended |= match &loss.cause {
                Cause::Order { address, device } => self.spare(*address, device, loss),
                Cause::Filtered { address }
                | Cause::Unobserved { address }
                | Cause::Peer { address, .. }
                | Cause::Server { address, .. } => may_postpone && self.postpone(*address, loss),
                Cause::Route { .. }
                | Cause::RestrictedRoute { .. }
                | Cause::NewServer { .. }
                | Cause::Entry { .. }
                | Cause::Network { .. }
                | Cause::Expiry
                | Cause::IsolatedPeer { .. } => false,
            };
        }
        has_amended
    }

    fn spare(&mut self, address: IpAddr, contained: &str, loss: &Loss) -> bool {
        let Some(document) = self.after.order_document(contained) else {
            return false;
        };

        let is_new = document
            .spared
            .insert(address.to_string(), loss.device.clone())
            .is_none();
        if is_new {
            self.warnings
                .push(spared_warning(address, contained, &loss.device));
        }
        is_new
    }

    fn postpone(&mut self, address: IpAddr, loss: &Loss) -> bool {
        let stored = self.after.documents.segments.get_mut(&loss.segment);
        let was_unfiltered = self.former_plan.filtering(address).is_none()
            && self.plan.ordered_for(address).is_none();
        let Some(stored) = stored.filter(|it| was_unfiltered && it.value.enforced_ms != 0) else {
            return false;
        };

        let postponed = &mut stored.value.postponed;
        let is_new = postponed
            .insert(address.to_string(), loss.device.clone())
            .is_none();
        if is_new {
            self.warnings.push(format!(
                "the segment {} does not filter {address} until it is enforced again, since {} \
                 would lose traffic. {}",
                loss.segment,
                loss.device,
                loss.remedy()
            ));
        }
        is_new
    }
}

impl Declarations<'_> {
    /// The contained devices whose ports are filtered, each with whether it is alone at its box.
    /// A box with a second device filters nothing.
    fn contained_at_boxes(&self) -> BTreeMap<&str, bool> {
        let ports = self.ports();
        let devices = || {
            self.declared
                .devices
                .iter()
                .filter(|device| !device.is_retired())
        };
        let is_alone = |own: &Device| {
            devices()
                .filter(|device| device.gateway == own.gateway)
                .count()
                == 1
        };

        let contained = devices()
            .filter(|device| is_contained(device) && ports.contains_key(device.id.as_str()));
        contained
            .map(|device| (device.id.as_str(), is_alone(device)))
            .collect()
    }

    /// The document of a device's order, to be changed; `None` if it is under none.
    fn order_document(&mut self, id: &str) -> Option<&mut OrderAddresses> {
        let device = self
            .declared
            .devices
            .iter()
            .find(|device| device.id == id)?;
        is_contained(device).then(|| current_document(&mut self.documents.orders, device))
    }
}

fn is_filtered_by_class(device: &Device, rules: &Rules) -> bool {
    declared_criticality(device).is_empty()
        && rules.document.value.less_critical.contains(&device.id)
}

/// Replaces the document of an earlier order by an empty one.
fn current_document<'a>(
    documents: &'a mut OrderDocuments,
    device: &Device,
) -> &'a mut OrderAddresses {
    let is_current = document_of(documents, device).is_some();
    let document = &mut documents.entry(device.id.clone()).or_default().value;

    if !is_current {
        *document = OrderAddresses::default();
    }
    document.ordered_ms = device.containment.ordered_ms;
    document.epoch = device.containment.epoch;
    document
}

pub(super) fn spared_warning(address: IpAddr, contained: &str, other: &str) -> String {
    format!(
        "firewalls do not apply the order for {contained} to {address}: {other}, of life support \
         or unknown criticality, has that address too. To cut off both, repeat the order with \
         `ward device contain {contained} --level LEVEL --include {other}`"
    )
}
