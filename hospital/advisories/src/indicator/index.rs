//! The indicators of all feeds by their values. An address takes one look-up for each length of
//! prefix that any of them has.

use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use ipnet::IpNet;

use super::observable::is_single;
use super::{Indicator, IndicatorFile, IndicatorState, Observable};
use crate::limits::ADDRESS_LIFETIME_MS;

#[derive(Debug, Default)]
pub struct Indicators {
    by_value: HashMap<Observable, Vec<Listing>>,
    /// Each with whether it is of IPv4.
    prefix_lengths: BTreeSet<(bool, u8)>,
    /// Every feed, with the number of its different values.
    feeds: BTreeMap<String, u64>,
}

/// That a feed lists a value.
#[derive(Debug)]
pub struct Listing {
    pub feed: Arc<str>,
    pub indicator: Arc<Indicator>,
    pub valid_until_ms: Option<u64>,
    /// Its state, if that does not depend on the time.
    fixed_state: Option<IndicatorState>,
}

impl Indicators {
    /// Adds a feed with all its files. Of the versions of an indicator, the latest counts.
    pub fn add_feed(&mut self, name: &str, files: &[&IndicatorFile]) {
        let version = |indicator: &Indicator| (indicator.modified_ms, indicator.withdrawal);
        let values = || files.iter().flat_map(|file| &file.values);
        let mut latest = HashMap::new();
        for (_, indicator) in values().filter(|(_, indicator)| !indicator.id.is_empty()) {
            let known = latest.entry(&indicator.id).or_insert(version(indicator));
            *known = version(indicator).max(*known);
        }
        let feed = Arc::<str>::from(name);
        let mut different = HashSet::new();
        for (value, indicator) in values() {
            let newest = latest.get(&indicator.id);
            let is_replaced = newest.is_some_and(|newest| *newest > version(indicator));
            let mut fixed_state = indicator.withdrawal;
            if is_replaced {
                fixed_state = Some(IndicatorState::Revoked);
            }
            let mut valid_until_ms = indicator.valid_until_ms;
            match value {
                Observable::Network(network) => {
                    let length = (network.addr().is_ipv4(), network.prefix_len());
                    self.prefix_lengths.insert(length);
                    let end_ms = indicator.dated_ms.saturating_add(ADDRESS_LIFETIME_MS);
                    valid_until_ms = valid_until_ms.or((indicator.dated_ms != 0).then_some(end_ms));
                }
                Observable::Sha256(_) => {}
                Observable::Unusable(..) => fixed_state = Some(IndicatorState::NotUsable),
            }
            different.insert(value);
            let listings = self.by_value.entry(value.clone()).or_default();
            listings.push(Listing {
                feed: Arc::clone(&feed),
                indicator: Arc::clone(indicator),
                valid_until_ms,
                fixed_state,
            });
        }
        self.feeds.insert(name.to_owned(), different.len() as u64);
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_value.is_empty()
    }

    /// How many different values a feed has; `None` if there is no such feed.
    #[must_use]
    pub fn count_of(&self, feed: &str) -> Option<u64> {
        self.feeds.get(feed).copied()
    }

    /// Whether a feed has a value, in whichever state.
    #[must_use]
    pub fn has(&self, feed: &str, value: &Observable) -> bool {
        let mut listings = self.by_value.get(value).into_iter().flatten();
        listings.any(|listing| &*listing.feed == feed)
    }

    /// The listing of a value that counts at this time.
    #[must_use]
    pub fn find(&self, value: &Observable, now_ms: u64) -> Option<&Listing> {
        let listings = self.by_value.get(value)?.iter();
        listings.min_by_key(|listing| listing.state(now_ms))
    }

    /// The same for each value of one feed, or of all; in any order.
    pub fn all(
        &self,
        feed: Option<&str>,
        now_ms: u64,
    ) -> impl Iterator<Item = (&Observable, &Listing)> {
        self.by_value.iter().filter_map(move |(value, listings)| {
            let is_selected = |listing: &&Listing| feed.is_none_or(|name| name == &*listing.feed);
            let selected = listings.iter().filter(is_selected);
            Some((value, selected.min_by_key(|listing| listing.state(now_ms))?))
        })
    }

    /// The addresses and networks that contain an address with which a host had contact during
    /// `contact_ms`: those that are active now, and those that were then.
    pub fn containing(
        &self,
        address: IpAddr,
        contact_ms: RangeInclusive<u64>,
        now_ms: u64,
    ) -> impl Iterator<Item = Observable> {
        self.networks_of(address).filter(move |value| {
            let mut listings = self.by_value.get(value).into_iter().flatten();
            listings.any(|listing| listing.applies_to(&contact_ms, now_ms))
        })
    }

    /// The networks of an address, with each length of prefix that is in use.
    fn networks_of(&self, address: IpAddr) -> impl Iterator<Item = Observable> {
        let address = address.to_canonical();
        let lengths = self.prefix_lengths.iter();
        let lengths = lengths.filter(move |(is_ipv4, _)| *is_ipv4 == address.is_ipv4());
        let networks = lengths.filter_map(move |(_, length)| IpNet::new(address, *length).ok());
        networks.map(|network| Observable::Network(network.trunc()))
    }

    /// The active ones that have any address in common with a network.
    #[must_use]
    pub fn overlapping(&self, network: IpNet, now_ms: u64) -> BTreeSet<Observable> {
        let outer = self.networks_of(network.network());
        let mut found: BTreeSet<_> = outer.filter(|it| self.is_active(it, now_ms)).collect();
        if !is_single(&network) {
            let inner = self.by_value.keys().filter(
                |value| matches!(value, Observable::Network(listed) if network.contains(listed)),
            );
            found.extend(inner.filter(|value| self.is_active(value, now_ms)).cloned());
        }
        found
    }

    fn is_active(&self, value: &Observable, now_ms: u64) -> bool {
        let listing = self.find(value, now_ms);
        listing.is_some_and(|listing| listing.state(now_ms) == IndicatorState::Active)
    }
}

impl Listing {
    #[must_use]
    pub fn state(&self, now_ms: u64) -> IndicatorState {
        if let Some(state) = self.fixed_state {
            state
        } else if self.valid_until_ms.is_some_and(|end_ms| end_ms <= now_ms) {
            IndicatorState::Expired
        } else if self.indicator.valid_from_ms > now_ms {
            IndicatorState::NotYetValid
        } else {
            IndicatorState::Active
        }
    }

    fn applies_to(&self, contact_ms: &RangeInclusive<u64>, now_ms: u64) -> bool {
        let is_active_at = |time_ms| self.state(time_ms) == IndicatorState::Active;
        let earliest_ms = self.indicator.valid_from_ms.max(*contact_ms.start());
        is_active_at(now_ms) || (contact_ms.contains(&earliest_ms) && is_active_at(earliest_ms))
    }
}
