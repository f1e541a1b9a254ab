//! A record for a SIEM before it has a format: its stream, its number, and what it reports.

use std::fmt;

use collector_api::event::EventKind;
use collector_api::finding::UNRATED;
use collector_api::v1;
use common::time::parse_rfc3339;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// An event, a change of a finding, a line of an audit log, or a notice about one of these streams.
#[derive(Clone, Debug)]
pub struct Record {
    pub(super) stream: Stream,
    /// Consecutive within the stream, from 1.
    pub(super) number: u64,
    pub(super) time_ms: u64,
    pub(super) body: Body,
}

#[derive(Clone, Debug)]
pub(super) enum Body {
    Event(Box<v1::Event>),
    Change(Box<v1::FindingChange>),
    /// The fields of the line, without `seq` and `time`.
    Audit(Map<String, Value>),
    /// The numbers from `first` to that of the record no longer exist.
    Gap {
        first: u64,
    },
    /// A line that was sent is no longer in the audit log; the stream continues after this number.
    Rewound,
}

/// A sequence of records with numbers of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stream {
    Events,
    Findings,
    /// Of the node with this id.
    Audit(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum StreamKind {
    Events,
    Findings,
    Audit,
}

/// The values are OCSF's `severity_id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Informational = 1,
    Low = 2,
    Medium = 3,
    High = 4,
    Critical = 5,
}

/// How a call in an audit log ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub(super) enum CallOutcome {
    Allowed,
    Denied,
    Failed,
}

impl Record {
    #[must_use]
    pub fn event(event: v1::Event) -> Self {
        Self {
            stream: Stream::Events,
            number: event.id,
            time_ms: event.time_ms,
            body: Body::Event(Box::new(event)),
        }
    }

    #[must_use]
    pub fn change(change: v1::FindingChange) -> Self {
        Self {
            stream: Stream::Findings,
            number: change.id,
            time_ms: change.time_ms,
            body: Body::Change(Box::new(change)),
        }
    }

    /// The record of a line of a node's audit log; none if it is no JSON object with a number.
    #[must_use]
    pub fn audit(node: u64, line: &[u8]) -> Option<Self> {
        let mut fields: Map<String, Value> = serde_json::from_slice(line).ok()?;
        let number = fields.remove("seq")?.as_u64()?;
        let time = fields.remove("time");
        let time_ms = time.and_then(|it| parse_rfc3339(it.as_str()?));
        Some(Self {
            stream: Stream::Audit(node),
            number,
            time_ms: time_ms.unwrap_or(0),
            body: Body::Audit(fields),
        })
    }

    #[must_use]
    pub fn number(&self) -> u64 {
        self.number
    }

    /// A record that the collector makes now, about a stream.
    pub(super) fn notice(stream: Stream, number: u64, body: Body) -> Self {
        Self {
            stream,
            number,
            time_ms: sys::clock::wall_ms(),
            body,
        }
    }

    /// The same in each repetition. It has the time because a restored store uses numbers again.
    pub(super) fn uid(&self) -> String {
        format!("{}/{}/{}", self.stream, self.number, self.time_ms)
    }

    /// How many numbers it reports as missing.
    pub(super) fn missing(&self) -> u64 {
        match self.body {
            Body::Gap { first } => self.number - first + 1,
            Body::Event(_) | Body::Change(_) | Body::Audit(_) | Body::Rewound => 0,
        }
    }

    pub(super) fn severity(&self) -> Severity {
        match &self.body {
            Body::Event(event) => match event.alarm.as_ref().map(|it| &*it.severity) {
                Some("high") => Severity::High,
                Some("low") => Severity::Low,
                Some(_) | None => event.kind().map_or(Severity::Low, event_severity),
            },
            Body::Change(change) => match change.finding.as_ref().map(|it| &*it.severity) {
                Some("critical") => Severity::Critical,
                Some("high") => Severity::High,
                Some("low") => Severity::Low,
                Some(_) | None => Severity::Medium,
            },
            Body::Audit(fields) => {
                let outcome = fields
                    .get("outcome")
                    .and_then(|it| it.as_str()?.parse::<CallOutcome>().ok());
                match outcome {
                    Some(CallOutcome::Denied) => Severity::Medium,
                    Some(CallOutcome::Failed) => Severity::Low,
                    Some(CallOutcome::Allowed) | None => Severity::Informational,
                }
            }
            Body::Gap { .. } | Body::Rewound => Severity::High,
        }
    }

    /// Whether it is of a finding without a score. A format that has no value for an unknown
    /// severity uses [`severity`](Self::severity), so that the record is not filtered out.
    pub(super) fn is_unrated(&self) -> bool {
        let Body::Change(change) = &self.body else {
            return false;
        };
        change
            .finding
            .as_ref()
            .is_some_and(|finding| finding.severity == UNRATED)
    }
}

impl StreamKind {
    pub(super) const ALL: [Self; 3] = [Self::Events, Self::Findings, Self::Audit];
}

impl fmt::Display for Stream {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Events => out.write_str("events"),
            Self::Findings => out.write_str("findings"),
            Self::Audit(node) => write!(out, "audit/node-{node}"),
        }
    }
}

fn event_severity(kind: EventKind) -> Severity {
    match kind {
        EventKind::DeviceNew
        | EventKind::ConversationNew
        | EventKind::ActiveAgain
        | EventKind::GatewayStarted => Severity::Informational,
        EventKind::Refused
        | EventKind::Rejected
        | EventKind::Alarm
        | EventKind::FlowsCut
        | EventKind::Silent
        | EventKind::DuplicateHardware
        | EventKind::PeerChanged
        | EventKind::TlsChanged
        | EventKind::LogRestored
        | EventKind::RecordsIgnored
        | EventKind::DetailDeleted => Severity::Medium,
        EventKind::PlaintextFallback
        | EventKind::ArchiveGap
        | EventKind::FirewallGap
        | EventKind::SequenceGap
        | EventKind::StoreLost
        | EventKind::EventsLost => Severity::High,
        EventKind::VersionChanged
        | EventKind::FactChanged
        | EventKind::Audited
        | EventKind::FlowsObserved
        | EventKind::DuplicateAeTitle
        | EventKind::ClockWrong
        | EventKind::FeedAdded
        | EventKind::FeedRemoved
        | EventKind::AdvisoryChanged => Severity::Low,
    }
}
