//! All that one scanner has found of one network interface.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;

use collector_api::limits::HOST_RESULTS_MAX;
use collector_api::scan::Scanner;
use collector_api::v1::ReportedHost;
use serde::{Deserialize, Serialize};

use super::coverage::{Coverage, Gap};
use super::result::{CheckResult, Ending};

/// It is stored as JSON under these names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScannedHost {
    pub scanner: Scanner,
    /// As the latest scan has found it.
    pub address: IpAddr,
    pub macs: Vec<String>,
    /// Whether `macs` are from an earlier scan, since the latest has found none.
    pub has_former_macs: bool,
    /// `None` for an unknown host.
    pub owner: Option<Owner>,
    /// Whether several devices had its MAC addresses. It stays unknown when one of them leaves.
    pub is_ambiguous: bool,
    /// The latest scan; 0 if its report had no time.
    pub scanned_ms: u64,
    /// The latest scan that has sent it packets, and when the collector got that; or zeros.
    pub probed_ms: (u64, u64),
    /// When the collector last got a report of it.
    pub stored_ms: u64,
    /// By check and port.
    pub results: Vec<CheckResult>,
}

/// The id of the device, which is empty for an unknown host; the scanner; and the address.
pub type Key = (String, Scanner, IpAddr);

/// A device, and not a later one with its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    pub id: String,
    pub enrolled_ms: u64,
}

/// What scans mean for the stored results that they lack.
#[derive(Debug, Default)]
pub struct Comparison {
    pub ended: u64,
    pub unconfirmed: BTreeMap<Gap, u64>,
}

impl ScannedHost {
    pub fn key(&self) -> Key {
        let device_id = self.owner.as_ref().map(|owner| owner.id.clone());
        (device_id.unwrap_or_default(), self.scanner, self.address)
    }

    pub fn current_results(&self) -> impl Iterator<Item = &CheckResult> {
        self.results.iter().filter(|result| result.is_current())
    }

    /// A report may list all that was ever fixed, and every rule of an audit that has passed.
    #[must_use]
    pub fn without_ended(mut self) -> Self {
        self.results.retain(CheckResult::is_current);
        self
    }

    /// What is left with a device when the host has turned out to be another.
    #[must_use]
    pub fn disowned(&self) -> Self {
        let results = self.results.iter().map(|result| CheckResult {
            ending: Some(Ending::OtherDevice),
            ..result.clone()
        });
        Self {
            macs: Vec::new(),
            scanned_ms: 0,
            probed_ms: (0, 0),
            results: results.collect(),
            owner: self.owner.clone(),
            ..*self
        }
    }

    pub fn is_disowned(&self) -> bool {
        (self.scanned_ms, self.probed_ms.0) == (0, 0) && self.current_results().next().is_none()
    }

    pub fn shares_mac_with(&self, other: &Self) -> bool {
        self.macs.iter().any(|mac| other.macs.contains(mac))
    }

    /// Ends the results that a later scan lacks, if it could have found them. `scan` was made of
    /// `reported`, and `is_certain` says whether it is known to be of the same host.
    pub fn compare(
        &mut self,
        (scan, reported): (&Self, &ReportedHost),
        is_certain: bool,
        coverage: &Coverage<'_>,
        comparison: &mut Comparison,
    ) {
        let found = HashSet::<_>::from_iter(scan.current_results().map(CheckResult::key));
        let fixed = scan
            .results
            .iter()
            .filter_map(|it| Some((it.key(), it.ending?)));
        let fixed = BTreeMap::from_iter(fixed);

        for result in self.results.iter_mut().filter(|it| it.is_current()) {
            let ending = fixed.get(&result.key()).copied();
            let time_ms = ending.map_or(scan.scanned_ms, Ending::time_ms);
            if found.contains(&result.key()) || (1..=result.found_ms).contains(&time_ms) {
                continue;
            }

            let ending = match ending {
                _ if !is_certain => Err(Gap::Identity),
                Some(_) if time_ms == 0 => Err(Gap::Undated),
                Some(ending) => Ok(ending),
                None => coverage
                    .could_find(reported, result)
                    .map(|()| Ending::NotFound(time_ms)),
            };
            match ending {
                Ok(ending) => {
                    result.ending = Some(ending);
                    comparison.ended += 1;
                }
                Err(gap) => *comparison.unconfirmed.entry(gap).or_default() += 1,
            }
        }
    }

    /// Adds another record of the same interface. Adding it again changes nothing.
    pub fn merge(&mut self, other: Self) {
        if other.scanned_ms >= self.scanned_ms {
            (self.address, self.scanned_ms) = (other.address, other.scanned_ms);
            self.has_former_macs = other.has_former_macs || other.macs.is_empty();
            if !other.macs.is_empty() {
                self.macs = other.macs;
            }
        }
        if other.probed_ms.0 > self.probed_ms.0 {
            self.probed_ms = other.probed_ms;
        }
        self.stored_ms = self.stored_ms.max(other.stored_ms);

        self.results.extend(other.results);
        self.sort_results();
    }

    /// Leaves one record of each result. Of too many, those that have ended first are deleted.
    pub fn sort_results(&mut self) {
        self.results
            .sort_by(|one, other| one.key().cmp(&other.key()));
        self.results.dedup_by(|later, first| {
            let is_same = later.key() == first.key();
            if is_same {
                first.merge(later.clone());
            }
            is_same
        });

        let ended = self.results.iter().filter_map(|result| result.ending);
        let mut times = Vec::from_iter(ended.map(Ending::time_ms));
        if times.len() > HOST_RESULTS_MAX {
            times.sort_unstable();
            let oldest_ms = times[times.len() - HOST_RESULTS_MAX];
            self.results
                .retain(|result| result.is_current() || result.latest_ms() >= oldest_ms);
        }
    }
}
