//! What the collector has in memory: everything but events and the history of counters.
//!
//! Nothing durable is changed here directly. [`Changes`] has copies, the store commits them, and
//! only then are they applied; so a failed write leaves no trace.

mod active_hours;
pub(crate) mod answers;
pub(crate) mod audit;
mod device;
mod feed;
mod passwords;
mod reporter;
mod unique_facts;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

pub(crate) use active_hours::ActiveHours;
use collector_api::event::EventKind;
use collector_api::v1::Event;
use common::time::HOUR_MS;
pub(crate) use device::{Conversation, Device, LaterVolume, Traffic};
pub(crate) use feed::{
    Feed, FeedAddress, FeedChange, FeedCredentials, FeedFile, FeedSource, FeedStatus, Remark,
    Validators,
};
use findings::host::Host;
use findings::host::scanned::Scans;
pub(crate) use reporter::{Assignment, FormerEdge, Log, RecordKey, Reporter};
pub(crate) use unique_facts::UniqueFacts;

use crate::limits::HOSTS_MAX;

#[derive(Debug, Default)]
pub(crate) struct Observations {
    pub(crate) devices: BTreeMap<String, Device>,
    /// An index of `devices`, whose facts change only in [`Self::apply`].
    pub(crate) unique_facts: UniqueFacts,
    pub(crate) hosts: BTreeMap<IpAddr, Host>,
    pub(crate) scans: Arc<Scans>,
    pub(crate) reporters: BTreeMap<String, Reporter>,
    pub(crate) assignments: HashMap<String, Assignment>,
    pub(crate) meta: Meta,
    /// Devices whose latest activity is not stored yet.
    pub(crate) unsaved: HashSet<String>,
}

/// Single values of the store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Meta {
    pub(crate) created_ms: u64,
    pub(crate) last_event_id: u64,
    /// Of conversations and logs. None is used twice, since their rows outlive them.
    pub(crate) last_number: u64,
    /// When detail was last deleted early, and what.
    pub(crate) deleted_early_ms: u64,
    pub(crate) deleted_early: String,
}

#[derive(Debug)]
pub(crate) struct Changes {
    pub(crate) devices: HashMap<String, Device>,
    /// Those of `devices` whose facts, certificates or set of conversations have changed.
    pub(crate) details: HashSet<String>,
    pub(crate) removed_devices: Vec<String>,
    pub(crate) hosts: HashMap<IpAddr, Host>,
    /// Removed after `hosts` are written.
    pub(crate) removed_hosts: Vec<IpAddr>,
    /// Those that `hosts` displace last.
    pub(crate) protected_hosts: HashSet<IpAddr>,
    /// What is stored of scanners, and what replaces it.
    pub(crate) scans: Option<[Arc<Scans>; 2]>,
    pub(crate) reporters: Vec<Reporter>,
    pub(crate) assignments: HashMap<String, Assignment>,
    pub(crate) events: Vec<Event>,
    /// Traffic to add, by hour since 1970 and number of the conversation.
    pub(crate) traffic: Vec<((u64, u64), Traffic)>,
    pub(crate) records: HashSet<RecordKey>,
    /// Only stored; `Feeds` has the feeds in memory.
    pub(crate) feed: Option<FeedChange>,
    pub(crate) meta: Meta,
}

impl Observations {
    pub(crate) fn apply(&mut self, changes: Changes) {
        for (id, device) in changes.devices {
            self.unsaved.remove(&id);
            let before = self.devices.get(&id);
            self.unique_facts.update(&id, before, Some(&device));
            self.devices.insert(id, device);
        }
        for id in &changes.removed_devices {
            let removed = self.devices.remove(id);
            self.unique_facts.update(id, removed.as_ref(), None);
        }
        self.hosts.extend(changes.hosts);
        for address in &changes.removed_hosts {
            self.hosts.remove(address);
        }
        if let Some([_, scans]) = changes.scans {
            self.scans = scans;
        }
        for reporter in changes.reporters {
            self.reporters.insert(reporter.gateway.clone(), reporter);
        }
        self.assignments.extend(changes.assignments);
        self.meta = changes.meta;
    }
}

