//! STIX: a bundle, an envelope of TAXII, or one object.

use serde_json::Value;

use super::{add, date_ms, flag, pattern};
use crate::formats::json::{items, raw, text};
use crate::indicator::{Indicator, IndicatorFile, IndicatorState, Observable};
use crate::limits::{ID_CHARS_MAX, INDICATOR_CHARS_MAX};
use crate::model::ParseError;

/// `None` if it is not STIX. That includes `{}`, which broken servers send.
pub(super) fn objects_in(part: &Value) -> Option<&[Value]> {
    if part["type"] == "bundle" || part["objects"].is_array() {
        Some(items(&part["objects"]))
    } else {
        (part["type"] == "indicator").then_some(std::slice::from_ref(part))
    }
}

pub(super) fn read(objects: &[Value], file: &mut IndicatorFile) -> Result<(), ParseError> {
    for object in objects.iter().filter(|it| it["type"] == "indicator") {
        let date = |field: &str| date_ms(&object[field]).unwrap_or(0);
        let modified_ms = date("modified").max(date("created"));
        let is_revoked = flag(&object["revoked"]) == Some(true);
        let indicator = Indicator {
            id: text(&object["id"], ID_CHARS_MAX),
            title: text(&object["name"], INDICATOR_CHARS_MAX),
            modified_ms,
            dated_ms: modified_ms.max(date("valid_from")),
            valid_from_ms: date("valid_from"),
            valid_until_ms: date_ms(&object["valid_until"]),
            withdrawal: is_revoked.then_some(IndicatorState::Revoked),
        };
        let language = raw(&object["pattern_type"]);
        let written = raw(&object["pattern"]);
        let values = if language.is_empty() || language.eq_ignore_ascii_case("stix") {
            pattern::values(written)
        } else {
            vec![Observable::unusable("other pattern type", written)]
        };
        add(file, indicator, values)?;
    }
    Ok(())
}
