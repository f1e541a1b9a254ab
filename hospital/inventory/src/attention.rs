//! What needs attention, the most urgent first. Empty when nothing does.

use common::text::counted_ungrouped;
use serde::{Deserialize, Serialize};

use crate::limits::{ARCHIVE_GAP_WARNING_MS, ATTENTION_DEVICES_MAX, CERTIFICATE_WARNING_MS};
use crate::phrases;
use crate::row::{Protection, Row, Source, State};
use crate::snapshot::Snapshot;

/// Rows or a gateway with the same problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Attention {
    /// The problem. As [`Query::attention`](crate::Query::attention) it selects all its rows.
    pub kind: AttentionKind,
    /// Whether data is not arriving or not protected now.
    pub urgent: bool,
    /// For people, such as `Silent: 3 devices`.
    pub message: String,
    /// For rows, the parts of `message`, from which a page makes it with its own format of numbers.
    pub title: Option<&'static str>,
    pub noun: Option<&'static str>,
    pub count: usize,
    /// The ids of the first of them, the most critical first.
    pub ids: Vec<String>,
}

/// A problem, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttentionKind {
    /// A gateway has no lease, has a fault, or does not report.
    Gateway,
    /// The collector warns of something.
    Collector,
    Refused,
    /// Servers reject or do not answer devices, or their routes fail.
    Failing,
    Silent,
    /// Traffic goes past the tunnel in plain text.
    Plaintext,
    /// Devices state the same hardware number.
    SameHardware,
    /// Devices are restricted or isolated.
    Contained,
    /// Devices have a route, and have never connected.
    NeverSeen,
    /// Devices have no recent traffic.
    Idle,
    /// Devices have traffic, and no answers that show its arrival.
    Unconfirmed,
    ArchiveGap,
    Certificate,
    /// Devices also talk past Ward.
    PastWard,
    /// Hosts are not enrolled.
    Unknown,
    /// Observed values contradict declared ones.
    Differs,
    /// Devices were first seen in the last 7 days.
    New,
    /// Devices have a fingerprint that nobody has named.
    Unnamed,
}

impl Snapshot {
    /// What needs attention, the most urgent first.
    #[must_use]
    pub fn attention(&self) -> Vec<Attention> {
        let of_process = |kind, urgent, message| Attention {
            kind,
            urgent,
            message,
            title: None,
            noun: None,
            count: 0,
            ids: Vec::new(),
        };
        let gateways = self.gateway_problems();
        let gateways = gateways.map(|(urgent, it)| of_process(AttentionKind::Gateway, urgent, it));
        let warnings = self.warnings.iter().cloned();
        let warnings = warnings.map(|it| of_process(AttentionKind::Collector, false, it));
        let rows = OF_ROWS.iter().filter_map(|item| self.of_rows(*item));
        let mut all: Vec<_> = gateways.chain(warnings).chain(rows).collect();
        all.sort_by_key(|item| !item.urgent);
        all
    }

    fn of_rows(
        &self,
        (kind, urgent, title): (AttentionKind, bool, &'static str),
    ) -> Option<Attention> {
        let rows = self.rows.iter();
        let mut rows: Vec<_> = rows.filter(|row| kind.concerns(row, self.now_ms)).collect();
        rows.sort_by_key(|row| row.criticality_rank());
        let noun = if rows.first()?.is_enrolled() {
            "device"
        } else {
            "host"
        };
        let first = rows.iter().take(ATTENTION_DEVICES_MAX);
        Some(Attention {
            kind,
            urgent,
            message: format!("{title}: {}", counted_ungrouped(rows.len(), noun)),
            title: Some(title),
            noun: Some(noun),
            count: rows.len(),
            ids: first.map(|row| row.id.clone()).collect(),
        })
    }

    fn gateway_problems(&self) -> impl Iterator<Item = (bool, String)> {
        self.gateways.iter().filter_map(|row| {
            let id = &row.gateway.id;
            if row.gateway.without_lease_ms.is_some() {
                return Some((
                    true,
                    format!("Gateway {id} has no contact with the cluster"),
                ));
            }
            if !row.gateway.faults.is_empty() {
                let faults = row.gateway.faults.join(", ");
                return Some((true, format!("Gateway {id} reports {faults}")));
            }
            match &row.reporter {
                Some(reporter) if !reporter.reporting => {
                    let since = phrases::clock(reporter.last_report_ms, self.now_ms);
                    Some((true, format!("Gateway {id} has not reported since {since}")))
                }
                None if self.is_observed => {
                    Some((false, format!("Gateway {id} has never reported")))
                }
                Some(_) | None => {
                    let unconfirmed = format!("Gateway {id} may have no contact with the cluster");
                    row.gateway
                        .is_lease_unconfirmed
                        .then_some((false, unconfirmed))
                }
            }
        })
    }
}

impl AttentionKind {
    pub(crate) fn concerns(self, row: &Row, now_ms: u64) -> bool {
        if !row.is_in_service() {
            return self == Self::Unknown && row.is_open_unknown();
        }
        let observed = row.observed.as_ref();
        match self {
            Self::Gateway | Self::Collector | Self::Unknown => false,
            Self::Refused => row.state == State::Refused,
            Self::Failing => row.state == State::Failing,
            Self::NeverSeen => row.state == State::NeverSeen && !row.routes.is_empty(),
            Self::Idle => row.state == State::Idle,
            Self::Unconfirmed => row.state == State::Unconfirmed,
            Self::Silent => row.state == State::Silent,
            Self::Plaintext => row.protection == Protection::Plaintext,
            Self::SameHardware => observed.is_some_and(|it| !it.same_hardware_as.is_empty()),
            Self::Contained => row.state == State::Contained,
            Self::ArchiveGap => observed.is_some_and(|device| {
                device.last_archive_gap_ms > now_ms.saturating_sub(ARCHIVE_GAP_WARNING_MS)
            }),
            Self::Certificate => observed.is_some_and(|device| {
                (1..now_ms + CERTIFICATE_WARNING_MS).contains(&device.certificate_ends_ms)
            }),
            Self::PastWard => row.protection == Protection::PastWard,
            Self::Differs => !row.differences.is_empty(),
            Self::New => row.is_new,
            Self::Unnamed => row.what_source == Source::Observed && !row.fingerprint().is_empty(),
        }
    }
}

/// Each problem of rows, whether it is urgent, and its title.
const OF_ROWS: [(AttentionKind, bool, &str); 16] = [
    (AttentionKind::Refused, true, "Refused"),
    (AttentionKind::Failing, true, "Failing"),
    (AttentionKind::Silent, true, "Silent"),
    (AttentionKind::Plaintext, true, "In plain text"),
    (AttentionKind::SameHardware, true, "Same hardware number"),
    (AttentionKind::Contained, false, "Contained"),
    (AttentionKind::NeverSeen, false, "Routed, but never seen"),
    (AttentionKind::Idle, false, "No recent traffic"),
    (AttentionKind::Unconfirmed, false, "Arrival not confirmed"),
    (AttentionKind::ArchiveGap, false, "Gaps in the archive"),
    (AttentionKind::Certificate, false, "Certificate ends soon"),
    (AttentionKind::PastWard, false, "Traffic past Ward"),
    (AttentionKind::Unknown, false, "Not enrolled"),
    (AttentionKind::Differs, false, "Not as declared"),
    (AttentionKind::New, false, "New in the last 7 days"),
    (AttentionKind::Unnamed, false, "Not named yet"),
];
