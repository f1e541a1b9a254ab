//! The routes whose other cores are no spares: with `keep_source`, only the server's router can
//! serve them. The core that does notes them here for its status.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use common::ids::{DeviceId, ServiceName};

use crate::config::Service;

/// This core has connected from a device's address, for an edge with or without other cores.
pub(crate) fn note(device: &DeviceId, service: &ServiceName, has_other_cores: bool) {
    let mut routes = without_spare();
    if has_other_cores {
        let devices = routes.entry(service.to_string()).or_default();
        devices.insert(device.clone());
    } else if let Some(devices) = routes.get_mut(service.as_str()) {
        devices.remove(device);
    }
}

/// A service has changed, perhaps in its cores. Its next flows will show that.
pub(crate) fn forget(service: &str) {
    without_spare().remove(service);
}

/// Forgets the routes that are not among these services with `keep_source`.
pub(crate) fn retain(services: &[Service]) {
    without_spare().retain(|name, devices| {
        let service = services.iter().find(|it| it.name.as_str() == name);
        devices.retain(|device| service.is_some_and(|it| it.devices.contains(device)));
        !devices.is_empty()
    });
}

pub(crate) fn devices_without_spare() -> HashSet<DeviceId> {
    without_spare().values().flatten().cloned().collect()
}

/// By service.
fn without_spare() -> MutexGuard<'static, BTreeMap<String, BTreeSet<DeviceId>>> {
    static ROUTES: Mutex<BTreeMap<String, BTreeSet<DeviceId>>> = Mutex::new(BTreeMap::new());
    ROUTES.lock().unwrap_or_else(PoisonError::into_inner)
}
