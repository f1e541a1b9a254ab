//! Lets the flows of a device know its criticality, also those that are open when it changes.

use std::sync::atomic::Ordering;

use common::criticality::Criticality;

use super::{DeviceAccess, FlowGuard, LiveFlow};

impl DeviceAccess {
    /// Wakes the flows after a change: an idle one would not notice it otherwise.
    pub(super) fn set_criticality<'a>(
        &self,
        criticality: Criticality,
        flows: impl Iterator<Item = &'a LiveFlow>,
    ) {
        self.is_critical
            .store(criticality.is_critical(), Ordering::Release);

        let is_life_support = criticality == Criticality::LifeSupport;
        if self.is_life_support.swap(is_life_support, Ordering::AcqRel) != is_life_support {
            flows.for_each(|live| live.stop.flow.wake());
        }
    }
}

impl FlowGuard {
    /// Whether the device is life support, or may be.
    pub(crate) fn is_critical(&self) -> bool {
        self.access.is_critical.load(Ordering::Acquire)
    }

    /// Whether the device is declared life support. When that changes, the task that waits in
    /// [`Self::poll_stopped`] is woken.
    pub(crate) fn is_life_support(&self) -> bool {
        self.access.is_life_support.load(Ordering::Acquire)
    }
}
