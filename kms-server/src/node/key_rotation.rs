//! A background job of the leader: rotates keys by their periods.
//!
//! ```text
//! keys that are due, by this clock ─▶ and by most voters' clocks ─▶ a few keys at a time
//! ```
//! One wrong clock rotates no key too early: the leader's own clock only decides when to ask the
//! others. After a long pause many keys are due at once; a few are rotated at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::backoff::Backoff;
use envelope::id::KeyId;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::time::MissedTickBehavior;

use crate::api::backup_guard::is_target_ready;
use crate::api::confirmed_time::agreed_ms;
use crate::api::context::NodeContext;
use crate::api::keys::scheduled_rotation::{DueRotation, rotate_due};
use crate::node::backup_rollback;
use crate::raft::peer::LeaderFitness;

/// Checks once a second until the node drains.
pub(super) async fn rotation_loop(node: &Arc<NodeContext>) {
    let mut tick = tokio::time::interval(INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut failed = Failed::default();
    loop {
        tokio::select! {
            () = node.draining.cancelled() => return,
            _ = tick.tick() => {}
        }
        let able = node.leads() && !node.is_sealed() && node.fitness() >= LeaderFitness::ClockWrong;
        let overdue = if able {
            rotate_some(node, &mut failed).await
        } else {
            0
        };
        metrics::gauge!("ward_key_rotations_overdue").set(f64::from(overdue));
    }
}

/// Rotates a few of the keys that are due; returns how many are left, up to `DUE_KEYS_MAX`.
async fn rotate_some(node: &Arc<NodeContext>, failed: &mut Failed) -> u32 {
    if due(node, sys::clock::wall_ms()).is_empty() {
        failed.0.clear();
        return 0;
    }
    let Some(now_ms) = agreed_ms(node).await else {
        tracing::debug!("scheduled rotation postponed: too few nodes reported their time");
        return 0;
    };
    let due = due(node, now_ms);
    failed
        .0
        .retain(|key_id, _| due.iter().any(|due| due.key_id == *key_id));
    let mut overdue = u32::try_from(due.len()).unwrap_or(u32::MAX);
    let now = sys::clock::monotonic();
    let ready = due.into_iter();
    let ready = ready.filter(|due| failed.may_try(&due.key_id, now));
    let ready: Vec<_> = ready.take(ROTATIONS_MAX).collect();
    if !ready.is_empty() && is_postponed(node).await {
        return overdue;
    }
    for due in ready {
        let own = Arc::clone(node);
        let write = async move { rotate_due(&own, due, now_ms).await };
        match node.writes.run("rotate-due", write).await {
            Ok(rotated) => {
                overdue -= 1;
                if rotated {
                    tracing::info!(key_id = %due.key_id, "a key was rotated by its period");
                    count("rotated");
                }
            }
            Err(error) => {
                let key_id = due.key_id;
                tracing::warn!(%key_id, %error, "a key is not rotated by its period yet");
                count("failed");
                failed.note(key_id, sys::clock::monotonic());
                // The reason may not be this key: the others wait for the next round.
                break;
            }
        }
    }
    overdue
}

/// Nobody would read a warning here, so no version is made that a backup cannot get.
async fn is_postponed(node: &Arc<NodeContext>) -> bool {
    static POSTPONED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);

    backup_rollback::try_first_check(node).await;
    let is_ready = node
        .draining
        .run_until_cancelled(is_target_ready(node))
        .await;
    if is_ready == Some(false)
        && let Some(Line { left_out }) = POSTPONED.next(())
    {
        tracing::warn!(left_out, target = %node.backups.target(),
            "rotation by period is postponed until backups can be written; check the target");
    }
    is_ready != Some(true)
}

/// The keys that are due at `now_ms`, the oldest first, up to `DUE_KEYS_MAX`.
fn due(node: &NodeContext, now_ms: u64) -> Vec<DueRotation> {
    node.replica.read(|index| {
        let due = index.rotations_due(now_ms).take(DUE_KEYS_MAX);
        due.map(|(due_ms, key_id)| DueRotation { due_ms, key_id })
            .collect()
    })
}

/// Keys whose rotation failed, and when each may be tried again, with growing pauses. Only keys
/// that are due, so at most `DUE_KEYS_MAX`.
#[derive(Default)]
struct Failed(BTreeMap<KeyId, (Instant, Backoff)>);

impl Failed {
    fn may_try(&self, key_id: &KeyId, now: Instant) -> bool {
        self.0.get(key_id).is_none_or(|(again, _)| *again <= now)
    }

    fn note(&mut self, key_id: KeyId, now: Instant) {
        let first = (now, Backoff::new(PAUSE, PAUSE_MAX));
        let (again, backoff) = self.0.entry(key_id).or_insert(first);
        *again = now + backoff.next_pause();
    }
}

fn count(outcome: &'static str) {
    metrics::counter!("ward_key_rotations_total", "outcome" => outcome).increment(1);
}

const INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of keys that one round rotates.
const ROTATIONS_MAX: usize = 10;
/// The maximum number of due keys that one round counts.
const DUE_KEYS_MAX: usize = 1_000;
/// The pause after a key's rotation failed, at first and at most.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_mins(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_rotation_is_retried_with_growing_pauses_and_delays_no_other_key() {
        let mut failed = Failed::default();
        let began = sys::clock::monotonic();
        let [bad, good] = [[1; 16], [2; 16]].map(KeyId::from_bytes);
        let mut now = began;
        for pause_s in [2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600] {
            failed.note(bad, now);
            now += Duration::from_secs(pause_s);
            let just_before = now - Duration::from_millis(1);
            assert!(!failed.may_try(&bad, just_before), "{pause_s}");
            assert!(failed.may_try(&bad, now), "{pause_s}");
            assert!(failed.may_try(&good, just_before));
        }
    }
}
