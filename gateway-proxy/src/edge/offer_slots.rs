//! How many idle tunnels a reverse route has on offer, over all data threads: always a few, and for
//! a while some more that have carried a flow. Kept by [`super::reverse`].

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

use crate::limits::{OFFERS_IDLE_MAX, OFFERS_SPARE_MAX};

#[derive(Debug, Default)]
pub(super) struct OfferSlots {
    idle: AtomicUsize,
    freed: Notify,
}

/// What an idle tunnel on offer holds.
#[derive(Debug)]
pub(super) struct OfferSlot(Arc<OfferSlots>);

impl OfferSlots {
    /// A place for a fresh tunnel, as soon as there are too few.
    pub(super) async fn needed(self: &Arc<Self>) -> OfferSlot {
        loop {
            // Before the check, so that a slot freed right after it is noticed.
            let mut freed = pin!(self.freed.notified());
            freed.as_mut().enable();
            if let Some(slot) = self.take(OFFERS_IDLE_MAX) {
                return slot;
            }
            freed.await;
        }
    }

    /// A place for a tunnel that has carried a flow, if there is one.
    pub(super) fn take_spare(self: &Arc<Self>) -> Option<OfferSlot> {
        self.take(OFFERS_IDLE_MAX + OFFERS_SPARE_MAX)
    }

    /// Whether there are more than there always are.
    pub(super) fn has_spare(&self) -> bool {
        self.idle.load(Ordering::Acquire) > OFFERS_IDLE_MAX
    }

    fn take(self: &Arc<Self>, most: usize) -> Option<OfferSlot> {
        let below = |idle| (idle < most).then_some(idle + 1);
        let taken = self
            .idle
            .try_update(Ordering::AcqRel, Ordering::Acquire, below);
        taken.is_ok().then(|| OfferSlot(Arc::clone(self)))
    }
}

impl Drop for OfferSlot {
    fn drop(&mut self) {
        self.0.idle.fetch_sub(1, Ordering::AcqRel);
        self.0.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn another_tunnel_is_needed_only_while_too_few_are_idle() {
        let slots = Arc::<OfferSlots>::default();
        let mut held = Vec::new();
        for _ in 0..OFFERS_IDLE_MAX {
            held.push(slots.needed().await);
        }
        assert!(slots.needed().now_or_never().is_none());
        assert!(!slots.has_spare());
        held.extend(std::iter::from_fn(|| slots.take_spare()));
        assert_eq!(held.len(), OFFERS_IDLE_MAX + OFFERS_SPARE_MAX);
        assert!(slots.has_spare());
        // Whichever is taken: those that are left serve the next flows.
        held.truncate(OFFERS_IDLE_MAX);
        assert!(slots.needed().now_or_never().is_none());
        let (slot, ()) = tokio::join!(slots.needed(), async { held.truncate(1) });
        drop(slot);
    }
}
