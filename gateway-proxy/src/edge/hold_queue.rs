//! The order of one route's [held](super::hold) messages. A server that gets them in another order
//! would take an old value for the newest.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{Notify, watch};
use tokio::time::timeout;

#[derive(Debug, Default)]
pub(super) struct HoldQueue {
    state: watch::Sender<State>,
    retry_requested: Notify,
}

#[derive(Debug, Default)]
struct State {
    held: BTreeSet<Key>,
    next_number: u64,
    /// The first is being offered to the cores.
    is_first_offered: bool,
    failed_offers: u64,
}

/// When the connection was accepted, and a number for equal times.
type Key = (Instant, u64);

/// A held message is in the queue for as long as this lives.
#[derive(Debug)]
pub(super) struct Position {
    queue: Arc<HoldQueue>,
    key: Key,
}

impl HoldQueue {
    pub(super) fn join(self: &Arc<Self>, accepted_at: Instant) -> Position {
        let mut key = (accepted_at, 0);
        self.state.send_modify(|state| {
            key.1 = state.next_number;
            state.next_number += 1;
            state.held.insert(key);
        });

        let queue = Arc::clone(self);
        Position { queue, key }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.borrow().held.is_empty()
    }

    /// For a new connection: has the held messages tried at once, and returns when they are
    /// delivered or have failed again. Its device may wait for an answer, so that time is limited.
    pub(super) async fn let_held_pass(&self, is_route_failing: impl Fn() -> bool) {
        let mut changes = self.state.subscribe();
        let failed_offers = changes.borrow().failed_offers;
        self.retry_requested.notify_waiters();

        let passed = changes.wait_for(|it| it.held.is_empty() || it.failed_offers != failed_offers);
        let is_late = timeout(NEW_FLOW_DELAY_MAX, passed).await.is_err();
        if is_late && !is_route_failing() {
            self.release_first(|state| state.held.len() == 1);
        }
    }

    /// Lets others pass a first message that was accepted: a server may leave its connection open
    /// long after it has read it.
    fn release_first(&self, is_next: impl Fn(&State) -> bool) {
        self.state.send_if_modified(|state| {
            let may_pass = state.is_first_offered && is_next(state);
            may_pass && state.held.pop_first().is_some()
        });
    }
}

impl Position {
    /// Returns when it is this message's turn. The first one waits for `pause`, and each later one
    /// follows its predecessor at once. `is_route_failing` says whether that was refused.
    pub(super) async fn wait(
        &self,
        pause: impl Future<Output = ()>,
        is_route_failing: impl Fn() -> bool,
    ) {
        let queue = &self.queue;
        let is_first = |state: &State| state.held.first().is_none_or(|first| *first >= self.key);
        let was_first = is_first(&queue.state.borrow());

        if was_first {
            let requested = queue.retry_requested.notified();
            queue.state.send_modify(|state| {
                // It may have been released too early.
                state.held.insert(self.key);
                state.is_first_offered = false;
                state.failed_offers += 1;
            });
            tokio::select! {
                () = pause => {}
                () = requested => {}
            }
        }

        let mut changes = queue.state.subscribe();
        while !is_first(&changes.borrow_and_update()) {
            let is_unchanged = timeout(OPEN_FLOW_TIME_MAX, changes.changed())
                .await
                .is_err();
            if is_unchanged && !is_route_failing() {
                queue.retry_requested.notify_waiters();
                queue.release_first(|state| state.held.iter().nth(1) == Some(&self.key));
            }
        }
        queue
            .state
            .send_modify(|state| state.is_first_offered = true);
    }
}

impl Drop for Position {
    fn drop(&mut self) {
        self.queue
            .state
            .send_if_modified(|state| state.held.remove(&self.key));
    }
}

const NEW_FLOW_DELAY_MAX: Duration = Duration::from_secs(1);

/// After so long, a message that was accepted counts as delivered.
const OPEN_FLOW_TIME_MAX: Duration = Duration::from_millis(250);
