//! Adds one report to the stored scans, and accounts for each of its hosts.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use collector_api::limits::SCAN_RESULTS_MAX;
use collector_api::outcome::{REFUSED, SKIPPED};
use collector_api::v1::{
    ImportAccount, ImportRows, ImportScanReportRequest, ImportSightingsResponse, ReportedHost,
    ScanSummary, TakenHost, UnconfirmedResults,
};
use common::error::Error;
use common::networks::parse_network;
use common::text::counted;
use common::time::is_future;
use findings::host::scanned::{Comparison, Coverage, Gap, Key, ScannedHost, Scans};
use findings::host::{Host, Sighting};
use inventory::Declared;

use super::holders::Holders;
use super::owners;
use super::validate::{self, Report};
use crate::discovery::formats::is_hostname;
use crate::limits::ADDRESS_MATCH_MS;
use crate::model::{Changes, Observations};

struct Import<'a> {
    observations: &'a Observations,
    holders: Holders<'a>,
    coverage: Coverage<'a>,
    /// All of the report, each with the id of its device.
    addresses: HashMap<IpAddr, String>,
    scans: Scans,
    changes: Changes,
    summary: ScanSummary,
    comparison: Comparison,
    new_hosts: u64,
    warnings: BTreeSet<String>,
}

/// The answer lacks the findings.
pub(crate) fn import(
    request: &ImportScanReportRequest,
    observations: &Observations,
    declared: &Declared,
    now_ms: u64,
) -> Result<(Changes, ImportSightingsResponse), Error> {
    let report = Report::new(request, now_ms)?;
    let networks = request.networks.iter().map(|text| parse_network(text));
    let networks: Vec<_> = networks.collect::<Result<_, _>>()?;
    let is_requested =
        |address| networks.is_empty() || networks.iter().any(|it| it.contains(&address));

    let scans = owners::follow(observations, declared, now_ms);
    let declared_addresses = Arc::clone(&scans.declared);
    let holders = Holders::new(declared, &declared_addresses, observations, now_ms);
    let records = Vec::from_iter(request.hosts.iter().map(|host| {
        let mut record = report.record(host)?;
        let reason;
        (record.owner, reason) = holders.find(&record);
        record.is_ambiguous = holders.with_mac(&record).len() > 1;
        Ok((record, reason))
    }));

    let addresses = records.iter().flatten();
    let addresses = addresses.map(|(record, _)| (record.address, record.key().0));
    let mut import = Import {
        observations,
        holders,
        coverage: Coverage::of(request, now_ms),
        addresses: addresses.collect(),
        scans,
        changes: Changes::to(observations),
        summary: ScanSummary::default(),
        comparison: Comparison::default(),
        new_hosts: 0,
        warnings: BTreeSet::new(),
    };

    let mut omitted = Vec::new();
    for (host, record) in request.hosts.iter().zip(records) {
        let taken = match record {
            Ok((record, reason)) if is_requested(record.address) => {
                import.add(record, host, reason)
            }
            Ok(_) => Err((SKIPPED, "it is outside of --network")),
            Err(reason) => Err((REFUSED, reason)),
        };
        omitted.extend(taken.err().map(|omission| omitted_row(host, omission)));
    }

    import.add_checks(&report);
    import.limit()?;
    Ok(import.finish(&report, omitted))
}

