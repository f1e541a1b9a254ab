//! Where the archive gets its data keys from, without ever waiting for the network.

use std::sync::Arc;

use common::ids::DeviceId;
use envelope::segment::SideCarKey;

pub use crate::kms::Lease;

/// What an object begins with.
#[derive(Clone)]
pub struct ObjectKey {
    /// The data key, in the cache of leases: the object has only a weak reference.
    pub lease: Arc<dyn Lease>,
    /// Its wrapped form, which goes beside the segment; its context is part of the object's.
    pub wrapped: Arc<SideCarKey>,
}

/// Data keys that are requested before they are needed.
pub trait DataKeyProvider: Send + Sync + 'static {
    /// A flow of this device was opened: its data key will be needed soon. Called by data threads;
    /// must not block.
    fn prefetch(&self, device: &DeviceId);

    /// The data key for an object of at most `bytes_max` that begins now. `None` while there is
    /// none: it is being fetched. Must not block.
    fn lease(&self, device: &DeviceId, bytes_max: u64) -> Option<ObjectKey>;

    /// Whether the KMS has decided against data keys for this device, so that waiting for one is
    /// useless. Must not block.
    fn is_refused(&self, device: &DeviceId) -> bool;
}
