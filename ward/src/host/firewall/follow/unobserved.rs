//! Finds what the kernel has lost while nobody received its notifications, by comparing it with
//! the last evidence of this boot.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use gateway_proxy::firewall::{BridgeFault, Layer, LoadedBridge, LoadedRules, RuleSet, read_json};
use segments::port_nft;

use super::gaps::Loss;
use crate::host::firewall::delivery;
use crate::host::firewall::kernel::{Listing, Owner};
use crate::host::firewall::netlink::nftables::counters;

pub(super) fn loss(owner: &Owner, state_dir: &Path) -> Option<Loss> {
    let evidence: LoadedRules = read_json(&LoadedRules::path(state_dir)).ok()?;
    let bridge = evidence.bridge.as_ref();
    let fits = bridge.map(|bridge| &bridge.interfaces) == owner.inline.as_ref();
    if evidence.boot_id != sys::clock::boot_id() || !fits {
        return None;
    }
    let since_ms = evidence.missing_since_ms.or(evidence.checked_ms);
    let loaded = evidence.loaded_s.map(Duration::from_secs);
    let since = since_ms.map(Duration::from_millis).or(loaded)?;

    // Evidence of a failed load has rules only in its backstop.
    let backstop = bridge.and_then(|bridge| bridge.backstop.as_ref());
    let sets = [&evidence.intercepted, &evidence.intercepted_udp].into_iter();
    let rules: RuleSet = sets.chain(backstop).flat_map(RuleSet::iter).collect();
    let listing = Listing::read(owner, &rules).ok()?;

    let lacks_rules = evidence.missing_since_ms.is_some()
        || !listing.lists(&rules)
        || listing.is_outdated(&rules);
    let mut layers = BTreeSet::from_iter(lacks_rules.then_some(Layer::Nftables));
    layers.extend((!listing.is_routed()).then_some(Layer::Routing));
    // A release has loaded less than today's checks expect, and no backstop.
    if let Some(bridge) = bridge.filter(|_| backstop.is_some()) {
        add_losses_of_box(bridge, &listing, &mut layers);
    }

    (!layers.is_empty()).then_some(Loss {
        since,
        layers,
        had_backstop: backstop.is_some(),
        is_upper_bound: true,
    })
}

fn add_losses_of_box(bridge: &LoadedBridge, listing: &Listing, layers: &mut BTreeSet<Layer>) {
    let lacks_port_table = counters(port_nft::TABLE).is_ok_and(|counters| counters.is_empty());
    if lacks_port_table || delivery::is_flushed() {
        layers.insert(Layer::Nftables);
    }

    // Without its table a bridge is incomplete anyway.
    let was_complete = bridge.fault != Some(BridgeFault::Incomplete);
    if was_complete && listing.lacks_bridge() && layers.is_empty() {
        layers.insert(Layer::Routing);
    }

    if !listing.has_backstop() {
        layers.insert(Layer::Backstop);
    }
}
