//! Moves a flow to the thread that suits its traffic, so that messages do not wait for large
//! transfers (ADR 0100). Part of [`super::Flow`].
//!
//! The whole task moves, between two turns, with all that it owns. Neither peer notices.

use std::task::Context;
use std::time::Duration;

use tokio::runtime::Handle;

use super::Flow;
use super::rare_events::{RareEvents, Timer};
use crate::threads::{Assignment, ThreadKind};

/// Where a flow runs, once a thread was chosen for it.
pub(super) struct Migration {
    /// The runtime that it began on.
    origin: Handle,
    _assignment: Assignment,
}

/// Decides which kind of thread a flow needs, from the bytes that it forwards in each turn. The
/// rate alone would not do: small messages in quick succession reach that of a scanner.
#[derive(Default)]
pub(super) struct Classifier {
    /// `None` while the flow is too short to be worth moving.
    kind: Option<ThreadKind>,
    /// The bytes of both directions after the last turn.
    forwarded: u64,
    /// The turns that have forwarded anything.
    turns: u64,
    /// The bytes of the large turns in the current period.
    bulk_bytes: u64,
    /// Until the end of that period. A flow of small messages has none.
    period: Option<Timer>,
}

impl Flow<'_> {
    /// Called after each turn. Returns the kind of thread that the flow needs, if that has changed.
    pub(super) fn classify(&mut self, context: &Context<'_>) -> Option<ThreadKind> {
        let forwarded = self.outbound.sent() + self.inbound.delivered();
        self.classifier
            .after_turn(&mut self.events, context, forwarded)
    }

    /// Continues on the thread of this kind that has the fewest flows.
    pub(super) async fn migrate(&mut self, kind: ThreadKind) {
        let Some(assignment) = Assignment::least_loaded(kind) else {
            return;
        };
        let runtime = assignment.runtime().clone();
        let former = self.migration.take();
        self.migration = Some(Migration {
            origin: former.map_or_else(Handle::current, |it| it.origin),
            _assignment: assignment,
        });
        self.move_to(runtime).await;
    }

    /// Returns to the thread that the flow began on, where its tunnel waits for the next one.
    pub(super) async fn return_to_origin(&mut self) {
        if let Some(migration) = self.migration.take() {
            self.move_to(migration.origin).await;
        }
    }

    async fn move_to(&mut self, runtime: Handle) {
        if runtime.id() == Handle::current().id() {
            return;
        }
        sys::task::move_to(runtime).await;

        let local = self.local.move_to_current_runtime();
        let tunnel = self.tunnel.move_to_current_runtime();
        if let Err(error) = local.and(tunnel) {
            // That thread then wakes this task, as it does for timers: slower, but nothing is lost.
            tracing::debug!(%error, "a connection stays registered with its former thread");
        }

        // A socket counts as not writable until its new runtime has polled for events. A write
        // that is tried only once would be skipped: close_notify, or the rest of a lost tunnel.
        tokio::task::yield_now().await;
    }
}

impl Classifier {
    pub(super) fn is_bulk(&self) -> bool {
        self.kind == Some(ThreadKind::Bulk)
    }

    /// Takes the flow's total of bytes after a turn. Returns the kind, if that has changed.
    #[inline]
    fn after_turn(
        &mut self,
        events: &mut RareEvents,
        context: &Context<'_>,
        forwarded: u64,
    ) -> Option<ThreadKind> {
        let before = self.kind;

        self.count(forwarded);
        while let Some(period) = &mut self.period
            && period.poll(events, context).is_ready()
        {
            self.end_period();
        }

        self.kind.filter(|_| self.kind != before)
    }

    #[inline]
    fn count(&mut self, forwarded: u64) {
        let bytes = forwarded - std::mem::replace(&mut self.forwarded, forwarded);

        self.turns += u64::from(bytes > 0);
        if self.turns == LASTING_TURNS {
            self.kind.get_or_insert(ThreadKind::Messages);
        }

        if bytes >= LARGE_TURN_BYTES {
            self.period.get_or_insert_with(|| Timer::after(PERIOD));
            self.bulk_bytes += bytes;
            if self.bulk_bytes >= BULK_BYTES {
                self.kind = Some(ThreadKind::Bulk);
            }
        }
    }

    fn end_period(&mut self) {
        let is_bulk = std::mem::take(&mut self.bulk_bytes) >= BULK_BYTES;
        self.period = is_bulk.then(|| Timer::after(PERIOD));

        if !is_bulk && self.kind == Some(ThreadKind::Bulk) {
            self.kind = Some(ThreadKind::Messages);
        }
    }
}

/// After so many turns a flow is likely to last, so that a move to a less loaded thread pays off.
const LASTING_TURNS: u64 = 64;

/// A smaller turn delays other flows little more than a message does. Below one TLS record.
const LARGE_TURN_BYTES: u64 = 8 * 1024;

/// A flow is a large transfer while its large turns forward so much in each [`PERIOD`].
const BULK_BYTES: u64 = 512 * 1024;

const PERIOD: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// The changes of kind during so many turns of this size.
    fn run(classifier: &mut Classifier, turns: u64, bytes: u64) -> Vec<ThreadKind> {
        let mut events = RareEvents::default();
        let context = Context::from_waker(Waker::noop());
        let changes = (0..turns).filter_map(|_| {
            let forwarded = classifier.forwarded + bytes;
            classifier.after_turn(&mut events, &context, forwarded)
        });
        changes.collect()
    }

    #[test]
    fn small_messages_are_never_bulk_and_are_assigned_once() {
        let mut flow = Classifier::default();
        assert!(run(&mut flow, 1_000, 0).is_empty());
        assert!(run(&mut flow, LASTING_TURNS - 1, 1_500).is_empty());
        assert_eq!(run(&mut flow, 100_000, 1_500), [ThreadKind::Messages]);
    }

    #[tokio::test]
    async fn a_transfer_is_bulk_until_a_period_has_only_messages() {
        let mut flow = Classifier::default();
        assert_eq!(run(&mut flow, 100, 65_536), [ThreadKind::Bulk]);
        flow.end_period();
        assert_eq!(flow.kind, Some(ThreadKind::Bulk));

        assert!(run(&mut flow, 10_000, 1_500).is_empty());
        flow.end_period();
        assert_eq!(flow.kind, Some(ThreadKind::Messages));
        assert!(flow.period.is_none());

        assert_eq!(run(&mut flow, 8, 65_536), [ThreadKind::Bulk]);
    }

    #[tokio::test]
    async fn occasional_large_messages_do_not_add_up() {
        let mut flow = Classifier::default();
        for _ in 0..20 {
            assert!(run(&mut flow, 1, 100_000).is_empty());
            flow.end_period();
        }
    }
}
