//! CISA's catalog of known exploited vulnerabilities, as JSON.

use serde_json::Value;

use super::json::{invalid, items, raw, text, time_ms};
use crate::limits::ID_CHARS_MAX;
use crate::model::{Epss, Kev, ParseError};

/// A catalog that lacks entries is refused: it would replace a complete one.
pub(super) fn read(root: &Value) -> Result<Kev, ParseError> {
    let entries = items(&root["vulnerabilities"]);
    let id = |entry: &Value| text(&entry["cveID"], ID_CHARS_MAX).to_ascii_uppercase();
    if let Some(at) = entries
        .iter()
        .position(|entry| Epss::key(&id(entry)).is_none())
    {
        return Err(invalid(&format!(
            "entry {} of the KEV catalog has no CVE number",
            at + 1
        )));
    }
    let count = root["count"].as_u64().unwrap_or(0);
    if count > entries.len() as u64 {
        return Err(ParseError(format!(
            "the KEV catalog has {} entries instead of {count}; download it again",
            entries.len()
        )));
    }
    Ok(Kev {
        updated_ms: time_ms(raw(&root["dateReleased"]), "dateReleased")?,
        ids: entries.iter().map(id).collect(),
    })
}
