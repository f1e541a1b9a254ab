//! The page of one finding, which is read from the collector for each request.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use collector_api::finding::{FindingState, parse_number};
use collector_api::v1::{self, Finding, FindingChange, Occurrence};
use common::error::Error;
use common::reason::Reason;
use findings::standing::OwnModels;
use inventory::phrases::make;
use inventory::software_version::{same_version, versions};
use inventory::{Field, Row};
use serde::Serialize;

use super::declare::unconfirmed_end;
use super::finding_list::Readable;
use super::page::{Rows, from_collector, own_name, page, record_view};
use super::seen;
use crate::exchange::{self, Request, Response};
use crate::limits::{HISTORY_CHANGES_MAX, NAMED_DEVICES_MAX};
use crate::privileges::Buttons;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct Described<'a> {
    finding: Readable,
    seen: String,
    devices: Rows<Device<'a>>,
    /// Of all devices on which it is detected.
    groups: Vec<Group<'a>>,
    /// Of a question: the advisory's products that raise it.
    products: BTreeSet<String>,
    /// How many devices have an end of support that waits for a confirmation.
    unconfirmed_ends: usize,
    own_name: String,
    history: Vec<Step<'a>>,
    /// The parameter `before` of older steps, if there are any.
    older: Option<u64>,
    /// Of an advisory: whether a device has another version than it was resolved or decided with.
    has_new_version: bool,
    warnings: &'a [String],
    /// Without a KEV catalog, nothing says that a vulnerability is not exploited.
    has_kev: bool,
    buttons: Buttons,
}

/// One of several findings that a dialog changes.
#[derive(Serialize)]
struct Selected<'a> {
    finding: Readable,
    seen: String,
    groups: Vec<Group<'a>>,
    products: BTreeSet<String>,
    /// Whether all of it can get a standing answer.
    is_foreign: bool,
}

#[derive(Serialize)]
struct Device<'a> {
    #[serde(flatten)]
    occurrence: &'a Occurrence,
    location: &'a str,
    declared_version: &'a str,
    /// A resolved occurrence has the versions that were affected; these are the current ones.
    current_version: String,
    seen: String,
}

/// Devices that a decision treats alike.
#[derive(Serialize)]
struct Group<'a> {
    vendor: &'a str,
    model: &'a str,
    version: &'a str,
    state: &'a str,
    /// Of the first of them.
    why: &'a str,
    /// One that can be withdrawn here, which a standing answer cannot.
    has_decision: bool,
    count: usize,
}

/// The same change on one or more devices.
#[derive(Serialize)]
struct Step<'a> {
    time_ms: u64,
    kind: &'a str,
    message: &'a str,
    count: usize,
    /// The first of them.
    device_ids: Vec<&'a str>,
}

pub(super) async fn describe(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let collector = current.required_collector()?;
    let (answer, has_kev) = tokio::join!(read(collector, request), has_kev(collector));
    let (listed, history) = answer?;
    let finding = listed.findings.first().ok_or_else(missing)?;
    let rows = current.snapshot.rows.iter();
    let rows: HashMap<_, _> = rows.map(|row| (&*row.id, row)).collect();
    let row_of = |it: &Occurrence| rows.get(&*it.device_id).copied();
    let occurrences: Vec<_> = finding.occurrences.iter().collect();
    let offset = request.number("offset");
    let limit = request.number("limit");
    let last = history.changes.last();
    let described = Described {
        finding: Readable::new(finding),
        seen: seen::of_finding(finding),
        devices: Rows::of(&occurrences, offset, limit, |&occurrence| Device {
            occurrence,
            location: row_of(occurrence).map_or("", |row| &*row.place),
            declared_version: row_of(occurrence)
                .map_or("", |row| row.declared.get(Field::SoftwareVersion)),
            current_version: row_of(occurrence).map_or_else(String::new, current_version),
            seen: seen::of_device(finding, occurrence),
        }),
        groups: groups(finding),
        products: products(finding),
        unconfirmed_ends: finding
            .occurrences
            .iter()
            .filter_map(unconfirmed_end)
            .count(),
        own_name: own_name(state, session)?,
        history: steps(&history.changes),
        older: last.filter(|_| history.more).map(|it| it.id),
        has_new_version: finding.advisory.is_some() && has_new_version(&history.changes, &rows),
        warnings: &listed.warnings,
        has_kev,
        buttons: state.actor(session)?.privileges.buttons(),
    };
    page(state, &current, described)
}

