//! Gives the orders of a proposal, and waits until they are complete.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use common::error::Error;
use common::reason::Reason;
use common::text::first_of;
use futures::{StreamExt, stream};
use inventory::containment::{completion, statement};
use inventory::limits::AT_ONCE_MAX;
use kms_client::Client;
use kms_client::documents::CaseEntry;
use kms_client::model::{ContainLevel, ContainmentReport, PendingGateway};
use segments::care::OrderGuard;
use serde::Serialize;
use tokio::sync::Semaphore;

use super::guard::{require_unchanged, restore_replaced};
use super::proposal::Proposal;
use crate::checks::Facts;
use crate::entry::Action;
use crate::step::{Check, State};
use crate::store;

/// What became of a proposal.
#[derive(Debug, Clone, Serialize)]
pub struct Contained {
    #[serde(flatten)]
    pub proposal: Proposal,
    /// By device id.
    pub orders: Vec<Ordered>,
    /// From the first order until the last was complete, or the wait ended.
    pub elapsed_ms: u64,
}

/// The order for one device.
#[derive(Debug, Clone, Serialize)]
pub struct Ordered {
    pub device: String,
    pub progress: Progress,
    /// Why it is not complete, or by whose statement it is; otherwise empty.
    pub detail: String,
    /// The SPIFFE URIs of the operators by whose statements it is complete.
    #[serde(skip)]
    stated_by: Vec<String>,
    /// The cluster's last answer.
    #[serde(skip)]
    pub report: Option<ContainmentReport>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Progress {
    Complete,
    /// It was recorded, and not seen to be complete.
    Incomplete,
    /// The cluster has not confirmed it, and may have recorded it.
    Unconfirmed,
    /// It is not recorded.
    Refused,
}

/// Gives every order before it waits for any. It does not write to the case: see
/// [`Contained::record`].
pub async fn contain(client: &Client, mut proposal: Proposal, wait: Duration) -> Contained {
    let start = sys::clock::monotonic();
    let ids = Vec::from_iter(proposal.devices.iter().cloned());
    let guard = OrderGuard::new(client, &ids, proposal.order.level, &[]);

    // Only the orders take turns, so that none waits for the guard of an earlier one.
    let turns = Semaphore::new(AT_ONCE_MAX);
    let mut calls = Vec::new();
    for id in &ids {
        let order = Box::pin(async {
            let _turn = turns.acquire().await;
            Box::pin(send_order(client, &proposal, id)).await
        });
        calls.push(guard.order(order, |(report, _)| &report.device));
    }
    let answers = futures::future::join_all(calls).await;
    proposal.warnings = guard.finish().0;

    let mut waits = Vec::new();
    for (id, answer) in proposal.devices.iter().zip(answers) {
        waits.push(Box::pin(follow(client, id.clone(), answer, start + wait)));
    }
    Contained {
        orders: stream::iter(waits).buffered(WAITS_MAX).collect().await,
        elapsed_ms: u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX),
        proposal,
    }
}

impl Contained {
    /// The ids of the devices whose orders have come this far.
    #[must_use]
    pub fn devices(&self, progress: Progress) -> Vec<String> {
        let orders = self.orders.iter().filter(|it| it.progress == progress);
        orders.map(|order| order.device.clone()).collect()
    }

    /// For each statement, such as `complete by statement of alice`, the devices that rest on it.
    #[must_use]
    pub fn statements(&self) -> Vec<String> {
        self.complete_by_operators()
            .into_iter()
            .filter(|(stated_by, _)| !stated_by.is_empty())
            .map(|(stated_by, ids)| format!("{}: {}", completion(stated_by), first_of(&ids, 3)))
            .collect()
    }

    /// The devices with complete orders, by the operators whose statements they needed.
    fn complete_by_operators(&self) -> BTreeMap<&[String], Vec<&str>> {
        let mut devices = BTreeMap::<&[String], Vec<&str>>::new();
        for order in &self.orders {
            if order.progress == Progress::Complete {
                devices
                    .entry(&order.stated_by)
                    .or_default()
                    .push(&order.device);
            }
        }
        devices
    }

    /// Writes the complete orders to the case, and the lapses of former ones. The orders hold also
    /// if this fails. Returns the devices whose `no-traffic` has restarted.
    pub async fn record(&self, client: &Client) -> Result<Vec<String>, Error> {
        for (stated_by, ids) in self.complete_by_operators() {
            let text = statement(stated_by).unwrap_or_default();
            let body = CaseEntry {
                devices: ids.into_iter().map(str::to_owned).collect(),
                ..Action::Contained.body(self.proposal.level, &text)
            };
            Box::pin(store::record(client, &self.proposal.case_id, |_| {
                Ok(body.clone())
            }))
            .await?;
        }
        if self.proposal.seen.values().any(|it| it.ordered_ms != 0) {
            return Box::pin(self.record_restart(client, self.devices(Progress::Complete))).await;
        }
        Ok(Vec::new())
    }

