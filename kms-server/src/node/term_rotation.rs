//! A background job of the leader: takes a rotation of terms from step to step.
//!
//! The state says which step is next, so any leader continues it, also after a power cut.

use std::sync::Arc;
use std::time::{Duration, Instant};

use common::backoff::Backoff;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish;
use crate::api::write_tasks::blocking;
use crate::api::{key_peers, key_ring_change, unseal};
use crate::crypto::CryptoError;
use crate::node::periodic::{leads_unsealed, pause};
use crate::policy::Action;
use crate::state::commands::{AdvanceRotation, Command, Rewrapped};
use crate::state::{Index, KeyRingRecord, RecordId, Sealed};

/// Runs until the node drains.
pub(super) async fn rotation_loop(node: &Arc<NodeContext>) {
    let mut job = Rotation::default();
    let mut interval = INTERVAL;
    while pause(node, interval).await {
        let ring = leads_unsealed(node).then(|| node.replica.read(Index::key_ring));
        let Some(ring) = ring.flatten() else {
            (job, interval) = (Rotation::default(), INTERVAL);
            continue;
        };
        interval = job.step(node, &ring).await.unwrap_or_else(|error| {
            tracing::warn!(%error, term = ring.newest_term(), "the rotation of terms waits");
            RETRY
        });
    }
}

/// What the key ring needs next.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Stage,
    Activate(u32),
    Rewrap,
    ConfirmErasure,
}

impl Step {
    fn next(ring: &KeyRingRecord) -> Option<Self> {
        if let Some(term) = ring.staged_term {
            Some(Self::Activate(term))
        } else if ring.oldest_term < ring.active_term {
            // Before any new term: a series of destructions would otherwise fill the ring.
            Some(Self::Rewrap)
        } else if ring.erase_through >= ring.active_term {
            Some(Self::Stage)
        } else {
            (ring.erased_below < ring.oldest_term).then_some(Self::ConfirmErasure)
        }
    }
}

#[derive(Default)]
struct Rotation {
    /// The staged term, and since when this leader has seen it.
    staged: Option<(u32, Instant)>,
    /// Staged terms in a row whose erase key no member had.
    lost: u32,
    /// Every record up to this one is under this term. No record goes back to an older term.
    rewrapped: (u32, Option<RecordId>),
}

impl Rotation {
    /// Takes one step, and returns the pause before the next.
    async fn step(
        &mut self,
        node: &Arc<NodeContext>,
        ring: &KeyRingRecord,
    ) -> Result<Duration, ApiError> {
        match Step::next(ring) {
            Some(Step::Activate(term)) => self.activate(node, ring, term).await?,
            Some(Step::Rewrap) => return self.rewrap(node, ring).await.map(|()| Duration::ZERO),
            Some(Step::Stage) => stage(node, ring.revision, "by=destruction").await?,
            Some(Step::ConfirmErasure) => confirm_erasure(node, ring).await?,
            None => {}
        }
        Ok(INTERVAL)
    }

    /// Activates the staged term once a quorum has its erase key on disk.
    async fn activate(
        &mut self,
        node: &Arc<NodeContext>,
        ring: &KeyRingRecord,
        term: u32,
    ) -> Result<(), ApiError> {
        self.staged.take_if(|(staged, _)| *staged != term);
        let waited = self
            .staged
            .get_or_insert((term, sys::clock::monotonic()))
            .1
            .elapsed();
        let statuses = key_peers::statuses(node, false).await;
        let lost_after = Backoff::new(LOST_AFTER, LOST_AFTER_MAX).pause_after(self.lost + 1);
        if waited > lost_after
            && statuses
                .iter()
                .all(|(_, status)| status.stored_term != term)
        {
            self.lost += 1;
            return stage(node, ring.revision, "by=lost-erase-key").await;
        }
        let voters: Vec<_> = node
            .replica
            .status()
            .members
            .into_iter()
            .filter(|it| it.voter)
            .collect();
        let holders = statuses.iter().filter(|(id, status)| {
            status.stored_term == term && voters.iter().any(|voter| voter.node_id == *id)
        });
        // A member that has not loaded the term would refuse requests for a moment.
        let is_loaded = |(id, status): &(_, ward_proto::peer::v1::GetKeyStatusResponse)| {
            [0, term].contains(&status.open_term) || (*id != node.id && waited > LOAD_TIMEOUT)
        };
        if holders.count() <= voters.len() / 2 || !statuses.iter().all(is_loaded) {
            return Ok(());
        }
        self.lost = 0;
        let own = Arc::clone(node);
        let records = blocking(move || count_sealed(&own)).await;
        let _changing = node.keys.changing.lock().await;
        advance(node, AdvanceRotation::Activate { term, records }).await
    }

