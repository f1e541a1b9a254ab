//! What `firewall.json` says of a box's bridge.

use common::released_text::route_errors::RouteFault;
use serde::{Deserialize, Serialize};

use crate::config::Inline;

/// For which interfaces the rules are loaded, and what keeps them from working.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct LoadedBridge {
    pub interfaces: Inline,
    pub fault: Option<BridgeFault>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BridgeFault {
    /// The bridge, the device's port in it, or the route for answers is missing.
    Incomplete,
    /// The hospital's network is at the device's port.
    Swapped,
}

impl BridgeFault {
    /// What is wrong, and what to do.
    #[must_use]
    pub fn explanation(self) -> &'static str {
        match self {
            Self::Incomplete => {
                "the box's bridge or its device port is missing or down; compare `[inline]` in \
                 gateway.toml with `ip link`"
            }
            Self::Swapped => {
                "the box is plugged in the wrong way round: the network is at the device's port; \
                 swap its two cables"
            }
        }
    }

    /// The error of a route. Without the bridge nothing shows that the device cannot pass.
    pub(crate) fn route_error(self) -> String {
        match self {
            Self::Incomplete => {
                RouteFault::NoFirewallRules.message(&format!(": {}", self.explanation()))
            }
            Self::Swapped => RouteFault::CablesSwapped.message(""),
        }
    }
}
