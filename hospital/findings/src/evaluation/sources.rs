//! What the rules cannot see, so that a short list of findings is not taken for good news.

use std::collections::{BTreeMap, BTreeSet};

use common::text::{counted_ungrouped, first_of};
use common::time::{DAY_MS, date};
use inventory::Field;

use super::detection::Input;
use super::rules::evidence::is_recent;
use super::support::{unchecked_systems, unknown_systems};
use crate::host::{Source, StoredHost};
use crate::limits::{LOG_PAUSE_MAX_MS, UNUSED_MS};

/// Sentences about what no source covers.
pub(super) fn missing(input: &Input<'_>) -> Vec<String> {
    let latest = latest_ms(input);
    let topics: [(&[Source], _); 3] = [
        (&Source::OF_CONNECTIONS, "traffic past Ward"),
        (&[Source::Nmap], "open ports"),
        (&[Source::Zeek, Source::Suricata], "intrusion alerts"),
    ];
    let is_missing = |sources: &[Source]| !sources.iter().any(|source| latest.contains_key(source));
    let topics = topics
        .into_iter()
        .filter(|(sources, _)| is_missing(sources));
    let topics: Vec<_> = topics.map(|(_, topic)| topic).collect();
    let mut sentences = Vec::new();
    if !topics.is_empty() {
        let topics = topics.join(", ");
        sentences.push(format!(
            "Not known without `ward discovery import`: {topics}."
        ));
    }
    let unseen = input.devices().filter(|row| {
        !row.observed
            .as_ref()
            .is_some_and(|seen| is_recent(input, seen.last_seen_ms))
    });
    if let count @ 1.. = unseen.count() {
        let devices = counted_ungrouped(count, "device");
        sentences.push(format!(
            "Not known: the traffic of {devices} that no gateway has seen in 30 days."
        ));
    }
    sentences.extend(of_unknown_systems(input));
    if let count @ 1.. = unchecked_systems(input) {
        let devices = counted_ungrouped(count, "device");
        sentences.push(format!(
            "Not checked: the weaknesses of the operating system of {devices}, since Ward does not \
             know which patches are installed."
        ));
    }
    sentences
}

/// Names the devices whose support is not known, by the system that is declared for them.
fn of_unknown_systems(input: &Input<'_>) -> Option<String> {
    let rows = unknown_systems(input);
    if rows.is_empty() {
        return None;
    }

    let devices = counted_ungrouped(rows.len(), "device");
    let unknown = format!("Not known: whether the operating system of {devices} is supported");
    if !input.controls.has_device_documents {
        return Some(format!("{unknown}; the declarations could not be read."));
    }

    let mut by_system = BTreeMap::<&str, Vec<&str>>::new();
    for row in rows {
        let system = row.own_or_of_model(Field::OperatingSystem);
        by_system.entry(system).or_default().push(&row.id);
    }

    // Unclear systems come last, since their questions name the devices too.
    let mut groups = Vec::from_iter(by_system);
    groups.sort_by_cached_key(|(system, _)| input.catalog.systems().candidates(system).is_some());
    let described = Vec::from_iter(groups.iter().map(|(system, ids)| {
        let ids = first_of(ids, DEVICES_SHOWN);
        if system.is_empty() {
            format!("none declared ({ids})")
        } else {
            format!("{system:?} ({ids})")
        }
    }));

    Some(format!(
        "{unknown}: {}. Declare it with `ward model edit` or `ward device edit`, or add its dates \
         with `ward advisory add`.",
        first_of(&described, SYSTEMS_SHOWN)
    ))
}

/// Sentences about the sources that have stopped.
pub(super) fn stale(input: &Input<'_>) -> Vec<String> {
    let gateways = input
        .snapshot
        .gateways
        .iter()
        .filter(|row| !row.is_reporting());
    let edges = input
        .devices()
        .flat_map(|row| &row.routes)
        .flat_map(|route| route.edges().map(String::as_str));
    let mut ids: BTreeSet<_> = edges.collect();
    // The snapshot has only the gateways that have ever reported.
    for row in &input.snapshot.gateways {
        ids.remove(row.gateway.id.as_str());
    }
    ids.extend(gateways.map(|row| &*row.gateway.id));
    let gateways = Vec::from_iter(ids);
    let mut sentences = Vec::new();
    if !gateways.is_empty() {
        let gateways = first_of(&gateways, GATEWAYS_SHOWN);
        sentences.push(format!(
            "Findings may be missing: no reports arrive from {gateways}."
        ));
    }
    for (source, time_ms) in latest_ms(input) {
        let age_max_ms = match source {
            Source::Route => continue,
            Source::Routed | Source::Mirror => DAY_MS,
            Source::Zeek | Source::Suricata => LOG_PAUSE_MAX_MS,
            Source::Nmap | Source::Nessus | Source::Greenbone | Source::Qualys => UNUSED_MS,
        };
        if input.now_ms.saturating_sub(time_ms) > age_max_ms {
            let name = source.as_str();
            let day = date(time_ms);
            sentences.push(format!(
                "Findings may be missing: the latest data of `{name}` is of {day}."
            ));
        }
    }
    sentences
}

/// How many devices a tool has recently seen that sees all their destinations.
pub fn observed_devices(input: &Input<'_>) -> u64 {
    let is_observed = |stored: &&StoredHost| {
        let periods = &stored.host.watched.0;
        let of_kernel = [Source::Routed, Source::Mirror].map(|it| periods.get(&it).copied());
        let mut periods = of_kernel
            .into_iter()
            .chain([stored.host.logged_ms])
            .flatten();
        periods.any(|(_, end_ms)| is_recent(input, end_ms))
    };
    let devices = input.devices();
    let observed = devices.filter(|row| input.hosts.of_row(&row.id).iter().any(is_observed));
    observed.count() as u64
}

/// When each source last saw a host.
fn latest_ms(input: &Input<'_>) -> BTreeMap<Source, u64> {
    let mut latest = BTreeMap::new();
    for host in input.hosts.by_address.values().map(|stored| &stored.host) {
        let periods = &host.watched.0;
        for source in host.sources.iter().chain(periods.keys()) {
            // Earlier versions stored one time for all sources.
            let shared_ms = if periods.is_empty() {
                host.last_seen_ms
            } else {
                host.first_seen_ms
            };
            let time_ms = periods.get(source).map_or(shared_ms, |(_, end_ms)| *end_ms);
            let known_ms = latest.entry(*source).or_insert(time_ms);
            *known_ms = time_ms.max(*known_ms);
        }
    }
    latest
}

const GATEWAYS_SHOWN: usize = 5;
const SYSTEMS_SHOWN: usize = 10;
const DEVICES_SHOWN: usize = 3;
