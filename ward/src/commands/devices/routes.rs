//! The routes in `ward device show`.

use inventory::Row;
use serde::Serialize;

use crate::file_routes::{FileRoute, Origin};
use crate::text::Table;

/// A route or reverse route of any origin.
#[derive(Serialize)]
pub(super) struct DeviceRoute {
    /// `forward` or `reverse`.
    direction: &'static str,
    service: String,
    protocol: String,
    edge: String,
    /// For a reverse route, `CORE=IP:PORT` for each core.
    listen: String,
    from: Vec<String>,
    /// Only of a reverse route.
    target: Option<String>,
    /// For people; `ward route list` has it for programs.
    #[serde(rename = "state_text")]
    state: String,
    origin: Origin,
}

/// The routes of the cluster, then those in settings files.
pub(super) fn all(row: &Row, in_files: Vec<FileRoute>) -> Vec<DeviceRoute> {
    let forward = row.routes.iter().map(|route| DeviceRoute {
        direction: FORWARD,
        service: route.service.clone(),
        protocol: route.protocol.clone(),
        edge: route.edge.clone(),
        listen: route.listen.clone(),
        from: route.from.clone(),
        target: None,
        state: stored_state(row, &route.service, &route.errors, &route.pending),
        origin: Origin::Cluster,
    });

    let in_files = in_files.into_iter().map(|route| DeviceRoute {
        direction: route.target().map_or(FORWARD, |_| REVERSE),
        listen: route.listen_text(),
        target: route.target().map(str::to_owned),
        state: with_bad_news(route.state_text(), row, &route.service),
        service: route.service,
        protocol: route.protocol,
        edge: route.edge,
        from: route.from,
        origin: route.origin,
    });
    forward.chain(stored_reverse(row)).chain(in_files).collect()
}

/// A table for each direction that has routes, each behind an empty line.
pub(super) fn tables(routes: &[DeviceRoute]) -> String {
    let (reverse, forward): (Vec<_>, Vec<_>) = routes.iter().partition(|it| it.target.is_some());
    let with_origin =
        |route: &DeviceRoute| [route.cells(), vec![route.origin.to_string()]].concat();

    let heading = ["ROUTE", "FROM", "LISTEN", "STATE", "ORIGIN"];
    let reverse_heading = [&REVERSE_HEADING[..], &["ORIGIN"]].concat();
    table(&heading, forward.into_iter().map(with_origin).collect())
        + &table(
            &reverse_heading,
            reverse.into_iter().map(with_origin).collect(),
        )
}

/// What a pipe gets: only the cluster's reverse routes.
pub(super) fn released_table(row: &Row) -> String {
    let rows = stored_reverse(row).map(|route| route.cells());
    table(&REVERSE_HEADING, rows.collect())
}

impl DeviceRoute {
    fn cells(&self) -> Vec<String> {
        let mut cells = vec![
            self.service.clone(),
            self.from.join(" "),
            self.listen.clone(),
        ];
        cells.extend(self.target.clone());
        cells.push(self.state.clone());
        cells
    }
}

fn stored_reverse(row: &Row) -> impl Iterator<Item = DeviceRoute> {
    row.reverse_routes.iter().map(|reverse| {
        let route = &reverse.route;
        DeviceRoute {
            direction: REVERSE,
            service: route.service.clone(),
            protocol: route.protocol.clone(),
            edge: route.edge.clone(),
            listen: route.listeners_text(),
            from: route.from.clone(),
            target: Some(route.target.to_string()),
            state: stored_state(row, &route.service, &reverse.errors, &reverse.pending),
            origin: Origin::Cluster,
        }
    })
}

fn stored_state(
    row: &Row,
    service: &str,
    errors: &[(String, String)],
    pending: &[String],
) -> String {
    match (errors.first(), pending) {
        // No gateway has the route's address, or no core has started.
        (Some((gateway, _)), _) if gateway.is_empty() => "failed".to_owned(),
        (Some((gateway, _)), _) => format!("failed at {gateway}"),
        (None, []) => with_bad_news("in force".to_owned(), row, service),
        (None, pending) => format!("pending at {}", pending.join(", ")),
    }
}

/// Adds to a state that the route does not deliver.
fn with_bad_news(state: String, row: &Row, service: &str) -> String {
    match row.undelivered_routes().find(|it| it.service == service) {
        Some(verdict) => format!("{state}, but {}", verdict.state.as_str()),
        None => state,
    }
}

/// Empty without rows.
fn table(heading: &[&str], rows: Vec<Vec<String>>) -> String {
    if rows.is_empty() {
        return String::new();
    }

    let mut table = Table::new(heading);
    rows.into_iter().for_each(|cells| table.row(cells));
    format!("\n{}", table.text())
}

const FORWARD: &str = "forward";
const REVERSE: &str = "reverse";
const REVERSE_HEADING: [&str; 5] = ["REVERSE ROUTE", "FROM", "LISTEN", "TARGET", "STATE"];
