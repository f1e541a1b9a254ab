//! The addresses from which edges connect to devices. None is stored: each report repeats them.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use collector_api::limits::SOURCE_ADDRESSES_MAX;
use common::ids::GatewayId;

/// By gateway id.
#[derive(Default)]
pub(crate) struct EdgeSources(Mutex<HashMap<String, BTreeSet<IpAddr>>>);

impl EdgeSources {
    /// Adds to the known ones, since an edge forgets them when it restarts.
    pub(crate) fn note(&self, gateway: &GatewayId, addresses: &[String]) {
        let mut all = self.all();
        let known = all.entry(gateway.to_string()).or_default();

        for address in addresses.iter().filter_map(|text| text.parse().ok()) {
            if known.len() < SOURCE_ADDRESSES_MAX {
                known.insert(address);
            }
        }
    }

    pub(crate) fn of(&self, gateway: &str) -> Vec<String> {
        let all = self.all();
        let known = all.get(gateway).into_iter().flatten();
        known.map(ToString::to_string).collect()
    }

    fn all(&self) -> MutexGuard<'_, HashMap<String, BTreeSet<IpAddr>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
