//! The list of findings, in the collector's order.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use collector_api::v1::{Finding, FindingTotals};
use common::error::Error;
use common::time::DAY_MS;
use findings::limits::REMINDER_DAYS;
use findings::patch::WorkList;
use findings::plain;
use inventory::{Query, Snapshot};
use serde::Serialize;

use super::page::{Rows, from_collector, page, record_download, record_view};
use crate::cache::findings::Listed;
use crate::exchange::{self, Request, Response};
use crate::limits::{FINDING_AREAS_MAX, NAMED_DEVICES_MAX, REMINDERS_MAX};
use crate::overview::area;
use crate::session::Session;
use crate::state::State;

/// A finding without its occurrences, and in plain language.
#[derive(Serialize)]
pub(super) struct Readable {
    #[serde(flatten)]
    finding: Finding,
    plain_title: String,
    weakness: String,
}

/// What a person has typed, and the devices that it finds.
pub(super) struct Search<'a> {
    /// In lower case.
    terms: String,
    device_ids: HashSet<&'a str>,
}

/// A finding with where it is open or accepted.
#[derive(Serialize)]
pub(super) struct Located<'a> {
    #[serde(flatten)]
    finding: Readable,
    /// The first of them.
    device_ids: &'a [String],
    /// With their numbers of devices, the largest first.
    areas: Rows<(&'a str, usize)>,
}

#[derive(Serialize)]
struct Table<'a> {
    #[serde(flatten)]
    rows: Rows<Located<'a>>,
    /// Whether it is known which devices the findings are on.
    has_devices: bool,
    areas: &'a [String],
    /// `None` if the collector has not answered.
    totals: Option<&'a FindingTotals>,
    rules: BTreeSet<&'a str>,
    /// Those with an acceptance that ends soon, the first to end first.
    ending: Rows<Readable>,
    warnings: &'a [String],
    /// When the list was read.
    read_ms: u64,
    /// Why it could not be read since.
    failure: Option<&'a str>,
}

pub(super) async fn table(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let listed = state.cache.findings.get();
    let all = &listed.response.findings;
    let now_ms = listed.response.now_ms;
    let filter = request.parameter("state");
    let rule = request.parameter("rule");
    let worst = request.parameter("worst");
    let in_area = request.parameter("area");
    let search = Search::new(&current.snapshot, &request.parameter("search"));
    let areas = areas_by_id(&current.snapshot);
    let is_in_area = |id: &String| areas.get(id.as_str()).is_some_and(|it| *it == in_area);
    let is_selected = |finding: &&Finding| {
        has_state(finding, &filter, now_ms)
            && (rule.is_empty() || finding.rule == rule)
            && (worst.is_empty() || finding.worst == worst)
            && (in_area.is_empty() || listed.ids_of(finding).iter().any(is_in_area))
            && search.finds(finding, &listed)
    };
    let selected: Vec<_> = all.iter().filter(is_selected).collect();
    let mut ending: Vec<_> = all.iter().filter(|it| is_ending(it, now_ms)).collect();
    ending.sort_by_key(|it| it.accepted_until_ms);
    let offset = request.number("offset");
    let limit = request.number("limit");
    let table = Table {
        rows: Rows::of(&selected, offset, limit, |finding| {
            Located::new(finding, listed.ids_of(finding), &areas)
        }),
        has_devices: listed.devices.is_some(),
        areas: &current.overview.filter_values.area,
        totals: listed.response.totals.as_ref(),
        rules: all.iter().map(|it| &*it.rule).collect(),
        ending: Rows::of(&ending, 0, REMINDERS_MAX, |it| Readable::new(it)),
        warnings: &listed.response.warnings,
        read_ms: now_ms,
        failure: listed.failure.as_deref(),
    };
    page(state, &current, table)
}

/// The file of `ward patch export`.
pub(super) async fn work_list(state: &State, session: &Session) -> Result<Response, Error> {
    record_download(state, session).await?;
    let actor = state.actor(session)?;
    let list = from_collector(Box::pin(WorkList::load(&actor.client))).await?;
    Ok(exchange::csv(&list.csv()))
}

pub(super) fn areas_by_id(snapshot: &Snapshot) -> HashMap<&str, &str> {
    let rows = snapshot.rows.iter();
    rows.map(|row| (&*row.id, area(row))).collect()
}

fn has_state(finding: &Finding, filter: &str, now_ms: u64) -> bool {
    match filter {
        "" => is_unresolved(finding),
        "accepted" => finding.accepted_devices > 0,
        "ending" => is_ending(finding, now_ms),
        "all" => true,
        state => finding.state == state,
    }
}

fn is_ending(finding: &Finding, now_ms: u64) -> bool {
    let last_ms = now_ms + u64::from(REMINDER_DAYS[0]) * DAY_MS;
    (1..=last_ms).contains(&finding.accepted_until_ms)
}

/// Whether it is open or accepted on a device.
pub(super) fn is_unresolved(finding: &Finding) -> bool {
    finding.open_devices + finding.accepted_devices > 0
}

impl Readable {
    pub(super) fn new(finding: &Finding) -> Self {
        let mut finding = finding.clone();
        finding.occurrences = Vec::new();
        Self {
            plain_title: plain::title(&finding),
            weakness: plain::weakness(&finding),
            finding,
        }
    }
}

impl<'a> Located<'a> {
    pub(super) fn new(
        finding: &Finding,
        ids: &'a [String],
        areas_by_id: &HashMap<&str, &'a str>,
    ) -> Self {
        let mut counts = BTreeMap::<&str, usize>::new();
        for name in ids.iter().filter_map(|id| areas_by_id.get(id.as_str())) {
            *counts.entry(*name).or_default() += 1;
        }
        let mut areas = Vec::from_iter(counts);
        areas.sort_by_key(|(_, count)| Reverse(*count));
        Self {
            finding: Readable::new(finding),
            device_ids: &ids[..ids.len().min(NAMED_DEVICES_MAX)],
            areas: Rows::of(&areas, 0, FINDING_AREAS_MAX, |it| *it),
        }
    }
}

impl<'a> Search<'a> {
    pub(super) fn new(snapshot: &'a Snapshot, text: &str) -> Self {
        let rows = snapshot.select(&Query {
            search: text.to_owned(),
            ..Query::default()
        });
        Self {
            terms: text.to_lowercase(),
            device_ids: rows.into_iter().map(|row| &*row.id).collect(),
        }
    }

    /// Whether a text has every term.
    pub(super) fn is_in(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        self.terms.split_whitespace().all(|it| text.contains(it))
    }

    /// Whether the finding has every term, or one of its open or accepted devices has.
    pub(super) fn finds(&self, finding: &Finding, listed: &Listed) -> bool {
        let mut ids = listed.ids_of(finding).iter();
        if self.terms.is_empty() || ids.any(|id| self.device_ids.contains(id.as_str())) {
            return true;
        }
        let own = [
            finding.id(),
            plain::title(finding),
            plain::weakness(finding),
        ]
        .join("\n");
        let mut parts = vec![&*own, &*finding.title, &*finding.why, &*finding.subject];
        if let Some(advisory) = &finding.advisory {
            let vulnerabilities = advisory.vulnerabilities.iter();
            parts.extend(vulnerabilities.flat_map(|it| [&*it.id, &*it.title]));
            parts.extend([&*advisory.description, &*finding.remedy]);
        }
        self.is_in(&parts.join("\n"))
    }
}
