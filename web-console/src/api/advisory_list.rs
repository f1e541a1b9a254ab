//! The advisories that the collector has read, with their findings.

use std::cmp::Reverse;
use std::collections::HashMap;

use collector_api::v1::{self, Finding, StoredAdvisory};
use common::error::Error;
use serde::Serialize;

use super::page::{Rows, from_collector, page, record_view};
use crate::exchange::{Request, Response};
use crate::limits::ADVISORY_FINDINGS_MAX;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct Table<'a> {
    #[serde(flatten)]
    rows: Rows<Advisory<'a>>,
    warnings: Vec<String>,
    /// Whether the findings could be read; otherwise an advisory may lack its own.
    has_findings: bool,
}

#[derive(Serialize)]
struct Advisory<'a> {
    #[serde(flatten)]
    stored: &'a StoredAdvisory,
    /// Open and accepted ones, questions too.
    findings: Rows<&'a Finding>,
}

/// Those with findings come first, in the order of the findings; then the newest.
pub(super) async fn table(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let listed = state.cache.findings.get();
    let search = request.parameter("search").trim().to_lowercase();
    // Only the collector knows the vulnerabilities of an advisory without findings.
    let (id, text) = if search.starts_with("cve-") {
        (search, String::new())
    } else {
        (String::new(), search)
    };
    let collector = current.required_collector()?;
    let stored = Box::pin(collector.list_advisories(v1::ListAdvisoriesRequest { id }));
    let feeds = Box::pin(collector.list_feeds(v1::ListFeedsRequest {}));
    let (stored, feeds) = from_collector(async { tokio::try_join!(stored, feeds) }).await?;
    let by_id = by_advisory(&listed.response.findings);
    let is_all = request.parameter("show").is_empty();
    let is_shown =
        |it: &&StoredAdvisory| (is_all || by_id.contains_key(&key(it))) && has(it, &text);
    let mut shown: Vec<_> = stored.advisories.iter().filter(is_shown).collect();
    let position = |it: &StoredAdvisory| by_id.get(&key(it)).map_or(usize::MAX, |it| it.0);
    shown.sort_by_key(|it| (position(it), Reverse(it.updated_ms)));
    let offset = request.number("offset");
    let limit = request.number("limit");
    let table = Table {
        rows: Rows::of(&shown, offset, limit, |&stored| {
            let findings = by_id.get(&key(stored)).map_or(&[][..], |it| &it.1);
            let findings = Rows::of(findings, 0, ADVISORY_FINDINGS_MAX, |it| *it);
            Advisory { stored, findings }
        }),
        warnings: feeds.warnings,
        has_findings: listed.failure.is_none() && listed.response.totals.is_some(),
    };
    page(state, &current, table)
}

/// The id of an advisory, and its publisher's namespace.
type Key = (String, String);

fn key(advisory: &StoredAdvisory) -> Key {
    (advisory.id.clone(), advisory.namespace.clone())
}

/// The open and accepted findings of each advisory, with the position of the first.
fn by_advisory(findings: &[Finding]) -> HashMap<Key, (usize, Vec<&Finding>)> {
    let mut by_id = HashMap::new();
    for (position, finding) in findings.iter().enumerate() {
        let is_current = finding.open_devices + finding.accepted_devices > 0;
        if let Some(advisory) = finding.advisory.as_ref().filter(|_| is_current) {
            let entry = by_id
                .entry((advisory.id.clone(), advisory.namespace.clone()))
                .or_insert((position, Vec::new()));
            entry.1.push(finding);
        }
    }
    by_id
}

/// Whether it has every term of a search, which is in lower case.
fn has(advisory: &StoredAdvisory, search: &str) -> bool {
    let text = [&*advisory.id, &advisory.title, &advisory.publisher].join("\n");
    let text = text.to_lowercase();
    search.split_whitespace().all(|term| text.contains(term))
}
