//! Stopping in order: accept nothing more, let flows end by themselves until a deadline, then reset
//! what is left. Whatever accepts or serves has a clone.

use std::time::Duration;

use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

#[derive(Clone, Debug, Default)]
pub struct Drain {
    start: CancellationToken,
    tasks: TaskTracker,
}

impl Drain {
    pub fn start(&self) {
        self.start.cancel();
    }

    /// Returns when it starts, or has started.
    pub async fn started(&self) {
        self.start.cancelled().await;
    }

    pub fn has_started(&self) -> bool {
        self.start.is_cancelled()
    }

    /// Waits for a task, for as long as the token lives.
    pub fn track(&self) -> TaskTrackerToken {
        self.tasks.token()
    }

    /// A part that may end before the whole, as a reload does with routes: its drain starts with
    /// the whole's, or when the guard is dropped.
    pub fn part(&self) -> (DropGuard, Self) {
        let part = Self {
            start: self.start.child_token(),
            tasks: self.tasks.clone(),
        };
        (part.start.clone().drop_guard(), part)
    }

    /// Waits until all tasks have ended or the deadline has passed. Returns how many are left.
    pub async fn finished(&self, deadline: Duration) -> usize {
        self.tasks.close();
        // The tracker also wakes when another task has begun since the last one ended.
        let ended = async {
            while !self.tasks.is_empty() {
                self.tasks.wait().await;
            }
        };
        match tokio::time::timeout(deadline, ended).await {
            Ok(()) => 0,
            Err(_) => self.tasks.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_drain_waits_for_tasks_until_its_deadline() {
        let drain = Drain::default();
        let tasks = [drain.track(), drain.track()];
        drain.start();
        assert_eq!(drain.finished(Duration::from_millis(1)).await, 2);
        let ended = async {
            drain.started().await;
            drop(tasks);
        };
        let (left, ()) = tokio::join!(drain.finished(Duration::from_secs(30)), ended);
        assert_eq!(left, 0);
    }

    #[tokio::test]
    async fn a_part_ends_before_the_whole_and_with_it() {
        let drain = Drain::default();
        let (guard, first) = drain.part();
        let (_guard, second) = drain.part();
        drop(guard);
        first.started().await;
        assert!(!second.has_started() && !drain.has_started());
        drain.start();
        second.started().await;
        // Its tasks are the whole's.
        let task = first.track();
        assert_eq!(drain.finished(Duration::from_millis(1)).await, 1);
        drop(task);
    }
}
