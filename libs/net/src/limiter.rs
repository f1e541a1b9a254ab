//! Limits what runs at once: so much in all, and so much for each key, such as a client or the
//! network of an address, so that none can take all of it.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Gives out permits. Clones share them.
#[derive(Debug)]
pub struct KeyedLimiter<K>(Arc<Permits<K>>);

#[derive(Debug)]
struct Permits<K> {
    all: Arc<Semaphore>,
    each_max: usize,
    /// Of each key that has a permit or waits for one.
    by_key: Mutex<HashMap<K, KeyPermits>>,
}

/// The permits of one key, as long as somebody has one or waits for one.
#[derive(Debug)]
struct KeyPermits {
    own: Arc<Semaphore>,
    users: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitReached {
    /// This key has as many as one may have.
    Own,
    All,
}

/// A permit. Dropping it releases it.
#[derive(Debug)]
pub struct KeyedPermit<K: Hash + Eq> {
    _of_all: OwnedSemaphorePermit,
    _own: OwnedSemaphorePermit,
    _entry: KeyEntry<K>,
}

/// The use of a key's semaphore, by a permit or by somebody who waits for one.
#[derive(Debug)]
struct KeyEntry<K: Hash + Eq> {
    permits: Arc<Permits<K>>,
    key: K,
    own: Arc<Semaphore>,
}

impl<K> Clone for KeyedLimiter<K> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<K: Hash + Eq + Clone> KeyedLimiter<K> {
    /// Gives out `all_max` permits at once, at most `each_max` for one key.
    #[must_use]
    pub fn new(all_max: usize, each_max: usize) -> Self {
        Self(Arc::new(Permits {
            all: Arc::new(Semaphore::new(all_max)),
            each_max,
            by_key: Mutex::default(),
        }))
    }

    pub fn try_acquire(&self, key: K) -> Result<KeyedPermit<K>, LimitReached> {
        let entry = self.enter(key);
        let own = Arc::clone(&entry.own).try_acquire_owned();
        let own = own.map_err(|_| LimitReached::Own)?;
        let of_all = Arc::clone(&self.0.all).try_acquire_owned();
        Ok(KeyedPermit {
            _of_all: of_all.map_err(|_| LimitReached::All)?,
            _own: own,
            _entry: entry,
        })
    }

    /// Waits for a permit: first for one of the key's own, so that those who wait for one of all
    /// are never many of one key. There is always one in the end.
    pub async fn acquire(&self, key: K) -> Option<KeyedPermit<K>> {
        let entry = self.enter(key);
        let own = Arc::clone(&entry.own).acquire_owned().await.ok()?;
        Some(KeyedPermit {
            _of_all: Arc::clone(&self.0.all).acquire_owned().await.ok()?,
            _own: own,
            _entry: entry,
        })
    }

    fn enter(&self, key: K) -> KeyEntry<K> {
        let new = || KeyPermits {
            own: Arc::new(Semaphore::new(self.0.each_max)),
            users: 0,
        };
        let mut by_key = self.0.by_key();
        let entry = by_key.entry(key.clone()).or_insert_with(new);
        entry.users += 1;
        let own = Arc::clone(&entry.own);
        drop(by_key);
        let permits = Arc::clone(&self.0);
        KeyEntry { permits, key, own }
    }
}

impl<K> Permits<K> {
    fn by_key(&self) -> MutexGuard<'_, HashMap<K, KeyPermits>> {
        self.by_key.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Hash + Eq> Drop for KeyEntry<K> {
    fn drop(&mut self) {
        let mut by_key = self.permits.by_key();
        if let Some(entry) = by_key.get_mut(&self.key) {
            entry.users -= 1;
            if entry.users == 0 {
                by_key.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_unused<K>(limiter: &KeyedLimiter<K>, all_max: usize) -> bool {
        limiter.0.by_key().is_empty() && limiter.0.all.available_permits() == all_max
    }

    #[test]
    fn one_key_takes_its_own_permits_and_others_theirs() {
        let limiter = KeyedLimiter::new(8, 3);
        let take = |key| limiter.try_acquire(key);
        let mut held: Vec<_> = (0..3).map(|_| take("greedy").unwrap()).collect();
        assert_eq!(take("greedy").err(), Some(LimitReached::Own));
        let other = take("other").unwrap();
        held.pop();
        held.push(take("greedy").unwrap());
        drop((held, other));
        assert!(is_unused(&limiter, 8));
    }

    #[test]
    fn all_keys_together_have_a_limit_too() {
        let limiter = KeyedLimiter::new(4, 2);
        let all: Vec<_> = (0..4)
            .map(|n| limiter.try_acquire(n / 2).unwrap())
            .collect();
        assert_eq!(limiter.try_acquire(9).err(), Some(LimitReached::All));
        drop(all);
        assert!(limiter.try_acquire(9).is_ok());
    }

    // Mutation: without a free permit there is an error.
    #[tokio::test]
    async fn everybody_who_waits_gets_a_permit_in_the_end() {
        let limiter = KeyedLimiter::new(8, 3);
        let mut waiting = tokio::task::JoinSet::new();
        for number in 0..1_000 {
            let limiter = limiter.clone();
            waiting.spawn(async move {
                let permit = limiter.acquire(number % 2).await;
                tokio::task::yield_now().await;
                permit.is_some()
            });
        }
        assert!(waiting.join_all().await.into_iter().all(|served| served));
        assert!(is_unused(&limiter, 8));
    }
}
