//! The agreed time and the cluster time of this node (ADR 0065): reads the voters' clocks, and
//! sets the state's time back when it is ahead of them.

mod estimate;

use std::sync::{Mutex, MutexGuard, PoisonError};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use kms_server_state::commands::Command;
use kms_server_state::{NodeId, Proposal};
use ward_proto::peer::v1::GetNodeStatusRequest;

use self::estimate::{Estimate, Reading};
use super::limits::{CLOCK_JUMP_MS, CLOCK_TIMEOUT};
use super::{ProposeError, Replica};
use crate::network::{ChannelKind, request_for};

#[derive(Default)]
pub(super) struct Clock {
    estimate: Mutex<Estimate>,
    /// Held while the clocks are read, so that older readings never replace newer ones.
    comparing: tokio::sync::Mutex<()>,
    /// Shared by proposals, and exclusive while the time is set back: a later entry with the former
    /// time would undo that.
    pub(super) dating: tokio::sync::RwLock<()>,
}

impl Replica {
    /// The cluster time, which dates entries and decides what has ended. It reads the state: do not
    /// call it within [`Self::read`].
    pub fn now_ms(&self) -> u64 {
        self.with_estimate(|estimate, own| estimate.now_ms(own))
    }

    /// The time by most voters' clocks, for dates that others compare with their own clocks.
    pub fn agreed_ms(&self) -> u64 {
        self.estimate().agreed_ms(own_clock())
    }

    /// Whether the cluster time is ahead of the voters' clocks.
    pub fn is_time_ahead(&self) -> bool {
        self.with_estimate(|estimate, own| estimate.correction(own).is_some())
    }

    pub async fn compare_clocks(&self) {
        let _alone = self.inner.clock.comparing.lock().await;
        self.read_clocks().await;
    }

    /// Reads the voters' clocks if this node's is far from what they showed last: they may all
    /// have jumped since.
    pub async fn compare_clocks_if_far_off(&self) {
        if self.agreed_ms().abs_diff(sys::clock::wall_ms()) > FAR_OFF_MS {
            self.compare_clocks().await;
        }
    }

    /// Reads the voters' clocks if this node has only its own.
    pub(super) async fn ensure_agreed_time(&self) {
        let has_agreed = || self.with_estimate(|estimate, _| estimate.has_agreed());
        if has_agreed() || self.leader().is_none() {
            return;
        }
        let comparing = async {
            let _alone = self.inner.clock.comparing.lock().await;
            if !has_agreed() {
                self.read_clocks().await;
            }
        };
        // Service does not wait for the time: without answers, this node's clock counts.
        let _ = Box::pin(tokio::time::timeout(2 * CLOCK_TIMEOUT, comparing)).await;
    }

    /// Sets the cluster time to the agreed time if it is ahead, and returns by how many
    /// milliseconds. For the leader.
    ///
    /// # Errors
    /// As [`Self::propose`].
    pub async fn set_time_back(&self) -> Result<Option<u64>, ProposeError> {
        self.compare_clocks().await;
        let _alone = self.inner.clock.dating.write().await;
        let (from_ms, command) =
            self.with_estimate(|estimate, own| (estimate.now_ms(own), estimate.correction(own)));
        let Some(command) = command else {
            return Ok(None);
        };
        let by_ms = from_ms - command.to_ms;
        let proposal = Proposal::internal(from_ms, Command::SetTimeBack(command));
        self.check_writable(&proposal).await?;
        self.append(proposal).await?;
        Ok(Some(by_ms))
    }

    /// Returns to the agreed time, unless the state is ahead of it. For a follower.
    pub fn forget_unrecorded_time(&self) {
        self.with_estimate(Estimate::forget_unrecorded);
    }

    async fn read_clocks(&self) {
        let members = self.status().members;
        let voters = members.iter().filter(|member| member.voter);
        let mut requests: FuturesUnordered<_> =
            voters.map(|it| self.clock_of(it.node_id)).collect();
        let voters = requests.len();
        let mut readings = Vec::new();
        while let Some(reading) = requests.next().await {
            readings.extend(reading);
            // The others cannot change what a majority agrees on.
            let same = |one: &Reading| readings[0].at(*one).abs_diff(one.ms) <= CLOCK_JUMP_MS;
            if readings.len() > voters / 2 && readings.iter().all(same) {
                break;
            }
        }
        self.with_estimate(|estimate, own| {
            let clocks = readings.iter().map(|reading| reading.at(own)).collect();
            estimate.compare(clocks, voters, own);
        });
    }

    async fn clock_of(&self, node: NodeId) -> Option<Reading> {
        if node == self.inner.node_id {
            return Some(own_clock());
        }
        let began = sys::clock::boottime();
        let mut client = self.inner.peers.client(node, ChannelKind::Control);
        let call = client.get_node_status(request_for(node, GetNodeStatusRequest::default()));
        let status = tokio::time::timeout(CLOCK_TIMEOUT, call).await.ok()?.ok()?;
        let ms = status.get_ref().wall_ms;
        let boottime = sys::clock::boottime();
        // An answer is old if this process was paused meanwhile.
        (ms > 0 && boottime <= began + CLOCK_TIMEOUT).then_some(Reading { ms, boottime })
    }

    fn with_estimate<T>(&self, work: impl FnOnce(&mut Estimate, Reading) -> T) -> T {
        // Under the state's lock, so that the estimate sees states in their order.
        self.read(|index| {
            let mut estimate = self.estimate();
            let own = own_clock();
            estimate.follow(&index.counters(), own);
            work(&mut estimate, own)
        })
    }

    fn estimate(&self) -> MutexGuard<'_, Estimate> {
        let estimate = self.inner.clock.estimate.lock();
        estimate.unwrap_or_else(PoisonError::into_inner)
    }
}

const FAR_OFF_MS: u64 = 3_600_000;

fn own_clock() -> Reading {
    Reading {
        ms: sys::clock::wall_ms(),
        boottime: sys::clock::boottime(),
    }
}
