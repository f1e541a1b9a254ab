//! Counts refusals, audited messages, rejections, cut and observed flows, gaps and losses. The
//! first of a kind is logged at once, later ones together and at growing intervals. A scan fills a
//! table of its own, so that it can neither fill the log nor hide the refusals of devices.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use collector_api::refusal::RefusalReason;
use collector_api::v1;
use collector_api::v1::record::Event;
use common::ids::DeviceId;

use super::events::{Events, bounded_text};
use super::limits::{
    PERMITTED_NETWORKS_MAX, TALLIES_MAX, TALLIES_PER_DEVICE_MAX, TALLY_INTERVAL,
    TALLY_INTERVAL_MAX, TALLY_RESUMED_INTERVAL, UNKNOWN_SOURCES_MAX,
};
use super::neighbours::Neighbours;
use super::observation::{Incident, Refusal};

#[derive(Default)]
pub(super) struct Tallies {
    all: HashMap<Incident, Tally>,
    /// How many different refusals each device has; under `None`, those of unknown sources.
    refusals: HashMap<Option<DeviceId>, usize>,
    /// How many different kinds of audited message each device has.
    audited: HashMap<DeviceId, usize>,
    /// When the first tally is due.
    due_at: Option<Instant>,
}

struct Tally {
    /// What is not logged yet, and since when.
    unlogged: Option<(u64, Instant)>,
    last_at: Instant,
    /// The time between the last two.
    gap: Duration,
    logged_at: Instant,
    /// No record is made before.
    next_at: Instant,
    interval: Duration,
}

impl Tallies {
    /// Counts an incident. Returns whether the table has taken it.
    pub(super) fn add(&mut self, mut incident: Incident, at: Instant, amount: u64) -> bool {
        if !self.all.contains_key(&incident)
            && let Incident::Refused(refusal) = &mut incident
        {
            let (group, limit) = group(refusal);
            if self.refusals.get(&group) >= Some(&limit) {
                *refusal = Refusal {
                    device: refusal.device.take(),
                    listen: refusal.listen,
                    permitted: std::mem::take(&mut refusal.permitted),
                    ..Refusal::new(refusal.reason)
                };
            }
        }
        if !self.all.contains_key(&incident)
            && let Incident::Audited(audited) = &mut incident
        {
            let device = audited.conversation.device.clone();
            let kinds = self.audited.entry(device).or_default();
            // Half of the table is left to refusals.
            if *kinds >= TALLIES_PER_DEVICE_MAX || self.all.len() >= TALLIES_MAX / 2 {
                audited.detail.clear();
            } else {
                *kinds += 1;
            }
        }
        if !self.all.contains_key(&incident) {
            if self.all.len() >= TALLIES_MAX && !matches!(incident, Incident::Lost(_)) {
                return false;
            }
            if let Incident::Refused(refusal) = &incident {
                *self.refusals.entry(group(refusal).0).or_default() += 1;
            }
        }
        let tally = self.all.entry(incident).or_insert(Tally {
            unlogged: None,
            last_at: at,
            gap: Duration::ZERO,
            logged_at: at,
            next_at: at,
            interval: TALLY_INTERVAL,
        });
        let (sum, _) = tally.unlogged.get_or_insert((0, at));
        *sum = sum.saturating_add(amount);
        // The device may have got through in the pause, which has ended the former refusal.
        let gap = at.saturating_duration_since(tally.last_at);
        let has_resumed = gap > tally.gap.max(TALLY_INTERVAL) * 3 / 2;
        if has_resumed && tally.interval <= TALLY_INTERVAL_MAX {
            tally.next_at = tally.next_at.min(tally.logged_at + TALLY_RESUMED_INTERVAL);
        }
        tally.gap = gap;
        tally.last_at = tally.last_at.max(at);
        self.due_at = Some(
            self.due_at
                .map_or(tally.next_at, |it| it.min(tally.next_at)),
        );
        true
    }

