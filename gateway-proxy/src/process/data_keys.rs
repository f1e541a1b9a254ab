//! The archive's data keys, leased from the KMS for each device by the client library's cache.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use archive::writer::data_keys::{DataKeyProvider, ObjectKey};
use archive::writer::limits::WRAPPED_MAX;
use common::ids::DeviceId;
use common::reason::Reason;
use envelope::context::EncryptionContext;
use envelope::id::{KeyId, KeyVersion};
use envelope::segment::SideCarKey;
use kms_client::Client;
use kms_client::data_keys::{DataKeyCache, Lease, LeaseKey};
use kms_client::model::KeySelector;

/// Leases of the keys `device/<id>`. The cache takes them back when a key is rotated or disabled,
/// and fetches the next one in time.
pub(crate) struct KmsDataKeys {
    cache: DataKeyCache,
    devices: Mutex<HashMap<DeviceId, DeviceKey>>,
    /// Devices that have opened a flow, until they are taken.
    connected: Mutex<HashSet<DeviceId>>,
}

impl KmsDataKeys {
    /// Starts leasing; fetches run on the current runtime.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    #[must_use]
    pub(crate) fn start(client: Client) -> Self {
        Self {
            cache: DataKeyCache::start(client),
            devices: Mutex::default(),
            connected: Mutex::default(),
        }
    }

    /// Has a device's lease renewed also while it sends nothing.
    pub(crate) fn pin(&self, device: &DeviceId) {
        self.cache.pin(&key_of(device), &EncryptionContext::new());
    }

    pub(crate) fn unpin(&self, device: &DeviceId) {
        self.cache.unpin(&key_of(device), &EncryptionContext::new());
    }

    pub(crate) fn pinned_leases(&self) -> usize {
        self.cache.pinned_leases()
    }

    /// The devices that have opened a flow since the last call, which has pinned their leases.
    pub(crate) fn take_connected(&self) -> HashSet<DeviceId> {
        let connected = self.connected.lock();
        std::mem::take(&mut *connected.unwrap_or_else(PoisonError::into_inner))
    }

    /// Whether objects may still begin under an older version of a key than this.
    #[must_use]
    pub(crate) fn holds_older(&self, key_id: KeyId, version: KeyVersion) -> bool {
        self.cache.holds_older(key_id, version)
    }

    /// Why the KMS refuses data keys for a device, and what to do; `None` unless it does.
    pub(crate) fn refusal(&self, device: &DeviceId) -> Option<String> {
        let reason = self.cache.refusal(&key_of(device))?;
        Some(if reason == Reason::KeyDisabled {
            format!(
                "the key device/{device} is disabled or destroyed; see `ward key destruction \
                 device/{device}`, then enable the key or retire the device"
            )
        } else {
            format!("the KMS refuses data keys of device/{device} with {reason}; check the log")
        })
    }
}

impl DataKeyProvider for KmsDataKeys {
    fn prefetch(&self, device: &DeviceId) {
        // At once, or the leases of thousands that connect together would evict each other.
        self.pin(device);
        self.cache
            .prefetch(&key_of(device), &EncryptionContext::new());

        let connected = self.connected.lock();
        let mut connected = connected.unwrap_or_else(PoisonError::into_inner);
        connected.insert(device.clone());
    }

    fn is_refused(&self, device: &DeviceId) -> bool {
        self.cache.is_denied(&key_of(device))
    }

    fn lease(&self, device: &DeviceId, bytes_max: u64) -> Option<ObjectKey> {
        let mut devices = self.devices.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = devices.get_mut(device) {
            return key.lease(&self.cache, bytes_max);
        }

        if devices.len() >= WRAPPED_MAX {
            devices.clear();
        }
        let key = devices.entry(device.clone()).or_insert(DeviceKey {
            lease_key: LeaseKey::new(&key_of(device), &EncryptionContext::new()),
            wrapped: None,
        });
        key.lease(&self.cache, bytes_max)
    }
}

/// What is made once for all messages of a device, so that none of them allocates.
struct DeviceKey {
    lease_key: LeaseKey,
    /// The wrapped form of the data key that it used last.
    wrapped: Option<Arc<SideCarKey>>,
}

impl DeviceKey {
    fn lease(&mut self, cache: &DataKeyCache, bytes_max: u64) -> Option<ObjectKey> {
        let lease = cache.try_get_by(&self.lease_key, bytes_max)?;
        let wrapped = self.wrapped(&lease);
        Some(ObjectKey { lease, wrapped })
    }

    fn wrapped(&mut self, lease: &Lease) -> Arc<SideCarKey> {
        if let Some(key) = &self.wrapped
            && key.data_key_id == lease.id()
        {
            return Arc::clone(key);
        }

        let key = Arc::new(SideCarKey {
            data_key_id: lease.id(),
            wrapped: lease.wrapped().to_vec(),
            context: lease.context().clone(),
        });
        self.wrapped = Some(Arc::clone(&key));
        key
    }
}

fn key_of(device: &DeviceId) -> KeySelector {
    KeySelector::device(device.as_str())
}
