//! Something that another tool reports of a host. It has nothing of the traffic's content.

use std::net::IpAddr;

use collector_api::{alert, v1};
use serde::{Deserialize, Serialize};

use super::port::Transport;
use crate::limits::ALERT_CURRENT_MS;

/// It is stored as JSON under these names; most are those of the contract's `HostAlert`. One that
/// has ended is retained, so that importing its file again does not bring it back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub kind: String,
    pub id: String,
    pub port: Option<(Transport, u16)>,
    pub title: String,
    pub severity: String,
    pub cves: Vec<String>,
    pub peer: Option<IpAddr>,
    pub is_source: bool,
    /// The scripts that its scan has selected.
    pub scripts: String,
    pub first_seen_ms: u64,
    pub last_seen_ms: u64,
    /// When the collector got the entry of `last_seen_ms`.
    pub stored_ms: u64,
    /// When a scan last found it to be gone, or 0.
    pub closed_ms: u64,
}

impl Alert {
    pub fn new(kind: &str, id: &str, severity: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: id.to_owned(),
            severity: severity.to_owned(),
            ..Self::default()
        }
    }

    /// A scan's result lasts until another contradicts it. An event of a log ages from its import,
    /// so that those of an old file are seen too.
    pub fn is_current(&self, now_ms: u64) -> bool {
        if self.is_of_scan() {
            self.closed_ms <= self.last_seen_ms
        } else {
            now_ms.saturating_sub(self.stored_ms) < ALERT_CURRENT_MS
        }
    }

    pub(super) fn is_of_scan(&self) -> bool {
        self.kind == alert::VULNERABILITY
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        (&self.id, &self.kind, self.port) == (&other.id, &other.kind, other.port)
    }

    /// Adds another record of the same alert: the first has the peer, the last all else.
    pub(super) fn merge(&mut self, other: Self) {
        let first = if other.first_seen_ms < self.first_seen_ms {
            (other.first_seen_ms, other.peer, other.is_source)
        } else {
            (self.first_seen_ms, self.peer, self.is_source)
        };
        if other.last_seen_ms > self.last_seen_ms {
            let closed_ms = self.closed_ms;
            *self = Self { closed_ms, ..other };
        }
        (self.first_seen_ms, self.peer, self.is_source) = first;
    }

    /// Of too many, the one with the lowest rank is deleted.
    pub(super) fn rank(&self, now_ms: u64) -> impl Ord + use<> {
        let mut severities = ["low", "medium", "high", "critical"].into_iter();
        let severity = severities.position(|it| it == self.severity);
        let is_current = self.is_current(now_ms);
        (is_current, self.is_of_scan(), severity, self.last_seen_ms)
    }

    pub fn to_wire(&self) -> v1::HostAlert {
        let port = |(by, number): (Transport, u16)| format!("{}/{number}", by.as_str());
        v1::HostAlert {
            kind: self.kind.clone(),
            id: self.id.clone(),
            title: self.title.clone(),
            severity: self.severity.clone(),
            cves: self.cves.clone(),
            port: self.port.map(port).unwrap_or_default(),
            peer: self.peer.map(|it| it.to_string()).unwrap_or_default(),
            is_source: self.is_source,
            first_seen_ms: self.first_seen_ms,
            last_seen_ms: self.last_seen_ms,
        }
    }
}
