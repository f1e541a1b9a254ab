//! After a restore: the orders and revocations that a gateway has and the backup lacked.

use serde::{Deserialize, Serialize};

use super::containment::OrderContainment;
use super::gateway_revocation::RevokeGateway;
use crate::context::ApplyContext;
use crate::{
    ContainLevel, ContainmentRecord, FORMAT_NO_LIMIT, GatewayRole, Outcome, Record, RecordId,
    Refusal, Role, is_id,
};

/// What one gateway reports. Whatever is stricter than the state is adopted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptOrders {
    /// Which gateway; its id is its certificate's.
    pub gateway_id: String,
    /// At most one for each device.
    pub orders: Vec<OrderContainment>,
    /// Gateways that it knows as revoked. They count only from a core gateway.
    pub ended: Vec<EndedGateway>,
    /// Whether it has reported everything.
    pub last: bool,
}

/// A gateway whose incarnations up to one are refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedGateway {
    pub gateway_id: String,
    pub through: u32,
}

impl EndedGateway {
    /// Keeps the certificates refused that were issued after the backup: no date ends them.
    fn raise_incarnation(&self, context: &mut ApplyContext<'_>) {
        let index = context.index;
        let id = &self.gateway_id;
        let is_new = index.ended_incarnation(Role::Gateway, id) < self.through;
        if index.format_version() < FORMAT_NO_LIMIT || !is_new || !is_id(id) {
            return;
        }

        // A known gateway is revoked in that incarnation. An unknown one joins as the next.
        let mut known = index.incarnation(Role::Gateway, id);
        let is_known = index.identity(Role::Gateway, id).is_some();
        let lowest = self.through.saturating_add(u32::from(!is_known));
        if known.current >= lowest {
            return;
        }
        known.current = lowest;
        known.ended = self.through;

        let id = RecordId::Incarnation(Role::Gateway, id.clone());
        context.writes.put(id, Record::Incarnation(known));
    }
}

impl AdoptOrders {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let index = context.index;
        // Otherwise any gateway could contain any device at any time.
        if !index.awaits_orders(&self.gateway_id) {
            return Ok(Outcome::Stored);
        }
        // An edge gateway may have been stolen. It orders nothing for what it cannot cut anyway.
        let gateway = index.gateway(&self.gateway_id);
        let is_core = gateway.is_some_and(|it| it.role == GatewayRole::Core);
        let connects = |held: &&OrderContainment| {
            let edge = index.device(&held.device_id).map(|it| it.gateway.as_str());
            is_core || edge.is_some_and(|edge| index.may_connect(&self.gateway_id, edge))
        };
        for held in self.orders.iter().filter(connects) {
            if let Some(order) = stricter(held, &index.containment(&held.device_id)) {
                // A device that the backup lacked has no order; the other orders still count.
                order.apply(context).ok();
            }
        }
        for ended in self.ended.iter().filter(|_| is_core) {
            ended.raise_incarnation(context);

            // The invitation of an id that the backup lacked is newer than this revocation.
            if index.identity(Role::Gateway, &ended.gateway_id).is_none() {
                continue;
            }

            let gateway_id = ended.gateway_id.clone();
            let is_accepted = index.ended_incarnation(Role::Gateway, &gateway_id) < ended.through;
            if is_accepted && index.incarnation(Role::Gateway, &gateway_id).current <= ended.through
            {
                RevokeGateway { gateway_id }.apply(context).ok();
            }
        }
        if self.last {
            let awaited = RecordId::AwaitedOrders(self.gateway_id.clone());
            context.writes.remove(awaited);
        }
        Ok(Outcome::Stored)
    }
}

/// The order that permits only what both permit; none if that is the stored one.
fn stricter(held: &OrderContainment, stored: &ContainmentRecord) -> Option<OrderContainment> {
    if held.level > stored.level {
        return Some(held.clone());
    }
    if (held.level, stored.level) != (ContainLevel::Restrict, ContainLevel::Restrict) {
        return None;
    }
    let mut services = stored.services.clone();
    services.retain(|service| held.services.contains(service));
    let level = if services.is_empty() {
        ContainLevel::Isolate
    } else {
        ContainLevel::Restrict
    };
    (services != stored.services).then(|| OrderContainment {
        level,
        services,
        ..held.clone()
    })
}
