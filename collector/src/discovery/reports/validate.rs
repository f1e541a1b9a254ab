//! Makes records of a request. Any program may have sent it, so each text and number is checked.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use collector_api::fact::unicast_mac;
use collector_api::limits::{
    CHECK_CVES_MAX, CHECK_SOLUTION_CHARS_MAX, CHECK_TITLE_CHARS_MAX, HOST_MACS_MAX,
    HOST_RESULTS_MAX, REPORT_CHECKS_MAX, REPORT_HOSTS_MAX, SCAN_RESULTS_MAX,
};
use collector_api::scan::{Scanner, cves_in, is_check_id, one_line};
use collector_api::v1::{ImportScanReportRequest, ReportedHost, ReportedResult, ScanCheck};
use common::error::Error;
use common::time::is_future;
use findings::Severity;
use findings::host::Transport;
use findings::host::scanned::{Check, CheckResult, Conditions, Ending, ScannedHost};

use crate::limits::{IMPORT_AHEAD_MAX_MS, NETWORKS_MAX, ROUTER_ADDRESSES_MIN};

pub(super) struct Report<'a> {
    pub(super) request: &'a ImportScanReportRequest,
    pub(super) scanner: Scanner,
    /// Those of routers, and of virtual adapters that are the same on many computers.
    shared_macs: HashSet<String>,
    pub(super) now_ms: u64,
}

impl<'a> Report<'a> {
    pub(super) fn new(request: &'a ImportScanReportRequest, now_ms: u64) -> Result<Self, Error> {
        let scanner = request.scanner.parse().map_err(|_| {
            Error::invalid("this collector does not know the report's scanner; upgrade it")
        })?;
        let results: usize = request.hosts.iter().map(|host| host.results.len()).sum();
        for (what, count, max) in [
            ("hosts", request.hosts.len(), REPORT_HOSTS_MAX),
            ("checks", request.checks.len(), REPORT_CHECKS_MAX),
            ("results", results, SCAN_RESULTS_MAX),
            ("networks", request.networks.len(), NETWORKS_MAX),
        ] {
            if count > max {
                return Err(Error::invalid(format!("a report has at most {max} {what}")));
            }
        }
        if !request.checks.iter().all(|check| is_check_id(&check.id)) {
            return Err(Error::invalid("the id of a check is not a number"));
        }

        // One interface has many addresses of IPv6.
        let mut counts = HashMap::<_, usize>::new();
        let hosts = request
            .hosts
            .iter()
            .filter(|host| !host.address.contains(':'));
        for mac in hosts.flat_map(macs) {
            *counts.entry(mac).or_default() += 1;
        }
        counts.retain(|_, count| *count >= ROUTER_ADDRESSES_MIN);

        Ok(Self {
            request,
            scanner,
            shared_macs: counts.into_keys().collect(),
            now_ms,
        })
    }

    /// The record of one host, without its device.
    ///
    /// # Errors
    /// Why the host is refused.
    pub(super) fn record(&self, host: &ReportedHost) -> Result<ScannedHost, &'static str> {
        let address: IpAddr = host.address.parse().map_err(|_| "it has no IP address")?;
        if host.time_ms.saturating_sub(self.now_ms) > IMPORT_AHEAD_MAX_MS {
            return Err("its time is more than a day in the future: check the clocks");
        }
        if host.results.len() > HOST_RESULTS_MAX {
            return Err("it has too many results");
        }

        let scanned_ms = host.time_ms.min(self.now_ms);
        let is_credible = |result: &&ReportedResult| {
            !(result.is_fixed && is_future(result.time_ms.max(host.time_ms), self.now_ms))
        };
        let results = host.results.iter().filter(is_credible);
        let results = results.map(|it| self.result(it, scanned_ms, host.logins));
        let results: Option<_> = results.collect();
        let mut macs = macs(host);
        macs.retain(|mac| !self.shared_macs.contains(mac));

        let mut record = ScannedHost {
            scanner: self.scanner,
            address: address.to_canonical(),
            macs,
            has_former_macs: false,
            owner: None,
            is_ambiguous: false,
            scanned_ms,
            probed_ms: match scanned_ms {
                _ if host.is_by_agent => (0, 0),
                0 => (self.now_ms, self.now_ms),
                scanned_ms => (scanned_ms, self.now_ms),
            },
            stored_ms: self.now_ms,
            results: results.ok_or("a result has no valid check, severity or port")?,
        };
        join_instances(&mut record.results);
        record.sort_results();
        Ok(record)
    }

    fn result(&self, result: &ReportedResult, scanned_ms: u64, logins: u32) -> Option<CheckResult> {
        let check = self.request.checks.get(result.check as usize)?;
        let transport = if result.is_udp {
            Transport::Udp
        } else {
            Transport::Tcp
        };
        let number = u16::try_from(result.port).ok()?;
        let time_ms = match result.time_ms {
            0 => scanned_ms,
            own_ms => own_ms.min(self.now_ms),
        };

        let coverage = self.request.coverage.as_ref();
        Some(CheckResult {
            check: self.scanner.subject(&check.id),
            port: (number != 0).then_some((transport, number)),
            severity: Severity::of_level(result.severity)?,
            found_ms: if result.is_fixed { 0 } else { time_ms },
            stored_ms: self.now_ms,
            conditions: Conditions {
                needs_login: result.needs_login,
                logins,
                quality: result.quality,
                checks_digest: coverage.map_or(0, |it| it.checks_digest),
                ports_digest: coverage.map_or(0, |it| it.ports_digest),
                options: coverage.map_or(0, |it| it.options),
            },
            ending: result.is_fixed.then_some(Ending::Fixed(time_ms)),
        })
    }
}

/// A check may have a result for each instance of a program on one port. The worst one counts, and
/// one that is fixed hides none that is not.
fn join_instances(results: &mut Vec<CheckResult>) {
    let key = |result: &CheckResult| (result.check.clone(), result.port);
    let mut worst = HashMap::<_, Severity>::new();
    for result in results.iter().filter(|result| result.is_current()) {
        let severity = worst.entry(key(result)).or_insert(result.severity);
        *severity = result.severity.max(*severity);
    }

    results.retain_mut(|result| match worst.get(&key(result)) {
        Some(severity) => {
            result.severity = *severity;
            result.is_current()
        }
        None => true,
    });
}

pub(super) fn check(check: &ScanCheck, scanned_ms: u64) -> Check {
    let mut cves = cves_in(&check.cves.join(" "));
    cves.sort();
    cves.dedup();
    cves.truncate(CHECK_CVES_MAX);

    Check {
        title: one_line(&check.title, CHECK_TITLE_CHARS_MAX),
        cves,
        solution: one_line(&check.solution, CHECK_SOLUTION_CHARS_MAX),
        scanned_ms,
    }
}

fn macs(host: &ReportedHost) -> Vec<String> {
    let macs = host.macs.iter().filter_map(|mac| unicast_mac(mac));
    macs.take(HOST_MACS_MAX).collect()
}
