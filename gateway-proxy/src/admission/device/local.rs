//! Holds flows to the orders of this gateway's own host (ADR 0110). They only take rights away, and
//! nothing that the KMS says changes them.

use std::collections::HashSet;

use arc_swap::ArcSwap;
use common::ids::DeviceId;
use common::local_order::{LocalOrder, LocalOrderKind};
use net::identity::Lineage;

use super::DeviceAccess;
use crate::admission::{DenyReason, DeviceTable};

/// The targets of the orders that are in force.
#[derive(Debug, Default)]
pub(in crate::admission) struct LocalRestrictions {
    devices: ArcSwap<HashSet<String>>,
    edges: ArcSwap<HashSet<String>>,
}

impl LocalRestrictions {
    pub(in crate::admission) fn isolates(&self, device: &DeviceId) -> bool {
        self.devices.load().contains(device.as_str())
    }

    /// Whether a tunnel under this certificate is one of a refused edge.
    pub(super) fn refuses(&self, peer: &Lineage) -> bool {
        let edge = peer.gateway();
        edge.is_some_and(|edge| self.edges.load().contains(&edge.id))
    }
}

impl DeviceTable {
    /// Replaces the local orders. New flows are held to them at once, and open ones by
    /// [`Self::cut_by_local_orders`].
    pub fn set_local_orders(&self, orders: &[LocalOrder]) {
        let targets = |kind: LocalOrderKind| -> HashSet<String> {
            let in_force = orders.iter().filter(|order| order.is_in_force());
            let of_kind = in_force.filter(|order| order.kind == kind);
            of_kind.map(|order| order.target.clone()).collect()
        };

        let LocalRestrictions { devices, edges } = &*self.0.local;
        devices.store(targets(LocalOrderKind::IsolateDevice).into());
        edges.store(targets(LocalOrderKind::RefuseEdge).into());
    }

    /// Signals the flows to stop that local orders forbid. Returns how many have not ended yet.
    pub fn cut_by_local_orders(&self) -> usize {
        let all = self.all();
        all.iter().map(|access| access.cut_by_local_orders()).sum()
    }

    /// Whether a tunnel under this certificate is one of a refused edge.
    pub(crate) fn refuses_edge(&self, peer: &Lineage) -> bool {
        self.0.local.refuses(peer)
    }
}

impl DeviceAccess {
    fn cut_by_local_orders(&self) -> usize {
        let is_isolated = self.local.isolates(&self.device);
        let mut forbidden = 0;

        for live in self.state().flows.values() {
            let peer = live.peer.as_ref();
            if is_isolated {
                live.stop.order(DenyReason::Contained);
            } else if peer.is_some_and(|peer| self.local.refuses(peer)) {
                live.stop.order(DenyReason::Denied);
            } else {
                continue;
            }
            forbidden += 1;
        }
        forbidden
    }
}
