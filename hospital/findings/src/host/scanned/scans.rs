//! All that is stored of scanners' reports.

use std::collections::{BTreeMap, HashSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use collector_api::limits::{REPORT_HOSTS_MAX, SCAN_RESULTS_MAX};
use collector_api::scan::Scanner;
use serde::{Deserialize, Serialize};

use super::record::{Key, ScannedHost};

/// A copy shares the records, so a change is made on one and then replaces the whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scans {
    pub hosts: BTreeMap<Key, Arc<ScannedHost>>,
    /// By names such as `nessus:97833`. Results share them, as their CVEs may be hundreds.
    pub checks: BTreeMap<String, Arc<Check>>,
    /// The cluster has only the present ones.
    pub declared: Arc<Vec<DeclaredAddress>>,
}

/// As the latest scan describes it. It is stored as JSON under these names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    pub title: String,
    /// Sorted.
    pub cves: Vec<String>,
    pub solution: String,
    pub scanned_ms: u64,
}

/// A period in which a route of a device has named a single address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeclaredAddress {
    pub address: IpAddr,
    pub device_id: String,
    pub since_ms: u64,
    /// `None` while it does.
    pub until_ms: Option<u64>,
}

impl Scans {
    /// The records of a device, or with an empty id those of all unknown hosts.
    pub fn of(&self, device_id: &str) -> impl Iterator<Item = &Arc<ScannedHost>> + use<'_> {
        let first = (
            device_id.to_owned(),
            Scanner::Nessus,
            Ipv4Addr::UNSPECIFIED.into(),
        );
        let id = first.0.clone();
        let own = self
            .hosts
            .range(first..)
            .take_while(move |(key, _)| key.0 == id);
        own.map(|(_, host)| host)
    }

    pub fn insert(&mut self, host: ScannedHost) {
        self.hosts.insert(host.key(), Arc::new(host));
    }

    pub fn remove(&mut self, key: &Key) -> Option<ScannedHost> {
        self.hosts.remove(key).map(Arc::unwrap_or_clone)
    }

    /// Deletes the unknown hosts that were reported longest ago, if there is too much. Returns how
    /// many, or `None` if the results of devices alone are too many.
    pub fn limit(&mut self) -> Option<usize> {
        let mut results: usize = self.hosts.values().map(|host| host.results.len()).sum();
        let mut unknown = Vec::from_iter(self.of("").cloned());
        unknown.sort_by_key(|host| std::cmp::Reverse(host.stored_ms));

        let all = unknown.len();
        while results > SCAN_RESULTS_MAX || unknown.len() > REPORT_HOSTS_MAX {
            let oldest = unknown.pop()?;
            results -= oldest.results.len();
            self.hosts.remove(&oldest.key());
        }
        Some(all - unknown.len())
    }

    pub fn remove_unused_checks(&mut self) {
        let results = self.hosts.values().flat_map(|host| &host.results);
        let used = HashSet::<_>::from_iter(results.map(|result| &*result.check));
        self.checks.retain(|name, _| used.contains(&**name));
    }
}
