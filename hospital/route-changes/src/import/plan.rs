//! Compares the rows of a file with the routes of the cluster: what is new, differs, or is wrong.

use std::collections::BTreeMap;

use common::error::Error;
use kms_client::model::{Device, RouteChanges, RouteList};
use routes::fields::{self, Difference, Field, Fields};
use routes::{EntryError, EntryName, Route, Service, check};
use spreadsheet::{Account, Outcome, Row, Sheet};

use super::columns::{Columns, ParsedRow, note_on_statuses};
use crate::{boxes, lookup, precheck};

#[derive(Default)]
pub struct Plan {
    /// In the order of the file.
    pub rows: Vec<PlannedRow>,
    /// The services to add, each with the line that has its upstream first.
    pub services: BTreeMap<String, (usize, Service)>,
    /// What the cluster refuses in entries that no row has.
    pub other_errors: Vec<String>,
}

pub struct PlannedRow {
    pub line: usize,
    pub route: Route,
    pub comparison: Comparison,
    pub errors: Vec<String>,
    /// Whether it enforces rules that were audited. In a file with the column `allow_mode`, also
    /// those of a stored route that had none.
    pub starts_enforcing: bool,
}

/// How a row compares with the cluster and with the rows above it.
pub enum Comparison {
    New,
    Differs(Vec<Difference>),
    Unchanged,
    /// It is the same as the row in this line.
    Repeats(usize),
    /// It would enforce rules for a critical device that was not named.
    LeftOut,
}

impl Plan {
    pub fn new(list: &RouteList, columns: &Columns, rows: &[Row]) -> Self {
        let mut plan = Self::default();
        let mut parsed: Vec<_> = rows.iter().map(|it| (it.line, columns.parse(it))).collect();
        // A service's upstream may be in any one of its rows.
        for (line, row) in &mut parsed {
            let added = plan.add_service(list, *line, row);
            row.errors.extend(message(added));
        }
        let stored = list.routes.iter().map(|(route, _)| (route.name(), route));
        let stored: BTreeMap<_, _> = stored.collect();
        let mut first_rows = BTreeMap::new();
        for (line, mut row) in parsed {
            row.errors.extend(plan.complete(list, &mut row.route));
            let name = row.route.name();
            let former = stored.get(&name).copied();
            retain_options(&mut row, columns, former);
            row.refuse_remarks_as_rules(former);
            let service = plan.service(list, &row.route.service).ok();
            boxes::set_profile(list, service, former, &mut row.route);
            let mut planned = PlannedRow::new(line, row, columns, former);
            if planned.errors.is_empty() {
                let first = *first_rows.entry(name).or_insert(plan.rows.len());
                if let Some(first) = plan.rows.get(first) {
                    planned.compare_with(first);
                }
            }
            if planned.is_change() {
                let route = &planned.route;
                let checked = check::route(route).and_then(|()| precheck::bounds(list, route));
                planned.errors.extend(message(checked));
            }
            plan.rows.push(planned);
        }
        plan
    }

    /// Plans the service of a row that has an upstream. An existing service is never changed.
    fn add_service(&mut self, list: &RouteList, line: usize, row: &ParsedRow) -> Result<(), Error> {
        let name = &row.route.service;
        let protocol = &row.route.protocol;
        let Some(upstream) = row.upstream.as_ref().filter(|_| !name.is_empty()) else {
            return Ok(());
        };
        let stored = list.services.iter().find(|it| it.0.name == *name);
        match (stored, self.services.get(name)) {
            (Some((known, _)), _) | (_, Some((_, known))) if known.upstream == *upstream => Ok(()),
            (Some((known, _)), _) => Err(Error::invalid(format!(
                "service {name} has the upstream {}, not {upstream}: an import changes no service; \
                 use `ward service edit {name}`",
                known.upstream
            ))),
            (None, Some((first, known))) => Err(Error::invalid(format!(
                "line {first} has the upstream {} for service {name}, not {upstream}",
                known.upstream
            ))),
            (None, None) if protocol.is_empty() => Err(Error::invalid(format!(
                "the new service {name} needs a protocol"
            ))),
            (None, None) => {
                let service = Service::new(name, protocol, upstream);
                self.services.insert(name.clone(), (line, service));
                Ok(())
            }
        }
    }

    /// A planned or stored service.
    fn service<'a>(&'a self, list: &'a RouteList, name: &str) -> Result<&'a Service, Error> {
        match self.services.get(name) {
            Some((_, service)) => Ok(service),
            None => lookup::service(list, name).map(|(service, _)| service),
        }
    }

    /// Fills in the protocol and the edge where their cells are empty; returns the errors.
    fn complete(&self, list: &RouteList, route: &mut Route) -> Vec<String> {
        let mut errors = Vec::new();
        if route.device.is_empty() || route.service.is_empty() {
            return errors;
        }
        match self.service(list, &route.service) {
            Ok(service) if route.protocol.is_empty() => route.protocol = service.protocol.clone(),
            Ok(_) => {}
            Err(problem) => errors.push(problem.to_string()),
        }
        if route.edge.is_empty() {
            match lookup::default_edge(list, &route.device) {
                Ok(edge) => route.edge = edge,
                Err(problem) => errors.push(problem.to_string()),
            }
        }
        errors
    }

    /// The changes of the rows that have no error.
    pub fn changes(&self) -> RouteChanges {
        let rows = self.rows.iter().filter(|row| row.is_change());
        RouteChanges {
            routes: rows.map(|row| row.route.clone()).collect(),
            services: self.services.values().map(|it| it.1.clone()).collect(),
            move_devices: self.rows.iter().any(PlannedRow::moves_device),
            ..RouteChanges::default()
        }
    }

