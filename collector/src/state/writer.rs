//! The one path of writes: to the store, then to memory, within the store's limit.

use std::sync::{MutexGuard, PoisonError, RwLockWriteGuard};

use collector_api::event::EventKind;
use common::error::Error;
use common::reason::Reason;

use super::{Collector, locked};
use crate::limits::REPEATED_EVENT_MS;
use crate::model::{Changes, Observations, own_event};
use crate::store::{Store, Usage};

pub(crate) struct Writer {
    pub(crate) store: Store,
    /// Of the view whose assignments are stored.
    pub(super) view_version: u64,
    /// When an event last reported an early deletion.
    deletion_event_ms: u64,
}

/// The state of the store after its last write.
#[derive(Clone, Debug)]
pub(super) struct Health {
    pub(super) usage: Usage,
    pub(super) problem: Option<String>,
}

impl Writer {
    pub(super) fn new(store: Store) -> Self {
        Self {
            store,
            view_version: 0,
            deletion_event_ms: 0,
        }
    }
}

impl Collector {
    /// Waits for the permission to write.
    pub(crate) fn writer(&self) -> MutexGuard<'_, Writer> {
        locked(&self.writer)
    }

    /// The memory, for whoever may write.
    pub(super) fn observations_mut(&self, _: &mut Writer) -> RwLockWriteGuard<'_, Observations> {
        let locked = self.observations.write();
        locked.unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes changes durable and then visible. On a full disk it deletes old detail to do so.
    pub(super) fn commit(
        &self,
        writer: &mut Writer,
        mut changes: Changes,
        now_ms: u64,
    ) -> Result<(), Error> {
        changes.limit_hosts(&self.observations());
        let mut deleted = None;
        let mut result = writer.store.commit(&changes, now_ms);
        if result
            .as_ref()
            .is_err_and(|it| it.reason() == Reason::StorageFull)
        {
            writer.store.release_reserve();
            result = writer.store.shrink(now_ms).and_then(|shrunk| {
                deleted = shrunk;
                writer.store.commit(&changes, now_ms)
            });
        }
        self.set_problem(result.as_ref().err());
        if result.is_ok() {
            self.observations_mut(writer).apply(changes);
        }
        self.limit_size(writer, deleted, now_ms);
        result
    }

    /// Deletes old detail if the store is nearly full, and reports that and `deleted`.
    pub(super) fn limit_size(&self, writer: &mut Writer, deleted: Option<String>, now_ms: u64) {
        let shrunk = writer.store.shrink(now_ms).unwrap_or_else(|error| {
            self.set_problem(Some(&error));
            writer.store.release_reserve();
            None
        });
        writer.store.create_reserve();
        if let Ok(usage) = writer.store.usage() {
            locked(&self.health).usage = usage;
        }
        if let Some(deleted) = shrunk.or(deleted) {
            self.report_deletion(writer, &deleted, now_ms);
        }
    }

    fn report_deletion(&self, writer: &mut Writer, deleted: &str, now_ms: u64) {
        metrics::counter!("ward_collector_early_deletions_total").increment(1);
        let cause = if locked(&self.health).usage.capacity_bytes < self.store_bytes_max {
            "The store's disk is full; free some space"
        } else {
            "The store is full; raise `store_max_mib`"
        };
        let message = format!("{cause}. Deleted early: {deleted}.");
        let mut changes = {
            let mut observations = self.observations_mut(writer);
            observations.meta.deleted_early_ms = now_ms;
            observations.meta.deleted_early.clone_from(&message);
            Changes::to(&observations)
        };
        if now_ms.saturating_sub(writer.deletion_event_ms) < REPEATED_EVENT_MS {
            return;
        }
        tracing::warn!("{message}");
        changes.push_event(own_event(EventKind::DetailDeleted, "", now_ms, message));
        if writer.store.commit(&changes, now_ms).is_ok() {
            writer.deletion_event_ms = now_ms;
            self.observations_mut(writer).apply(changes);
        }
    }

    fn set_problem(&self, error: Option<&Error>) {
        let problem = error.map(ToString::to_string);
        let mut health = locked(&self.health);
        if let Some(problem) = &problem {
            metrics::counter!("ward_collector_write_failures_total").increment(1);
            if health.problem.is_none() {
                tracing::error!("{problem}");
            }
        }
        health.problem = problem;
    }
}
