//! FIRST's exploit prediction scores: the daily CSV file, and the JSON of its API.

use serde_json::Value;

use super::json::{items, raw, time_ms};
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
    for (number, line) in (1..)
        .zip(text.lines())
        .filter(|(_, it)| !it.trim().is_empty())
    {
        let mut row = cells(line);
        let (first, second) = (
            row.next().unwrap_or_default(),
            row.next().unwrap_or_default(),
        );
        if first.starts_with('#') {
            if let Some(date) = cells(line).find_map(|cell| cell.strip_prefix("score_date:")) {
                epss.updated_ms = time_ms(date, "score_date")?;
            }
        } else if first == "cve" {
            columns = cells(line).filter(|cell| !cell.is_empty()).count();
        } else if 2 + row.count() < columns || !insert(&mut epss, first, second.parse().ok()) {
            return Err(damaged(&format!("line {number}")));
        }
    }
    match epss.is_empty() {
        true => Err(ParseError::new(
            "the EPSS file has no scores; download it again",
        )),
        false => Ok(epss),
    }
}

pub(super) fn read_json(root: &Value) -> Result<Epss, ParseError> {
    let mut epss = Epss::default();
    for (number, item) in (1..).zip(items(&root["data"])) {
        let score = item["epss"]
            .as_f64()
            .or_else(|| raw(&item["epss"]).parse().ok());
        if !insert(&mut epss, raw(&item["cve"]), score) {
            return Err(damaged(&format!("entry {number}")));
        }
        let day_ms = time_ms(raw(&item["date"]), "date").unwrap_or(0);
        epss.updated_ms = epss.updated_ms.max(day_ms);
    }
    Ok(epss)
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.split(',').map(|cell| cell.trim().trim_matches('"'))
}

/// Whether they are a CVE number and a probability.
fn insert(epss: &mut Epss, id: &str, score: Option<f64>) -> bool {
    let score = score.filter(|it| (0.0..=1.0).contains(it));
    let entry = Epss::key(id).zip(score.map(|it| it as f32));
    epss.scores.extend(entry);
    entry.is_some()
}

fn damaged(part: &str) -> ParseError {
    ParseError(format!(
        "{part} of the EPSS file is no CVE number with its score; download it again"
    ))
}
