//! What the cache holds: for each key and context its lease, and the fetch under way for it.
//! Synchronous; locked by [`super::Shared`] for a few lines at a time.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::id::{KeyId, KeyVersion};
use sys::task::AbortOnDrop;
use tokio::sync::watch;

use super::lease::Lease;
use crate::limits::{
    LEASE_RETRY, LEASES_MAX, PINNED_FETCHES_MAX, PINNED_RETRY, PINNED_RETRY_DENIED,
    UNNAMED_CHANGES_MAX,
};
use crate::model::{KeyChange, KeySelector, KeyState};

/// The key and context that a lease is for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LeaseKey {
    pub(super) key: KeySelector,
    /// In canonical form, which is one for equal contexts.
    context: Vec<u8>,
}

impl LeaseKey {
    /// Copies both once, for any number of calls of
    /// [`try_get_by`](super::DataKeyCache::try_get_by).
    #[must_use]
    pub fn new(key: &KeySelector, context: &EncryptionContext) -> Self {
        Self {
            key: key.clone(),
            context: context.encode(),
        }
    }

    pub(super) fn context(&self) -> Result<EncryptionContext, Error> {
        Ok(EncryptionContext::decode(&self.context)?)
    }

    /// The key behind an alias is known once there is a lease.
    fn is_by_alias(&self) -> bool {
        matches!(&self.key, KeySelector::Name(name) if name.starts_with("alias/"))
    }

    fn is_about(&self, change: &KeyChange) -> bool {
        match &self.key {
            KeySelector::Id(id) => *id == change.key_id,
            KeySelector::Name(name) => *name == change.name,
        }
    }
}

/// How a fetch ended, for all who wait for it; `None` while it runs.
pub(super) type FetchResult = Option<Result<(), Arc<Error>>>;

pub(super) struct Fetch {
    pub(super) result: watch::Receiver<FetchResult>,
    /// Ends the task with the entry.
    pub(super) _task: AbortOnDrop<()>,
}

#[derive(Default)]
struct Entry {
    lease: Option<Arc<Lease>>,
    /// The key of the last lease. It identifies an event without a name after the lease has ended.
    key_id: Option<KeyId>,
    pinned: bool,
    /// Whether the key may have changed unseen since the lease was fetched.
    stale: bool,
    fetch: Option<Fetch>,
    /// Grows when the lease is withdrawn or stale: the result of an earlier fetch is not used.
    invalidations: u64,
    /// Keys that have changed since the fetch was sent, where the event had no name or the key is
    /// named by an alias: the fetched lease may be of one of them.
    unnamed: Vec<KeyId>,
    last_used: Duration,
    retry_at: Duration,
    /// When a pinned lease is fetched without a caller.
    fetch_ahead_at: Duration,
}

#[derive(Default)]
pub(super) struct Entries {
    map: HashMap<LeaseKey, Entry>,
    /// How many entries are pinned.
    pinned: usize,
    /// The cluster's generation, which all leases are of.
    generation: Generation,
    /// Leases that were dropped with the former generation, and are to be fetched again.
    dropped: Vec<LeaseKey>,
    /// Why the cluster refused the last fetch for a key. It outlasts the entry.
    refusals: HashMap<KeySelector, Reason>,
}

impl Entries {
    /// Drops all leases, and the results of running fetches, if this generation is a later one.
    pub(super) fn enter(&mut self, generation: Generation) {
        if generation <= self.generation {
            return;
        }
        self.generation = generation;

        let withdraw = |(what, entry): (&LeaseKey, &mut Entry)| {
            let had_lease = entry.withdraw();
            (had_lease && !entry.pinned).then(|| what.clone())
        };
        self.dropped = self.map.iter_mut().filter_map(withdraw).collect();
    }

    pub(super) fn pin(&mut self, what: LeaseKey) {
        let entry = self.map.entry(what).or_default();
        if !entry.pinned {
            entry.pinned = true;
            self.pinned += 1;
        }
    }

    pub(super) fn unpin(&mut self, what: &LeaseKey) {
        if let Some(entry) = self.map.get_mut(what)
            && entry.pinned
        {
            entry.pinned = false;
            self.pinned -= 1;
        }
    }

    pub(super) fn pinned_leases(&self) -> usize {
        let is_leased = |entry: &&Entry| entry.pinned && entry.lease.is_some();
        self.map.values().filter(is_leased).count()
    }

