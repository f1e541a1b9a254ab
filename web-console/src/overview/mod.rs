//! What the overview shows, and the values of the table's filters. Made once for each snapshot.

mod counts;
mod graph;

use std::collections::{BTreeMap, BTreeSet};

use inventory::{
    Attention, AttentionKind, Diagnosis, Field, Protection, Query, Row, Snapshot, Sort,
};
use serde::Serialize;

pub(crate) use self::counts::area;
use self::counts::{Counts, is_in_use};
use self::graph::Graph;
use crate::limits::{ATTENTION_ROWS_MAX, FILTER_VALUES_MAX};

#[derive(Default, Serialize)]
pub(crate) struct Overview {
    totals: Counts,
    /// How many rows in use have each protection.
    protections: BTreeMap<Protection, usize>,
    attention: Vec<AttentionItem>,
    /// By name.
    areas: Vec<(String, Counts)>,
    graph: Graph,
    #[serde(skip)]
    pub(crate) filter_values: FilterValues,
}

#[derive(Serialize)]
struct AttentionItem {
    #[serde(flatten)]
    attention: Attention,
    rows: Vec<DiagnosedRow>,
}

/// A row with the reason for its state.
#[derive(Serialize)]
pub(crate) struct DiagnosedRow {
    #[serde(flatten)]
    row: Row,
    diagnosis: Diagnosis,
}

#[derive(Default, Serialize)]
pub(crate) struct FilterValues {
    pub(crate) area: Vec<String>,
    gateway: Vec<String>,
    peer: Vec<String>,
    protocol: Vec<String>,
    criticality: Vec<String>,
    kind: Vec<String>,
    operating_system: Vec<String>,
}

impl Overview {
    pub(crate) fn of(snapshot: &Snapshot) -> Self {
        let mut overview = Self {
            graph: Graph::of(snapshot),
            filter_values: FilterValues::of(snapshot),
            ..Self::default()
        };
        let mut areas = BTreeMap::<&str, Counts>::new();
        for row in snapshot.rows.iter().filter(|row| is_in_use(row)) {
            overview.totals.add(row);
            *overview.protections.entry(row.protection).or_default() += 1;
            if row.is_enrolled() {
                areas.entry(area(row)).or_default().add(row);
            }
        }
        let areas = areas.into_iter().take(FILTER_VALUES_MAX);
        overview.areas = areas.map(|(name, it)| (name.to_owned(), it)).collect();
        let items = snapshot.attention().into_iter();
        overview.attention = items.map(|it| AttentionItem::of(snapshot, it)).collect();
        overview
    }
}

impl AttentionItem {
    fn of(snapshot: &Snapshot, attention: Attention) -> Self {
        let rows = if attention.kind == AttentionKind::New {
            snapshot.select(&Query {
                attention: Some(attention.kind),
                sort: Sort::FirstSeen,
                ..Query::default()
            })
        } else {
            Vec::from_iter(attention.ids.iter().filter_map(|id| snapshot.row(id)))
        };
        let rows = rows.into_iter().take(ATTENTION_ROWS_MAX);
        Self {
            rows: rows.map(|row| DiagnosedRow::of(snapshot, row)).collect(),
            attention,
        }
    }
}

impl DiagnosedRow {
    pub(crate) fn of(snapshot: &Snapshot, row: &Row) -> Self {
        Self {
            row: row.clone(),
            diagnosis: snapshot.diagnose(row),
        }
    }
}

impl FilterValues {
    fn of(snapshot: &Snapshot) -> Self {
        let rows = || snapshot.rows.iter();
        let peers = rows().flat_map(|row| &row.peers);
        let peers = peers.filter(|peer| peer.conversation.is_some());
        let routes = rows().flat_map(|row| &row.routes);
        let routed = routes.map(|route| (&*route.service, &*route.protocol));
        let services = peers
            .map(|peer| (&*peer.name, &*peer.protocol))
            .chain(routed);
        let services: BTreeSet<_> = services.collect();
        Self {
            area: distinct(rows().map(area)),
            gateway: distinct(snapshot.gateways.iter().map(|it| &*it.gateway.id)),
            peer: distinct(services.iter().map(|(name, _)| *name)),
            protocol: distinct(services.iter().map(|(_, protocol)| *protocol)),
            criticality: distinct(rows().map(|row| &*row.criticality)),
            kind: distinct(rows().map(|row| &*row.kind)),
            operating_system: distinct(
                rows().map(|row| row.own_or_of_model(Field::OperatingSystem)),
            ),
        }
    }
}

fn distinct<'a>(values: impl Iterator<Item = &'a str>) -> Vec<String> {
    let values: BTreeSet<_> = values.filter(|it| !it.is_empty()).collect();
    let values = values.into_iter().take(FILTER_VALUES_MAX);
    values.map(str::to_owned).collect()
}
