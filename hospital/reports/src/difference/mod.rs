//! The difference report: what is missing, unknown or changed since the last signed one.
//!
//! A report has only its differences, and no copy of the device list: the changes come from the
//! collector's events. So a quiet month at 10 000 devices is a small document.

mod differences;
mod print;
mod signed;

use collector_api::event::{EventKind, LOSSES};
use collector_api::{CollectorClient, v1};
use common::error::Error;
use serde::{Deserialize, Serialize};

pub use self::signed::{SignedReport, list, store};
use crate::events::read_events;
use crate::limits::FIRST_REPORT_MS;
use inventory::Snapshot;
use inventory::import::Plan;

/// What differs at the end of a period. Its JSON is what is signed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The time of its end in UTC, such as `2026-12-26-031502`.
    pub name: String,
    pub from_ms: u64,
    pub to_ms: u64,
    /// The name of the signed report before it, or empty.
    pub previous: String,
    /// The SHA-256 of that report's JSON in hex, or empty.
    pub previous_sha256: String,
    /// The id of the last event that the collector had when it was made.
    pub last_event_id: u64,
    /// The file that the devices were also compared with, or empty.
    pub against: String,
    /// How many devices are in service.
    pub devices: usize,
    pub comment: String,
    /// Why differences may be missing; sentences for people.
    pub caveats: Vec<String>,
    /// By kind, then id.
    #[serde(rename = "findings")]
    pub differences: Vec<Difference>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    pub kind: Kind,
    pub id: String,
    /// What and where that is.
    pub what: String,
    /// The difference, for people. Its dates are in UTC.
    pub detail: String,
}

/// A section of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Enrolled or listed, and not there.
    Missing,
    /// There, and not enrolled or not listed.
    Unknown,
    /// It states another software version than before, or than was declared.
    ChangedVersion,
    /// It talks to another peer than before.
    ChangedPeer,
    /// First seen, revoked or retired since the previous report.
    AddedOrRemoved,
}

#[derive(Debug, Clone, Default)]
pub struct History {
    /// Changes of versions and servers, and losses of events.
    pub events: Vec<v1::Event>,
    /// Whether there are more than were read.
    pub is_truncated: bool,
    /// When the collector's store was created.
    pub created_ms: u64,
}

impl Kind {
    /// In the order of a report.
    pub const ALL: [Self; 5] = [
        Self::Missing,
        Self::Unknown,
        Self::ChangedVersion,
        Self::ChangedPeer,
        Self::AddedOrRemoved,
    ];

    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Missing => "Missing",
            Self::Unknown => "Unknown",
            Self::ChangedVersion => "Changed version",
            Self::ChangedPeer => "Changed peer",
            Self::AddedOrRemoved => "Added or removed",
        }
    }
}

impl Report {
    /// Since when the report that follows `previous` needs events. That includes the period of
    /// `previous`: a gateway that was cut off delivers its events late.
    #[must_use]
    pub fn history_since_ms(previous: Option<&SignedReport>, now_ms: u64) -> u64 {
        previous.map_or(now_ms.saturating_sub(FIRST_REPORT_MS), |signed| {
            signed.report.from_ms
        })
    }

    /// Finds the differences. `against` is the name of a file, and its comparison with `snapshot`.
    #[must_use]
    pub fn new(
        snapshot: &Snapshot,
        history: &History,
        previous: Option<&SignedReport>,
        against: Option<(&str, &Plan)>,
    ) -> Self {
        let time = inventory::export::time(snapshot.now_ms);
        let first_ms = snapshot.now_ms.saturating_sub(FIRST_REPORT_MS);
        let mut report = Self {
            name: time.replace('T', "-").replace([':', 'Z'], ""),
            from_ms: previous.map_or(first_ms, |it| it.report.to_ms),
            last_event_id: history.events.iter().map(|it| it.id).max().unwrap_or(0),
            to_ms: snapshot.now_ms,
            previous: previous.map_or(String::new(), |it| it.report.name.clone()),
            previous_sha256: previous.map_or(String::new(), |it| it.sha256.clone()),
            against: against.map_or("", |(name, _)| name).to_owned(),
            devices: snapshot.rows.iter().filter(|it| it.is_in_service()).count(),
            ..Self::default()
        };
        let reported_id = previous.map_or(0, |it| it.report.last_event_id);
        let mut history = history.clone();
        let is_unreported = |it: &v1::Event| it.time_ms >= report.from_ms || it.id > reported_id;
        history.events.retain(is_unreported);
        differences::find(&mut report, snapshot, &history, against.map(|it| it.1));
        report
    }

    pub fn of(&self, kind: Kind) -> impl Iterator<Item = &Difference> {
        self.differences.iter().filter(move |it| it.kind == kind)
    }
}

impl History {
    pub async fn load(
        collector: &CollectorClient,
        since_ms: u64,
        created_ms: u64,
    ) -> Result<Self, Error> {
        let changes = [EventKind::VersionChanged, EventKind::PeerChanged];
        let kinds = changes.into_iter().chain(LOSSES);
        let read = read_events(collector, kinds.collect(), since_ms).await?;
        Ok(Self {
            events: read.events,
            is_truncated: read.more,
            created_ms,
        })
    }
}
