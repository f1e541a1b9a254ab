//! What gateways get of a device besides its order.

use common::criticality::Criticality;
use ward_proto::v1;

/// What gateways store of a device with its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeviceTraits {
    /// What its inventory declares.
    pub criticality: Criticality,
    /// Whether it has an order for plain text.
    pub has_plain_text_order: bool,
}

pub(crate) fn traits_from_wire(traits: v1::DeviceTraits) -> DeviceTraits {
    let criticality = match traits.criticality() {
        v1::Criticality::LifeSupport => Criticality::LifeSupport,
        v1::Criticality::Other => Criticality::Other,
        v1::Criticality::Unspecified => Criticality::Unknown,
    };
    DeviceTraits {
        criticality,
        has_plain_text_order: traits.has_plain_text_order,
    }
}
