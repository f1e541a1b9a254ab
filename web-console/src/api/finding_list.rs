//! The list of findings, in the collector's order.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use collector_api::finding::parse_number;
use collector_api::v1::{Finding, FindingTotals, ListFindingsRequest};
use common::error::Error;
use common::reason::Reason;
use findings::patch::WorkList;
use findings::plain;
use serde::Serialize;

use super::finding_filter::{Filter, is_ending, is_unresolved};
use super::page::{Rows, from_collector, own_name, page, record_download, record_view};
use crate::cache::findings::Listed;
use crate::exchange::{self, Request, Response};
use crate::limits::{
    FINDING_AREAS_MAX, FINDING_MODELS_MAX, NAMED_DEVICES_MAX, REMINDERS_MAX, SELECTED_MAX,
};
use crate::privileges::Buttons;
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

/// A finding with where it is open or accepted.
#[derive(Serialize)]
pub(super) struct Located<'a> {
    #[serde(flatten)]
    finding: Readable,
    /// The first of them.
    device_ids: &'a [String],
    /// With their numbers of devices, the largest first.
    areas: Rows<(&'a str, usize)>,
    models: Rows<&'a str>,
}

#[derive(Serialize)]
struct Table<'a> {
    #[serde(flatten)]
    rows: Rows<Located<'a>>,
    /// The numbers of those that "Select all" selects.
    selectable: Vec<u64>,
    assignees: BTreeSet<&'a str>,
    /// The assignee of "Mine".
    own_name: String,
    buttons: Buttons,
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
    let filter = Filter::of(request, &current.snapshot, &own_name(state, session)?);
    let selected = filter.select(&listed);
    let unresolved = selected.iter().filter(|it| is_unresolved(it));
    let assignments = all.iter().filter_map(|it| it.assignment.as_ref());
    let assignees = assignments
        .map(|it| &*it.assignee)
        .filter(|it| !it.is_empty());
    let mut ending: Vec<_> = all.iter().filter(|it| is_ending(it, now_ms)).collect();
    ending.sort_by_key(|it| it.accepted_until_ms);
    let offset = request.number("offset");
    let limit = request.number("limit");
    let table = Table {
        rows: Rows::of(&selected, offset, limit, |finding| {
            Located::new(finding, &listed, &filter.areas_by_id)
        }),
        selectable: unresolved.map(|it| it.number).take(SELECTED_MAX).collect(),
        assignees: assignees.collect(),
        own_name: own_name(state, session)?,
        buttons: state.actor(session)?.privileges.buttons(),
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

/// The file of `ward finding export`.
pub(super) async fn csv(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_download(state, session).await?;
    let current = state.cache.get()?;
    let filter = Filter::of(request, &current.snapshot, &own_name(state, session)?);
    let numbers = exported_numbers(state, &filter)?;

    let all = current
        .required_collector()?
        .list_findings(ListFindingsRequest {
            with_occurrences: true,
            ..ListFindingsRequest::default()
        });
    let mut findings = from_collector(Box::pin(all)).await?.findings;
    findings.retain(|finding| numbers.contains(&finding.number));
    for finding in &mut findings {
        finding.occurrences.retain(|on| filter.has_occurrence(on));
    }
    Ok(exchange::csv(&findings::export::csv(
        &findings,
        &current.declared,
    )))
}

/// The file of `ward patch export`.
pub(super) async fn work_list(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_download(state, session).await?;
    let current = state.cache.get()?;
    let filter = Filter::of(request, &current.snapshot, &own_name(state, session)?);
    let numbers = exported_numbers(state, &filter)?;

    let actor = state.actor(session)?;
    let mut list = from_collector(Box::pin(WorkList::load(&actor.client))).await?;
    list.items.retain(|item| {
        let number = parse_number(&item.finding);
        number.is_some_and(|it| numbers.contains(&it)) && filter.has_device(&item.device)
    });
    Ok(exchange::csv(&list.csv()))
}

/// A file does not say that its list was out of date, so there is none then.
fn exported_numbers(state: &State, filter: &Filter<'_>) -> Result<HashSet<u64>, Error> {
    let listed = state.cache.findings.get();
    if listed.current_devices().is_none() {
        let message = "the findings are not known now, so nothing was exported";
        return Err(Error::new(Reason::Unavailable, message));
    }
    Ok(filter.select(&listed).iter().map(|it| it.number).collect())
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
        listed: &'a Listed,
        areas_by_id: &HashMap<&str, &'a str>,
    ) -> Self {
        let ids = listed.ids_of(finding);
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
            models: Rows::of(&listed.models_of(finding), 0, FINDING_MODELS_MAX, |it| *it),
        }
    }
}