    /// Logs the tallies that are due, or all of them (`is_last`).
    pub(super) fn log(
        &mut self,
        (interval_max, is_last): (Duration, bool),
        neighbours: &mut Neighbours,
        events: &mut Events,
    ) {
        let now = events.now;
        if !is_last && self.due_at.is_none_or(|due_at| now < due_at) {
            return;
        }
        let begin = events.records.len();
        for (incident, tally) in &mut self.all {
            let is_due = is_last || now >= tally.next_at;
            if let Some((amount, first_at)) = tally.unlogged.take_if(|_| is_due) {
                let first_ms = events.wall_ms(first_at);
                let (device, event) = describe(incident, amount, first_ms, (neighbours, now));
                events.push(device, tally.last_at, event);
                tally.logged_at = now;
                tally.next_at = now + tally.interval.min(interval_max);
                tally.interval = (2 * tally.interval).min(interval_max);
            }
        }
        events.records[begin..].sort_by_key(|record| record.time_ms);
        let waiting = self.all.values().filter(|tally| tally.unlogged.is_some());
        self.due_at = waiting.map(|tally| tally.next_at).min();
    }

    /// Forgets what has not happened for twice the longest interval.
    pub(super) fn scan(&mut self, interval_max: Duration, now: Instant) {
        let is_recent = |tally: &Tally| now < tally.last_at + 2 * interval_max;
        self.all
            .retain(|_, tally| tally.unlogged.is_some() || is_recent(tally));
        self.refusals.clear();
        self.audited.clear();
        for incident in self.all.keys() {
            if let Incident::Audited(audited) = incident {
                let device = audited.conversation.device.clone();
                *self.audited.entry(device).or_default() += 1;
            }
            if let Incident::Refused(refusal) = incident {
                *self.refusals.entry(group(refusal).0).or_default() += 1;
            }
        }
    }
}

/// Whose table a refusal is in, and its size. Anybody can cause one of an unknown source.
fn group(refusal: &Refusal) -> (Option<DeviceId>, usize) {
    let is_unknown = [
        RefusalReason::SourceNotPermitted,
        RefusalReason::ServerSourceNotPermitted,
    ]
    .contains(&refusal.reason);
    match &refusal.device {
        Some(device) if !is_unknown => (Some(device.clone()), TALLIES_PER_DEVICE_MAX),
        Some(_) | None => (None, UNKNOWN_SOURCES_MAX),
    }
}

fn describe<'a>(
    incident: &'a Incident,
    count: u64,
    first_ms: u64,
    (neighbours, now): (&mut Neighbours, Instant),
) -> (Option<&'a DeviceId>, Event) {
    match incident {
        Incident::Refused(refusal) => {
            let mac = refusal
                .source
                .and_then(|ip| neighbours.current_mac(ip, now));
            let permitted = refusal.permitted.iter().take(PERMITTED_NETWORKS_MAX);
            let refused = v1::Refused {
                reason: refusal.reason.to_string(),
                count,
                first_ms,
                source: text(refusal.source),
                listen: text(refusal.listen),
                service: text(refusal.service.as_ref()),
                permitted: permitted.map(network).collect(),
                detail: bounded_text(&refusal.detail),
                source_mac: text(mac),
            };
            (refusal.device.as_ref(), Event::Refused(refused))
        }
        Incident::Audited(audited) => {
            let record = v1::Audited {
                conversation: Some(audited.conversation.to_wire()),
                reason: audited.reason.to_string(),
                detail: bounded_text(&audited.detail),
                count,
                audited_rules: audited.rules.to_string(),
            };
            (Some(&audited.conversation.device), Event::Audited(record))
        }
        Incident::Rejected(conversation, rejection) => {
            let rejected = v1::Rejected {
                conversation: Some(conversation.to_wire()),
                rejection: rejection.to_string(),
                count,
            };
            (Some(&conversation.device), Event::Rejected(rejected))
        }
        Incident::Cut(device, reason) => {
            let reason = reason.to_string();
            let flows = v1::FlowsCut { reason, count };
            (Some(device), Event::FlowsCut(flows))
        }
        Incident::Observed(device, service) => {
            let service = service.to_string();
            let flows = v1::FlowsObserved { service, count };
            (Some(device), Event::FlowsObserved(flows))
        }
        Incident::ArchiveGap(device, reason) => {
            let reason = (*reason).to_owned();
            let bytes = count;
            let gap = v1::ArchiveGap { reason, bytes };
            (device.as_ref(), Event::ArchiveGap(gap))
        }
        Incident::Lost(reason) => {
            let lost = v1::EventsLost {
                count,
                reason: (*reason).to_owned(),
                ..v1::EventsLost::default()
            };
            (None, Event::EventsLost(lost))
        }
    }
}

fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// As routes write it: one address has no prefix.
fn network(network: &ipnet::IpNet) -> String {
    if network.prefix_len() == network.max_prefix_len() {
        network.addr().to_string()
    } else {
        network.to_string()
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv6Addr};

    use super::super::limits::TALLY_INTERVAL_MAX;
    use super::super::observation::{Audited, ConversationKey};
    use super::*;

    fn refusal(reason: RefusalReason, source: u128) -> Incident {
        Incident::Refused(Refusal {
            source: Some(IpAddr::from(Ipv6Addr::from(source))),
            ..Refusal::of(&"ct-2".parse().unwrap(), &"pacs".parse().unwrap(), reason)
        })
    }

    fn log(tallies: &mut Tallies, now: Instant, is_last: bool) -> Vec<v1::Refused> {
        let mut events = Events {
            now,
            ..Events::new()
        };
        let neighbours = &mut Neighbours::default();
        tallies.log((TALLY_INTERVAL_MAX, is_last), neighbours, &mut events);
        let refused = |record: v1::Record| {
            let Some(Event::Refused(refused)) = record.event else {
                panic!("{record:?}");
            };
            refused
        };
        events.records.into_iter().map(refused).collect()
    }

    #[test]
    fn a_device_that_is_refused_each_second_for_an_hour_has_few_records_with_all_counts() {
        let mut tallies = Tallies::default();
        let start = sys::clock::monotonic();
        let mut records = Vec::new();
        for second in 0..3_600 {
            let now = start + Duration::from_secs(second);
            tallies.add(refusal(RefusalReason::Denied, 1), now, 1);
            records.extend(log(&mut tallies, now, second == 3_599));
            assert!(!records.is_empty(), "the first is logged at once");
        }
        assert_eq!(records.iter().map(|it| it.count).sum::<u64>(), 3_600);
        assert!(records.len() < 25, "{}", records.len());
    }

    #[test]
    fn a_refusal_that_comes_back_after_a_pause_is_logged_soon() {
        let mut tallies = Tallies::default();
        let start = sys::clock::monotonic();
        let logged = (0..260).chain(265..290).filter(|second| {
            let now = start + Duration::from_secs(*second);
            tallies.add(refusal(RefusalReason::Denied, 1), now, 1);
            !log(&mut tallies, now, false).is_empty()
        });
        assert!(logged.collect::<Vec<_>>().ends_with(&[127, 255, 275]));
    }

    #[test]
    fn audited_messages_of_ever_new_kinds_are_all_counted_in_a_bounded_table() {
        let mut tallies = Tallies::default();
        let now = sys::clock::monotonic();
        for kind in 0..1_000 {
            let audited = Audited {
                conversation: ConversationKey {
                    device: "ct-2".parse().unwrap(),
                    service: "pacs".parse().unwrap(),
                    protocol: protocols::protocol::Protocol::Dicom,
                    is_reverse: false,
                },
                rules: routes::RulesDigest::of(&Default::default()),
                reason: RefusalReason::MessageRefused,
                detail: format!("sop_classes: C-STORE-RQ 1.{kind}"),
            };
            tallies.add(Incident::Audited(audited), now, 1);
        }
        assert_eq!(tallies.all.len(), TALLIES_PER_DEVICE_MAX + 1);
        let counts = tallies.all.values().map(|it| it.unlogged.unwrap().0);
        assert_eq!(counts.sum::<u64>(), 1_000);
    }

    #[test]
    fn a_scan_is_counted_in_a_bounded_table_and_hides_no_device() {
        let mut tallies = Tallies::default();
        let now = sys::clock::monotonic();
        for source in 0..20_000 {
            tallies.add(refusal(RefusalReason::SourceNotPermitted, source), now, 1);
        }
        tallies.add(refusal(RefusalReason::Denied, 7), now, 1);
        let records = log(&mut tallies, now, false);
        assert_eq!(records.len(), UNKNOWN_SOURCES_MAX + 2);
        assert_eq!(records.iter().map(|it| it.count).sum::<u64>(), 20_001);
        assert!(
            records
                .iter()
                .any(|it| it.reason == "DENIED" && it.source == "::7")
        );
        let later = now + 2 * TALLY_INTERVAL_MAX;
        tallies.scan(TALLY_INTERVAL_MAX, later);
        tallies.add(
            refusal(RefusalReason::SourceNotPermitted, 0xffff_ffff),
            later,
            1,
        );
        assert!(!log(&mut tallies, later, false)[0].source.is_empty());
    }
}
