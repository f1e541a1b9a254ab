//! An operator's statement that a former host of a gateway is off, and the orders that rest on it.

use serde::{Deserialize, Serialize};

use super::containment::SettleContainment;
use crate::context::ApplyContext;
use crate::{Outcome, Record, RecordId, Refusal, RevokedGateway, Statement};

/// The record of the former host stays until it could no longer forward: until then, orders are
/// complete only by this statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmHostOff {
    /// With an older epoch, nothing is stated.
    pub host: RevokedGateway,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

impl ConfirmHostOff {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if context.index.awaited_host(&self.host.gateway_id) == Some(&self.host) {
            let statement = Statement {
                epoch: self.host.epoch,
                by: vec![self.by.clone()],
            };
            let id = RecordId::HostOff(self.host.gateway_id.clone());
            context.writes.put(id, Record::Statement(statement));
        }
        Ok(Outcome::GatewayForgotten)
    }
}

/// Settles an order that would still wait for a former host without these operators' statements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleByStatement {
    pub order: SettleContainment,
    /// SPIFFE URIs.
    pub by: Vec<String>,
}

impl SettleByStatement {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        record_statements(context, &self.order, &self.by);
        self.order.apply(context)
    }
}

/// Settles an order that all gateways at one end of the device's tunnels enforce. Those at the
/// other end may still have a former allowance, or not know that the device has left their group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettleAtOneEnd {
    pub order: SettleContainment,
    /// The SPIFFE URIs of operators who have stated that former hosts are off; may be empty.
    pub by: Vec<String>,
}

impl SettleAtOneEnd {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !self.by.is_empty() {
            record_statements(context, &self.order, &self.by);
        }

        let mut order = context.index.containment(&self.order.device_id);
        if order.epoch == self.order.epoch && !order.is_settled() {
            order.settled_epoch = order.epoch;
            order.revision += 1;
            let id = RecordId::Containment(order.device_id.clone());
            context.writes.put(id, Record::Containment(Box::new(order)));
        }
        Ok(Outcome::ContainmentSettled)
    }
}

fn record_statements(context: &mut ApplyContext<'_>, order: &SettleContainment, by: &[String]) {
    let SettleContainment { device_id, epoch } = order.clone();
    let present = context.index.containment(&device_id);
    if present.epoch == epoch && !present.is_settled() {
        let by = by.to_vec();
        let record = Record::Statement(Statement { epoch, by });
        let id = RecordId::SettledByStatement(device_id);
        context.writes.put(id, record);
    }
}
