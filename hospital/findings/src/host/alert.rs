//! Something that another tool reports of a host. It has nothing of the traffic's content.

use std::net::IpAddr;

use collector_api::alert::AlertKind;
use collector_api::v1;
use serde::{Deserialize, Serialize};

use super::port::Transport;
use crate::limits::ALERT_CURRENT_MS;
use crate::severity::Severity;

/// It is stored as JSON under these names; most are those of the contract's `HostAlert`. One that
/// has ended is retained, so that importing its file again does not bring it back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub kind: String,
    pub id: String,
    pub port: Option<(Transport, u16)>,
    pub title: String,
    /// `None` where only its absence is known.
    #[serde(with = "severity_name")]
    pub severity: Option<Severity>,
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
    pub fn new(kind: AlertKind, id: &str, severity: Severity) -> Self {
        Self {
            kind: kind.to_string(),
            id: id.to_owned(),
            severity: Some(severity),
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

    pub fn is(&self, kind: AlertKind) -> bool {
        self.kind == kind.as_str()
    }

    pub(super) fn is_of_scan(&self) -> bool {
        self.is(AlertKind::Vulnerability)
    }

    pub fn is_same(&self, other: &Self) -> bool {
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
        let is_current = self.is_current(now_ms);
        (
            is_current,
            self.is_of_scan(),
            self.severity,
            self.last_seen_ms,
        )
    }

    pub fn to_wire(&self) -> v1::HostAlert {
        let port = |(by, number): (Transport, u16)| format!("{}/{number}", by.as_str());
        v1::HostAlert {
            kind: self.kind.clone(),
            id: self.id.clone(),
            title: self.title.clone(),
            severity: self.severity.map_or("", Severity::as_str).to_owned(),
            cves: self.cves.clone(),
            port: self.port.map(port).unwrap_or_default(),
            peer: self.peer.map(|it| it.to_string()).unwrap_or_default(),
            is_source: self.is_source,
            first_seen_ms: self.first_seen_ms,
            last_seen_ms: self.last_seen_ms,
        }
    }
}

/// A severity is stored as its name, and none as the empty text.
mod severity_name {
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::severity::Severity;

    pub(super) fn serialize<S: Serializer>(
        severity: &Option<Severity>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(severity.map_or("", Severity::as_str))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Severity>, D::Error> {
        let name = String::deserialize(deserializer)?;
        Ok((!name.is_empty()).then(|| Severity::named(&name)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_severity_is_stored_as_its_name_and_none_as_the_empty_text() {
        let high = Alert::new(AlertKind::Notice, "a", Severity::High);
        for (alert, name) in [(high, "high"), (Alert::default(), "")] {
            let stored = serde_json::to_value(&alert).unwrap();
            assert_eq!(stored["severity"], name);
            assert_eq!(serde_json::from_value::<Alert>(stored).unwrap(), alert);
        }
    }
}
