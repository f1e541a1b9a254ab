//! FIRST's exploit prediction scores: the daily CSV file, and the JSON of its API.

use serde_json::Value;

use super::json::{items, raw, time_ms};
use super::rows::{Row, Tally};
use crate::model::{Epss, ParseError};

pub(super) fn is_csv(text: &str) -> bool {
    let start = text.trim_start_matches('"');
    let has_columns = || {
        cells(text.lines().next().unwrap_or_default())
            .take(2)
            .eq(["cve", "epss"])
    };
    start.starts_with("#model_version") || has_columns()
}

/// A file without the line that has the date is older than any with it.
pub(super) fn read_csv(text: &str) -> Result<Epss, ParseError> {
    let mut epss = Epss::default();
    let mut columns = 2;
    let mut tally = Tally::default();
    for (number, line) in (1..)
        .zip(text.lines())
        .filter(|(_, it)| !it.trim().is_empty())
    {
        let mut row = cells(line);
        let first = row.next().unwrap_or_default();
        let second = row.next().unwrap_or_default();
        if first.starts_with('#') {
            if let Some(date) = cells(line).find_map(|cell| cell.strip_prefix("score_date:")) {
                epss.updated_ms = time_ms(date, "score_date")?;
            }
        } else if first == "cve" {
            columns = cells(line).filter(|cell| !cell.is_empty()).count();
        } else if 2 + row.count() < columns {
            tally.add(number, Row::Damaged);
        } else {
            tally.add(number, insert(&mut epss, first, second.parse().ok()));
        }
    }
    epss.rows = tally.finish("line", "EPSS file", EXPECTED)?;
    Ok(epss)
}

pub(super) fn read_json(root: &Value) -> Result<Epss, ParseError> {
    let mut epss = Epss::default();
    let mut tally = Tally::default();
    for (number, item) in (1..).zip(items(&root["data"])) {
        let score = item["epss"]
            .as_f64()
            .or_else(|| raw(&item["epss"]).parse().ok());
        tally.add(number, insert(&mut epss, raw(&item["cve"]), score));
        let day_ms = time_ms(raw(&item["date"]), "date").unwrap_or(0);
        epss.updated_ms = epss.updated_ms.max(day_ms);
    }
    epss.rows = tally.finish("entry", "EPSS file", EXPECTED)?;
    let count = items(&root["data"]).len() as u64;
    if let Some(total) = root["total"].as_u64().filter(|total| *total > count) {
        epss.page_offset = Some(root["offset"].as_u64().unwrap_or(0));
        epss.rows.notes.push(format!(
            "it is one page, with only {count} of {total} scores; add FIRST's daily file \
             epss_scores-current.csv.gz for all"
        ));
    }
    Ok(epss)
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.split(',').map(|cell| cell.trim().trim_matches('"'))
}

/// Of two scores for one CVE the higher counts.
fn insert(epss: &mut Epss, id: &str, score: Option<f64>) -> Row {
    let score = score.filter(|score| (0.0..=1.0).contains(score));
    let Some((key, score)) = Epss::key(id).zip(score) else {
        return Row::Damaged;
    };
    if let Some(former) = epss.scores.get_mut(&key) {
        *former = former.max(score as f32);
        return Row::Repeated;
    }
    epss.scores.insert(key, score as f32);
    Row::Taken
}

const EXPECTED: &str = "a CVE number with its score";
