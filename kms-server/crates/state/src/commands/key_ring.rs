//! Seals and terms. A rotation has these steps, each a command:
//!
//! ```text
//! stage a term ─▶ activate it ─▶ rewrap, in batches ─▶ retire the former terms ─▶ confirm erasure
//!                 (a quorum has its erase key)                                    (every node)
//! ```

use envelope::record::RecordHeader;
use serde::{Deserialize, Serialize};

use super::sealed;
use crate::context::ApplyContext;
use crate::{
    DepartedNode, FIRST_ERASABLE_TERM, KeyRingRecord, ManualSeal, NodeId, Outcome, PendingSeal,
    Record, RecordId, RecordPath, Refusal, SealRecord,
};

/// The seals from now on, and perhaps a new term. It is one command, so that the seals always wrap
/// the root that the ring is under.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeKeyRing {
    /// The revision it was decided on; another one is a conflict.
    pub expected_revision: u64,
    pub seals: Vec<SealRecord>,
    /// The one that waits for its proof.
    pub pending_seal: Option<PendingSeal>,
    pub staged: Option<StagedTerm>,
}

/// A term that no record is under yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedTerm {
    /// The newest one plus 1.
    pub term: u32,
    /// Whether the ring is under a new root key.
    pub new_root: bool,
    /// The ring with that term's key, a sealed record.
    #[serde(with = "serde_bytes")]
    pub key_ring: Vec<u8>,
}

impl ChangeKeyRing {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
        if ring.revision != self.expected_revision {
            return Err(Refusal::Conflict);
        }
        if self.seals.is_empty() {
            return Err(Refusal::RecordUnfit);
        }
        // A restore may have added one beyond the limit.
        if self.seals.len() > SEALS_MAX.max(ring.seals.len())
            || (self.staged.is_some() && ring.middle_terms.len() >= MIDDLE_TERMS_MAX)
        {
            return Err(Refusal::KeyRingFull);
        }
        if let Some(staged) = &self.staged {
            if Some(staged.term) != ring.newest_term().checked_add(1) {
                return Err(Refusal::Conflict);
            }
            put_ring_record(context, &staged.key_ring)?;
            ring.staged_term = Some(staged.term);
            ring.root_version += u64::from(staged.new_root);
        }
        ring.seals.clone_from(&self.seals);
        ring.pending_seal.clone_from(&self.pending_seal);
        ring.revision += 1;
        Ok(put(context, ring))
    }
}

/// A step of a rotation. New variants go to the end: their numbers are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdvanceRotation {
    /// A quorum has the erase key of the staged term.
    Activate {
        term: u32,
        /// How many sealed records there are, for the progress.
        records: u64,
    },
    /// Records under the active term. Those that have changed meanwhile are left as they are.
    Rewrap(Vec<Rewrapped>),
    /// Every record is under the active term.
    Retire {
        /// The revision it was decided on; another one is a conflict.
        expected_revision: u64,
        /// The ring without the keys of the former terms, a sealed record.
        #[serde(with = "serde_bytes")]
        key_ring: Vec<u8>,
    },
    /// Nodes have purged their logs and overwritten erase keys.
    ConfirmErasure {
        /// Of the terms below this one.
        below: u32,
        nodes: Vec<NodeId>,
    },
}

/// A sealed record under another term; everything else of it is the same, its revision too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewrapped {
    /// The record of the state that has it.
    pub id: RecordId,
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

impl AdvanceRotation {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        let mut ring = context.index.key_ring().ok_or(Refusal::NotBegun)?;
        match self {
            Self::Activate { term, records } if ring.staged_term == Some(*term) => {
                activate(&mut ring, *term, *records, context);
                supersede_departed(context, *term);
            }
            Self::Rewrap(records) => {
                for record in records {
                    ring.rewrapped += u64::from(record.replace(context)?);
                }
            }
            Self::Retire {
                expected_revision,
                key_ring,
            } if ring.revision == *expected_revision => {
                put_ring_record(context, key_ring)?;
                ring.oldest_term = ring.active_term;
                ring.middle_terms.clear();
                ring.erased_by.clear();
                ring.revision += 1;
            }
            Self::ConfirmErasure { below, nodes } if ring.oldest_term == *below => {
                ring.erased_by.extend(nodes);
                ring.erased_by.sort_unstable();
                ring.erased_by.dedup();
                let mut members = context.index.nodes();
                if members.all(|node| ring.erased_by.contains(&node.node_id)) {
                    ring.erased_below = *below;
                }
            }
            Self::Activate { .. } | Self::Retire { .. } | Self::ConfirmErasure { .. } => {
                return Err(Refusal::Conflict);
            }
        }
        Ok(put(context, ring))
    }
}

