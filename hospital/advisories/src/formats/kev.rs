//! CISA's catalog of known exploited vulnerabilities, as JSON and as CSV.

use std::collections::HashMap;

use serde_json::Value;

use super::json::{items, raw, time_ms};
use super::rows::{Row, Tally};
use crate::limits::{ID_CHARS_MAX, NAME_CHARS_MAX};
use crate::model::{Epss, Exploited, Kev, ParseError};
use crate::text::clean;

/// A catalog that lacks entries is refused: it would replace a complete one.
pub(super) fn read_json(root: &Value) -> Result<Kev, ParseError> {
    let entries = items(&root["vulnerabilities"]);
    let count = root["count"].as_u64().unwrap_or(0);
    if count > entries.len() as u64 {
        return Err(ParseError(format!(
            "the KEV catalog has {} entries instead of {count}; download it again",
            entries.len()
        )));
    }
    let mut kev = Kev::default();
    let mut tally = Tally::default();
    for (number, entry) in (1..).zip(entries) {
        tally.add(number, insert(&mut kev, |field| raw(&entry[field])));
    }
    kev.rows = tally.finish("entry", "KEV catalog", "a CVE number")?;
    kev.updated_ms = time_ms(raw(&root["dateReleased"]), "dateReleased")?;
    Ok(kev)
}

pub(super) struct Header {
    separator: u8,
    columns: usize,
    /// The positions of those of [`FIELDS`] that it has.
    positions: HashMap<&'static str, usize>,
}

impl Header {
    /// `None` for any other file, such as a scanner's list of CVE numbers.
    pub(super) fn find(text: &str) -> Option<Self> {
        let line = text.split(['\r', '\n']).next()?;
        b",;\t".iter().find_map(|&separator| {
            let cells = line
                .split(char::from(separator))
                .map(|cell| cell.trim_matches(['"', ' ']));
            let column = |name| {
                cells
                    .clone()
                    .position(|cell| cell.eq_ignore_ascii_case(name))
            };
            column("cveID").and(column("dateAdded"))?;

            let positions = FIELDS.into_iter().filter_map(|it| Some((it, column(it)?)));
            Some(Self {
                separator,
                positions: positions.collect(),
                columns: cells.count(),
            })
        })
    }
}

/// The file has no date of its own, so it gets that of its newest entry.
pub(super) fn read_csv(text: &str, header: &Header) -> Result<Kev, ParseError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(header.separator)
        .flexible(true)
        .from_reader(text.as_bytes());
    let mut kev = Kev::default();
    let mut tally = Tally::default();
    let is_row = |line: &str| {
        let mut cells = line.split(char::from(header.separator));
        cells.clone().count() >= header.columns
            && cells.any(|cell| Epss::key(cell.trim_matches('"')).is_some())
    };
    // An open quotation mark makes the following rows part of one cell.
    let hides_rows = |cell: &str| cell.lines().skip(1).any(is_row);
    for record in reader.records() {
        let record =
            record.map_err(|_| ParseError::new("the CSV is damaged; download it again"))?;
        if record.iter().all(|cell| cell.trim().is_empty()) {
            continue;
        }
        let line = record.position().map_or(0, |start| {
            let rest = text.bytes().skip(start.byte() as usize);
            start.line() + rest.take_while(|byte| *byte == b'\n').count() as u64
        });
        if record.len() != header.columns || record.iter().any(hides_rows) {
            tally.add(line, Row::Damaged);
            continue;
        }
        let cell = |field: &str| header.positions.get(field).map_or("", |at| &record[*at]);
        tally.add(line, insert(&mut kev, cell));
        let added_ms = time_ms(cell("dateAdded").trim(), "dateAdded");
        kev.updated_ms = kev.updated_ms.max(added_ms.unwrap_or(0));
    }
    let expected = "a CVE number, all columns and closed quotation marks";
    kev.rows = tally.finish("line", "KEV catalog", expected)?;
    kev.is_csv = true;
    if kev.updated_ms == 0 {
        kev.rows
            .notes
            .push("its age is unknown, since no dateAdded is YYYY-MM-DD".to_owned());
    }
    Ok(kev)
}

/// `field` returns the text of one of [`FIELDS`].
fn insert<'a>(kev: &mut Kev, field: impl Fn(&str) -> &'a str) -> Row {
    let id = clean(field("cveID"), ID_CHARS_MAX).to_ascii_uppercase();
    if Epss::key(&id).is_none() {
        return Row::Damaged;
    }
    if !kev.ids.insert(id.clone()) {
        return Row::Repeated;
    }

    let text = |name| clean(field(name), NAME_CHARS_MAX);
    kev.entries.push(Exploited {
        id,
        title: text("vulnerabilityName"),
        vendor: text("vendorProject"),
        product: text("product"),
        is_used_by_ransomware: text("knownRansomwareCampaignUse") == "Known",
    });
    Row::Taken
}

const FIELDS: [&str; 6] = [
    "cveID",
    "dateAdded",
    "vendorProject",
    "product",
    "vulnerabilityName",
    "knownRansomwareCampaignUse",
];
