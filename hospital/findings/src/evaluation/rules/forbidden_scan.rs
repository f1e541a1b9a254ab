//! A report has a device that must not be scanned, or an unknown host in its DHCP pool.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::scan::Scanner;
use collector_api::v1::Evidence;
use common::networks::parse_network;
use common::time::{DAY_MS, date_and_minute};
use inventory::{MOST_CRITICAL, Row};
use ipnet::IpNet;

use super::evidence::detection;
use super::scanner_result::records;
use crate::evaluation::detection::{Detection, Input};
use crate::host::Host;
use crate::host::scanned::ScannedHost;
use crate::severity::Severity;

/// The latest scan of one address by one tool.
#[derive(Clone, Copy)]
struct Probe {
    /// `None` for nmap.
    scanner: Option<Scanner>,
    address: IpAddr,
    time_ms: u64,
    stored_ms: u64,
    is_unknown_host: bool,
}

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut latest = HashMap::<_, u64>::new();
    for probe in Probe::all(input) {
        let latest_ms = latest
            .entry((probe.scanner, network(probe.address)))
            .or_default();
        *latest_ms = probe.time_ms.max(*latest_ms);
    }
    let is_open = |probe: &Probe| {
        let latest_ms = latest
            .get(&(probe.scanner, network(probe.address)))
            .copied()
            .unwrap_or(0);
        let was_spared_since = latest_ms > probe.time_ms + SCAN_MS;
        !was_spared_since || input.now_ms.saturating_sub(probe.stored_ms) < OPEN_MIN_MS
    };

    let unknown = Vec::from_iter(Probe::all(input).filter(|it| it.is_unknown_host && is_open(it)));
    let mut by_pool = HashMap::new();
    let mut of_pool = |(pool, since_ms): (IpNet, u64)| {
        let probe: &Option<Probe> = by_pool.entry(pool).or_insert_with(|| {
            let inside = unknown.iter().filter(|probe| pool.contains(&probe.address));
            inside.max_by_key(|probe| probe.time_ms).copied()
        });
        probe.filter(|probe| probe.time_ms + SCAN_MS >= since_ms)
    };

    let excluded = input.devices().filter(|row| row.is_excluded_from_scans());
    let detections = excluded.filter_map(|row| {
        let own = Probe::of_device(input, row).filter(is_open);
        let own = own.max_by_key(|probe| probe.time_ms);
        let probe = own.or_else(|| {
            pools(row)
                .filter_map(&mut of_pool)
                .max_by_key(|it| it.time_ms)
        })?;
        Some(probe.detection(row))
    });
    detections.collect()
}

/// Whether a tool has scanned the network of an address since that time, and not the address.
pub(in crate::evaluation) fn is_scanned_since(
    input: &Input<'_>,
    address: IpAddr,
    time_ms: u64,
) -> bool {
    let own = input.hosts.by_address.get(&address);
    let own_ms = own.map_or(0, |stored| {
        stored.host.scanned_ms().max(stored.host.probed_ms)
    });
    let time_ms = time_ms.max(own_ms);

    let networks = [network(address)];
    let mut hosts = input.hosts.within(&networks);
    hosts.any(|(_, stored)| stored.host.scanned_ms() > time_ms + SCAN_MS)
}

/// The networks that its routes name, and since when.
fn pools(row: &Row) -> impl Iterator<Item = (IpNet, u64)> {
    row.routes.iter().flat_map(|route| {
        let networks = route
            .from
            .iter()
            .filter_map(|from| parse_network(from).ok());
        let pools = networks.filter(|it| (1..it.max_prefix_len()).contains(&it.prefix_len()));
        pools.map(|pool| (pool, route.changed_ms))
    })
}

/// The /24 or /64.
fn network(address: IpAddr) -> IpNet {
    IpNet::new_assert(address, if address.is_ipv4() { 24 } else { 64 }).trunc()
}

impl Probe {
    fn all<'a>(input: &Input<'a>) -> impl Iterator<Item = Self> + use<'a> {
        let by_nmap = input
            .hosts
            .by_address
            .iter()
            .filter_map(|(address, stored)| {
                Some(Self {
                    is_unknown_host: stored.device_id.is_none(),
                    ..Self::of_nmap(*address, &stored.host)?
                })
            });
        let records = input.hosts.scans.hosts.values();
        by_nmap.chain(records.filter_map(|host| Self::of_scanner(host)))
    }

    fn of_device<'a>(input: &Input<'a>, row: &'a Row) -> impl Iterator<Item = Self> + use<'a> {
        let stored = input.hosts;
        let by_nmap = row.hosts.iter().filter_map(move |host| {
            let address = host.address.parse().ok()?;
            Self::of_nmap(address, &stored.by_address.get(&address)?.host)
        });
        by_nmap.chain(records(input, row).filter_map(Self::of_scanner))
    }

    fn of_nmap(address: IpAddr, host: &Host) -> Option<Self> {
        let time_ms = host.probed_ms;
        (time_ms != 0).then_some(Self {
            scanner: None,
            address,
            time_ms,
            stored_ms: time_ms,
            is_unknown_host: false,
        })
    }

    fn of_scanner(host: &ScannedHost) -> Option<Self> {
        let (time_ms, stored_ms) = host.probed_ms;
        (time_ms != 0).then_some(Self {
            scanner: Some(host.scanner),
            address: host.address,
            time_ms,
            stored_ms,
            is_unknown_host: host.owner.is_none(),
        })
    }

    fn detection(self, row: &Row) -> Detection<'_> {
        let tool = self.scanner.map_or("nmap", Scanner::name);
        let address = self.address;
        let time = date_and_minute(self.time_ms);
        let why = if self.is_unknown_host {
            format!("{tool} may have scanned it on {time}: {address} is in its pool")
        } else {
            format!("{tool} scanned it at {address} on {time}")
        };

        let severity = if row.criticality == MOST_CRITICAL {
            Severity::High
        } else {
            Severity::Medium
        };
        Detection {
            since_ms: self.time_ms,
            evidence: Some(Evidence {
                scanned_address: address.to_string(),
                ..Evidence::default()
            }),
            ..detection(row, severity, (TITLE, REMEDY), why)
        }
    }
}

/// How long one scan of a network may take.
const SCAN_MS: u64 = DAY_MS;

/// So that people see it also if a later report was imported first.
const OPEN_MIN_MS: u64 = 7 * DAY_MS;

const TITLE: &str = "a device that must not be scanned was scanned";
const REMEDY: &str = "Have the device checked, since a scan can disturb it. Give the scanner the \
    list of `ward discovery exclusions`. If the vendor permits scans, declare that with `ward \
    device edit ID --scanning allowed`.";
