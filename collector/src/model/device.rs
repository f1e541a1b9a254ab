//! What was observed of one device.

use std::collections::BTreeMap;

use alarms::volume::{Counts, Limits, Series};
use collector_api::v1::{
    Alarm, Answers, ConversationId, Event, ObservedCertificate, ObservedFact, RuleAudit,
};
use common::ids::GatewayId;
use common::time::{DAY_MS, HOUR_MS, is_future};

use super::active_hours::ActiveHours;
use super::passwords::Passwords;
use crate::limits::COUNT_MAX;

/// One device. Times are 0 for never.
#[derive(Clone, Debug, Default)]
pub(crate) struct Device {
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
    /// The edge that last reported it.
    pub(crate) gateway: String,
    pub(crate) conversations: Vec<Conversation>,
    /// By name; the current value of a name comes first.
    pub(crate) facts: Vec<ObservedFact>,
    /// The latest first.
    pub(crate) certificates: Vec<ObservedCertificate>,
    pub(crate) active_hours: ActiveHours,
    /// Its `last_seen_ms` when it was reported as silent.
    pub(crate) silent_since_ms: u64,
    pub(crate) last_refusal: Option<Box<Event>>,
    pub(crate) last_archive_gap_ms: u64,
    /// The latest first.
    pub(crate) alarms: Vec<Alarm>,
}

/// The traffic of a conversation after an alarm of volume.
#[derive(Clone, Debug, Default)]
pub(crate) struct LaterVolume {
    pub(crate) since_ms: u64,
    pub(crate) series: Series,
}

/// One conversation; the fields are those of the contract's `Conversation`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Conversation {
    /// Names it in the tables of counters.
    pub(crate) number: u64,
    pub(crate) service: String,
    pub(crate) protocol: String,
    pub(crate) reverse: bool,
    pub(crate) first_seen_ms: u64,
    pub(crate) last_seen_ms: u64,
    pub(crate) edge: String,
    pub(crate) core: String,
    pub(crate) server: String,
    /// The `IP:PORT` that the device connects to, or empty.
    pub(crate) listen: String,
    pub(crate) device_tls: String,
    pub(crate) server_tls: String,
    pub(crate) plaintext_fallback: bool,
    pub(crate) message_kinds: Vec<String>,
    /// Of `message_kinds`; 0 or missing for those that an earlier version has stored.
    pub(crate) kinds_first_seen_ms: Vec<u64>,
    pub(crate) server_facts: BTreeMap<String, String>,
    pub(crate) passwords: Passwords,
    pub(crate) answers: Option<Answers>,
    pub(crate) audit: Option<Box<RuleAudit>>,
    /// Of rules that `audit` does not name, or not yet. It is not stored.
    pub(crate) other_audit: Option<Box<RuleAudit>>,
    /// Of the day of its last counter, if they were needed. They are not stored.
    pub(crate) volume_limits: Option<Box<Limits>>,
    /// It is not stored.
    pub(crate) later_volume: Option<Box<LaterVolume>>,
    /// Its traffic of the last day by hour since 1970, so that the list needs no query.
    pub(crate) recent: Vec<(u64, Traffic)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Traffic {
    pub(crate) flows: u64,
    pub(crate) bytes_sent: u64,
    pub(crate) bytes_received: u64,
}

impl Device {
    pub(crate) fn fact(&self, name: &str) -> Option<&str> {
        let found = self.facts.iter().find(|fact| fact.name == name);
        found.map(|fact| fact.value.as_str())
    }

    /// The current value of each name.
    pub(crate) fn current_facts(&self) -> impl Iterator<Item = &ObservedFact> {
        let by_name = self.facts.chunk_by(|one, next| one.name == next.name);
        by_name.filter_map(<[_]>::first)
    }

    pub(crate) fn find(&self, id: &ConversationId) -> Option<usize> {
        self.conversations.iter().position(|known| {
            known.service == id.service
                && known.protocol == id.protocol
                && known.reverse == id.reverse
        })
    }

    pub(crate) fn mark_active(&mut self, index: usize, time_ms: u64) {
        let conversation = &mut self.conversations[index];
        conversation.first_seen_ms = conversation.first_seen_ms.min(time_ms);
        conversation.last_seen_ms = conversation.last_seen_ms.max(time_ms);
        conversation.passwords.mark_active(time_ms);
        self.first_seen_ms = self.first_seen_ms.min(time_ms);
        self.last_seen_ms = self.last_seen_ms.max(time_ms);
        self.active_hours.mark(time_ms / HOUR_MS);
    }

