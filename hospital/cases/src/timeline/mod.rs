//! What happened in which order: a case's entries, merged with the audit logs of all nodes and with
//! the collector's events and changes of findings. It is computed each time, and never stored.

mod audit;
mod entries;
mod observed;
mod times;

use std::collections::BTreeSet;
use std::ops::Range;

use common::error::Error;
use common::time::MINUTE_MS;
use futures::{StreamExt, TryStreamExt, stream};
use inventory::limits::AT_ONCE_MAX;
use kms_client::Client;
use kms_client::model::Containment;
use serde::Serialize;

pub use self::times::{Progress, Times};
use crate::case::Case;

#[derive(Debug, Clone, Serialize)]
pub struct Timeline {
    /// Where its period begins. It ends when the case is closed; later entries, and later records
    /// that name the case, are included.
    pub from_ms: u64,
    /// The oldest first.
    pub lines: Vec<Line>,
    /// Why lines may be missing; sentences for people.
    pub gaps: Vec<String>,
    pub times: Times,
}

/// People and devices choose parts of its texts, which are not escaped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Line {
    /// By the clock of its source.
    pub time_ms: u64,
    pub source: Source,
    /// An operator's name, an identity such as `gateway:edge`, or empty for the collector.
    pub who: String,
    /// Empty if it is about no single device.
    pub device: String,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Source {
    Case,
    Audit,
    Event,
    Finding,
}

impl Timeline {
    /// Reads all sources. What cannot be read is a gap. The case of an overview has all lapses.
    pub async fn load(client: &Client, case: &Case) -> Self {
        let (histories, unread) = match Box::pin(histories(client, case)).await {
            Ok(histories) => (histories, None),
            Err(error) => {
                let why = error.message();
                (
                    Vec::new(),
                    Some(format!(
                        "The times count only the case's own orders: {why}."
                    )),
                )
            }
        };
        let mut scope = Scope::of(case);
        let orders = histories.iter().flat_map(|history| &history.1);
        for order in orders.filter(|order| order.case_id == case.id) {
            let start_ms = order.ordered_ms.saturating_sub(LEAD_IN_MS);
            scope.period.start = scope.period.start.min(start_ms);
        }
        let audit = Box::pin(audit::read(client, &scope));
        let observed = Box::pin(observed::read(client, &scope));
        let ((mut lines, gaps), observed) = futures::future::join(audit, observed).await;
        lines.extend(observed.lines);
        let mut timeline = Self::merge(case, lines);
        timeline.from_ms = scope.period.start;
        timeline
            .gaps
            .extend(gaps.into_iter().chain(observed.gaps).chain(unread));
        timeline.times = Times::of(case, &histories);
        timeline.times.add_detection(case, &observed.detection);
        timeline
    }

    /// Merges the entries of a case with lines of other sources. No I/O.
    #[must_use]
    pub fn merge(case: &Case, mut lines: Vec<Line>) -> Self {
        lines.extend(case.entries.iter().flat_map(|it| entries::lines(case, it)));
        lines.extend(case.lapses.iter().map(|lapse| Line {
            time_ms: lapse.time_ms,
            source: Source::Case,
            who: String::new(),
            device: lapse.device.clone(),
            text: format!("LAPSE: {}", lapse.text),
        }));
        lines.sort_by_key(|line| line.time_ms);
        let unread = u64::from(case.last_number).saturating_sub(case.entries.len() as u64);
        let gap = (unread > 0).then(|| format!("Entries that cannot be read: {unread}."));
        Self {
            from_ms: period(case).start,
            lines,
            gaps: Vec::from_iter(gap),
            times: Times::of(case, &[]),
        }
    }
}

impl Source {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// What belongs into the timeline of a case.
struct Scope<'a> {
    case: &'a Case,
    /// Also those that were taken out of the case.
    devices: BTreeSet<&'a str>,
    period: Range<u64>,
}

impl<'a> Scope<'a> {
    fn of(case: &'a Case) -> Self {
        let devices = case.entries.iter().flat_map(|entry| &entry.body.devices);
        Self {
            case,
            devices: devices.map(String::as_str).collect(),
            period: period(case),
        }
    }
}

/// A device's id, and its latest orders and releases, the oldest first.
type History = (String, Vec<Containment>);

/// Ends at the first error, so that a cluster without a leader costs one deadline.
async fn histories(client: &Client, case: &Case) -> Result<Vec<History>, Error> {
    let mut calls = Vec::new();
    for device in client.list_devices().await? {
        if device.containment.ordered_ms != 0 && case.devices.contains_key(&device.id) {
            calls.push(Box::pin(history(client, device.id)));
        }
    }
    stream::iter(calls)
        .buffered(AT_ONCE_MAX)
        .try_collect()
        .await
}

async fn history(client: &Client, id: String) -> Result<History, Error> {
    let mut detail = client.containment_detail(&id).await?;
    // A node of an earlier version has no history.
    if detail.history.is_empty() {
        detail.history.push(detail.report.device.containment);
    }
    Ok((id, detail.history))
}

fn period(case: &Case) -> Range<u64> {
    let times = [case.first_seen_ms, case.aware_ms, case.opened_ms];
    let first_ms = times.into_iter().filter(|time_ms| *time_ms != 0).min();
    let end_ms = if case.is_closed() {
        case.closed_ms + 1
    } else {
        u64::MAX
    };
    first_ms.unwrap_or(0).saturating_sub(LEAD_IN_MS)..end_ms
}

/// How long before the first sign of an incident its timeline begins.
const LEAD_IN_MS: u64 = 15 * MINUTE_MS;

/// Of each source.
const LINES_MAX: usize = 200_000;
