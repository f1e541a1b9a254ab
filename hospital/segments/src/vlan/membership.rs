//! The segment whose VLAN a device is to have. Only what people have declared counts.

use common::networks::parse_network;
use inventory::phrases::make;
use inventory::same_model;
use ipnet::IpNet;
use kms_client::documents::Segment;
use kms_client::model::Device;

use super::documents::VlanDocuments;
use crate::sources::{network_name, overlap, single};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Membership<'a> {
    ByAddress(&'a str),
    ByModel(&'a str),
    /// Nothing that is declared of it leads to a segment.
    None,
    /// What is declared contradicts itself; a clause for people.
    Conflict(String),
}

/// The segments, with their networks parsed.
pub(super) struct SegmentIndex<'a>(Vec<Indexed<'a>>);

struct Indexed<'a> {
    name: &'a str,
    segment: &'a Segment,
    networks: Vec<IpNet>,
    /// The VLAN that it assigns, if it does.
    assigned: Option<u32>,
}

impl<'a> SegmentIndex<'a> {
    pub(super) fn new(documents: &'a VlanDocuments) -> Self {
        let segments = documents.segments.iter().map(|(name, stored)| {
            let networks = stored.value.networks.iter();
            Indexed {
                name,
                segment: &stored.value,
                networks: networks.filter_map(|it| parse_network(it).ok()).collect(),
                assigned: documents.settings.value.segments.get(name).copied(),
            }
        });

        Self(segments.collect())
    }

    /// `sources` are the addresses and networks that the device's routes name.
    pub(super) fn membership(&self, device: &Device, sources: &[IpNet]) -> Membership<'a> {
        let holds_one = |segment: &&Indexed<'_>| sources.iter().any(|it| segment.encloses(it));
        let holders = Vec::from_iter(self.0.iter().filter(holds_one));
        if holders.is_empty() {
            return self.by_model(device, sources);
        }

        // It may have two interfaces, and nothing says which of them has its MAC address.
        let outside = sources.iter().find(|source| {
            let is_rival = holders.iter().any(|it| it.has_family_of(source));
            single(**source).is_some() && is_rival && !holders.iter().any(|it| it.encloses(source))
        });
        if let Some(address) = outside {
            return Membership::Conflict(format!(
                "it has an address in {}, and {} outside of all segments",
                holders[0].name,
                network_name(*address)
            ));
        }

        match only_vlan(&holders) {
            Ok(name) => Membership::ByAddress(name),
            Err([one, other]) => {
                Membership::Conflict(format!("it has addresses in both {one} and {other}"))
            }
        }
    }

    fn by_model(&self, device: &Device, sources: &[IpNet]) -> Membership<'a> {
        let naming = Vec::from_iter(self.0.iter().filter(|it| it.names_model_of(device)));
        if naming.is_empty() {
            return Membership::None;
        }

        // Another VLAN would take a static address, or the pool of a route, from it.
        let is_elsewhere = |source: &&IpNet| !naming.iter().any(|it| it.overlaps(source));
        if let Some(source) = sources.iter().find(is_elsewhere) {
            return Membership::Conflict(format!(
                "its model belongs into {}, but its routes name {}",
                naming[0].name,
                network_name(*source)
            ));
        }

        match only_vlan(&naming) {
            Ok(name) => Membership::ByModel(name),
            Err([one, other]) => {
                Membership::Conflict(format!("both {one} and {other} name its model"))
            }
        }
    }
}

impl Indexed<'_> {
    fn vlan(&self) -> u32 {
        self.assigned.unwrap_or(self.segment.vlan)
    }

    fn encloses(&self, source: &IpNet) -> bool {
        self.networks.iter().any(|it| it.contains(source))
    }

    fn overlaps(&self, source: &IpNet) -> bool {
        self.networks.iter().any(|it| overlap(it, source))
    }

    fn has_family_of(&self, source: &IpNet) -> bool {
        let is_ipv4 = source.addr().is_ipv4();
        self.networks
            .iter()
            .any(|it| it.addr().is_ipv4() == is_ipv4)
    }

    /// A class does not count, since a device gets it by what it sends.
    fn names_model_of(&self, device: &Device) -> bool {
        let Some(inventory) = device.inventory.as_ref().filter(|it| !it.model.is_empty()) else {
            return false;
        };

        self.segment.models.iter().any(|name| {
            same_model(&inventory.model, name)
                || same_model(&make(&inventory.vendor, &inventory.model), name)
        })
    }
}

/// One of several segments of the same VLAN, an assigning one first. Otherwise two that differ.
fn only_vlan<'a>(segments: &[&Indexed<'a>]) -> Result<&'a str, [&'a str; 2]> {
    let assigning = segments.iter().find(|it| it.assigned.is_some());
    let chosen = assigning.unwrap_or(&segments[0]);

    match segments.iter().find(|it| it.vlan() != chosen.vlan()) {
        Some(other) => Err([chosen.name, other.name]),
        None => Ok(chosen.name),
    }
}
