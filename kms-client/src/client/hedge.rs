//! Decides whether a late request is also sent to the leader (ADR 0101). Called by the call loop.
//!
//! Time alone does not distinguish a stopped node from a busy one, and a copy of each late request
//! would double the work of a busy cluster. So the nodes are probed first, and a copy is sent only
//! if a leader with a quorum does not reach the node either.

use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};
use ward_proto::v1;

use super::Inner;
use super::generation::request_in;
use super::nodes::{Probe, Route, Target, unary};
use super::pace::Pace;
use crate::limits::ELECTION_MAX;

impl Inner {
    /// Returns the leader, if the request that `late` is about to get remains unanswered because
    /// that node is stopped or cut off. Dropped when the answer arrives.
    pub(super) async fn hedge_target(&self, late: &Target, route: Route) -> Option<Target> {
        sleep(PROBE_DELAY).await;

        // Thousands of members would connect to the other nodes at the same moment.
        let is_member = self.nodes.pace() == Pace::Member;
        if is_member || self.nodes.is_bound() || route == Route::LongPoll {
            return None;
        }

        let node = late.node?;
        let (leader, contact) = timeout(ELECTION_MAX, self.find_leader(late)).await.ok()??;
        contact.unreachable.contains(&node.0).then_some(leader)
    }

    /// Probes all nodes until one leads. Boxed, so that it does not enlarge every call's future.
    fn find_leader<'a>(
        &'a self,
        late: &'a Target,
    ) -> BoxFuture<'a, Option<(Target, v1::LeaderContact)>> {
        Box::pin(async move {
            let mut probes = FuturesUnordered::new();
            for target in self.nodes.targets(Route::AnyNode) {
                // A leader that is only slow answers before other connections are opened.
                let delay = if target == *late {
                    Duration::ZERO
                } else {
                    PROBE_INTERVAL
                };
                probes.push(self.probe_until_leader(target, delay));
            }

            loop {
                if let Some(leader) = probes.next().await? {
                    return Some(leader);
                }
            }
        })
    }

    /// Ends with `None` at the first probe that fails.
    async fn probe_until_leader(
        &self,
        target: Target,
        delay: Duration,
    ) -> Option<(Target, v1::LeaderContact)> {
        sleep(delay).await;
        loop {
            let contact = self.probe(&target).await?;
            if contact.leads {
                return Some((target, contact));
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Queries a node, unless another call has just done so.
    async fn probe(&self, target: &Target) -> Option<v1::LeaderContact> {
        let node = self.nodes.channel(target).ok()?;
        let mut last = node.last_probe.lock().await;
        if let Some(last) = last.as_ref()
            && last.ended.elapsed() < PROBE_INTERVAL
        {
            return last.contact.clone();
        }

        let message = v1::GetClusterStatusRequest {
            addresses_only: true,
            with_security: false,
            delivery: None,
        };
        let request = request_in(self.generation.get(), message);
        let response = unary(node.channel.clone(), request).await.ok();
        let contact = response.and_then(|it| it.into_inner().leader_contact);

        *last = Some(Probe {
            ended: sys::clock::monotonic(),
            contact: contact.clone(),
        });
        contact
    }
}

/// Longer than a leader's lease of 300 ms, so that one that is cut off no longer claims to lead,
/// and shorter than an election.
const PROBE_DELAY: Duration = Duration::from_millis(350);

/// The pause between two probes of one node.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);