fn activate(ring: &mut KeyRingRecord, term: u32, records: u64, context: &ApplyContext<'_>) {
    if ring.active_term < FIRST_ERASABLE_TERM {
        ring.unerasable_until_ms = context.index.after_all_versions_ms(context.now_ms);
    }
    if ring.active_term != ring.oldest_term {
        ring.middle_terms.push(ring.active_term);
    }
    ring.active_term = term;
    ring.staged_term = None;
    (ring.records, ring.rewrapped) = (records, 0);
    ring.revision += 1;
}

/// Notes that what is created from now on is under a term that departed nodes never had.
fn supersede_departed(context: &mut ApplyContext<'_>, term: u32) {
    let departed = context.index.departed_nodes();
    for node in departed.filter(|it| it.superseded_ms.is_none() && it.newest_term < term) {
        let superseded = Record::DepartedNode(DepartedNode {
            superseded_ms: Some(context.index.after_all_versions_ms(context.now_ms)),
            ..node.clone()
        });
        context
            .writes
            .put(RecordId::DepartedNode(node.node_id), superseded);
    }
}

impl Rewrapped {
    /// Replaces the stored record, unless it was changed, removed or destroyed since it was read.
    fn replace(&self, context: &mut ApplyContext<'_>) -> Result<bool, Refusal> {
        let Some(stored) = context.index.get(&self.id) else {
            return Ok(false);
        };
        let former = stored.sealed().map(|it| RecordHeader::parse(&it.record));
        let Some(Ok(former)) = former else {
            return Ok(false);
        };
        let new = RecordHeader::parse(&self.sealed).map_err(|_| Refusal::RecordUnfit)?;
        let is_older = former.term < new.term;
        let moved = RecordHeader {
            term: new.term,
            erase_epoch: new.erase_epoch,
            ..former
        };
        if !is_older || moved != new {
            return Ok(false);
        }
        let mut record = stored.clone();
        if let Some(sealed) = record.sealed_mut() {
            sealed.record.clone_from(&self.sealed);
        }
        context.writes.put(self.id.clone(), record);
        Ok(true)
    }
}

/// Seals the cluster by hand, or undoes that. The same again changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetManualSeal {
    pub sealed: bool,
}

impl SetManualSeal {
    pub(super) fn apply(&self, context: &mut ApplyContext<'_>) -> Result<Outcome, Refusal> {
        match (self.sealed, context.index.manual_seal()) {
            (true, None) => {
                let seal = Record::ManualSeal(ManualSeal {
                    by: context.operator()?.to_owned(),
                    sealed_ms: context.now_ms,
                });
                context.writes.put(RecordId::ManualSeal, seal);
            }
            (false, Some(_)) => context.writes.remove(RecordId::ManualSeal),
            (true, Some(_)) | (false, None) => {}
        }
        Ok(Outcome::Stored)
    }
}

/// Stores the next revision of the sealed ring. The wraps that the cluster began with are removed:
/// the seals of [`KeyRingRecord`] count from here on.
fn put_ring_record(context: &mut ApplyContext<'_>, record: &[u8]) -> Result<(), Refusal> {
    let mut cluster = context.index.cluster().ok_or(Refusal::NotBegun)?.clone();
    let path = RecordPath::ring();
    let former = Some(&cluster.key_ring);
    cluster.key_ring = sealed::check_sealed(context.cluster_id, &path, former, record)?;
    cluster.seal_wraps.clear();
    let cluster = Record::Cluster(Box::new(cluster));
    context.writes.put(RecordId::Cluster, cluster);
    Ok(())
}

pub(super) fn put(context: &mut ApplyContext<'_>, ring: KeyRingRecord) -> Outcome {
    let ring = Record::KeyRing(Box::new(ring));
    context.writes.put(RecordId::KeyRing, ring);
    Outcome::Stored
}

const SEALS_MAX: usize = 8;
const MIDDLE_TERMS_MAX: usize = 63;
