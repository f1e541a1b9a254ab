//! The read barrier: proof that everything answered before a request began is applied here.
//!
//! Batched: one task runs rounds; a round confirms the leader once, for all requests that arrived
//! before it started. A request that arrives during a round waits for the next, because the running
//! round may have been confirmed before the request began. Before it starts, a round yields to all
//! ready tasks, so that requests that have already arrived join it: a round costs the members the
//! same for one request as for a hundred.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use kms_server_state::NodeId;
use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::sync::{mpsc, oneshot};
use ward_proto::peer::v1::ReadIndexRequest;

use super::BarrierError;
use super::limits::{
    BARRIER_ATTEMPT_TIMEOUT, BARRIER_QUEUE_MAX, BARRIER_RETRY, BARRIER_ROUND_TIMEOUT,
    BARRIER_YIELDS,
};
use crate::network::{ChannelKind, PeerChannels, request_for};
use crate::{RaftHandle, TimerFactor, TypeConfig};

/// Made by [`super::Replica::read_barrier`] alone; every linearizable read demands one.
#[derive(Clone, Copy, Debug)]
pub struct ReadBarrier {
    index: u64,
}

impl ReadBarrier {
    pub(super) fn passed(index: u64) -> Self {
        Self { index }
    }

    /// This node had applied at least this much when the barrier was passed.
    pub fn index(self) -> u64 {
        self.index
    }
}

/// When the newest read barrier that was passed here began: this node's state has everything that
/// was answered before.
#[derive(Debug, Default)]
pub(super) struct Recent(Mutex<Option<Instant>>);

impl Recent {
    /// Notes a barrier that was passed.
    pub(super) fn passed(&self, began: Instant) {
        let mut newest = self.newest();
        *newest = (*newest).max(Some(began));
    }

    /// Whether a barrier was passed that began within this time.
    pub(super) fn is_within(&self, age: Duration) -> bool {
        self.newest().is_some_and(|began| began.elapsed() <= age)
    }

    fn newest(&self) -> MutexGuard<'_, Option<Instant>> {
        // Replaced in one step.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

type Waiting = oneshot::Sender<Result<u64, BarrierError>>;

#[derive(Clone, Debug)]
pub(super) struct ReadIndexQueue {
    queue: mpsc::Sender<Waiting>,
}

impl ReadIndexQueue {
    /// The queue, and the task that runs the rounds; it ends when the last handle is dropped.
    pub(super) fn new(confirm: LeaderConfirmation) -> (Self, impl Future<Output = ()> + Send) {
        let (queue, waiting) = mpsc::channel(BARRIER_QUEUE_MAX);
        (
            Self { queue },
            run(let_others_run, async move || confirm.round().await, waiting),
        )
    }

    /// The index that is confirmed by a round that starts after this call.
    pub(super) async fn read_index(&self) -> Result<u64, BarrierError> {
        let (answer, waiting) = oneshot::channel();
        let queued = self.queue.send(answer).await;
        queued.map_err(|_| BarrierError::Stopped)?;
        waiting.await.map_err(|_| BarrierError::Stopped)?
    }
}

/// Yields to all ready tasks, also to those that read requests.
async fn let_others_run() {
    for _ in 0..BARRIER_YIELDS {
        tokio::task::yield_now().await;
    }
}

/// Runs one round after the other for the requests that wait; more may join during `gather`.
async fn run(
    mut gather: impl AsyncFnMut(),
    mut next_round: impl AsyncFnMut() -> Result<u64, BarrierError>,
    mut queue: mpsc::Receiver<Waiting>,
) {
    let mut round = Vec::new();
    // Everything taken here is in the queue, so it arrived, before the round starts.
    while queue.recv_many(&mut round, BARRIER_QUEUE_MAX).await > 0 {
        gather().await;
        while round.len() < BARRIER_QUEUE_MAX
            && let Ok(more) = queue.try_recv()
        {
            round.push(more);
        }
        let confirmed = next_round().await;
        metrics::counter!("ward_barrier_rounds_total").increment(1);
        metrics::counter!("ward_barrier_requests_total").increment(round.len() as u64);
        for waiting in round.drain(..) {
            // A caller that gave up has dropped its receiver.
            waiting.send(confirmed).ok();
        }
    }
}

#[derive(Debug)]
pub(super) struct LeaderConfirmation {
    pub(super) own_id: NodeId,
    pub(super) raft: RaftHandle,
    pub(super) peers: std::sync::Arc<PeerChannels>,
    pub(super) timer_factor: TimerFactor,
}

impl LeaderConfirmation {
    /// Tries until a leader is confirmed or the time is up: a request during an election is
    /// answered after it.
    async fn round(&self) -> Result<u64, BarrierError> {
        let deadline = sys::clock::monotonic() + self.timer_factor.scale(BARRIER_ROUND_TIMEOUT);
        loop {
            match self.attempt().await {
                Err(BarrierError::NoLeader | BarrierError::NoQuorum)
                    if sys::clock::monotonic() < deadline => {}
                confirmed => return confirmed,
            }
            tokio::time::sleep(BARRIER_RETRY).await;
        }
    }

