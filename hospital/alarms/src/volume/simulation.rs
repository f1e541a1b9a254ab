//! Applies the rule for volume to a table of traffic, for `ward finding simulate`.

use std::collections::{HashMap, HashSet};

use common::error::Error;
use common::time::{HOUR_MS, parse_rfc3339, timestamp};
use serde::Serialize;
use spreadsheet::cell::quoted;
use spreadsheet::{Account, Columns, Options, Origin, Outcome, ROWS_MAX, Row, Sheet};

use super::series::{Counts, Excess, Limits, Series};

#[derive(Debug)]
pub struct Simulation {
    /// By time; at most one for each device, service, measure and UTC day.
    pub alarms: Vec<SimulatedAlarm>,
    /// The rows that had enough earlier days to be compared with.
    pub compared_rows: usize,
    pub account: Account,
}

#[derive(Debug, Serialize)]
pub struct SimulatedAlarm {
    /// Of the row that crossed the limit; RFC 3339.
    pub time: String,
    pub device: String,
    pub service: String,
    #[serde(flatten)]
    pub excess: Excess,
}

/// One row.
struct Sample<'a> {
    time_ms: u64,
    device: &'a str,
    service: &'a str,
    counts: Counts,
}

/// Reads rows in any order. Those that cannot be read are refused in the account.
pub fn simulate(bytes: &[u8], options: &Options) -> Result<Simulation, Error> {
    let lacks = |what: &str| {
        let all = COLUMNS.join(",");
        Error::invalid(format!("it has no {what}: its first line must be {all}"))
    };
    let is_column = |name: &str| COLUMNS.contains(&name.to_lowercase().as_str());
    let sheet = Sheet::read(bytes, options, Origin::Ward, &is_column, ROWS_MAX);
    let sheet = sheet.map_err(|error| Error::invalid(error.to_string()))?;
    let sheet = sheet.ok_or_else(|| lacks("header"))?;
    let header = sheet.header.cells.iter();
    let header: Vec<_> = header.map(|name| name.to_lowercase()).collect();
    let columns = Columns::find(&header, COLUMNS.map(|name| (name, name)));
    let columns = columns.map_err(|error| Error::invalid(error.to_string()))?;
    if let Some(name) = COLUMNS.into_iter().find(|name| !columns.has(*name)) {
        return Err(lacks(&format!("column `{name}`")));
    }
    let mut samples = Vec::new();
    let mut decisions = Vec::new();
    for row in &sheet.rows {
        match sample(&columns, row) {
            Ok(sample) => {
                samples.push(sample);
                decisions.push(Outcome::Taken.at(row.line, ""));
            }
            Err(refusal) => decisions.push(refusal),
        }
    }
    samples.sort_by_key(|sample| sample.time_ms);
    let (alarms, compared_rows) = replay(&samples);
    let field_of = |column: usize| columns.field(column).map(str::to_owned);
    Ok(Simulation {
        alarms,
        compared_rows,
        account: sheet.account(decisions.into_iter(), field_of),
    })
}

fn sample<'a>(
    columns: &Columns<&'static str>,
    row: &'a Row,
) -> Result<Sample<'a>, spreadsheet::Entry> {
    if let Some(problem) = &row.problem {
        return Err(Outcome::Refused.at(row.line, problem.clone()));
    }
    let cell = |name: &'static str| columns.cell(row, name).unwrap_or_default();
    let refuse = |name: &'static str, expected: &str| {
        let reason = match cell(name) {
            "" => format!("`{name}` is empty: write {expected}"),
            value => format!("`{name}` is {}: write {expected}", quoted(value)),
        };
        Outcome::Refused.at(row.line, reason)
    };
    let text = |name: &'static str| {
        let value = Some(cell(name)).filter(|value| !value.is_empty());
        value.ok_or_else(|| refuse(name, "a name"))
    };
    let count = |name: &'static str| {
        let value = cell(name).parse::<u64>();
        value.map_err(|_| refuse(name, "a whole number, 0 or more"))
    };
    Ok(Sample {
        time_ms: parse_rfc3339(cell("time"))
            .ok_or_else(|| refuse("time", "a time such as 2027-03-14T09:00:00Z"))?,
        device: text("device")?,
        service: text("service")?,
        counts: [
            count("flows")?,
            count("bytes_sent")?,
            count("bytes_received")?,
        ],
    })
}

/// The alarms, and how many samples had limits.
fn replay(samples: &[Sample<'_>]) -> (Vec<SimulatedAlarm>, usize) {
    let mut all = HashMap::<(&str, &str), (Series, Option<Limits>)>::new();
    let mut alarms = Vec::new();
    let mut raised = HashSet::new();
    let mut compared = 0;
    for sample in samples {
        let key = (sample.device, sample.service);
        let hour = sample.time_ms / HOUR_MS;
        let (series, limits) = all.entry(key).or_default();
        series.add(hour, sample.counts);
        limits.take_if(|known| known.day != hour / 24);
        let limits = limits.get_or_insert_with(|| series.limits(hour / 24));
        compared += usize::from(limits.periods.is_some());
        for excess in series.excesses(hour, limits) {
            if raised.insert((key, excess.measure, hour / 24)) {
                let time = timestamp(sample.time_ms);
                alarms.push(SimulatedAlarm {
                    time: time.map(|time| time.to_string()).unwrap_or_default(),
                    device: sample.device.to_owned(),
                    service: sample.service.to_owned(),
                    excess,
                });
            }
        }
    }
    (alarms, compared)
}

const COLUMNS: [&str; 6] = [
    "time",
    "device",
    "service",
    "flows",
    "bytes_sent",
    "bytes_received",
];
