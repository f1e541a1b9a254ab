//! Reads of the runs of gateways, and whether every host of a gateway has acknowledged an order.

use crate::{ContainmentRecord, GatewayRuns, Index, Record, RecordId, RunAcknowledgements};

impl Index {
    /// Empty for a gateway that has reported none.
    pub fn gateway_runs(&self, gateway_id: &str) -> &GatewayRuns {
        static NONE: GatewayRuns = GatewayRuns {
            revision: 0,
            runs: Vec::new(),
            hosts: 0,
            stated_by: None,
        };

        let id = RecordId::GatewayRuns(gateway_id.to_owned());
        let Some(Record::GatewayRuns(found)) = self.get(&id) else {
            return &NONE;
        };
        found
    }

    /// Whether every known host of a gateway has acknowledged this order.
    pub fn is_enforced_by(&self, order: &ContainmentRecord, gateway_id: &str) -> bool {
        let known = self.gateway_runs(gateway_id);
        let by_runs = self.run_acknowledgements(&order.device_id, gateway_id);
        let by_runs = by_runs.filter(|it| it.epoch == order.epoch);
        if by_runs.is_some_and(|it| known.are_all_in(&it.run_ids)) {
            return true;
        }

        // After a statement, the run that has acknowledged may be that of the host that is off.
        let is_ambiguous = known.is_cloned() || (known.stated_by.is_some() && by_runs.is_some());
        !is_ambiguous && self.acknowledged(&order.device_id, gateway_id) >= order.epoch
    }

    /// For an order that was acknowledged only while a gateway had several hosts: who has stated
    /// that one is left.
    pub fn single_host_stated_by(
        &self,
        order: &ContainmentRecord,
        gateway_id: &str,
    ) -> Option<&str> {
        let known = self.gateway_runs(gateway_id);
        let by = known.stated_by.as_deref()?;

        let is_needed =
            !known.is_cloned() && self.acknowledged(&order.device_id, gateway_id) < order.epoch;
        is_needed.then_some(by)
    }

    pub(crate) fn run_acknowledgements(
        &self,
        device_id: &str,
        gateway_id: &str,
    ) -> Option<&RunAcknowledgements> {
        let id = RecordId::RunAcknowledgements(device_id.to_owned(), gateway_id.to_owned());
        let Record::RunAcknowledgements(found) = self.get(&id)? else {
            return None;
        };
        Some(found)
    }
}
