//! Which findings the list and its exports have.

use std::collections::{HashMap, HashSet};

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, Occurrence};
use common::time::DAY_MS;
use findings::assignment::WorkFilter;
use findings::limits::REMINDER_DAYS;
use findings::plain;
use inventory::{Query, Snapshot};

use crate::cache::findings::Listed;
use crate::exchange::Request;
use crate::overview::area;

/// The parameters of a request. An empty one selects all.
pub(super) struct Filter<'a> {
    state: String,
    rule: String,
    worst: String,
    area: String,
    search: Search<'a>,
    work: WorkFilter,
    pub(super) areas_by_id: HashMap<&'a str, &'a str>,
}

/// What a person has typed, and the devices that it finds.
pub(super) struct Search<'a> {
    /// In lower case.
    terms: String,
    device_ids: HashSet<&'a str>,
}

impl<'a> Filter<'a> {
    pub(super) fn of(request: &Request, snapshot: &'a Snapshot, own_name: &str) -> Self {
        let given = |name| Some(request.parameter(name)).filter(|it| !it.is_empty());
        let mine = given("mine").map(|_| own_name.to_owned());
        let nobody = given("unassigned").map(|_| String::new());
        Self {
            state: request.parameter("state"),
            rule: request.parameter("rule"),
            worst: request.parameter("worst"),
            area: request.parameter("area"),
            search: Search::new(snapshot, &request.parameter("search")),
            work: WorkFilter {
                assignee: given("assignee").or(mine).or(nobody),
                due_before: given("due_before"),
                opened_since_ms: given("since_ms").and_then(|it| it.parse().ok()),
            },
            areas_by_id: areas_by_id(snapshot),
        }
    }

    /// Those that pass, in the collector's order.
    pub(super) fn select<'b>(&self, listed: &'b Listed) -> Vec<&'b Finding> {
        let is_selected = |finding: &&Finding| {
            let mut ids = listed.ids_of(finding).iter();
            has_state(finding, &self.state, listed.response.now_ms)
                && (self.rule.is_empty() || finding.rule == self.rule)
                && (self.worst.is_empty() || finding.worst == self.worst)
                && (self.area.is_empty() || ids.any(|id| self.has_device(id)))
                && self.work.passes(finding)
                && self.search.finds(finding, listed)
        };
        listed
            .response
            .findings
            .iter()
            .filter(is_selected)
            .collect()
    }

    /// Whether a device of a selected finding is in the chosen location.
    pub(super) fn has_device(&self, id: &str) -> bool {
        self.area.is_empty() || self.areas_by_id.get(id) == Some(&&*self.area)
    }

    /// Whether it is also in the chosen state.
    pub(super) fn has_occurrence(&self, on: &Occurrence) -> bool {
        let has_state = match &*self.state {
            "" => on.is(FindingState::Open) || on.is(FindingState::Accepted),
            "ending" => on.is(FindingState::Accepted),
            "all" => true,
            state => on.state == state,
        };
        has_state && self.has_device(&on.device_id)
    }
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

pub(super) fn is_ending(finding: &Finding, now_ms: u64) -> bool {
    let last_ms = now_ms + u64::from(REMINDER_DAYS[0]) * DAY_MS;
    (1..=last_ms).contains(&finding.accepted_until_ms)
}

/// Whether it is open or accepted on a device.
pub(super) fn is_unresolved(finding: &Finding) -> bool {
    finding.open_devices + finding.accepted_devices > 0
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
        let vulnerabilities = finding.vulnerabilities().iter();
        parts.extend(vulnerabilities.flat_map(|it| [&*it.id, &*it.title]));
        if let Some(advisory) = &finding.advisory {
            parts.extend([&*advisory.description, &*finding.remedy]);
        }
        self.is_in(&parts.join("\n"))
    }
}
