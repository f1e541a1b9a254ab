//! Whether the archive can take more of a device. Taps of devices that must not lose anything wait
//! here, whatever the cause:
//!
//! ```text
//! retention job ──── a capacity is used up ──┐
//! archive's thread ─ no data key ────────────┼─▶ Backpressure ◀── poll ── tap
//!                  ─ queue congested ────────┤
//!                  ─ no progress for long ───┘
//! ```
//!
//! The last is found by comparing times: a thread that is blocked in a system call for its disk
//! cannot report that.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use arc_swap::ArcSwap;
use common::ids::DeviceId;
use envelope::id::FlowId;

use super::data_keys::DataKeyProvider;
use super::limits::{DISK_TIMEOUT, PACE_TIMEOUT};
use super::metrics;
use super::missing_keys::MissingKeys;
use super::retention::{FailMode, RetentionRules};
use crate::tap::Direction;

/// Shared by the taps, the archive's thread and the retention job.
#[derive(Debug, Default)]
pub struct Backpressure {
    rules: RetentionRules,
    full: ArcSwap<ExhaustedCapacity>,
    /// Devices that are blocked because their data key is overdue.
    keyless: ArcSwap<HashSet<String>>,
    /// Other devices whose data key is overdue or refused, until there is one again.
    without_data_key: MissingKeys,
    /// When the archive's thread last made progress, in milliseconds of `CLOCK_BOOTTIME`; [`IDLE`]
    /// while it has nothing to do.
    last_progress_ms: AtomicU64,
    /// Streams that wait for space for their device, or for its data key.
    for_device: BlockedStreams,
    /// Streams that wait until the archive's thread has caught up.
    for_thread: BlockedStreams,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExhaustedCapacity {
    pub all: bool,
    pub devices: HashSet<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack {
    /// A disk that takes what is written.
    Disk,
    Space,
    /// A data key of this device.
    DataKey,
}

/// Blocked directions of flows; at most one waker for each.
#[derive(Debug, Default)]
struct BlockedStreams {
    wakers: Mutex<HashMap<(FlowId, Direction), Waker>>,
    /// Whether there are any. The archive's thread checks this whenever it wakes.
    anybody: AtomicBool,
}

impl Backpressure {
    pub(super) fn new(rules: RetentionRules) -> Self {
        let backpressure = Self {
            rules,
            ..Self::default()
        };
        backpressure.record_progress();
        backpressure
    }

    #[must_use]
    pub fn rules(&self) -> &RetentionRules {
        &self.rules
    }

    /// Sets which capacities are used up, and wakes the streams that can continue. Called every
    /// second, and mostly with the same value: then none is woken.
    pub fn set(&self, full: ExhaustedCapacity) {
        if **self.full.load() == full {
            return;
        }
        self.full.store(full.into());

        // The retention job calls this, and waking a task writes to a descriptor.
        sys::process_table::call(|| self.for_device.wake());
    }

    /// Sets the devices that are blocked because their data key is overdue.
    pub(super) fn set_without_key(&self, devices: HashSet<String>) {
        let former = self.keyless.load();
        if **former == devices {
            return;
        }
        for device in devices.difference(&former) {
            tracing::warn!(device, "device blocked: no data key from the KMS");
        }
        self.keyless.store(devices.into());
        self.for_device.wake();
    }

    /// Why payloads of this device cannot be archived now, and whether that blocks its flows.
    pub fn lack(&self, device: &DeviceId) -> Option<(Lack, bool)> {
        let lack = match () {
            () if self.omits_payloads(device.as_str()) => return None,
            () if self.is_late() => Lack::Disk,
            () if self.is_full(device.as_str()) => Lack::Space,
            () if self.keyless.load().contains(device.as_str()) => Lack::DataKey,
            () if self.without_data_key.contains(device) => Lack::DataKey,
            () => return None,
        };
        Some((lack, self.blocks(device.as_str())))
    }

    /// Something of this device is missing in the archive for want of a data key.
    pub(super) fn lacks_data_key(&self, device: &DeviceId) {
        self.without_data_key.add(device);
    }

    pub(super) fn has_data_key(&self, device: &DeviceId) {
        self.without_data_key.remove(device);
    }

    /// The archive's thread takes events, and the disk takes what it writes. Called in each turn of
    /// its loop.
    pub(super) fn record_progress(&self) {
        self.last_progress_ms.store(now_ms(), Ordering::Relaxed);
    }

    /// The disk has refused what was written.
    pub(super) fn record_failure(&self) {
        self.last_progress_ms.store(0, Ordering::Relaxed);
    }

    /// The archive's thread sleeps until there is something to do.
    pub(super) fn mark_idle(&self) {
        self.last_progress_ms.store(IDLE, Ordering::Relaxed);
    }

    /// Whether flows of this device are blocked rather than lose anything.
    pub(super) fn blocks(&self, device: &str) -> bool {
        let rule = self.rules.of(device);
        (rule.fail_mode == FailMode::Stop || rule.durable) && !rule.omits_payloads
    }

    pub(super) fn omits_payloads(&self, device: &str) -> bool {
        self.rules.of(device).omits_payloads
    }

    /// Whether replies to this device wait for the commit of its requests.
    pub(super) fn is_durable(&self, device: &str) -> bool {
        self.rules.of(device).durable
    }

    /// Whether bytes of this device are dropped.
    pub(super) fn drops(&self, device: &str) -> bool {
        self.is_full(device) && !self.blocks(device)
    }

    /// Waits until the archive can take more of a direction of a flow. `is_congested` reports
    /// whether the queue is full.
    pub(super) fn poll(
        &self,
        device: &str,
        of: (FlowId, Direction),
        is_congested: impl Fn() -> bool,
        context: &Context<'_>,
    ) -> Poll<()> {
        // Capacity that is freed before the waker is stored wakes no stream: so it is checked again
        // after that.
        loop {
            if self.holds(device) {
                self.for_device.add(of, context);
                if self.holds(device) {
                    return Poll::Pending;
                }
            } else if self.is_late() || is_congested() {
                self.for_thread.add(of, context);
                if self.is_late() || is_congested() {
                    return Poll::Pending;
                }
            } else {
                return Poll::Ready(());
            }
        }
    }

    /// A direction has ended and waits for nothing any more.
    pub(super) fn forget(&self, of: (FlowId, Direction)) {
        self.for_device.remove(of);
        self.for_thread.remove(of);
    }

    /// The queue has capacity again. Called by the archive's thread.
    pub(super) fn queue_has_capacity(&self) {
        if self.for_thread.anybody.load(Ordering::SeqCst) {
            self.for_thread.wake();
        }
    }

    /// Reports once a second whether the disk takes what is written: the archive's thread cannot
    /// while it is blocked. Checks whether missing data keys have arrived. Never ends.
    pub(super) async fn watch(
        &self,
        keys: &dyn DataKeyProvider,
        is_revoked: impl Fn(&DeviceId) -> bool,
    ) {
        let mut was_late = false;
        loop {
            let is_late = self.is_late();
            metrics::stalled(is_late);
            if is_late && !was_late {
                tracing::error!("archive disk not writable, or too slow: `fail_mode` applies");
            }
            was_late = is_late;
            let now = sys::clock::boottime();
            self.without_data_key.check(keys, now, &is_revoked);
            tokio::time::sleep(DISK_TIMEOUT).await;
        }
    }

    fn holds(&self, device: &str) -> bool {
        self.is_full(device) || self.keyless.load().contains(device)
    }

    /// Whether the archive's thread is blocked by its disk.
    pub(super) fn is_late(&self) -> bool {
        self.unseen_for() >= DISK_TIMEOUT
    }

    /// Whether the archive's thread was not seen for so long that there is nothing to wait for.
    pub(crate) fn is_stalled(&self) -> bool {
        self.unseen_for() >= PACE_TIMEOUT
    }

    /// For how long the archive's thread has made no progress.
    fn unseen_for(&self) -> Duration {
        let since = self.last_progress_ms.load(Ordering::Relaxed);
        Duration::from_millis(now_ms().saturating_sub(since))
    }

    /// The time from which a hang is counted.
    #[cfg(test)]
    pub(super) fn last_progress(&self) -> Duration {
        Duration::from_millis(self.last_progress_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn is_full(&self, device: &str) -> bool {
        let full = self.full.load();
        full.all || full.devices.contains(device)
    }
}

impl BlockedStreams {
    fn add(&self, of: (FlowId, Direction), context: &Context<'_>) {
        if self.lock().insert(of, context.waker().clone()).is_none() {
            metrics::stand_still(1.0);
        }
        self.anybody.store(true, Ordering::SeqCst);
    }

    fn remove(&self, of: (FlowId, Direction)) {
        if self.lock().remove(&of).is_some() {
            metrics::stand_still(-1.0);
        }
    }

    fn wake(&self) {
        self.anybody.store(false, Ordering::SeqCst);
        let wakers = std::mem::take(&mut *self.lock());
        metrics::stand_still(-(wakers.len() as f64));
        wakers.into_values().for_each(Waker::wake);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<(FlowId, Direction), Waker>> {
        // Nothing behind this lock can be left half done.
        self.wakers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn now_ms() -> u64 {
    sys::clock::boottime().as_millis() as u64
}

/// Later than any time: an idle thread is never late.
const IDLE: u64 = u64::MAX;

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;
    use std::sync::atomic::AtomicUsize;

    use super::*;
    use crate::writer::retention::RetentionRule;

    #[derive(Default)]
    struct Woken(AtomicUsize);

    impl std::task::Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    fn backpressure() -> Backpressure {
        let stops = RetentionRule {
            fail_mode: FailMode::Stop,
            ..RetentionRule::default()
        };
        let devices = [("ct-1".to_owned(), stops)].into();
        Backpressure::new(RetentionRules {
            devices,
            ..RetentionRules::default()
        })
    }

    #[test]
    fn a_device_that_must_lose_nothing_is_blocked_until_there_is_capacity() {
        let backpressure = backpressure();
        let woken = Arc::new(Woken::default());
        let waker = Waker::from(woken.clone());
        let context = Context::from_waker(&waker);
        let of = (FlowId::random(), Direction::ToService);
        let congested = Cell::new(false);
        let poll = || backpressure.poll("ct-1", of, || congested.get(), &context);
        assert!(poll().is_ready());
        congested.set(true);
        assert!(poll().is_pending() && poll().is_pending());
        congested.set(false);
        backpressure.queue_has_capacity();
        assert_eq!(woken.0.load(Ordering::SeqCst), 1, "one waker a direction");
        assert!(poll().is_ready());
        let full = ExhaustedCapacity {
            all: true,
            ..ExhaustedCapacity::default()
        };
        backpressure.set(full.clone());
        assert!(poll().is_pending());
        // Mutation: every check of the disk wakes all waiting streams.
        backpressure.set(full);
        backpressure.queue_has_capacity();
        assert_eq!(
            woken.0.load(Ordering::SeqCst),
            1,
            "the queue makes no space"
        );
        backpressure.set(ExhaustedCapacity::default());
        assert_eq!(woken.0.load(Ordering::SeqCst), 2);
        assert!(poll().is_ready());
    }

    #[test]
    fn a_device_beyond_its_capacity_loses_data_unless_it_is_blocked() {
        let backpressure = backpressure();
        assert!(!backpressure.drops("mon-1"));
        let devices = ["mon-1", "ct-1"].map(str::to_owned).into();
        backpressure.set(ExhaustedCapacity {
            all: false,
            devices,
        });
        assert!(
            backpressure.drops("mon-1")
                && !backpressure.drops("ct-1")
                && !backpressure.drops("mon-2")
        );
    }
}