    async fn attempt(&self) -> Result<u64, BarrierError> {
        match self.raft.current_leader().await {
            None => Err(BarrierError::NoLeader),
            Some(leader) if leader == self.own_id => self.here().await,
            Some(leader) => self.at(leader).await,
        }
    }

    /// This node leads: a round of heartbeats confirms it.
    async fn here(&self) -> Result<u64, BarrierError> {
        let option = LinearizerOption::from(ReadPolicy::ReadIndex)
            .with_wait_timeout(self.timer_factor.scale(BARRIER_ATTEMPT_TIMEOUT));
        match self.raft.get_read_linearizer(option).await {
            Ok(linearizer) => Ok(linearizer.read_log_id().index()),
            Err(error) => Err(explain(&error)),
        }
    }

    /// Another node leads: it runs a round of its own, started after this one.
    async fn at(&self, leader: NodeId) -> Result<u64, BarrierError> {
        let mut client = self.peers.client(leader, ChannelKind::Control);
        let call = client.read_index(request_for(leader, ReadIndexRequest {}));
        // Shorter than the round, so that there is time to ask the next leader if this one does not
        // answer.
        let call = tokio::time::timeout(self.timer_factor.scale(BARRIER_ATTEMPT_TIMEOUT), call);
        tokio::select! {
            () = self.leader_is_not(leader) => Err(BarrierError::NoLeader),
            answered = call => match answered {
                Ok(Ok(answer)) => Ok(answer.get_ref().index),
                Ok(Err(_)) | Err(_) => Err(BarrierError::NoQuorum),
            },
        }
    }

    /// Waits until another leader, or none, is known.
    async fn leader_is_not(&self, leader: NodeId) {
        let mut metrics = self.raft.metrics();
        while metrics.borrow_watched().current_leader == Some(leader) {
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}

fn explain(error: &RaftError<TypeConfig, LinearizableReadError<TypeConfig>>) -> BarrierError {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(_)) => BarrierError::NoLeader,
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => BarrierError::NoQuorum,
        RaftError::Fatal(_) => BarrierError::Stopped,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: a request that arrives during a round is answered by it.
    #[tokio::test]
    async fn a_request_during_a_round_waits_for_the_next() {
        let (begun, mut rounds_begun) = mpsc::channel(1);
        let (confirm, mut confirmed) = mpsc::channel(1);
        let (queue, waiting) = mpsc::channel(BARRIER_QUEUE_MAX);
        let rounds = ReadIndexQueue { queue };
        let round = async move || {
            begun.send(()).await.unwrap();
            Ok(confirmed.recv().await.unwrap())
        };
        let running = sys::task::spawn("rounds", run(async || {}, round, waiting));
        let start_read = || {
            let rounds = rounds.clone();
            sys::task::spawn("asking", async move { rounds.read_index().await })
        };
        let first = start_read();
        rounds_begun.recv().await.unwrap();
        // Arrived once it is queued: the first round began before.
        let late = start_read();
        while rounds.queue.capacity() == BARRIER_QUEUE_MAX {
            tokio::task::yield_now().await;
        }
        confirm.send(7).await.unwrap();
        assert_eq!(first.await.unwrap(), Ok(7));
        // Not only after that round has begun: a request that was answered too early starts none.
        confirm.send(8).await.unwrap();
        assert_eq!(late.await.unwrap(), Ok(8));
        drop(rounds);
        running.await.unwrap();
    }

    // Mutation: without gathering, the next request needs a round of its own.
    #[tokio::test]
    async fn a_request_that_arrives_while_a_round_gathers_joins_it() {
        let (queue, waiting) = mpsc::channel(BARRIER_QUEUE_MAX);
        let rounds = ReadIndexQueue {
            queue: queue.clone(),
        };
        let (behind, mut answered) = mpsc::channel(1);
        let gather = async move || {
            let (answer, waiting) = oneshot::channel();
            queue.send(answer).await.unwrap();
            behind.send(waiting).await.unwrap();
        };
        let mut number = 0;
        let round = async move || {
            number += 1;
            Ok(number)
        };
        let running = sys::task::spawn("rounds", run(gather, round, waiting));
        assert_eq!(rounds.read_index().await, Ok(1));
        let behind = answered.try_recv().unwrap();
        assert_eq!(behind.await.unwrap(), Ok(1));
        running.abort();
    }
}
