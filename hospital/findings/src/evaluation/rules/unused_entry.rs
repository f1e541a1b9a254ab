//! A lasting entry of a segment without traffic for 30 days in which a sensor has seen the segment.
//! It is a finding of the rule `unused-route`.

use std::collections::BTreeMap;

use common::time::date;
use segments::{Crossing, Permit, Rules, Transport};

use super::evidence::detection;
use super::members::Member;
use crate::evaluation::detection::{Detection, Input};
use crate::limits::UNUSED_MS;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut segments = BTreeMap::<_, Vec<_>>::new();
    for member in Member::all(input) {
        segments.entry(&member.rules.name).or_default().push(member);
    }
    let mut detections = Vec::new();
    for members in segments.values() {
        let rules = members[0].rules;
        let usage = Usage::of(input, rules);
        // No sensor notes ICMP.
        let is_watched = |it: &&Permit| it.until_ms == 0 && it.transport != Transport::Icmp;
        let watched = rules.permits.iter().filter(is_watched);
        for permit in watched.filter(|it| !rules.is_only_for_boxes(it)) {
            // One device stands for all, so that a segment has no more findings than entries.
            let first = members.iter().find(|it| permit.is_for(it.address));
            let Some((first, since_ms)) = first.zip(usage.unused_since_ms(rules, permit)) else {
                continue;
            };
            let number = permit.number;
            let name = &rules.name;
            let why = format!(
                "no traffic for entry {number} of {name} since {}",
                date(since_ms)
            );
            detections.push(Detection {
                subject: format!("{name}/{number}"),
                ..detection(first.row, Severity::Low, (TITLE, REMEDY), why)
            });
        }
    }
    detections
}

/// The traffic of a segment, and the period of which none is missing.
pub(in crate::evaluation) struct Usage {
    crossings: Vec<Crossing>,
    since_ms: u64,
    until_ms: u64,
}

impl Usage {
    pub(in crate::evaluation) fn of(input: &Input<'_>, rules: &Rules) -> Self {
        let addresses = input
            .hosts
            .within(&rules.networks)
            .map(|(address, _)| *address);
        let hosts: Vec<_> = addresses.filter_map(|it| input.hosts.traffic(it)).collect();
        let periods = hosts
            .iter()
            .map(|it| (it.observed_since_ms, it.observed_until_ms));
        let (since_ms, until_ms) = periods.max_by_key(|it| it.1 - it.0).unwrap_or_default();
        Self {
            crossings: hosts
                .iter()
                .flat_map(|it| Crossing::all(rules, it))
                .collect(),
            since_ms: hosts
                .iter()
                .map(|it| it.dropped_ms)
                .fold(since_ms, u64::max),
            until_ms,
        }
    }

    /// 0 for never.
    pub(in crate::evaluation) fn used_ms(&self, permit: &Permit) -> u64 {
        let own = self
            .crossings
            .iter()
            .filter(|it| permit.covers(&it.connection));
        own.map(|it| it.last_seen_ms).max().unwrap_or(0)
    }

    fn unused_since_ms(&self, rules: &Rules, permit: &Permit) -> Option<u64> {
        let mut entries = rules.document.value.entries.iter();
        let added_ms = entries.find(|it| it.number == permit.number)?.added_ms;
        let is_long_ago = |time_ms: &u64| self.until_ms.saturating_sub(*time_ms) >= UNUSED_MS;
        let watched_ms = Some(added_ms.max(self.since_ms)).filter(is_long_ago)?;
        Some(watched_ms.max(self.used_ms(permit))).filter(is_long_ago)
    }
}

const TITLE: &str = "an entry of a segment is unused";
const REMEDY: &str = "If no device needs it, not even once a year, end it with `ward segment \
    disallow`.";
