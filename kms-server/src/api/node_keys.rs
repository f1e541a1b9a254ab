//! What a node has of the key hierarchy outside the replicated state.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::seal::{EraseKeys, RootKey, SealSettings, ShareCollector};

/// Its seals, its erase keys, and the root keys and shares in its memory.
pub(crate) struct NodeKeys {
    pub(crate) seals: SealSettings,
    pub(crate) erase_keys: EraseKeys,
    /// The revision of the key ring that is open with all its terms. Held while it is opened.
    pub(crate) opened: tokio::sync::Mutex<Option<u64>>,
    /// Held by the leader while it decides and proposes a change of the key ring.
    pub(crate) changing: tokio::sync::Mutex<()>,
    memory: Mutex<KeysInMemory>,
}

/// Secrets and states that end with the process.
#[derive(Default)]
pub(crate) struct KeysInMemory {
    /// The root that last opened the ring.
    pub(crate) root: Option<Arc<RootKey>>,
    /// Shares that people have entered.
    pub(crate) shares: ShareCollector,
    /// Why the node is sealed.
    pub(crate) failure: String,
    /// Whether shares would unseal it.
    pub(crate) lacks_root: bool,
    /// Whether the last erase key could not be stored.
    pub(crate) store_failed: bool,
    /// Roots that members have offered, and when. The state may not need them yet.
    offered: Vec<(Arc<RootKey>, Duration)>,
}

impl NodeKeys {
    pub(crate) fn new(seals: SealSettings, erase_keys: EraseKeys) -> Self {
        Self {
            seals,
            erase_keys,
            opened: tokio::sync::Mutex::default(),
            changing: tokio::sync::Mutex::default(),
            memory: Mutex::default(),
        }
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, KeysInMemory> {
        // Every change is of one field.
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KeysInMemory {
    /// Holds a key that may be, or become, the root.
    pub(crate) fn offer(&mut self, root: Arc<RootKey>) {
        if self.offered.len() == OFFERS_MAX {
            self.offered.remove(0);
        }
        self.offered.push((root, sys::clock::boottime()));
    }

    /// Every key that may be the root, the newest offer first.
    pub(crate) fn roots(&self) -> Vec<Arc<RootKey>> {
        let offered = self.offered.iter().rev().map(|(root, _)| root);
        offered.chain(&self.root).cloned().collect()
    }

    /// Wipes shares and offers whose time is over.
    pub(crate) fn sweep(&mut self) {
        let now = sys::clock::boottime();
        self.shares.sweep(now);
        self.offered.retain(|(_, at)| now < *at + OFFER_TTL);
    }
}

const OFFERS_MAX: usize = 8;
/// Longer than a member needs to catch up with a snapshot.
const OFFER_TTL: Duration = Duration::from_mins(10);