/// The findings of the parameter `numbers`, the worst first.
pub(super) async fn selection(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let numbers = request.parameter("numbers");
    let numbers: HashSet<u64> = numbers.split(',').filter_map(parse_number).collect();

    let all = current
        .required_collector()?
        .list_findings(v1::ListFindingsRequest {
            with_occurrences: true,
            ..v1::ListFindingsRequest::default()
        });
    let all = from_collector(Box::pin(all)).await?.findings;
    let models = OwnModels::of(&current.snapshot);
    let selected = all.iter().filter(|it| numbers.contains(&it.number));
    let selected = selected.map(|finding| Selected {
        finding: Readable::new(finding),
        seen: seen::of_finding(finding),
        groups: groups(finding),
        products: products(finding),
        is_foreign: models.permit_answer(finding),
    });
    exchange::json(&Vec::from_iter(selected))
}

fn products(finding: &Finding) -> BTreeSet<String> {
    let unanswered = finding
        .occurrences
        .iter()
        .filter(|it| it.is(FindingState::Open));
    let listed = unanswered.flat_map(|on| &on.products);
    listed.map(|it| make(&it.vendor, &it.name)).collect()
}

async fn read(
    collector: &collector_api::CollectorClient,
    request: &Request,
) -> Result<(v1::ListFindingsResponse, v1::ListFindingChangesResponse), Error> {
    let number = parse_number(&request.parameter("id")).ok_or_else(missing)?;
    let listed = Box::pin(collector.list_findings(v1::ListFindingsRequest {
        number,
        with_occurrences: true,
        ..v1::ListFindingsRequest::default()
    }));
    let history = Box::pin(
        collector.list_finding_changes(v1::ListFindingChangesRequest {
            number,
            before_id: request.number("before"),
            limit: HISTORY_CHANGES_MAX,
            ..v1::ListFindingChangesRequest::default()
        }),
    );
    from_collector(async { tokio::try_join!(listed, history) }).await
}

async fn has_kev(collector: &collector_api::CollectorClient) -> bool {
    let listed = from_collector(Box::pin(collector.list_feeds(v1::ListFeedsRequest {}))).await;
    let feeds = listed.map(|it| it.feeds).unwrap_or_default();
    feeds
        .iter()
        .any(|it| it.content.is_some_and(|content| content.kev_ms.is_some()))
}

fn missing() -> Error {
    Error::new(Reason::InvalidArgument, "no finding has this number")
}

fn current_version(row: &Row) -> String {
    let (main, stated) = versions(row);
    Occurrence::default().with_versions(main, stated).version
}

fn has_new_version(changes: &[FindingChange], rows: &HashMap<&str, &Row>) -> bool {
    let occurrences = changes
        .iter()
        .filter_map(|change| change.occurrence.as_ref());
    let mut closed = occurrences.filter(|occurrence| !occurrence.is(FindingState::Open));

    closed.any(|former| {
        let row = rows.get(&*former.device_id);
        row.is_some_and(|row| !same_version(&former.version, &current_version(row)))
    })
}

fn groups(finding: &Finding) -> Vec<Group<'_>> {
    let mut groups = BTreeMap::new();
    let all = finding.occurrences.iter();
    for it in all.filter(|it| !it.is(FindingState::Resolved)) {
        let has_decision = it.decision.iter().any(|decision| !decision.is_standing);
        let key = (&it.vendor, &it.model, &it.version, &it.state, has_decision);
        let group = groups.entry(key).or_insert(Group {
            vendor: &it.vendor,
            model: &it.model,
            version: &it.version,
            state: &it.state,
            why: &it.why,
            has_decision,
            count: 0,
        });
        group.count += 1;
    }
    groups.into_values().collect()
}

/// Joins the changes that one evaluation made with the same sentence; the newest first.
fn steps(changes: &[FindingChange]) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    let mut positions = HashMap::new();
    for change in changes {
        let key = (change.time_ms, &change.message);
        let position = *positions.entry(key).or_insert(steps.len());
        if position == steps.len() {
            steps.push(Step {
                time_ms: change.time_ms,
                kind: &change.kind,
                message: &change.message,
                count: 0,
                device_ids: Vec::new(),
            });
        }
        let step = &mut steps[position];
        step.count += 1;
        let device = change.occurrence.as_ref();
        let named = device.filter(|_| step.count <= NAMED_DEVICES_MAX);
        step.device_ids.extend(named.map(|it| &*it.device_id));
    }
    steps
}