impl Import<'_> {
    /// # Errors
    /// The outcome and the reason, if the host is not taken.
    fn add(
        &mut self,
        mut scan: ScannedHost,
        reported: &ReportedHost,
        reason: &str,
    ) -> Result<(), (&'static str, &'static str)> {
        let unknown = (String::new(), scan.scanner, scan.address);
        let stored = self.scans.hosts.get(&unknown);
        let has_later = stored.is_some_and(|stored| stored.scanned_ms > scan.scanned_ms);
        if has_later && scan.owner.is_none() {
            return Err((SKIPPED, "it is no device, and a later scan of it is stored"));
        }

        if is_future(reported.time_ms, scan.stored_ms) {
            self.warnings.insert(FUTURE.to_owned());
        }
        let results = reported.results.iter().filter(|it| !it.is_fixed).count() as u64;
        self.summary.results += results;
        self.summary.informational += reported.informational;
        self.summary.hosts.push(TakenHost {
            address: scan.address.to_string(),
            device_id: scan.key().0,
            reason: reason.to_owned(),
            results,
            is_excluded: false,
        });
        self.add_sighting(&scan, reported);

        // Any computer may have had an unknown host's address, so only its last scan is stored.
        let former = if has_later {
            None
        } else {
            self.scans.remove(&unknown)
        };
        if scan.owner.is_some() {
            self.add_to_device(scan, reported);
        } else {
            if let Some(part) =
                former.filter(|it| it.scanned_ms == scan.scanned_ms && it.macs == scan.macs)
            {
                scan.merge(part);
            }
            self.scans.insert(scan.without_ended());
        }
        Ok(())
    }

    fn add_to_device(&mut self, scan: ScannedHost, reported: &ReportedHost) {
        let key = self.interface_of(&scan);
        let stored = key.and_then(|key| self.scans.remove(&key));
        self.count_other_interfaces(&scan);
        let Some(mut record) = stored else {
            return self.scans.insert(scan.without_ended());
        };

        let former_address = record.address;
        if (1..record.scanned_ms).contains(&scan.scanned_ms) {
            self.warnings.insert(OLDER.to_owned());
        }
        let is_certain = self.holders.is_certain(&scan);
        record.compare(
            (&scan, reported),
            is_certain,
            &self.coverage,
            &mut self.comparison,
        );
        record.merge(scan.without_ended());

        // Its former address would be listed as an unknown host.
        let host = self.observations.hosts.get(&former_address);
        if !self.addresses.contains_key(&former_address)
            && former_address != record.address
            && host.is_some_and(Host::is_only_of_scanners)
        {
            self.changes.removed_hosts.push(former_address);
        }
        self.scans.insert(record);
    }

    /// The device's record at the same address, or else the latest one that DHCP may have moved.
    fn interface_of(&self, scan: &ScannedHost) -> Option<Key> {
        let key = scan.key();
        if self.scans.hosts.contains_key(&key) {
            return Some(key);
        }

        let may_have_moved = |stored: &&Arc<ScannedHost>| {
            stored.scanner == scan.scanner
                && stored.address.is_ipv4() == scan.address.is_ipv4()
                && self.addresses.get(&stored.address) != Some(&key.0)
                && !self.holders.is_other_interface(stored, scan)
        };
        let stored = self.scans.of(&key.0).filter(may_have_moved);
        Some(stored.max_by_key(|stored| stored.scanned_ms)?.key())
    }

    /// The results of the device's other records stay, which people must learn.
    fn count_other_interfaces(&mut self, scan: &ScannedHost) {
        let (id, ..) = scan.key();
        let others = self.scans.of(&id).filter(|stored| {
            stored.scanner == scan.scanner && self.addresses.get(&stored.address) != Some(&id)
        });

        let count = others.flat_map(|stored| stored.current_results()).count() as u64;
        if count > 0 {
            *self
                .comparison
                .unconfirmed
                .entry(Gap::OtherAddress)
                .or_default() += count;
        }
    }

    /// Makes the host one of those that are listed, and notes that its network was scanned.
    fn add_sighting(&mut self, scan: &ScannedHost, reported: &ReportedHost) {
        let time_ms = match scan.scanned_ms {
            0 => scan.stored_ms,
            scanned_ms => scanned_ms,
        };
        let mac = match &scan.macs[..] {
            [only] => Some(only.clone()),
            _ => None,
        };
        let sighting = Sighting {
            mac: mac.clone(),
            hostname: Some(reported.hostname.clone()).filter(|name| is_hostname(name)),
            ..Sighting::new(scan.scanner.into(), scan.address, time_ms)
        };
        let mut seen = Host::sighted(sighting, scan.stored_ms);
        if !reported.is_reached || scan.scanned_ms == 0 {
            seen.watched.0.clear();
        }

        // An old report says nothing about who has the address now.
        let stored = self
            .observations
            .hosts
            .get(&scan.address)
            .filter(|it| it.was_seen());
        self.new_hosts += u64::from(stored.is_none());
        let is_old = stored.is_some_and(|it| it.last_seen_ms > scan.scanned_ms + ADDRESS_MATCH_MS);
        if is_old {
            seen = Host {
                watched: seen.watched,
                ..Host::default()
            };
        }
        self.changes.add_host(self.observations, scan.address, seen);

        if let Some(host) = self.changes.hosts.get_mut(&scan.address)
            && host.is_only_of_scanners()
            && host.last_seen_ms == time_ms
        {
            host.mac = mac;
        }
    }

    /// A later scan may know more CVEs of a check. A report may also lack some columns.
    fn add_checks(&mut self, report: &Report<'_>) {
        let times = report.request.hosts.iter().map(|host| host.time_ms);
        let scanned_ms = times.max().unwrap_or(0).min(report.now_ms);

        for check in &report.request.checks {
            let mut new = validate::check(check, scanned_ms);
            let stored = self.scans.checks.entry(report.scanner.subject(&check.id));
            let stored = stored.or_default();
            if new.cves.is_empty() {
                new.cves.clone_from(&stored.cves);
            }
            for (text, known) in [
                (&mut new.title, &stored.title),
                (&mut new.solution, &stored.solution),
            ] {
                if text.is_empty() {
                    text.clone_from(known);
                }
            }
            if new.scanned_ms >= stored.scanned_ms {
                *stored = Arc::new(new);
            }
        }
    }

    fn limit(&mut self) -> Result<(), Error> {
        let deleted = self.scans.limit().ok_or_else(|| {
            Error::invalid(format!(
                "nothing was stored: the devices would have more than {SCAN_RESULTS_MAX} results; \
                 import fewer networks with --network"
            ))
        })?;
        if deleted > 0 {
            let hosts = counted(deleted as u64, "unknown host");
            let warning = format!("the results of {hosts} were deleted, since too many are stored");
            self.warnings.insert(warning);
        }

        self.scans.remove_unused_checks();
        Ok(())
    }

    fn finish(
        mut self,
        report: &Report<'_>,
        omitted: Vec<ImportRows>,
    ) -> (Changes, ImportSightingsResponse) {
        let refused = omitted.iter().filter(|row| row.outcome == REFUSED).count() as u64;
        let taken = self.summary.hosts.len() as u64;
        let account = ImportAccount {
            read: report.request.hosts.len() as u64,
            taken,
            skipped: omitted.len() as u64 - refused,
            refused,
            rows: omitted,
            assumed: None,
        };

        let unconfirmed = self.comparison.unconfirmed.into_iter();
        let unconfirmed = unconfirmed.map(|(gap, count)| UnconfirmedResults {
            reason: gap.reason().to_owned(),
            count,
        });
        let response = ImportSightingsResponse {
            format: report.scanner.to_string(),
            hosts: taken,
            new_hosts: self.new_hosts,
            unreadable: refused,
            warnings: self.warnings.into_iter().collect(),
            account: Some(account),
            scan: Some(ScanSummary {
                ended: self.comparison.ended,
                unconfirmed: unconfirmed.collect(),
                ..self.summary
            }),
            ..ImportSightingsResponse::default()
        };

        self.changes.replace_scans(self.observations, self.scans);
        (self.changes, response)
    }
}

fn omitted_row(host: &ReportedHost, (outcome, reason): (&str, &str)) -> ImportRows {
    let address = host.address.parse::<IpAddr>();
    ImportRows {
        line: host.line,
        outcome: outcome.to_owned(),
        reason: reason.to_owned(),
        last_line: host.line,
        count: 1,
        host: address.map(|it| it.to_string()).unwrap_or_default(),
    }
}

const OLDER: &str = "a later scan of some devices is stored: import that again, so that it \
    resolves what has ended between the two";
const FUTURE: &str = "the report has times in the future, which count as now and resolve nothing: \
    check the scanner's clock and time zone";
