//! The hosts that have not confirmed an order, and which of them it must wait for.
//!
//! Routed traffic passes an edge and a core, so either end of the tunnels can stop it. Plain text
//! and a box's bridge pass no core (ADR 0108).

use std::collections::BTreeSet;
use std::time::Duration;

use crate::state::{ContainLevel, ContainmentRecord, FORMAT_NO_LIMIT, GatewayRole, Index, Role};

/// A gateway that an order waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pending {
    pub(crate) gateway_id: String,
    /// After so long it can no longer forward.
    pub(crate) remaining: Duration,
}

/// A host that may not know an order.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Unconfirmed<'a> {
    pub(super) gateway_id: &'a str,
    pub(super) kind: HostKind,
    pub(super) remaining: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HostKind {
    Present,
    /// Of a gateway that was revoked, or has joined again. It acknowledges nothing any more.
    Former,
    /// A former host that bridges the device's port, which needs no lease.
    FormerBox,
}

/// The operators who have stated that hosts are off which an order concerns.
#[derive(Default)]
pub(super) struct Statements<'a> {
    pub(super) of_former_hosts: Vec<(Unconfirmed<'a>, &'a str)>,
    pub(super) of_clones: Vec<&'a str>,
}

impl<'a> Statements<'a> {
    /// The operators of the hosts that the order would wait for without any statement, and whether
    /// it does without another statement. `hosts` are the other unconfirmed ones.
    pub(super) fn needed(
        &self,
        index: &Index,
        order: &ContainmentRecord,
        hosts: &[Unconfirmed<'a>],
    ) -> (Vec<String>, bool) {
        let mut awaited = hosts.to_vec();
        awaited.extend(self.of_former_hosts.iter().map(|(host, _)| host.clone()));
        spare_one_end(index, order, &mut awaited);

        let mut operators: BTreeSet<_> = self.of_clones.iter().copied().collect();
        let mut is_any_spared = false;
        for (host, by) in &self.of_former_hosts {
            if awaited.contains(host) {
                operators.insert(*by);
            } else {
                is_any_spared = true;
            }
        }
        (
            operators.into_iter().map(str::to_owned).collect(),
            is_any_spared,
        )
    }
}

/// Removes the hosts whose traffic is stopped at the other end of their tunnels.
pub(super) fn spare_one_end(
    index: &Index,
    order: &ContainmentRecord,
    hosts: &mut Vec<Unconfirmed<'_>>,
) {
    if index.format_version() < FORMAT_NO_LIMIT || needs_every_host(index, order) {
        return;
    }
    let device_id = &order.device_id;

    let may_be_core = |host: &Unconfirmed<'_>| host.role(index) != Some(GatewayRole::Edge);
    let may_serve = |host: &Unconfirmed<'_>| host.may_serve(index, order);

    let have_cores_confirmed = index.cores().next().is_some() && !hosts.iter().any(may_be_core);
    let have_edges_confirmed = has_confirming_edge(index, order) && !hosts.iter().any(may_serve);

    if have_cores_confirmed || have_edges_confirmed {
        hosts.retain(|host| {
            let may_bypass = may_serve(host) && host.may_send_plain_text(index, device_id);
            may_bypass || host.kind == HostKind::FormerBox
        });
    }
}

/// The edges among `hosts` that may not know that the device's order for plain text has ended.
pub(super) fn with_ended_plain_text<'a>(
    index: &Index,
    order: &ContainmentRecord,
    hosts: &[Unconfirmed<'a>],
) -> Vec<Unconfirmed<'a>> {
    let device_id = &order.device_id;
    if !(1..u64::MAX).contains(&index.plain_text_end(device_id)) {
        return Vec::new();
    }

    let edges = hosts.iter().filter(|host| host.may_serve(index, order));
    let unaware = edges.filter(|host| host.may_send_plain_text(index, device_id));
    unaware.cloned().collect()
}

/// Without an order nobody waits for this epoch. It is then used to learn that every host knows of
/// a lower allowance, a move, or the end of plain text.
fn needs_every_host(index: &Index, order: &ContainmentRecord) -> bool {
    let has_news = order.allowance_held_s > order.allowance_s
        || !index.former_groups(&order.device_id).is_empty()
        || index.plain_text_end(&order.device_id) == order.epoch;
    order.level == ContainLevel::None && has_news
}

/// Whether an edge may have a certificate for the device. After a move any edge may, and a core
/// that has missed the move accepts it. A restored cluster may lack a move.
fn may_have_key(index: &Index, gateway_id: &str, order: &ContainmentRecord) -> bool {
    let device_id = &order.device_id;
    let assigned = index.device(device_id).map_or("", |it| &it.gateway);
    let has_moved = index.incarnation(Role::Device, device_id).current > 1;
    has_moved || index.awaits_orders(gateway_id) || index.may_connect(gateway_id, assigned)
}

fn has_confirming_edge(index: &Index, order: &ContainmentRecord) -> bool {
    let members = index.members_seeing(&order.device_id);
    let mut gateways = index.ungrouped_gateways().chain(members);
    gateways.any(|id| index.tunnel_end(id) == GatewayRole::Edge && index.is_enforced_by(order, id))
}

impl Unconfirmed<'_> {
    /// `None` if it may be either.
    fn role(&self, index: &Index) -> Option<GatewayRole> {
        match self.kind {
            HostKind::Present => Some(index.tunnel_end(self.gateway_id)),
            HostKind::Former | HostKind::FormerBox => index.former_role(self.gateway_id),
        }
    }

    fn may_serve(&self, index: &Index, order: &ContainmentRecord) -> bool {
        self.role(index) != Some(GatewayRole::Core) && may_have_key(index, self.gateway_id, order)
    }

    fn may_send_plain_text(&self, index: &Index, device_id: &str) -> bool {
        let id = self.gateway_id;
        // A restored cluster may lack an order that this edge has.
        if index.awaits_orders(id) {
            return true;
        }

        // An acknowledgement is recorded by the id, and says nothing of its other hosts.
        let is_only_host = self.kind == HostKind::Present && !index.gateway_runs(id).is_cloned();
        let known_epoch = if is_only_host {
            index.acknowledged(device_id, id)
        } else {
            0
        };
        known_epoch < index.plain_text_end(device_id)
    }
}
