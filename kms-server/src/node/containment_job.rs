//! A background job of the leader: records when an order no longer waits for any gateway.
//!
//! The record is replicated, so that no later leader waits for a settled order again, and a lower
//! allowance applies from then on.

use std::collections::BTreeSet;

use tokio::sync::broadcast::error::RecvError;
use tokio::time::MissedTickBehavior;

use crate::api::context::NodeContext;
use crate::containment::SETTLE_INTERVAL;
use crate::state::commands::{
    Command, EndReplacedHosts, ForgetGateway, SettleAtOneEnd, SettleByStatement, SettleContainment,
};
use crate::state::{Change, Event, Proposal};

/// Runs until the node drains.
pub(crate) async fn settle_loop(node: &NodeContext) {
    let mut changes = node.replica.changes();
    let mut tick = tokio::time::interval(SETTLE_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut job = ContainmentJob {
        node,
        scanned: None,
        unsettled: BTreeSet::new(),
    };
    loop {
        tokio::select! {
            () = node.draining.cancelled() => return,
            change = changes.recv() => match change {
                Ok(change) => job.handle_change(change).await,
                Err(RecvError::Lagged(_)) => job.scanned = None,
                Err(RecvError::Closed) => return,
            },
            _ = tick.tick() => job.check_all().await,
        }
    }
}

struct ContainmentJob<'a> {
    node: &'a NodeContext,
    /// The term in which `unsettled` was gathered, while this node leads.
    scanned: Option<u64>,
    /// Devices whose orders still wait for gateways.
    unsettled: BTreeSet<String>,
}

impl ContainmentJob<'_> {
    async fn handle_change(&mut self, change: Change) {
        match change.event {
            Event::Device(device_id) | Event::Acknowledged(device_id) => {
                if self.scanned.is_some() {
                    self.check_order(&device_id).await;
                }
            }
            Event::Everything => self.scanned = None,
            Event::Key(_)
            | Event::PortRules(_)
            | Event::Policy
            | Event::Routes
            | Event::GroupRoutes(_)
            | Event::Gateway(_)
            | Event::Identity(..)
            | Event::FormerGateway(_) => {}
        }
    }

    async fn check_all(&mut self) {
        if !self.node.leads() {
            self.scanned = None;
            self.unsettled.clear();
        } else if self.scanned != Some(self.node.replica.term()) {
            self.scan();
        }
        metrics::gauge!("ward_containments_pending").set(count(self.unsettled.len()));
        if self.scanned.is_none() {
            return;
        }
        for device_id in self.unsettled.clone() {
            self.check_order(&device_id).await;
        }
        self.forget_gateways().await;
        self.end_replaced_hosts().await;
    }

    fn scan(&mut self) {
        self.scanned = Some(self.node.replica.term());
        self.unsettled = self.node.replica.read(|index| {
            let orders = index.containments().filter(|order| !order.is_settled());
            orders.map(|order| order.device_id.clone()).collect()
        });
    }

    async fn check_order(&mut self, device_id: &str) {
        let term = self.node.replica.term();
        let (order, progress) = self.node.replica.read(|index| {
            let progress = self.node.order_progress(index, term, device_id);
            (index.containment(device_id), progress)
        });
        if order.is_settled() {
            self.unsettled.remove(device_id);
            return;
        }
        self.unsettled.insert(device_id.to_owned());
        if !progress.pending.is_empty() {
            return;
        }
        let epoch = order.epoch;
        let order = SettleContainment {
            device_id: device_id.to_owned(),
            epoch,
        };
        let by = progress.stated_by;
        let command = if progress.is_by_one_end {
            let by = by.clone();
            Command::SettleAtOneEnd(SettleAtOneEnd { order, by })
        } else if by.is_empty() {
            Command::SettleContainment(order)
        } else {
            let by = by.clone();
            Command::SettleByStatement(SettleByStatement { order, by })
        };
        if self.propose(command).await {
            tracing::info!(
                device_id,
                epoch,
                "containment complete: no gateway forwards for the device"
            );
            self.unsettled.remove(device_id);
            if !by.is_empty() {
                self.audit_statement(device_id, &by).await;
            }
        }
    }

    /// The state has it too, so the order is complete also if the audit log cannot be written.
    async fn audit_statement(&self, device_id: &str, by: &[String]) {
        let mut record = self.node.own_record("SettleContainment", device_id);
        record.order = Some(format!("complete by statement of {}", by.join(", ")));
        if let Err(error) = self.node.audit.record(record).await {
            tracing::error!(%error, device_id, "completion by a statement not audited");
        }
    }

    async fn forget_gateways(&self) {
        for former in self.node.expired_gateways() {
            let gateway_id = former.gateway_id;
            let epoch = former.epoch;
            let command = Command::ForgetGateway(ForgetGateway {
                gateway_id: gateway_id.clone(),
                epoch,
            });
            if self.propose(command).await {
                tracing::info!(gateway_id, "a revoked gateway can no longer forward");
            }
        }
    }

    async fn end_replaced_hosts(&self) {
        for (gateway_id, through) in self.node.replaced_hosts() {
            let command = Command::EndReplacedHosts(EndReplacedHosts {
                gateway_id: gateway_id.clone(),
                through,
            });
            if self.propose(command).await {
                tracing::info!(gateway_id, "a replaced host is refused from now on");
            }
        }
    }

    /// Whether it was written; if not, the next check tries again.
    async fn propose(&self, command: Command) -> bool {
        let proposal = Proposal::internal(self.node.replica.now_ms(), command);
        match self.node.replica.propose(proposal).await {
            Ok(_) => true,
            Err(error) => {
                tracing::debug!(%error, "not recorded yet");
                false
            }
        }
    }
}

/// Prometheus counts in doubles: exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "a gauge is a double")]
fn count(orders: usize) -> f64 {
    orders as f64
}
