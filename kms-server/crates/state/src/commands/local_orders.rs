//! Records the orders that were given on a gateway's own host (ADR 0110). The cluster only shows
//! them: no other gateway follows them, and no command of the cluster ends them.

use common::local_order::{LocalOrder, digest};
use serde::{Deserialize, Serialize};

use crate::context::ApplyContext;
use crate::{Outcome, Record, RecordId, Refusal};

/// Replaces the local orders of a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordLocalOrders {
    pub gateway_id: String,
    pub orders: Vec<LocalOrder>,
    /// Of the orders that these replace. So the leader audits the difference that is applied.
    pub known_digest: u64,
}

impl RecordLocalOrders {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !context.index.is_active_gateway(&self.gateway_id) {
            return Err(Refusal::GatewayNotFound);
        }
        if digest(context.index.local_orders(&self.gateway_id)) != self.known_digest {
            return Err(Refusal::Conflict);
        }

        let id = RecordId::LocalOrders(self.gateway_id.clone());
        let record = Record::LocalOrders(self.orders.clone());
        context.writes.put(id, record);
        Ok(Outcome::Stored)
    }
}
