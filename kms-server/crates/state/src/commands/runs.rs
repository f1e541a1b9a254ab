//! Records the runs of a gateway, and what each has acknowledged.
//!
//! A new run replaces the listed ones, as after a restart. A replaced run that is still alive sees
//! that in its next lease, and joins the list. Each report names the revision that its run has
//! seen, so no clock is needed, and the late report of a dead process proves nothing:
//!
//! ```text
//!   A ──new at 0──▶ 1: [A] ──────────────────────── joins at 2 ──▶ 2: [B, A]
//!   B                        ──new at 1──▶ 2: [B]
//! ```

use serde::{Deserialize, Serialize};

use super::containment::AcknowledgeContainment;
use crate::context::ApplyContext;
use crate::records::runs::RUNS_MAX;
use crate::{
    GatewayRun, GatewayRuns, Index, Outcome, Record, RecordId, Refusal, RunAcknowledgements,
};

/// A run reports that it is alive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRun {
    pub gateway_id: String,
    pub run: GatewayRun,
    /// Of the gateway's runs, as this run has seen them.
    pub revision: u64,
    /// Whether an earlier revision has listed it.
    pub was_recorded: bool,
}

impl RecordRun {
    /// Whether it would change anything. The leader proposes no other.
    ///
    /// # Errors
    /// A conflict if the revision has changed.
    pub fn is_new(&self, index: &Index) -> Result<bool, Refusal> {
        let known = index.gateway_runs(&self.gateway_id);
        if known.runs.iter().any(|run| run.id == self.run.id) {
            return Ok(false);
        }
        if known.revision != self.revision {
            return Err(Refusal::Conflict);
        }

        Ok(!self.was_recorded || known.runs.len() < RUNS_MAX)
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        if !context.index.is_active_gateway(&self.gateway_id) {
            return Err(Refusal::GatewayNotFound);
        }
        if !self.is_new(context.index)? {
            return Ok(Outcome::Stored);
        }

        let mut known = context.index.gateway_runs(&self.gateway_id).clone();
        if !self.was_recorded {
            known.revision += 1;
            known.runs.clear();
            known.stated_by = None;
        }
        known.runs.push(self.run.clone());

        let was_cloned = known.is_cloned();
        known.hosts = known.hosts.max(known.runs.len());
        if known.is_cloned() && !was_cloned {
            limit_acknowledgements_to_runs(context, &self.gateway_id);
        }

        store(context, &self.gateway_id, known);
        Ok(Outcome::Stored)
    }
}

/// An operator states that only one host of a cloned gateway is left. Whichever runs are alive join
/// the list again, so a false statement lasts only until their next leases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmSingleHost {
    pub gateway_id: String,
    /// The SPIFFE URI of the operator.
    pub by: String,
}

impl ConfirmSingleHost {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let known = context.index.gateway_runs(&self.gateway_id);
        if known.is_cloned() {
            let stated = GatewayRuns {
                revision: known.revision + 1,
                runs: Vec::new(),
                hosts: 1,
                stated_by: Some(self.by.clone()),
            };
            store(context, &self.gateway_id, stated);
        }
        Ok(Outcome::Stored)
    }
}

/// An acknowledgement that names its run. The run is stored also for a single host, because a clone
/// may be noticed while the order is pending.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcknowledgeByRun {
    pub order: AcknowledgeContainment,
    pub run_id: u64,
}

impl AcknowledgeByRun {
    /// Whether it would change anything. The leader proposes no other.
    pub fn is_new(&self, index: &Index) -> bool {
        let order = &self.order;
        let Some(known) = index.run_acknowledgements(&order.device_id, &order.gateway_id) else {
            return true;
        };

        known.epoch < order.epoch
            || (known.epoch == order.epoch && !known.run_ids.contains(&self.run_id))
    }

    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let outcome = self.order.apply(context)?;
        let index = context.index;
        if !self.is_new(index) {
            return Ok(outcome);
        }

        let order = &self.order;
        let epoch = order.epoch;
        let known = index.run_acknowledgements(&order.device_id, &order.gateway_id);
        let known = known.filter(|it| it.epoch == epoch);
        let mut run_ids = known.map(|it| it.run_ids.clone()).unwrap_or_default();

        // A host that restarts again and again must not displace the run of another.
        if run_ids.len() >= ACKNOWLEDGING_RUNS_MAX {
            let listed = &index.gateway_runs(&order.gateway_id).runs;
            let is_unlisted = |id: &u64| listed.iter().all(|run| run.id != *id);
            let oldest = run_ids.iter().position(is_unlisted).unwrap_or(0);
            run_ids.remove(oldest);
        }
        run_ids.push(self.run_id);

        let id = RecordId::RunAcknowledgements(order.device_id.clone(), order.gateway_id.clone());
        let record = Record::RunAcknowledgements(RunAcknowledgements { epoch, run_ids });
        context.writes.put(id, record);
        Ok(outcome)
    }
}

/// A run that has acknowledged a pending order for the whole gateway may have been the clone. That
/// record would count again once the gateway has one host, or is revoked.
fn limit_acknowledgements_to_runs(context: &mut ApplyContext<'_>, gateway_id: &str) {
    let index = context.index;
    for order in index.containments().filter(|order| !order.is_settled()) {
        let by_runs = index.run_acknowledgements(&order.device_id, gateway_id);
        let is_by_run = by_runs.is_some_and(|it| it.epoch == order.epoch);

        if is_by_run && index.acknowledged(&order.device_id, gateway_id) == order.epoch {
            let id = RecordId::Acknowledgement(order.device_id.clone(), gateway_id.to_owned());
            context.writes.remove(id);
        }
    }
}

fn store(context: &mut ApplyContext<'_>, gateway_id: &str, runs: GatewayRuns) {
    let id = RecordId::GatewayRuns(gateway_id.to_owned());
    context.writes.put(id, Record::GatewayRuns(Box::new(runs)));
}

/// For one order at one gateway: the listed runs, and as many that have not reported yet.
const ACKNOWLEDGING_RUNS_MAX: usize = 2 * RUNS_MAX;
