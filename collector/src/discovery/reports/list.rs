//! Adds the results of scanners to a list of hosts.

use std::collections::HashMap;
use std::net::IpAddr;

use collector_api::v1;
use findings::host::scanned::{ScannedHost, Scans};
use prost::Message;

use crate::limits::LISTED_ALERTS_BYTES_MAX;

/// By address: the latest record of each scanner. An older one is of a former holder.
pub(crate) fn by_address(scans: &Scans) -> HashMap<IpAddr, Vec<&ScannedHost>> {
    let mut all = Vec::from_iter(scans.hosts.values().map(|host| &**host));
    all.sort_by_key(|host| std::cmp::Reverse(host.scanned_ms));

    let mut by_address = HashMap::<_, Vec<&ScannedHost>>::new();
    for host in all {
        let latest = by_address.entry(host.address).or_default();
        if latest.iter().all(|other| other.scanner != host.scanner) {
            latest.push(host);
        }
    }
    by_address
}

pub(crate) fn add_results(hosts: &mut [v1::Host], scans: &Scans) {
    let by_address = by_address(scans);
    let mut bytes = 0;
    for host in hosts {
        let address = host.address.parse::<IpAddr>().ok();
        let records = address.and_then(|address| by_address.get(&address));
        let results = records
            .into_iter()
            .flatten()
            .flat_map(|it| it.current_results());
        let results = Vec::from_iter(results);
        host.scan_result_count = results.len() as u64;
        if bytes > LISTED_ALERTS_BYTES_MAX {
            continue;
        }

        host.scan_results.extend(results.into_iter().map(|result| {
            let check = scans.checks.get(&result.check).cloned().unwrap_or_default();
            v1::ScanResult {
                check: result.check.clone(),
                title: check.title.clone(),
                severity: result.severity.as_str().to_owned(),
                cves: check.cves.clone(),
                port: result.port_name(),
                last_seen_ms: result.found_ms,
            }
        }));
        bytes += host
            .scan_results
            .iter()
            .map(Message::encoded_len)
            .sum::<usize>();
    }
}