    /// Reserves an object under the lease, if there is one with room for it.
    pub(super) fn reserve(
        &mut self,
        what: &LeaseKey,
        now: Duration,
        bytes: u64,
    ) -> Option<Arc<Lease>> {
        let entry = self.entry(what, now);
        entry
            .lease
            .as_ref()
            .filter(|lease| lease.reserve(now, bytes))
            .map(Arc::clone)
    }

    /// Whether a fetch should begin now: none runs, none has just failed, and the caller was not
    /// `served`, or the lease is stale or half used up.
    pub(super) fn needs_fetch(&mut self, what: &LeaseKey, now: Duration, served: bool) -> bool {
        let entry = self.entry(what, now);
        let has_time = entry
            .lease
            .as_ref()
            .is_some_and(|lease| !entry.stale && !lease.should_renew(now));
        entry.fetch.is_none() && now >= entry.retry_at && !(served && has_time)
    }

    /// The result of the running fetch, once it has one.
    pub(super) fn running(&self, what: &LeaseKey) -> Option<watch::Receiver<FetchResult>> {
        Some(self.map.get(what)?.fetch.as_ref()?.result.clone())
    }

    pub(super) fn begin(&mut self, what: &LeaseKey, now: Duration, fetch: Fetch) {
        self.entry(what, now).fetch = Some(fetch);
    }

    /// Starts to track the changes that make the result of a fetch useless which is sent now.
    pub(super) fn start_attempt(&mut self, what: &LeaseKey) -> u64 {
        self.map.get_mut(what).map_or(0, |entry| {
            entry.unnamed.clear();
            entry.invalidations
        })
    }

    /// Takes a lease that was fetched after so many `invalidations`; answers false when it was
    /// withdrawn meanwhile.
    pub(super) fn install(
        &mut self,
        what: &LeaseKey,
        now: Duration,
        invalidations: u64,
        lease: Lease,
    ) -> bool {
        let entry = self.entry(what, now);
        if entry.invalidations != invalidations || entry.unnamed.contains(&lease.key_id()) {
            return false;
        }

        entry.key_id = Some(lease.key_id());
        entry.fetch_ahead_at = lease.renew_ahead_at();
        entry.lease = Some(Arc::new(lease));
        entry.stale = false;
        entry.fetch = None;
        self.refusals.remove(&what.key);
        true
    }

    /// Records a failed fetch. Only a denial ends the lease.
    pub(super) fn fail(&mut self, what: &LeaseKey, now: Duration, error: &Error) {
        let reason = error.reason();
        let was_denied = self.refusal(&what.key).is_some_and(is_denial);

        let entry = self.entry(what, now);
        entry.fetch = None;
        entry.retry_at = now + LEASE_RETRY;

        if is_denial(reason) {
            entry.lease = None;
            entry.fetch_ahead_at = now + PINNED_RETRY_DENIED;
            self.note_refusal(&what.key, reason);
            return;
        }

        entry.fetch_ahead_at = now + PINNED_RETRY;
        if was_denied {
            return;
        }
        if reason.may_pass() {
            self.refusals.remove(&what.key);
        } else {
            self.note_refusal(&what.key, reason);
        }
    }

    fn note_refusal(&mut self, key: &KeySelector, reason: Reason) {
        if self.refusals.len() >= self.capacity() {
            self.refusals.clear();
        }
        self.refusals.insert(key.clone(), reason);
    }

    pub(super) fn refusal(&self, key: &KeySelector) -> Option<Reason> {
        self.refusals.get(key).copied()
    }

    /// Drops the leases of a changed key; answers which are worth fetching again at once.
    pub(super) fn withdraw(&mut self, change: &KeyChange, now: Duration) -> Vec<LeaseKey> {
        let mut dropped = Vec::new();
        let mut disabled = Vec::new();

        for (what, entry) in &mut self.map {
            let named_otherwise = change.name.is_empty() || what.is_by_alias();
            if named_otherwise && entry.fetch.is_some() {
                entry.note_unnamed(change.key_id);
            }
            if named_otherwise && entry.key_id.is_none() {
                // It may be the key that has been denied from the start.
                entry.fetch_ahead_at = entry.fetch_ahead_at.min(now + PINNED_RETRY);
            }
            if entry.key_id != Some(change.key_id) && !what.is_about(change) {
                continue;
            }

            let had_lease = entry.withdraw();
            if change.state == KeyState::Enabled {
                self.refusals.remove(&what.key);
                dropped.extend(had_lease.then(|| what.clone()));
            } else if entry.pinned {
                entry.fetch_ahead_at = now + PINNED_RETRY_DENIED;
                disabled.push(what.key.clone());
            }
        }

        for key in disabled {
            self.note_refusal(&key, Reason::KeyDisabled);
        }
        dropped
    }