    /// Rewraps one batch; retires the former terms when no record is left under them.
    async fn rewrap(
        &mut self,
        node: &Arc<NodeContext>,
        ring: &KeyRingRecord,
    ) -> Result<(), ApiError> {
        let term = ring.active_term;
        if self.rewrapped.0 != term {
            self.rewrapped = (term, None);
        }
        unseal::refresh(node)
            .await
            .map_err(|_| CryptoError::Sealed)?;
        let page = node
            .replica
            .read(|index| Page::after(index, self.rewrapped.1.as_ref(), term));
        let Some(last) = page.last else {
            return retire(node, term).await;
        };
        if !page.stale.is_empty() {
            let keys = node.crypto.ring()?;
            let rewrap = move |(id, sealed): (RecordId, Sealed)| match keys.rewrap(&sealed) {
                Ok(sealed) => Ok(Rewrapped { id, sealed }),
                Err(error) => {
                    tracing::error!(record = ?id, %error, "a record cannot be rewrapped");
                    Err(ApiError::from(error))
                }
            };
            let batch =
                blocking(move || page.stale.into_iter().map(rewrap).collect::<Result<_, _>>());
            advance(node, AdvanceRotation::Rewrap(batch.await?)).await?;
            // The same page is read again: only what is seen under the new term is passed.
            return Ok(());
        }
        self.rewrapped.1 = Some(last);
        Ok(())
    }
}

/// The next records of the state.
struct Page {
    /// Those under an older term.
    stale: Vec<(RecordId, Sealed)>,
    /// None at the end of the state.
    last: Option<RecordId>,
}

impl Page {
    fn after(index: &Index, after: Option<&RecordId>, term: u32) -> Self {
        let mut stale = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        for (id, record) in index.range_after(after).take(PAGE_RECORDS) {
            if let Some(sealed) = record.sealed().filter(|sealed| sealed.term() < Some(term)) {
                bytes += sealed.record.len();
                stale.push((id.clone(), sealed.clone()));
            }
            last = Some(id);
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        let last = last.cloned();
        Self { stale, last }
    }
}

/// Counts page by page, so that apply does not wait. Blocking.
fn count_sealed(node: &NodeContext) -> u64 {
    let mut count = 0;
    let mut after = None;
    loop {
        let last = node.replica.read(|index| {
            let page = index.range_after(after.as_ref()).take(PAGE_RECORDS);
            let page = page.inspect(|(_, record)| count += u64::from(record.sealed().is_some()));
            page.last().map(|(id, _)| id.clone())
        });
        match last {
            Some(last) => after = Some(last),
            None => return count,
        }
    }
}

/// Stages a term, unless the ring has changed since it was decided at `revision`.
async fn stage(node: &Arc<NodeContext>, revision: u64, why: &str) -> Result<(), ApiError> {
    let _changing = node.keys.changing.lock().await;
    let mut change = key_ring_change::begin(node).await?;
    if change.stored.revision != revision {
        return Ok(());
    }
    change.rotate(false, sys::clock::wall_ms())?;
    let mut record = node.own_record(Action::RotateKeyRing.name(), "term");
    record.order = Some(why.to_owned());
    let made = node
        .propose(key_ring_change::command(node, &change).await?)
        .await;
    key_ring_change::finish(node, change).await;
    finish(node, record, made).await.map(drop)
}

/// Retires the terms before `term`, if that is still the active one.
async fn retire(node: &Arc<NodeContext>, term: u32) -> Result<(), ApiError> {
    let _changing = node.keys.changing.lock().await;
    let change = key_ring_change::begin(node).await?;
    if change.stored.newest_term() != term {
        return Ok(());
    }
    let step = AdvanceRotation::Retire {
        expected_revision: change.stored.revision,
        key_ring: change.without_former_terms(sys::clock::wall_ms())?,
    };
    advance(node, step).await?;
    tracing::info!(
        term,
        "every record is rewrapped; the former terms are retired"
    );
    Ok(())
}

/// Records the members that have erased the retired terms.
async fn confirm_erasure(node: &Arc<NodeContext>, ring: &KeyRingRecord) -> Result<(), ApiError> {
    let below = ring.oldest_term;
    let pending = node
        .replica
        .read(|index| index.nodes_with_term(ring, below - 1));
    let statuses = key_peers::statuses(node, false).await.into_iter();
    let done = statuses.filter(|(id, status)| status.erased_below >= below && pending.contains(id));
    let nodes: Vec<_> = done.map(|(id, _)| id).collect();
    // Without any that is pending, the last of them was removed.
    if nodes.is_empty() && !pending.is_empty() {
        return Ok(());
    }
    advance(node, AdvanceRotation::ConfirmErasure { below, nodes }).await
}

async fn advance(node: &NodeContext, step: AdvanceRotation) -> Result<(), ApiError> {
    node.propose(Command::AdvanceRotation(step)).await.map(drop)
}

const INTERVAL: Duration = Duration::from_millis(200);
const RETRY: Duration = Duration::from_secs(1);
/// How long an activation waits for unsealed members that have not loaded the term.
const LOAD_TIMEOUT: Duration = Duration::from_secs(2);
/// After how long a staged term whose erase key no member reports is replaced.
const LOST_AFTER: Duration = Duration::from_secs(3);
const LOST_AFTER_MAX: Duration = LOST_AFTER.saturating_mul(1 << 10);
const PAGE_RECORDS: usize = 1_024;
/// Small enough that other writes do not wait noticeably for one batch.
const BATCH_BYTES: usize = 64 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destruction_during_a_rewrap_gets_its_term_after_that_rewrap() {
        let mut ring = KeyRingRecord {
            oldest_term: 2,
            active_term: 3,
            erase_through: 3,
            ..crate::state::commands::testing::empty_key_ring()
        };
        assert_eq!(Step::next(&ring), Some(Step::Rewrap));
        ring.oldest_term = 3;
        assert_eq!(Step::next(&ring), Some(Step::Stage));
    }
}
