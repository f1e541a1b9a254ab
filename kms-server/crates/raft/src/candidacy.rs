//! Whether this node may campaign in elections. Only this file sets that in Raft.
//!
//! Three things prevent it: a log that lost its end (`vote_restriction`), a node that is about to
//! stop, and a sealed node. A sealed node votes, but leads only if it must: after three election
//! timeouts without a leader, perhaps no other node holds the newest log. It then commits nothing
//! but its blank entry, and transfers leadership (docs/adr/0011).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::limits::{SEALED_ELECTION_TIMEOUT, SEALED_INTERVAL};
use crate::{RaftHandle, TimerFactor};

/// Whether this node may campaign, and why not.
#[derive(Clone, Debug)]
pub(super) struct Candidacy {
    raft: RaftHandle,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    /// The log may lack something acknowledged.
    torn: bool,
    sealed: bool,
    /// The node is about to stop.
    stopping: bool,
    /// When a leader last sent something, or the node started.
    leader_contact: Instant,
    /// After how long without a leader it campaigns although it is sealed.
    sealed_timeout: Duration,
}

impl State {
    fn may_campaign(&self) -> bool {
        !self.torn
            && !self.stopping
            && (!self.sealed || self.leader_contact.elapsed() >= self.sealed_timeout)
    }
}

impl Candidacy {
    pub(super) fn new(raft: RaftHandle, sealed: bool, timer_factor: TimerFactor) -> Self {
        let state = State {
            torn: false,
            sealed,
            stopping: false,
            leader_contact: sys::clock::monotonic(),
            sealed_timeout: timer_factor.scale(SEALED_ELECTION_TIMEOUT),
        };
        let candidacy = Self {
            raft,
            state: Arc::new(Mutex::new(state)),
        };
        candidacy.change(|_| {});
        candidacy
    }

    /// Sets whether the log may lack something.
    pub(super) fn set_torn(&self, torn: bool) {
        self.change(|state| state.torn = torn);
    }

    pub(super) fn set_sealed(&self, sealed: bool) {
        self.change(|state| state.sealed = sealed);
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.state().sealed
    }

    pub(super) fn set_stopping(&self) {
        self.change(|state| state.stopping = true);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.state().stopping
    }

    pub(super) fn note_leader_contact(&self) {
        self.change(|state| state.leader_contact = sys::clock::monotonic());
    }

    pub(super) fn time_without_leader(&self) -> Duration {
        self.state().leader_contact.elapsed()
    }

    /// Lets a sealed node campaign after long enough without a leader. Runs until it is aborted.
    pub(super) async fn run(self) {
        loop {
            tokio::time::sleep(SEALED_INTERVAL).await;
            self.change(|_| {});
        }
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state();
        change(&mut state);
        // Under the lock, so that Raft gets the newest value last.
        self.raft.runtime_config().elect(state.may_campaign());
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Each change is of one field.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