    /// A change that moves one device may move all. So this refuses the rows that would move a
    /// device although no difference shows it.
    pub(super) fn refuse_hidden_moves(&mut self, devices: &[Device]) {
        let assigned = devices.iter();
        let assigned = assigned.filter_map(|it| Some((&it.id, it.gateway.as_ref()?)));
        let mut assigned: BTreeMap<_, _> = assigned.collect();
        for row in self.rows.iter().filter(|row| row.moves_device()) {
            assigned.remove(&row.route.device);
        }
        for row in self.rows.iter_mut().filter(|row| row.is_change()) {
            let Route { device, edge, .. } = &row.route;
            if let Some(other) = assigned.get(device).filter(|other| **other != edge) {
                row.errors.push(format!(
                    "{device} is assigned to {other}: first `ward device move {device} --gateway \
                     {edge}`"
                ));
            }
        }
    }

    /// Adds the errors of the cluster's check to their rows.
    pub(super) fn add_errors(&mut self, errors: Vec<EntryError>) {
        let services = self.services.iter();
        let services = services.map(|(name, (line, _))| (EntryName::Service(name.clone()), *line));
        // The first row of a route counts.
        let routes = self.rows.iter().rev().map(|it| (it.route.name(), it.line));
        let lines: BTreeMap<_, _> = routes.chain(services).collect();
        for error in errors {
            let line = lines.get(&error.entry);
            let index = line.map(|line| self.rows.binary_search_by_key(line, |row| row.line));
            match (index.and_then(Result::ok), &error.entry) {
                (Some(at), EntryName::Route { .. }) => self.rows[at].errors.push(error.message),
                (Some(at), EntryName::Service(_)) => self.rows[at].errors.push(error.to_string()),
                // It is about a whole device, which the message names.
                (None, EntryName::Route { service, .. }) if service.is_empty() => {
                    self.other_errors.push(error.message);
                }
                (None, _) => self.other_errors.push(error.to_string()),
            }
        }
    }

    /// What became of each row. One error leaves out all rows.
    pub fn account(&self, sheet: &Sheet) -> Account {
        let is_wrong = |row: &PlannedRow| !row.errors.is_empty();
        let has_errors = !self.other_errors.is_empty() || self.rows.iter().any(is_wrong);
        let decision = |row: &PlannedRow| {
            if is_wrong(row) {
                Outcome::Refused.at(row.line, row.errors.join("; "))
            } else if let Comparison::Repeats(first) = row.comparison {
                Outcome::Skipped.at(row.line, format!("the same as line {first}"))
            } else if matches!(row.comparison, Comparison::LeftOut) {
                Outcome::Skipped.at(row.line, LEFT_OUT)
            } else if has_errors {
                Outcome::Skipped.at(row.line, "an import stores all rows or none")
            } else {
                Outcome::Taken.at(row.line, "")
            }
        };
        let mut account = sheet.account(self.rows.iter().map(decision), |column| {
            Columns::field(sheet.header.cell(column))
        });

        account.assumed.notes.extend(note_on_statuses(sheet));
        account
    }

    /// The routes that the cluster has as the file has them.
    pub fn unchanged(&self) -> Vec<EntryName> {
        let rows = self.rows.iter();
        let rows = rows.filter(|row| matches!(row.comparison, Comparison::Unchanged));
        rows.map(|row| row.route.name()).collect()
    }
}

impl PlannedRow {
    fn new(line: usize, row: ParsedRow, columns: &Columns, stored: Option<&Route>) -> Self {
        let comparison = stored.map_or(Comparison::New, |stored| {
            match stored.differences(&row.route) {
                differences if differences.is_empty() => Comparison::Unchanged,
                differences => Comparison::Differs(differences),
            }
        });
        let was_open = stored.is_some_and(|stored| {
            stored.is_audited() || (!stored.is_enforced() && columns.has(Field::AllowMode))
        });
        Self {
            starts_enforcing: was_open && row.route.is_enforced(),
            line,
            route: row.route,
            comparison,
            errors: row.errors,
        }
    }

    /// Compares it with an earlier row of the same device and service.
    fn compare_with(&mut self, first: &Self) {
        match &*first.route.differences(&self.route) {
            [] => self.comparison = Comparison::Repeats(first.line),
            differences => self.errors.push(format!(
                "line {} has the same device and service, and this row differs ({}): remove one \
                 of them",
                first.line,
                fields::joined(differences)
            )),
        }
    }

    /// Whether an import stores it.
    pub fn is_change(&self) -> bool {
        let differs = matches!(self.comparison, Comparison::New | Comparison::Differs(_));
        differs && self.errors.is_empty()
    }

    fn moves_device(&self) -> bool {
        let Comparison::Differs(differences) = &self.comparison else {
            return false;
        };
        self.errors.is_empty() && differences.iter().any(|it| it.field == "edge")
    }
}

/// A stored route retains the options for which the file has no column.
fn retain_options(row: &mut ParsedRow, columns: &Columns, stored: Option<&Route>) {
    let Some(stored) = stored else {
        return;
    };
    for option in Field::options().filter(|option| !columns.has(*option)) {
        let retained = option.set(&mut row.route, &option.text(stored));
        row.errors.extend(message(retained));
    }
}

fn message(checked: Result<(), Error>) -> Option<String> {
    checked.err().map(|error| error.to_string())
}

/// Why a row is [left out](Comparison::LeftOut).
pub const LEFT_OUT: &str = "its device is life support or of unknown criticality";
