//! Finds the differences of a report. No I/O.

use std::collections::{BTreeMap, HashMap, HashSet};

use collector_api::event::{EventKind, LOSSES};
use collector_api::v1;
use common::text::{counted_ungrouped, first_of};
use inventory::import::{Outcome, Plan, PlannedRow};
use inventory::phrases;
use inventory::{Field, Row, Snapshot, State};

use super::{Difference, History, Kind, Report};
use crate::limits::{FIRST_REPORT_MS, REPORT_RECENT_MS};

/// Fills the differences and caveats of a report that has its period.
pub(super) fn find(
    report: &mut Report,
    snapshot: &Snapshot,
    history: &History,
    plan: Option<&Plan>,
) {
    let mut events: HashMap<&str, Vec<_>> = HashMap::new();
    for event in history.events.iter().rev() {
        events.entry(&event.device_id).or_default().push(event);
    }
    let listed = plan.iter().flat_map(|plan| &plan.rows);
    let by_device: HashMap<_, _> = listed.clone().map(|it| (&*it.device, it)).collect();
    let unlisted: HashSet<_> = plan.iter().flat_map(|plan| &plan.not_in_file).collect();
    let period = Period {
        from_ms: report.from_ms,
        recent_ms: report
            .from_ms
            .min(report.to_ms.saturating_sub(REPORT_RECENT_MS)),
        is_first: report.previous.is_empty(),
    };
    let mut differences = Vec::new();
    for row in &snapshot.rows {
        let mut found = period.of_row(row);
        if row.is_in_service() {
            found.extend(changes(events.get(&*row.id).map_or(&[], |it| it), row));
            found.extend(versions(row, by_device.get(&*row.id).copied()));
        }
        if unlisted.contains(&row.id) {
            let skipped = by_device
                .get(&*row.id)
                .filter(|listed| !listed.note.is_empty());
            let detail = skipped.map_or("enrolled, and not in the file", |listed| &listed.note);
            found.push((Kind::Unknown, detail.to_owned()));
        }
        differences.extend(found.into_iter().map(|(kind, detail)| Difference {
            kind,
            id: row.id.clone(),
            what: joined([&row.what, &row.place]),
            detail,
        }));
    }
    differences.extend(
        listed
            .filter(|it| it.outcome == Outcome::New)
            .map(only_listed),
    );
    differences.sort();
    report.differences = differences;
    report.caveats = caveats(report, snapshot, history, plan);
}

struct Period {
    from_ms: u64,
    /// What was seen since then is there, however short the period is.
    recent_ms: u64,
    /// Whether there is no report to compare with.
    is_first: bool,
}

impl Period {
    fn of_row(&self, row: &Row) -> Vec<(Kind, String)> {
        if !row.is_enrolled() {
            let is_current = row.last_seen_ms >= self.recent_ms;
            let talks = if row.talks_to.is_empty() {
                ""
            } else {
                "; talks to "
            };
            let seen = date(row.last_seen_ms);
            let by = &row.seen_by;
            let detail = format!("last seen {seen} by {by}{talks}{}", row.talks_to);
            return Vec::from_iter(is_current.then_some((Kind::Unknown, detail)));
        }
        let missing = self.missing(row).map(|detail| (Kind::Missing, detail));
        let moved = self.added_or_removed(row);
        let moved = moved.map(|detail| (Kind::AddedOrRemoved, detail));
        let peers = self.peers(row).map(|detail| (Kind::ChangedPeer, detail));
        missing.into_iter().chain(moved).chain(peers).collect()
    }

    fn missing(&self, row: &Row) -> Option<String> {
        let seen = match row.last_seen_ms {
            0 => "never seen".to_owned(),
            last_ms => format!("last seen {}", date(last_ms)),
        };
        let is_unseen = row.last_seen_ms < self.recent_ms;
        match row.state {
            State::NeverSeen if row.last_seen_ms > 0 => Some(format!("{seen}, only past Ward")),
            State::NeverSeen => Some(seen),
            State::Silent => Some(format!("silent, {seen}")),
            State::Refused if is_unseen || row.silent_since_ms() > 0 => {
                Some(format!("refused, {seen}"))
            }
            State::Contained if is_unseen => Some(format!("contained, {seen}")),
            State::Active | State::New | State::Failing | State::Idle | State::Unconfirmed => {
                is_unseen.then_some(seen)
            }
            State::Refused
            | State::Contained
            | State::Absent
            | State::Enrolled
            | State::Unknown
            | State::Revoked
            | State::Retired => None,
        }
    }

    fn added_or_removed(&self, row: &Row) -> Option<String> {
        let (label, time_ms) = if row.is_in_service() {
            ("first seen", row.first_seen_ms)
        } else {
            (row.state.label(), row.containment.as_ref()?.ordered_ms)
        };
        let counts = !self.is_first && time_ms >= self.from_ms;
        counts.then(|| format!("{label} {}", date(time_ms)))
    }

