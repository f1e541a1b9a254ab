//! What a box does on its device's port.

use strum::{Display, EnumString};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum PortMode {
    /// Everything passes, whatever is ordered.
    Audit,
    /// Everything passes until an order: the segment is not usable, or the device must be named.
    LeftOut,
    Enforce,
    Isolate,
}

/// The kernel of a box keeps the rules of an order until others are loaded.
#[must_use]
pub fn release_warning(edge: &str) -> String {
    format!(
        "{edge} has not confirmed the release, so a filter on its port may still drop the \
         device's traffic, alarms included; check that its gateway and \
         ward-gateway-rules-follow run"
    )
}