    /// A failed `no-traffic` begins anew for a named device that was contained already.
    async fn record_restart(
        &self,
        client: &Client,
        mut devices: Vec<String>,
    ) -> Result<Vec<String>, Error> {
        let case = store::load(client, &self.proposal.case_id).await?;
        let facts = Facts::load(client, &case).await;
        store::record_lapses(client, &case, facts.lapses(&case)).await?;
        devices.retain(|id| {
            self.proposal.may_restart(id)
                && facts.check(&case, Check::NoTraffic, id).state == State::Failed
        });
        let body = CaseEntry {
            devices,
            ..Action::Restarted.body("", "")
        };
        if !body.devices.is_empty() {
            Box::pin(store::record(client, &case.id, |_| Ok(body.clone()))).await?;
        }
        Ok(body.devices)
    }
}

async fn send_order(
    client: &Client,
    proposal: &Proposal,
    id: &str,
) -> Result<(ContainmentReport, Vec<String>), Error> {
    let level = proposal.order.level;
    // An isolation weakens no order, so no read delays it.
    let seen = proposal
        .seen
        .get(id)
        .filter(|_| level < ContainLevel::Isolate);
    if let Some(seen) = seen {
        require_unchanged(client, id, seen).await?;
    }
    let (report, stated_by) = client
        .contain_device_with_statements(id, &proposal.order, Duration::ZERO)
        .await?;
    if let Some(seen) = seen {
        Box::pin(restore_replaced(client, seen, level, &report.device)).await?;
    }
    // The answer has the order in force, which may be a later one.
    if report.device.containment.level != level {
        return Err(Error::new(Reason::Conflict, REPLACED));
    }
    Ok((report, stated_by))
}

async fn follow(
    client: &Client,
    device: String,
    answer: Result<(ContainmentReport, Vec<String>), Error>,
    end: Instant,
) -> Ordered {
    let mut stated_by = Vec::new();
    let (progress, detail, report) = match answer {
        Ok((mut report, operators)) => {
            stated_by = operators;
            match wait_for_gateways(client, &mut report, &mut stated_by, end).await {
                None if stated_by.is_empty() => (Progress::Complete, String::new(), Some(report)),
                None => (Progress::Complete, completion(&stated_by), Some(report)),
                Some(why) => (Progress::Incomplete, why, Some(report)),
            }
        }
        Err(error) if REFUSALS.contains(&error.reason()) => {
            (Progress::Refused, error.to_string(), None)
        }
        Err(error) => (Progress::Unconfirmed, error.to_string(), None),
    };
    Ordered {
        device,
        progress,
        detail,
        stated_by,
        report,
    }
}

/// Returns why the order is not complete. It reads at least once, since the time may have passed
/// while other orders were given.
async fn wait_for_gateways(
    client: &Client,
    report: &mut ContainmentReport,
    stated_by: &mut Vec<String>,
    end: Instant,
) -> Option<String> {
    let given = report.device.containment.clone();
    let mut is_over = false;
    while !report.is_complete() {
        if is_over || report.pending.iter().all(PendingGateway::is_bypassed) {
            let gateways: Vec<_> = report.pending.iter().map(|it| &it.gateway_id).collect();
            return Some(format!("{} has not enforced it", first_of(&gateways, 3)));
        }
        let left = end.saturating_duration_since(sys::clock::monotonic());
        is_over = left.is_zero();
        let id = report.device.id.clone();
        (*report, *stated_by) = match client.describe_containment_with_statements(&id, left).await {
            Ok(further) => further,
            Err(error) => return Some(format!("its progress cannot be read: {error}")),
        };
        let in_force = &report.device.containment;
        if (in_force.level, in_force.ordered_ms) != (given.level, given.ordered_ms) {
            return Some(REPLACED.to_owned());
        }
    }
    None
}

/// Each request that waits is woken by every change in the cluster.
const WAITS_MAX: usize = 32;
const REPLACED: &str = "another order has replaced it";
/// After any other error, the order may be in the log and take effect.
const REFUSALS: [Reason; 4] = [
    Reason::Denied,
    Reason::InvalidArgument,
    Reason::DeviceNotFound,
    Reason::DeviceRevoked,
];