    /// Replaces times that a clock which was ahead has written. They would hide all activity and
    /// every pause until their date.
    pub(crate) fn replace_future_times(&mut self, now_ms: u64) {
        // A refusal that later traffic has ended would get the same time as that, and count again.
        let last_seen_ms = self.last_seen_ms;
        self.last_refusal
            .take_if(|event| is_future(last_seen_ms, now_ms) && event.time_ms < last_seen_ms);
        let conversations = self.conversations.iter_mut().map(|it| &mut it.last_seen_ms);
        let facts = self.facts.iter_mut().map(|it| &mut it.last_seen_ms);
        let certificates = self.certificates.iter_mut().map(|it| &mut it.last_seen_ms);
        let refusal = self.last_refusal.iter_mut().map(|it| &mut it.time_ms);
        let alarms = self.alarms.iter_mut();
        let alarms = alarms.flat_map(|it| [&mut it.time_ms, &mut it.repeated_ms]);
        let own = [
            &mut self.last_seen_ms,
            &mut self.silent_since_ms,
            &mut self.last_archive_gap_ms,
        ];
        let times = conversations
            .chain(facts)
            .chain(certificates)
            .chain(refusal)
            .chain(alarms)
            .chain(own);
        for time_ms in times.filter(|ms| is_future(**ms, now_ms)) {
            *time_ms = now_ms;
        }
        for conversation in &mut self.conversations {
            conversation
                .recent
                .retain(|(hour, _)| !is_future(hour * HOUR_MS, now_ms));
            let audit = conversation.audit.as_deref_mut().into_iter();
            let times = audit.flat_map(|it| [&mut it.since_ms, &mut it.last_ms]);
            let times = times.chain(&mut conversation.kinds_first_seen_ms);
            for time_ms in times.filter(|ms| is_future(**ms, now_ms)) {
                *time_ms = now_ms;
            }
        }
        if is_future(self.active_hours.to_stored().0 * HOUR_MS, now_ms + DAY_MS) {
            self.active_hours = ActiveHours::default();
        }
    }

    /// Records the edge that serves the conversation at `index`.
    pub(crate) fn set_edge(&mut self, index: usize, gateway: &GatewayId) {
        let gateway = gateway.as_str();
        for edge in [&mut self.gateway, &mut self.conversations[index].edge] {
            if edge != gateway {
                gateway.clone_into(edge);
            }
        }
    }
}

impl Conversation {
    /// Its name in the contract.
    pub(crate) fn id(&self, device_id: &str) -> ConversationId {
        ConversationId {
            device_id: device_id.to_owned(),
            service: self.service.clone(),
            protocol: self.protocol.clone(),
            reverse: self.reverse,
        }
    }

    /// When a kind of message was first seen; 0 if it was, at an unknown time.
    pub(crate) fn kind_first_seen_ms(&self, kind: &str) -> Option<u64> {
        let index = self.message_kinds.iter().position(|known| known == kind)?;
        Some(self.kinds_first_seen_ms.get(index).copied().unwrap_or(0))
    }

    /// Adds the traffic of an hour, if that is part of the last day.
    pub(crate) fn add_recent(&mut self, hour: u64, traffic: Traffic, now_ms: u64) {
        let first = Self::first_recent_hour(now_ms);
        if hour < first {
            return;
        }
        self.recent.retain(|(hour, _)| *hour >= first);
        match self.recent.iter_mut().find(|(known, _)| *known == hour) {
            Some((_, sum)) => *sum = sum.plus(traffic),
            None => self.recent.push((hour, traffic)),
        }
    }

    /// Its traffic of the last day.
    pub(crate) fn recent_traffic(&self, now_ms: u64) -> Traffic {
        let first = Self::first_recent_hour(now_ms);
        let recent = self.recent.iter().filter(|(hour, _)| *hour >= first);
        recent.fold(Traffic::default(), |sum, (_, traffic)| sum.plus(*traffic))
    }

    /// The last day is the present hour and the 23 before it.
    pub(crate) fn first_recent_hour(now_ms: u64) -> u64 {
        (now_ms / HOUR_MS).saturating_sub(23)
    }
}

impl Traffic {
    pub(crate) fn counts(self) -> Counts {
        [self.flows, self.bytes_sent, self.bytes_received]
    }

    /// The sum, limited.
    pub(crate) fn plus(self, other: Self) -> Self {
        let sum = |one: u64, other: u64| one.saturating_add(other).min(COUNT_MAX);
        Self {
            flows: sum(self.flows, other.flows),
            bytes_sent: sum(self.bytes_sent, other.bytes_sent),
            bytes_received: sum(self.bytes_received, other.bytes_received),
        }
    }
}
