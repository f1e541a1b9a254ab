//! Searches, filters and sorts rows.

use serde::{Deserialize, Serialize};

use crate::field::{Field, standard_criticality};
use crate::row::{Protection, Row, State};
use crate::search::{Search, text_of};
use crate::snapshot::Snapshot;

/// Which rows, in which order. A row must pass every filter that is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Query {
    /// Words that must all occur, in any case, in anything that is known of the row.
    pub search: String,
    /// Any of these states. `new` and `silent` include rows that also have a more urgent one.
    pub states: Vec<State>,
    /// First seen at or after this time.
    pub first_seen_since_ms: Option<u64>,
    /// Exactly this place; the empty text selects rows without one.
    pub place: Option<String>,
    /// Seen by, assigned to or routed at this gateway.
    pub gateway: Option<String>,
    /// With a conversation or a route of this protocol.
    pub protocol: Option<String>,
    /// With this peer, or a route to this service.
    pub peer: Option<String>,
    pub protection: Option<Protection>,
    pub criticality: Option<String>,
    /// With these words in its kind, in any case; the empty text selects rows without one.
    pub kind: Option<String>,
    /// With these words in its own operating system, or else in its model's, in any case; the empty
    /// text selects rows without one.
    pub operating_system: Option<String>,
    pub fingerprint: Option<String>,
    /// Only rows with an observed value that contradicts the declared one.
    pub differs: bool,
    /// Only the rows of this item of attention.
    pub attention: Option<crate::attention::AttentionKind>,
    /// The column; rows with the same value stay in the order of the snapshot.
    pub sort: Sort,
    pub reverse: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sort {
    /// Devices by id, then unknown hosts.
    #[default]
    Id,
    /// The most urgent state first, and within it the most critical device.
    State,
    What,
    Kind,
    #[serde(rename = "place")]
    Location,
    /// The most critical first.
    Criticality,
    Contact,
    Gateway,
    SeenBy,
    /// The newest first.
    FirstSeen,
    /// The latest first.
    LastSeen,
    TalksTo,
    /// The weakest first.
    Protection,
}

impl Snapshot {
    /// Does the work of the first search now, for a snapshot that people search as they type.
    pub fn prepare_search(&self) {
        for row in &self.rows {
            text_of(row);
        }
    }

    /// The rows that match, in order.
    #[must_use]
    pub fn select(&self, query: &Query) -> Vec<&Row> {
        let search = Search::new(&query.search);
        let rows = self.rows.iter();
        let rows = rows.filter(|row| query.passes(row, self.now_ms) && search.finds_row(row));
        let mut rows: Vec<_> = rows.collect();
        if query.sort != Sort::Id {
            rows.sort_by_cached_key(|row| query.sort.key(row));
        }
        if query.reverse {
            rows.reverse();
        }
        rows
    }
}

impl Query {
    fn passes(&self, row: &Row, now_ms: u64) -> bool {
        let has_state = |state: &State| {
            row.state == *state
                || (*state == State::New && row.is_new)
                || (*state == State::Silent && row.silent_since_ms() > 0)
        };
        let is_at = |id: &String| {
            let mut through = row.peers.iter().filter_map(|it| it.conversation.as_ref());
            row.gateway == *id
                || row
                    .routes
                    .iter()
                    .any(|route| route.edge == *id || route.edges().any(|it| it == id))
                || through.any(|it| it.edge == *id || it.core == *id)
        };
        let speaks = |protocol: &String| {
            let mut through = row.peers.iter().filter(|it| it.conversation.is_some());
            through.any(|peer| peer.protocol == *protocol)
                || row.routes.iter().any(|route| route.protocol == *protocol)
        };
        let talks_to = |name: &String| {
            row.peers.iter().any(|peer| peer.name == *name)
                || row.routes.iter().any(|route| route.service == *name)
        };
        let is = |requested: &Option<String>, value: &str| {
            requested.as_ref().is_none_or(|it| it == value)
        };
        let criticality = self.criticality.as_deref().map(standard_criticality);
        let is_recent = |since_ms: u64| row.first_seen_ms >= since_ms.max(1);
        (self.states.is_empty() || self.states.iter().any(has_state))
            && self.first_seen_since_ms.is_none_or(is_recent)
            && is(&self.place, &row.place)
            && self.kind.as_ref().is_none_or(|kind| row.is_of_kind(kind))
            && self
                .operating_system
                .as_ref()
                .is_none_or(|it| runs(row, it))
            && criticality.is_none_or(|name| name == row.criticality)
            && is(&self.fingerprint, row.fingerprint())
            && self.gateway.as_ref().is_none_or(is_at)
            && self.protocol.as_ref().is_none_or(speaks)
            && self.peer.as_ref().is_none_or(talks_to)
            && self.protection.is_none_or(|it| it == row.protection)
            && (!self.differs || !row.differences.is_empty())
            && self.attention.is_none_or(|it| it.concerns(row, now_ms))
    }
}

fn runs(row: &Row, terms: &str) -> bool {
    let system = row.own_or_of_model(Field::OperatingSystem).to_lowercase();
    let terms = terms.to_lowercase();
    let is_own = |term: &str| system.split_whitespace().any(|own| own == term);
    terms.trim().is_empty() == system.is_empty() && terms.split_whitespace().all(is_own)
}

impl Sort {
    /// Empty texts come last.
    fn key(self, row: &Row) -> (u64, String) {
        let text = |text: &str| (u64::from(text.is_empty()), text.to_lowercase());
        let number = |number: u64| (number, String::new());
        match self {
            Self::Id => number(0),
            Self::State => number(row.state as u64 * 8 + row.criticality_rank()),
            Self::What => text(&row.what),
            Self::Kind => text(&row.kind),
            Self::Location => text(&row.place),
            Self::Criticality => number(row.criticality_rank()),
            Self::Contact => text(&row.contact),
            Self::Gateway => text(&row.gateway),
            Self::SeenBy => text(&row.seen_by),
            Self::FirstSeen => number(u64::MAX - row.first_seen_ms),
            Self::LastSeen => number(u64::MAX - row.last_seen_ms),
            Self::TalksTo => text(&row.talks_to),
            Self::Protection => number(row.protection as u64),
        }
    }
}