impl Changes {
    pub(crate) fn to(observations: &Observations) -> Self {
        Self {
            devices: HashMap::new(),
            details: HashSet::new(),
            removed_devices: Vec::new(),
            hosts: HashMap::new(),
            removed_hosts: Vec::new(),
            protected_hosts: HashSet::new(),
            scans: None,
            reporters: Vec::new(),
            assignments: HashMap::new(),
            events: Vec::new(),
            traffic: Vec::new(),
            records: HashSet::new(),
            feed: None,
            meta: observations.meta.clone(),
        }
    }

    /// Whether there is anything besides the time of a gateway's last report.
    pub(crate) fn needs_commit(&self) -> bool {
        !(self.devices.is_empty()
            && self.removed_devices.is_empty()
            && self.hosts.is_empty()
            && self.removed_hosts.is_empty()
            && self.scans.is_none()
            && self.assignments.is_empty()
            && self.events.is_empty()
            && self.records.is_empty())
    }

    /// Takes the copy of a device out, to be changed and handed to [`Self::put_device`].
    pub(crate) fn take_device(
        &mut self,
        observations: &Observations,
        id: &str,
    ) -> (String, Device) {
        self.devices.remove_entry(id).unwrap_or_else(|| {
            let stored = observations.devices.get(id).cloned();
            (id.to_owned(), stored.unwrap_or_default())
        })
    }

    pub(crate) fn put_device(&mut self, id: String, device: Device) {
        self.devices.insert(id, device);
    }

    /// Adds what was seen of a host to what is known of it.
    pub(crate) fn add_host(&mut self, observations: &Observations, address: IpAddr, seen: Host) {
        let stored = || {
            observations
                .hosts
                .get(&address)
                .cloned()
                .unwrap_or_default()
        };
        self.hosts.entry(address).or_insert_with(stored).merge(seen);
    }

    pub(crate) fn replace_scans(&mut self, observations: &Observations, scans: Scans) {
        if *observations.scans != scans {
            self.scans = Some([Arc::clone(&observations.scans), Arc::new(scans)]);
        }
    }

    /// Whether a further host would displace none.
    pub(crate) fn has_capacity_for_host(&self, observations: &Observations) -> bool {
        observations.hosts.len() + self.hosts.len() < HOSTS_MAX
    }

    /// Removes the hosts that were reported longest ago, if there would be too many.
    pub(crate) fn limit_hosts(&mut self, observations: &Observations) {
        if observations.hosts.len() + self.hosts.len() <= HOSTS_MAX {
            return;
        }
        let unchanged = observations
            .hosts
            .iter()
            .filter(|it| !self.hosts.contains_key(it.0));
        let all = unchanged.chain(&self.hosts).map(|(address, host)| {
            (
                self.protected_hosts.contains(address),
                host.stored_ms,
                *address,
            )
        });
        let mut all: Vec<_> = all.collect();
        all.sort_unstable();
        all.truncate(all.len().saturating_sub(HOSTS_MAX));
        self.removed_hosts
            .extend(all.into_iter().map(|(_, _, address)| address));
    }

    /// Adds an event, and returns it with its id.
    pub(crate) fn push_event(&mut self, event: Event) -> &Event {
        self.meta.last_event_id += 1;
        let id = self.meta.last_event_id;
        self.events.push(Event { id, ..event });
        &self.events[self.events.len() - 1]
    }

    /// A number for a new conversation or log.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.meta.last_number += 1;
        self.meta.last_number
    }
}

/// An event that the collector itself has found; `device_id` may be empty.
pub(crate) fn own_event(kind: EventKind, device_id: &str, time_ms: u64, message: String) -> Event {
    Event {
        time_ms,
        kind: kind.to_string(),
        device_id: device_id.to_owned(),
        message,
        ..Event::default()
    }
}

/// A duration for people, rounded down.
pub(crate) fn duration_text(ms: u64) -> String {
    match ms / HOUR_MS {
        0..2 if ms < 120_000 => format!("{} seconds", ms / 1000),
        0..2 => format!("{} minutes", ms / 60_000),
        hours @ 2..72 => format!("{hours} hours"),
        hours => format!("{} days", hours / 24),
    }
}
