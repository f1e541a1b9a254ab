//! The lines that `ward discovery import` prints only of a scanner's report.

use std::collections::{BTreeMap, BTreeSet};

use collector_api::outcome::REFUSED;
use collector_api::v1::{ImportRows, ScanSummary};
use common::text::{counted, first_of, grouped};

use sys::terminal::visible_value;

/// What became of the results, and which hosts are no device.
pub(super) fn results(scan: &ScanSummary) -> Vec<String> {
    let devices = scan.hosts.iter().filter(|host| !host.device_id.is_empty());
    let on_devices: u64 = devices.map(|host| host.results).sum();
    let mut lines = vec![format!(
        "Results: {} on devices, {} on unknown hosts, {} informational or fixed.",
        grouped(on_devices),
        grouped(scan.results - on_devices),
        grouped(scan.informational)
    )];

    if scan.ended > 0 {
        lines.push(format!("Ended: {}.", counted(scan.ended, "earlier result")));
    }
    for unconfirmed in &scan.unconfirmed {
        let results = counted(unconfirmed.count, "earlier result");
        lines.push(format!(
            "Still open: {results} that it lacks; {}.",
            unconfirmed.reason
        ));
    }

    let excluded = scan.hosts.iter().filter(|host| host.is_excluded);
    let excluded = excluded.map(|host| match &*host.device_id {
        "" => &*host.address,
        id => id,
    });
    let excluded = Vec::from_iter(BTreeSet::from_iter(excluded));
    if !excluded.is_empty() {
        let ids = first_of(&excluded, NAMES_SHOWN);
        lines.push(format!("Scanned, although it must not be: {ids}."));
    }

    let mut unknown = BTreeMap::<_, Vec<_>>::new();
    for host in scan.hosts.iter().filter(|host| host.device_id.is_empty()) {
        unknown.entry(&host.reason).or_default().push(&host.address);
    }
    for (reason, addresses) in unknown {
        lines.push(format!(
            "Unknown {}: {reason}",
            first_of(&addresses, NAMES_SHOWN)
        ));
    }
    lines
}

/// A line for each reason, with the hosts' names.
pub(super) fn omitted(rows: &[ImportRows]) -> Vec<String> {
    let mut by_reason = BTreeMap::<_, Vec<_>>::new();
    for row in rows {
        let name = match &*row.host {
            "" => format!("line {}", row.line),
            host if row.outcome == REFUSED => {
                format!("{} (line {})", visible_value(host), row.line)
            }
            host => visible_value(host).into_owned(),
        };
        by_reason
            .entry((row.outcome == REFUSED, &row.reason))
            .or_default()
            .push(name);
    }

    let lines = by_reason.into_iter().map(|((is_refused, reason), names)| {
        let label = if is_refused { "Refused" } else { "Skipped" };
        format!("{label} {}: {reason}", first_of(&names, NAMES_SHOWN))
    });
    lines.collect()
}

/// `--output json` has all.
const NAMES_SHOWN: usize = 20;
