//! One search in devices, locations and findings. The text of a device includes its asset number.

use std::collections::BTreeMap;

use common::error::Error;
use inventory::{Query, Row};
use serde_json::json;

use super::finding_filter::{Search, areas_by_id, is_unresolved};
use super::finding_list::Located;
use super::page::{Rows, page, record_view};
use crate::exchange::{Request, Response};
use crate::limits::SEARCH_ROWS_MAX;
use crate::overview::area;
use crate::session::Session;
use crate::state::State;

pub(super) async fn respond(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let listed = state.cache.findings.get();
    let snapshot = &current.snapshot;
    let text = request.parameter("search");
    let search = Search::new(snapshot, &text);
    let devices = snapshot.select(&Query {
        search: text,
        ..Query::default()
    });
    let mut areas = BTreeMap::<&str, usize>::new();
    for &row in devices.iter().filter(|row| row.is_in_service()) {
        if search.is_in(area(row)) {
            *areas.entry(area(row)).or_default() += 1;
        }
    }
    let areas = Vec::from_iter(areas);
    let all = listed.response.findings.iter();
    let findings: Vec<_> = all.filter(|it| search.finds(it, &listed)).collect();
    let (mut findings, resolved): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|it| is_unresolved(it));
    findings.extend(resolved);
    let areas_by_id = areas_by_id(snapshot);
    let findings = Rows::of(&findings, 0, SEARCH_ROWS_MAX, |finding| {
        Located::new(finding, &listed, &areas_by_id)
    });
    let data = json!({
        "devices": Rows::of(&devices, 0, SEARCH_ROWS_MAX, |row| Row::clone(row)),
        "areas": Rows::of(&areas, 0, SEARCH_ROWS_MAX, |it| *it),
        "findings": findings,
        "has_findings": listed.current_devices().is_some(),
    });
    page(state, &current, data)
}
