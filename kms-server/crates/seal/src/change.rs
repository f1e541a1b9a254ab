//! Prepares a change of the seals or terms on the leader: the command, and the secrets that stay
//! out of the log.

use std::sync::Arc;

use envelope::secret::SecretKey;
use kms_server_state::commands::{ChangeKeyRing, StagedTerm};
use kms_server_state::{KeyRingRecord, RootWrap};

use super::key_ring::new_erase_key;
use super::{KeyRing, RootKey, SealError, SealSecret};

pub struct KeyRingChange {
    ring: Arc<KeyRing>,
    pub stored: KeyRingRecord,
    /// The revision of the sealed ring.
    ring_revision: u64,
    pub command: ChangeKeyRing,
    /// The staged term and its sealed erase key, to be stored once the command is committed.
    pub erase_key: Option<(u32, Vec<u8>)>,
    /// The next root, to be offered to the members before the command is proposed.
    pub next_root: Option<Arc<RootKey>>,
}

impl KeyRingChange {
    /// Changes nothing yet. `ring` was opened for `stored`. Each of `secrets` whose seal still has
    /// the wrap that the cluster began with gets one to its public key.
    pub fn new(
        ring: Arc<KeyRing>,
        stored: KeyRingRecord,
        ring_revision: u64,
        secrets: &[SealSecret],
    ) -> Result<Self, SealError> {
        let mut seals = stored.seals.clone();
        for seal in &mut seals {
            let secret = secrets.iter().find(|secret| secret.name() == seal.name);
            if let (RootWrap::UnderSecret(_), Some(secret)) = (&seal.wrap, secret) {
                seal.wrap = ring.root().wrap(secret)?;
            }
        }
        let command = ChangeKeyRing {
            expected_revision: stored.revision,
            seals,
            pending_seal: stored.pending_seal.clone(),
            staged: None,
        };
        Ok(Self {
            ring,
            stored,
            ring_revision,
            command,
            erase_key: None,
            next_root: None,
        })
    }

    pub fn root(&self) -> &RootKey {
        self.ring.root()
    }

    /// The next revision of the sealed ring, without the keys of the terms before the active one.
    pub fn without_former_terms(&self, now_ms: u64) -> Result<Vec<u8>, SealError> {
        let terms = (self.stored.active_term, None);
        Ok(self
            .ring
            .wrap(self.root(), terms, self.ring_revision + 1, now_ms)?)
    }

    /// Stages a term. With `new_root`, the ring goes under a new root, which the seals of the
    /// command wrap: call it after they are final.
    pub fn rotate(&mut self, new_root: bool, now_ms: u64) -> Result<(), SealError> {
        let cluster = self.ring.cluster();
        if new_root {
            let next = RootKey::generate(cluster);
            for seal in &mut self.command.seals {
                seal.wrap = next.wrap_as(self.ring.root(), seal)?;
            }
            self.next_root = Some(Arc::new(next));
        }
        let root = self.next_root.as_ref().unwrap_or(self.ring.root());
        let term = self.stored.newest_term() + 1;
        let term_key = SecretKey::generate();
        let terms = (self.stored.oldest_term, Some((term, &term_key)));
        let key_ring = self
            .ring
            .wrap(root, terms, self.ring_revision + 1, now_ms)?;
        self.erase_key = Some((term, new_erase_key(cluster, term, &term_key)?));
        self.command.staged = Some(StagedTerm {
            term,
            new_root,
            key_ring,
        });
        Ok(())
    }
}
