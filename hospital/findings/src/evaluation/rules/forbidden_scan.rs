//! A device that must not be scanned is in a report.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::scan::Scanner;
use common::time::{DAY_MS, date_and_minute};
use inventory::{MOST_CRITICAL, Row};
use ipnet::IpNet;

use super::evidence::detection;
use super::scanner_result::records;
use crate::evaluation::detection::{Detection, Input};
use crate::host::{Host, Source};
use crate::scanned::ScannedHost;
use crate::severity::Severity;

/// The latest scan of one address by one tool.
struct Probe {
    /// `None` for nmap.
    scanner: Option<Scanner>,
    address: IpAddr,
    time_ms: u64,
    stored_ms: u64,
}

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let latest = latest_by_network(input);
    let is_open = |probe: &Probe| {
        // One scan of a network takes hours.
        let latest_ms = latest.get(&probe.network()).copied().unwrap_or(0);
        let was_spared_since = latest_ms > probe.time_ms + DAY_MS;
        !was_spared_since || input.now_ms.saturating_sub(probe.stored_ms) < OPEN_MIN_MS
    };

    let excluded = input.devices().filter(|row| row.is_excluded_from_scans());
    let detections = excluded.filter_map(|row| {
        let probe = probes(input, row)
            .filter(is_open)
            .max_by_key(|it| it.time_ms)?;
        let tool = probe.scanner.map_or("nmap", Scanner::name);
        let time = date_and_minute(probe.time_ms);
        let why = format!("{tool} scanned it at {} on {time}", probe.address);

        let severity = if row.criticality == MOST_CRITICAL {
            Severity::High
        } else {
            Severity::Medium
        };
        Some(Detection {
            since_ms: probe.time_ms,
            ..detection(row, severity, (TITLE, REMEDY), why)
        })
    });
    detections.collect()
}

/// Whether any scan of a device is stored.
pub(in crate::evaluation) fn was_scanned(input: &Input<'_>, row: &Row) -> bool {
    probes(input, row).next().is_some()
}

fn probes<'a>(input: &Input<'a>, row: &'a Row) -> impl Iterator<Item = Probe> + use<'a> {
    let stored = input.hosts;
    let by_nmap = row.hosts.iter().filter_map(move |host| {
        let address = host.address.parse().ok()?;
        Probe::of_nmap(address, &stored.by_address.get(&address)?.host)
    });
    records(input, row)
        .filter_map(Probe::of_scanner)
        .chain(by_nmap)
}

fn latest_by_network(input: &Input<'_>) -> HashMap<(Option<Scanner>, IpNet), u64> {
    let hosts = input.hosts.by_address.iter();
    let by_nmap = hosts.filter_map(|(address, stored)| Probe::of_nmap(*address, &stored.host));
    let by_scanners = input.hosts.scans.hosts.values();
    let by_scanners = by_scanners.filter_map(|host| Probe::of_scanner(host));

    let mut latest = HashMap::<_, u64>::new();
    for probe in by_nmap.chain(by_scanners) {
        let latest_ms = latest.entry(probe.network()).or_default();
        *latest_ms = probe.time_ms.max(*latest_ms);
    }
    latest
}

impl Probe {
    fn of_nmap(address: IpAddr, host: &Host) -> Option<Self> {
        let (_, time_ms) = *host.watched.0.get(&Source::Nmap)?;
        Some(Self {
            scanner: None,
            address,
            time_ms,
            stored_ms: time_ms,
        })
    }

    fn of_scanner(host: &ScannedHost) -> Option<Self> {
        let (time_ms, stored_ms) = host.probed_ms;
        (time_ms != 0).then_some(Self {
            scanner: Some(host.scanner),
            address: host.address,
            time_ms,
            stored_ms,
        })
    }

    /// The tool, and the /24 or /64.
    fn network(&self) -> (Option<Scanner>, IpNet) {
        let prefix = if self.address.is_ipv4() { 24 } else { 64 };
        (
            self.scanner,
            IpNet::new_assert(self.address, prefix).trunc(),
        )
    }
}

/// So that people see it also if a later report was imported first.
const OPEN_MIN_MS: u64 = 7 * DAY_MS;

const TITLE: &str = "a device that must not be scanned was scanned";
const REMEDY: &str = "Have the device checked, since a scan can disturb it. Give the scanner the \
    list of `ward discovery exclusions`. If the vendor permits scans, declare that with `ward \
    device edit ID --scanning allowed`.";
