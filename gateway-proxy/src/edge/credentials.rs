//! A device's TLS configuration as its routes use it now: replaced when its certificate is
//! renewed, read for every new tunnel.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use arc_swap::ArcSwapOption;
use rustls::ClientConfig;

#[derive(Debug)]
pub struct DeviceTls {
    /// Connects as the device, to one core.
    pub config: Arc<ClientConfig>,
    /// Counts renewals: tunnels made with an older certificate are not reused.
    pub generation: u64,
    /// The core has refused it for its dates, whatever this host's clock says.
    pub(super) is_expired: AtomicBool,
}

/// Where a route finds its device's certificate. Empty until there is one.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    current: Arc<ArcSwapOption<DeviceTls>>,
    generations: Arc<AtomicU64>,
}

impl Credentials {
    pub fn replace(&self, config: Arc<ClientConfig>) {
        let generation = self.generations.fetch_add(1, Ordering::Relaxed);
        self.current.store(Some(Arc::new(DeviceTls {
            config,
            generation,
            is_expired: AtomicBool::new(false),
        })));
    }

    pub fn clear(&self) {
        self.current.store(None);
    }

    /// Whether the core has refused the certificate in use for its dates.
    pub(super) fn is_expired(&self) -> bool {
        self.current()
            .is_some_and(|tls| tls.is_expired.load(Ordering::Relaxed))
    }

    pub fn current(&self) -> Option<Arc<DeviceTls>> {
        self.current.load_full()
    }
}
