//! The newest generation of the cluster that a client has seen. Every request names it, and no
//! answer of an earlier one is accepted: a former cluster may still run after a restore.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use common::error::Error;
use common::generation::{GENERATION_METADATA, Generation};
use common::reason::{REASON_METADATA, Reason};
use net::identity::{FormerIncarnations, IdentityDir, Incarnation};
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_blocking};
use tonic::metadata::MetadataValue;
use tonic::{Request, Status};
use ward_proto::v1;

use super::Client;

impl Client {
    /// The newest generation of the cluster that this client, or an earlier one with the same
    /// folder, has seen. Revisions and epochs can be compared only within one generation.
    #[must_use]
    pub fn generation(&self) -> Generation {
        self.inner.generation.get()
    }

    /// Waits until a call or a watch of this client has met a later generation, and returns it.
    pub async fn generation_after(&self, known: Generation) -> Generation {
        let mut newest = self.inner.generation.newest.subscribe();
        // This client owns the sender, so the wait cannot fail.
        drop(newest.wait_for(|newest| *newest > known).await);
        self.generation()
    }

    /// Removes from [`former_incarnations`](Self::former_incarnations) what only generations before
    /// this one have ended. To be called after [`report_orders`](Self::report_orders) and the first
    /// event of a watch that was opened after it.
    pub fn drop_incarnations_before(&self, generation: Generation) {
        let ended = &self.inner.ended;
        let newest = ended.newest_from(generation);
        ended.refused.replace(newest.1.all());
    }
}

pub(super) struct SeenGeneration {
    newest: watch::Sender<Generation>,
    dir: Option<IdentityDir>,
    /// The newest one that was read from the folder, or that this client has tried to store.
    stored: AtomicU32,
}

impl SeenGeneration {
    /// Begins with the folder's generation.
    pub(super) fn load(dir: Option<IdentityDir>) -> Result<Self, Error> {
        let stored = dir.as_ref().map(IdentityDir::load_generation);
        let stored = stored.transpose()?.unwrap_or_default();
        Ok(Self {
            newest: watch::Sender::new(stored),
            dir,
            stored: AtomicU32::new(stored.number()),
        })
    }

    pub(super) fn get(&self) -> Generation {
        *self.newest.borrow()
    }

    /// Records the generation of an index.
    pub(super) fn observe(&self, index: u64) {
        let seen = Generation::of_index(index);
        let raise = |newest: &mut Generation| {
            let is_later = seen > *newest;
            *newest = seen.max(*newest);
            is_later
        };
        if seen > self.get() {
            self.newest.send_if_modified(raise);
        }
    }

    /// Records the generation of an index, or refuses it as a node refuses a request of a later
    /// generation than its own: nodes of the first release do not.
    pub(super) fn accept(&self, index: u64) -> Result<(), Status> {
        self.observe(index);
        let answered = Generation::of_index(index);
        let newest = self.get();
        if answered == newest {
            return Ok(());
        }
        let mut status = Status::unavailable(format!(
            "a node of generation {answered} answered, but the cluster was restored as generation \
             {newest}; stop the former nodes, and name the new ones with `ward endpoints edit`"
        ));
        let reason = MetadataValue::from_static(Reason::Unavailable.as_str());
        status.metadata_mut().insert(REASON_METADATA, reason);
        Err(status)
    }

    /// As [`Self::accept`]. A node that has applied nothing yet belongs to no generation.
    pub(super) fn accept_applied(&self, applied: Option<v1::Applied>) -> Result<(), Status> {
        let applied = applied.filter(|applied| applied.index > 0);
        applied.map_or(Ok(()), |applied| self.accept(applied.index))
    }

    /// Starts to store a new generation in the folder. The write continues without its handle.
    pub(super) fn store_if_new(&self) -> Option<JoinHandle<()>> {
        let newest = self.get();
        let is_new = self.stored.fetch_max(newest.number(), Ordering::AcqRel) < newest.number();
        let dir = self.dir.as_ref().filter(|_| is_new)?.clone();
        Some(spawn_blocking(move || {
            if let Err(error) = dir.store_generation(newest) {
                // A folder may be read-only; the generation in memory is right all the same.
                tracing::debug!(reason = %error.reason(), "cannot store the generation: {error}");
            }
        }))
    }
}

/// A request that nodes of earlier generations refuse.
pub(super) fn request_in<T>(generation: Generation, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    metadata.insert(GENERATION_METADATA, generation.number().into());
    request
}

/// The incarnations that the watches of a client have received.
#[derive(Default)]
pub(super) struct EndedIncarnations {
    /// Those of the newest generation, and those of earlier ones until they are dropped.
    pub(super) refused: FormerIncarnations,
    /// Those of the newest generation alone. Locked while `refused` changes.
    newest: Mutex<(Generation, FormerIncarnations)>,
}

impl EndedIncarnations {
    pub(super) fn record(&self, generation: Generation, ended: &[Incarnation]) {
        let newest = self.newest_from(generation);
        for last in ended.iter().filter(|_| newest.0 == generation) {
            newest.1.refuse(last);
            self.refused.refuse(last);
        }
    }

    /// The list of this generation, or of a later one.
    fn newest_from(
        &self,
        generation: Generation,
    ) -> MutexGuard<'_, (Generation, FormerIncarnations)> {
        let mut newest = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
        if newest.0 < generation {
            *newest = (generation, FormerIncarnations::default());
        }
        newest
    }
}