    /// Notes that any key may have changed unseen; answers which leases to fetch now.
    pub(super) fn mark_all_stale(&mut self, now: Duration) -> Vec<LeaseKey> {
        for entry in self.map.values_mut() {
            entry.mark_stale();
        }
        self.due(now)
    }

    /// Drops what has outlived its age, and forgets what nobody asks for; answers which leases to
    /// fetch now.
    pub(super) fn sweep(&mut self, now: Duration) -> Vec<LeaseKey> {
        self.map.retain(|_, entry| {
            entry.lease.take_if(|lease| lease.is_too_old(now));
            entry.pinned || entry.lease.is_some() || entry.fetch.is_some()
        });
        self.due(now)
    }

    /// Whether a lease of this key that is not too old is under an older version than this.
    pub(super) fn holds_older(&self, now: Duration, key: KeyId, version: KeyVersion) -> bool {
        let mut leases = self.map.values().filter_map(|entry| entry.lease.as_ref());
        leases.any(|lease| {
            lease.key_id() == key && lease.key_version() < version && !lease.is_too_old(now)
        })
    }

    /// The leases to fetch without a caller: the most urgent pinned ones, and all others that are
    /// stale.
    fn due(&mut self, now: Duration) -> Vec<LeaseKey> {
        let mut due = std::mem::take(&mut self.dropped);
        let mut pinned = Vec::new();
        let mut running = 0;

        for (what, entry) in &self.map {
            if entry.fetch.is_some() {
                running += 1;
            } else if entry.pinned && now >= entry.fetch_ahead_at {
                let renew_at = entry.lease.as_deref().map(Lease::renew_ahead_at);
                pinned.push((renew_at, what));
            } else if !entry.pinned && entry.stale && entry.lease.is_some() {
                due.push(what.clone());
            }
        }

        // Missing leases come first, then the oldest: frequent resyncs leave none behind.
        pinned.sort_unstable_by_key(|(renew_at, _)| *renew_at);
        pinned.truncate(PINNED_FETCHES_MAX.saturating_sub(running));

        due.extend(pinned.into_iter().map(|(_, what)| what.clone()));
        due
    }

    fn capacity(&self) -> usize {
        LEASES_MAX + self.pinned
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    fn entry(&mut self, what: &LeaseKey, now: Duration) -> &mut Entry {
        // Each archived message comes here, and `HashMap::entry` would need a copy of the key.
        if !self.map.contains_key(what) {
            if self.map.len() >= self.capacity() {
                self.evict_oldest();
            }
            self.map.insert(what.clone(), Entry::default());
        }

        let entry = self.map.get_mut(what).expect("it was inserted above");
        entry.last_used = now;
        entry
    }

    fn evict_oldest(&mut self) {
        let unpinned = self.map.iter().filter(|(_, entry)| !entry.pinned);
        let oldest = unpinned.min_by_key(|(_, entry)| entry.last_used);
        if let Some(what) = oldest.map(|(what, _)| what.clone()) {
            self.map.remove(&what);
        }
    }
}

impl Entry {
    /// Answers whether there was a lease.
    fn withdraw(&mut self) -> bool {
        self.mark_stale();
        self.lease.take().is_some()
    }

    /// Remembers a key for the fetch under way; of too many, any may be the one.
    fn note_unnamed(&mut self, key_id: KeyId) {
        if self.unnamed.len() < UNNAMED_CHANGES_MAX {
            self.unnamed.push(key_id);
        } else {
            self.unnamed.clear();
            self.invalidations += 1;
        }
    }

    fn mark_stale(&mut self) {
        self.invalidations += 1;
        self.retry_at = Duration::ZERO;
        self.fetch_ahead_at = Duration::ZERO;
        self.stale = true;
    }
}

/// Whether the cluster has decided against the key or the caller. A broken node or a wrong clock
/// decides nothing, although it may last until somebody acts.
pub(super) fn is_denial(reason: Reason) -> bool {
    let is_fault = matches!(
        reason,
        Reason::CertificateExpired
            | Reason::CertificateForeign
            | Reason::Internal
            | Reason::NodeRemoved
            | Reason::NotInitialised
            | Reason::Storage
            | Reason::StorageFull
    );
    !is_fault && !reason.may_pass()
}