    /// The peers that a device has gained or lost while it was there.
    fn peers(&self, row: &Row) -> impl Iterator<Item = String> {
        let was_there = row.is_in_service() && (1..self.from_ms).contains(&row.first_seen_ms);
        let before_ms = self.recent_ms.saturating_sub(FIRST_REPORT_MS)..self.recent_ms;
        let peers = row.peers.iter().filter(move |_| was_there);
        peers.filter_map(move |peer| {
            let path = if peer.conversation.is_none() {
                ", past Ward"
            } else {
                ""
            };
            let name = format!("{} ({}{path})", peer.label(), peer.protocol);
            if peer.first_seen_ms >= self.from_ms {
                return Some(format!(
                    "talks to {name} since {}",
                    date(peer.first_seen_ms)
                ));
            }
            let has_ended =
                before_ms.contains(&peer.last_seen_ms) && row.last_seen_ms >= self.recent_ms;
            has_ended.then(|| format!("has not talked to {name} since {}", date(peer.last_seen_ms)))
        })
    }
}

/// One difference for each fact or service that has changed, from its first value to its last.
fn changes(events: &[&v1::Event], row: &Row) -> Vec<(Kind, String)> {
    let mut groups: BTreeMap<_, Vec<&v1::Event>> = BTreeMap::new();
    for event in events
        .iter()
        .filter(|it| it.time_ms >= row.history_start_ms)
    {
        let (kind, prefix) = match event.kind() {
            Some(EventKind::VersionChanged) => (Kind::ChangedVersion, String::new()),
            Some(EventKind::PeerChanged) => {
                (Kind::ChangedPeer, format!("server of {}: ", event.subject))
            }
            _ => continue,
        };
        let key = (kind, prefix, &event.subject);
        groups.entry(key).or_default().push(event);
    }
    let differences = groups.into_iter().filter_map(|((kind, prefix, _), all)| {
        let first = all.first()?;
        let last = all.last()?;
        let before = &first.before;
        let after = &last.after;
        let day = date(last.time_ms);
        let often = match all.len() {
            1 => String::new(),
            count => format!(", in {count} changes"),
        };
        Some((kind, format!("{prefix}{before} → {after} on {day}{often}")))
    });
    differences.collect()
}

/// Where the version that a device states is not the declared or the listed one.
fn versions(row: &Row, listed: Option<&PlannedRow>) -> Vec<(Kind, String)> {
    let field = Field::SoftwareVersion;
    let declared = row.differences.contains(&field);
    let declared = declared.then(|| ("declared", row.declared.get(field)));
    let listed = listed.iter().flat_map(|it| &it.not_as_observed);
    let listed = listed.filter(|it| it.field == field);
    let all = declared
        .into_iter()
        .chain(listed.map(|it| ("in the file", &*it.after)));
    let observed = row.observed_value(field);
    let detail = |(source, version)| format!("{source} {version}, observed {observed}");
    all.map(|it| (Kind::ChangedVersion, detail(it))).collect()
}

fn only_listed(row: &PlannedRow) -> Difference {
    let value = |field| {
        let found = row.changes.iter().find(|change| change.field == field);
        found.map_or("", |change| &change.after)
    };
    let make = phrases::make(value(Field::Vendor), value(Field::Model));
    Difference {
        kind: Kind::Missing,
        id: row.device.clone(),
        what: joined([&make, value(Field::Location)]),
        detail: format!("in line {} of the file, and not enrolled", row.line),
    }
}

fn caveats(
    report: &Report,
    snapshot: &Snapshot,
    history: &History,
    plan: Option<&Plan>,
) -> Vec<String> {
    let mut caveats: Vec<_> = snapshot.notices.iter().map(ToString::to_string).collect();
    if history.created_ms > report.from_ms {
        caveats.push(format!(
            "the collector has observed only since {}",
            date(history.created_ms)
        ));
    }
    let is_loss = |event: &v1::Event| LOSSES.iter().any(|kind| event.is(*kind));
    if history.is_truncated || history.events.iter().any(is_loss) {
        caveats.push("some events of the period are missing, and so may be changes".to_owned());
    }
    let silent = snapshot.gateways.iter().filter(|it| !it.is_reporting());
    let silent: Vec<_> = silent.map(|it| &it.gateway.id).collect();
    if snapshot.is_observed && !silent.is_empty() {
        caveats.push(format!(
            "gateways that do not report: {}",
            first_of(&silent, 10)
        ));
    }
    let absent = snapshot.rows.iter().filter(|it| it.state == State::Absent);
    if let count @ 1.. = absent.count() {
        let devices = counted_ungrouped(count, "device");
        caveats.push(format!(
            "absent as planned, and not counted as missing: {devices}"
        ));
    }
    let unreadable = plan.iter().flat_map(|it| it.with(Outcome::Unreadable));
    let lines: Vec<_> = unreadable.map(|row| row.line.to_string()).collect();
    if !lines.is_empty() {
        caveats.push(format!(
            "unreadable lines of the file: {}",
            first_of(&lines, 10)
        ));
    }

    let rows = plan.iter().flat_map(|plan| &plan.rows);
    let incomplete = rows.filter(|row| !row.left_out.is_empty());
    let lines: Vec<_> = incomplete.map(|row| row.line.to_string()).collect();
    if !lines.is_empty() {
        let lines = first_of(&lines, 10);
        caveats.push(format!("lines of the file with an unusable cell: {lines}"));
    }

    caveats
}

fn joined(parts: [&str; 2]) -> String {
    let parts: Vec<_> = parts.into_iter().filter(|it| !it.is_empty()).collect();
    parts.join(", ")
}

/// The day in UTC, so that a report reads the same everywhere.
fn date(time_ms: u64) -> String {
    inventory::export::time(time_ms).chars().take(10).collect()
}
