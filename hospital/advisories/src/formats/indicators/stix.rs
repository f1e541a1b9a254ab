//! STIX: a bundle, an envelope of TAXII, or one object.

use std::collections::HashSet;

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
        let indicator = Indicator {
            id: text(&object["id"], ID_CHARS_MAX),
            title: text(&object["name"], INDICATOR_CHARS_MAX),
            modified_ms,
            dated_ms: modified_ms.max(date("valid_from")),
            valid_from_ms: date("valid_from"),
            valid_until_ms: date_ms(&object["valid_until"]),
            withdrawal: withdrawal(object, modified_ms),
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
    add_bare_observables(objects, file)
}

fn withdrawal(object: &Value, modified_ms: u64) -> Option<IndicatorState> {
    // OpenCTI revokes every indicator that has expired, which does not say that it was wrong.
    let had_expired = date_ms(&object["valid_until"]).is_some_and(|end_ms| end_ms <= modified_ms);
    if flag(&object["revoked"]) == Some(true) && !had_expired {
        return Some(IndicatorState::Revoked);
    }

    // STIX 2.0 has the types among the labels.
    let types = items(object.get("indicator_types").unwrap_or(&object["labels"]));
    let has_type = |name: &str| types.iter().any(|it| raw(it).eq_ignore_ascii_case(name));
    let is_benign = has_type("benign") && !HARMFUL_TYPES.into_iter().any(has_type);
    is_benign.then_some(IndicatorState::NotForDetection)
}

/// Counts the observables that no indicator has. They are not matched: one may be a victim's.
fn add_bare_observables(objects: &[Value], file: &mut IndicatorFile) -> Result<(), ParseError> {
    let mut bare: Vec<_> = objects.iter().filter_map(observed_value).collect();
    if bare.is_empty() {
        return Ok(());
    }

    let indicated: HashSet<_> = file.values.iter().map(|it| it.0.to_string()).collect();
    bare.retain(|value| !indicated.contains(*value));

    let unusable = |value: &str| Observable::unusable("observable without an indicator", value);
    add(
        file,
        Indicator::default(),
        bare.into_iter().map(unusable).collect(),
    )
}

fn observed_value(object: &Value) -> Option<&str> {
    match raw(&object["type"]) {
        "ipv4-addr" | "ipv6-addr" | "domain-name" | "url" | "email-addr" => {
            object["value"].as_str()
        }
        "file" => object["hashes"]["SHA-256"]
            .as_str()
            .or(object["id"].as_str()),
        _ => None,
    }
}

const HARMFUL_TYPES: [&str; 3] = ["malicious-activity", "anomalous-activity", "compromised"];
