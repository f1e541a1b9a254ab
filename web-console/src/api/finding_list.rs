//! The list of findings, in the collector's order.

use std::collections::BTreeSet;

use collector_api::v1::{Finding, FindingTotals};
use common::error::Error;
use common::time::DAY_MS;
use findings::limits::REMINDER_DAYS;
use serde::Serialize;

use super::page::{Rows, page, record_view};
use crate::exchange::{Request, Response};
use crate::limits::REMINDERS_MAX;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct Table<'a> {
    #[serde(flatten)]
    rows: Rows<&'a Finding>,
    /// `None` if the collector has not answered.
    totals: Option<&'a FindingTotals>,
    rules: BTreeSet<&'a str>,
    /// Those with an acceptance that ends soon, the first to end first.
    ending: Rows<&'a Finding>,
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
    let (current, listed) = (state.cache.get()?, state.cache.findings.get());
    let (all, now_ms) = (&listed.response.findings, listed.response.now_ms);
    let (filter, rule) = (request.parameter("state"), request.parameter("rule"));
    let search = request.parameter("search").to_lowercase();
    let is_selected = |finding: &&Finding| {
        has_state(finding, &filter, now_ms)
            && (rule.is_empty() || finding.rule == rule)
            && has(finding, &search)
    };
    let selected: Vec<_> = all.iter().filter(is_selected).collect();
    let mut ending: Vec<_> = all.iter().filter(|it| is_ending(it, now_ms)).collect();
    ending.sort_by_key(|it| it.accepted_until_ms);
    let (offset, limit) = (request.number("offset"), request.number("limit"));
    let table = Table {
        rows: Rows::of(&selected, offset, limit, |it| *it),
        totals: listed.response.totals.as_ref(),
        rules: all.iter().map(|it| &*it.rule).collect(),
        ending: Rows::of(&ending, 0, REMINDERS_MAX, |it| *it),
        warnings: &listed.response.warnings,
        read_ms: now_ms,
        failure: listed.failure.as_deref(),
    };
    page(state, &current, table)
}

fn has_state(finding: &Finding, filter: &str, now_ms: u64) -> bool {
    match filter {
        "" => finding.open_devices + finding.accepted_devices > 0,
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

/// Whether it has every term of a search, which is in lower case.
fn has(finding: &Finding, search: &str) -> bool {
    if search.is_empty() {
        return true;
    }
    let id = finding.id();
    let mut parts = vec![&*id, &*finding.title, &*finding.why, &*finding.subject];
    if let Some(advisory) = &finding.advisory {
        parts.push(&advisory.title);
        parts.extend(advisory.vulnerabilities.iter().map(|it| &*it.id));
    }
    let text = parts.join("\n").to_lowercase();
    search.split_whitespace().all(|term| text.contains(term))
}
