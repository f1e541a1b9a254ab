//! The columns of a file of routes, and the route that a row describes.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use common::error::Error;
use common::text::{first_of, nearest};
use inventory::import::{is_status_column, unknown_statuses};
use routes::fields::Field;
use routes::{Route, Service, values};
use spreadsheet::{DoubledColumn, Row, Sheet, cell, conversions};

pub struct Columns {
    fields: spreadsheet::Columns<Field>,
    upstream: Option<usize>,
    pub ignored: Vec<String>,
}

pub(super) struct ParsedRow {
    /// Fields that are missing or wrong are empty.
    pub(super) route: Route,
    pub(super) upstream: Option<String>,
    pub(super) errors: Vec<String>,
}

impl Columns {
    /// Whether a cell of a header names a column that is read.
    pub(super) fn is_known(cell: &str) -> bool {
        let name = column_name(cell);
        name == UPSTREAM || Field::all().any(|field| field.to_string() == name)
    }

    pub(super) fn of(header: &Row) -> Result<Self, Error> {
        let names: Vec<_> = header.cells.iter().map(|it| column_name(it)).collect();
        let line = header.line;
        let doubled = |DoubledColumn { name }| {
            Error::invalid(format!(
                "line {line} has two columns for {name}: remove one"
            ))
        };
        let accepted = Field::all().map(|field| (field, field.to_string()));
        let fields = spreadsheet::Columns::find(&names, accepted).map_err(doubled)?;
        let missing = Field::all().filter(|it| REQUIRED.contains(it) && !fields.has(*it));
        let missing: Vec<_> = missing.map(|field| field.to_string()).collect();
        if !missing.is_empty() {
            let missing = missing.join(", ");
            return Err(Error::invalid(format!(
                "line {line} has no column {missing}: {HEADER}"
            )));
        }
        let upstream =
            spreadsheet::Columns::find(&names, [(UPSTREAM, UPSTREAM)]).map_err(doubled)?;
        let named = header.cells.iter().filter(|cell| !cell.is_empty());
        let unknown = named.filter(|cell| Self::field(cell).is_none());
        Ok(Self {
            fields,
            upstream: upstream.position(UPSTREAM),
            ignored: unknown.map(|cell| with_suggestion(cell)).collect(),
        })
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.fields.has(field)
    }

    /// As what a column with this name is read.
    pub(super) fn field(cell: &str) -> Option<String> {
        if is_status_column(cell) {
            return Some("status".to_owned());
        }
        Self::is_known(cell).then(|| column_name(cell))
    }

    /// Reads a row, with all its errors.
    pub(super) fn parse(&self, row: &Row) -> ParsedRow {
        let cell = |index: usize| row.cell(index);
        let mut route = empty_route();
        let mut errors = Vec::from_iter(row.problem.clone());
        for field in Field::all() {
            if let Some(text) = self.fields.cell(row, field)
                && let Err(error) = set(field, &mut route, text)
            {
                errors.push(error.to_string());
            }
        }
        let upstream = self.upstream.map(cell).filter(|text| !text.is_empty());
        let upstream = upstream.and_then(|text| {
            let refused = |problem| errors.push(format!("upstream `{text}`: {problem}"));
            values::upstream(text).map_err(refused).ok()
        });
        ParsedRow {
            route,
            upstream,
            errors,
        }
    }
}

impl ParsedRow {
    /// A rule `n/a` or `all` would allow only messages of that name, and so stop the device. A rule
    /// that the stored route has already is meant literally.
    pub(super) fn refuse_remarks_as_rules(&mut self, stored: Option<&Route>) {
        for field in Field::options().filter(|field| matches!(field, Field::Allow(_))) {
            let text = field.text(&self.route);
            let is_stored = stored.is_some_and(|stored| field.text(stored) == text);

            if is_remark(&text) && !is_stored {
                self.errors.push(format!(
                    "{field} `{text}` would allow only what has this name: empty the cell to \
                     allow everything, or set such a rule with `ward route edit`"
                ));
            }
        }
    }
}

/// Names the statuses that may mean that a device is disposed, and whose rows are read.
pub(super) fn note_on_statuses(sheet: &Sheet) -> Option<String> {
    let rows = sheet.rows.iter();
    let unknown = rows.flat_map(|row| unknown_statuses(&sheet.header, row));
    let unknown: BTreeSet<_> = unknown.map(cell::quoted).collect();
    if unknown.is_empty() {
        return None;
    }

    let values = first_of(&Vec::from_iter(unknown), 20);
    Some(format!(
        "Ward does not know the status {values}, which skips no row; write Disposed to skip one"
    ))
}

fn is_remark(rule: &str) -> bool {
    let rule = rule.to_lowercase();

    // `/` is a path or a topic.
    let is_placeholder = !rule.is_empty() && rule != "/" && cell::is_placeholder(&rule);
    is_placeholder || REMARKS.split(' ').any(|remark| remark == rule)
}

fn set(field: Field, route: &mut Route, text: &str) -> Result<(), Error> {
    let is_id = [Field::Device, Field::Edge, Field::Service].contains(&field);
    let is_address = [Field::Listen, Field::From].contains(&field);
    let text = if is_id {
        cell::whole_number(text)
    } else {
        text
    };
    let problem = match text {
        "" if field == Field::From => {
            return Err(Error::invalid(format!(
                "from is empty: {}",
                values::FROM_REQUIRED
            )));
        }
        "" if REQUIRED.contains(&field) => return Err(Error::invalid(format!("{field} is empty"))),
        "" => None,
        // A date such as 2026-03-01 would be a valid id.
        _ if is_id => {
            conversions::of_id(text).or_else(|| Some(field.set(route, text).err()?.to_string()))
        }
        _ => field.set(route, text).err().map(|problem| {
            let converted = conversions::of_address(text).filter(|_| is_address);
            converted.unwrap_or_else(|| problem.to_string())
        }),
    };
    problem.map_or(Ok(()), |problem| {
        Err(Error::invalid(format!("{field} `{text}`: {problem}")))
    })
}

fn empty_route() -> Route {
    let listen = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    Route::new("", &Service::new("", "", ""), "", listen, Vec::new())
}

/// `Device ID` is `device`, `Allow HL7` is `allow_hl7`.
fn column_name(cell: &str) -> String {
    let cell = cell.to_lowercase();
    let parts = cell.split(|c: char| !c.is_alphanumeric());
    let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
    match parts.join("_") {
        name if name == "device_id" => "device".to_owned(),
        name => name,
    }
}

/// A mistyped option must not be overlooked among the columns that are ignored on purpose.
fn with_suggestion(cell: &str) -> String {
    let known: Vec<_> = Field::all().map(|field| field.to_string()).collect();
    let name = column_name(cell);
    match nearest(&name, known.iter().map(String::as_str)) {
        Some(meant) => format!("{cell} (did you mean {meant}?)"),
        None if name.starts_with("allow") => format!("{cell} (rules are named like allow_hl7)"),
        None => cell.to_owned(),
    }
}

/// What a header must be.
pub(super) const HEADER: &str = "the header is device,protocol,edge,listen,from,service";
const REQUIRED: [Field; 4] = [Field::Device, Field::Listen, Field::From, Field::Service];
const UPSTREAM: &str = "upstream";
const REMARKS: &str = "all any everything unrestricted default alle yes y true ja no n false nein \
    x ✓ ✔ na #n/a";
