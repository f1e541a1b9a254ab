//! Matches the stored hosts with the indicators, and answers ListIndicators.

use std::collections::{BTreeSet, HashMap, HashSet};

use advisories::{IndicatorState, Indicators, Listing, Observable};
use collector_api::finding::{FindingState, OWN_ADDRESS};
use collector_api::limits::MESSAGE_BYTES_MAX;
use collector_api::v1;
use common::error::Error;
use findings::evaluation::{Entry, Register, Rule};
use findings::host::{Host, StoredHosts};
use prost::Message;

use super::Collector;
use crate::model::Changes;

impl Collector {
    /// Finds new contacts in the copy of an evaluation, so that no report waits, and stores them.
    pub(super) fn store_contacts(
        &self,
        hosts: &mut StoredHosts,
        indicators: &Indicators,
        now_ms: u64,
    ) -> Result<(), Error> {
        let changed = hosts.match_indicators(indicators, now_ms);
        if changed.is_empty() {
            return Ok(());
        }
        let mut writer = self.writer();
        let observations = self.observations();
        let mut changes = Changes::to(&observations);
        for (address, contacts) in changed {
            if observations.hosts.contains_key(&address) {
                let found = Host {
                    contacts,
                    ..Host::default()
                };
                changes.add_host(&observations, address, found);
            }
        }
        drop(observations);
        self.commit(&mut writer, changes, now_ms)
    }

    pub(crate) fn indicators(
        &self,
        request: &v1::ListIndicatorsRequest,
    ) -> Result<v1::ListIndicatorsResponse, Error> {
        let catalog = self.feeds.catalog();
        let now_ms = sys::clock::wall_ms();
        let feed = Some(&*request.feed).filter(|name| !name.is_empty());
        if feed.is_some_and(|name| self.feeds.entry(name).is_none()) {
            let message = "there is no feed with this name; `ward advisory feeds` lists them";
            return Err(Error::invalid(message));
        }
        let mut all: Vec<_> = catalog.indicators().all(feed, now_ms).collect();
        if !request.values.is_empty() {
            let values: HashSet<_> = request
                .values
                .iter()
                .map(|it| Observable::named(it))
                .collect();
            all.retain(|(value, _)| values.contains(*value));
        }
        all.sort_unstable_by_key(|(value, listing)| (listing.state(now_ms), *value));
        let coverage = self.evaluator.indicator_coverage();
        let register = self.evaluator.register();
        let mut summary = summarise(&all, now_ms);
        summary.all_devices = register.totals.devices;
        summary.observed_devices = coverage.as_ref().map(|it| it.observed_devices);
        let numbers = add_findings(&mut summary, &register, &all);
        drop(register);
        let mut response = v1::ListIndicatorsResponse {
            summary: Some(summary),
            warnings: coverage.map(|it| it.warnings).unwrap_or_default(),
            ..v1::ListIndicatorsResponse::default()
        };
        all.retain(|(_, listing)| request.all || listing.state(now_ms) == IndicatorState::Active);
        let mut bytes = 0;
        for (value, listing) in all.into_iter().filter(|_| !request.only_summary) {
            let indicator = view(value, listing, numbers.get(value).copied(), now_ms);
            bytes += indicator.encoded_len();
            if bytes > LISTED_BYTES_MAX {
                response.left_out += 1;
            } else {
                response.indicators.push(indicator);
            }
        }
        Ok(response)
    }
}

fn summarise(all: &[(&Observable, &Listing)], now_ms: u64) -> v1::IndicatorSummary {
    let mut summary = v1::IndicatorSummary {
        total: all.len() as u64,
        ..v1::IndicatorSummary::default()
    };
    for (value, listing) in all {
        let state = listing.state(now_ms);
        let count = match value {
            Observable::Unusable(kind, _) => {
                summary.not_usable.entry((*kind).to_owned()).or_default()
            }
            Observable::Network(_) | Observable::Sha256(_) if state != IndicatorState::Active => {
                summary
                    .inactive
                    .entry(state.as_str().to_owned())
                    .or_default()
            }
            Observable::Network(_) => &mut summary.addresses,
            Observable::Sha256(_) => &mut summary.file_hashes,
        };
        *count += 1;
    }
    summary
}

/// Counts the open and accepted findings of these values, and returns their numbers by value.
fn add_findings(
    summary: &mut v1::IndicatorSummary,
    register: &Register,
    all: &[(&Observable, &Listing)],
) -> HashMap<Observable, u64> {
    let selected: HashSet<&Observable> = all.iter().map(|(value, _)| *value).collect();
    let mut numbers = HashMap::new();
    let mut contacted = BTreeSet::<&str>::new();
    let mut installed = BTreeSet::<&str>::new();
    let is_of_rule = |entry: &&Entry| entry.finding.rule == Rule::Indicator.as_str();
    for entry in register.entries.values().filter(is_of_rule) {
        let value = Observable::named(entry.finding.subject.trim_start_matches(OWN_ADDRESS));
        let occurrences = entry.occurrences.values();
        let open =
            occurrences.filter(|it| it.is(FindingState::Open) || it.is(FindingState::Accepted));
        let ids: Vec<&str> = open.map(|it| &*it.device_id).collect();
        if ids.is_empty() || !selected.contains(&value) {
            continue;
        }
        if matches!(value, Observable::Network(_)) {
            contacted.extend(ids);
        } else {
            installed.extend(ids);
        }
        summary.findings.push(entry.finding.number);
        numbers.insert(value, entry.finding.number);
    }
    summary.other_hosts = contacted.iter().filter(|id| id.starts_with('?')).count() as u64;
    summary.devices = contacted.len() as u64 - summary.other_hosts;
    summary.firmware_devices = installed.len() as u64;
    numbers
}

fn view(value: &Observable, listing: &Listing, finding: Option<u64>, now_ms: u64) -> v1::Indicator {
    v1::Indicator {
        kind: value.kind().to_owned(),
        value: value.to_string(),
        state: listing.state(now_ms).as_str().to_owned(),
        feed: (*listing.feed).to_owned(),
        id: listing.indicator.id.clone(),
        title: listing.indicator.title.clone(),
        valid_until_ms: listing.valid_until_ms,
        finding,
    }
}

const LISTED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 4 * 3;
