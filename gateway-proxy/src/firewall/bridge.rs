//! What `firewall.json` says of a box's bridge, and what the kernel says without that file.

use std::path::Path;

use common::released_text::route_errors::RouteFault;
use serde::{Deserialize, Serialize};

use super::rules::RuleSet;
use crate::config::Inline;

/// Whether the device's port is in no bridge, so that the box passes nothing. It stays so after a
/// boot until the rules are loaded. `interfaces` is [`INTERFACES`], except in tests.
pub(super) fn is_port_closed(interfaces: &Path, inline: &Inline) -> bool {
    let port = interfaces.join(&inline.device_port);
    port.exists() && !port.join("master").exists()
}

/// The gateway's systemd unit permits no netlink socket.
pub(super) const INTERFACES: &str = "/sys/class/net";

/// For which interfaces the rules are loaded, and what keeps them from working.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct LoadedBridge {
    pub interfaces: Inline,
    pub fault: Option<BridgeFault>,
    /// Apart from `fault`, of which releases can read no further variant.
    #[serde(default)]
    pub dropped: DroppedTraffic,
    /// The rules whose traffic the backstop drops without nftables; `None` without a backstop.
    pub backstop: Option<RuleSet>,
}

/// The device's traffic that the box has taken, and that its host has not delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct DroppedTraffic {
    /// Between the device and the gateway, in either direction.
    pub routed: RuleSet,
    /// Whether any without a route is among it.
    pub bridged: bool,
}

impl DroppedTraffic {
    /// What to do about `routed`.
    pub(crate) const REMEDY: &str = "let it accept input with the mark 0x57, and the answers \
        (ufw: `-A ufw-before-input -m mark --mark 0x57 -j ACCEPT` in before.rules; firewalld: \
        open the route's port), and check rp_filter: see \"Other firewalls\" in \
        docs/guides/boxes.md";

    /// What `bridged` means, and what to do.
    pub(crate) const BRIDGED_EXPLANATION: &str = "another firewall on this box drops traffic that \
        has no route, which may include alarms; let it forward within the bridge, or set \
        net.bridge.bridge-nf-call-iptables and -ip6tables to 0: see \"Other firewalls\" in \
        docs/guides/boxes.md";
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
