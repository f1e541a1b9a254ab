//! Indicators in STIX 2.0 and 2.1 and in MISP's events. Most published files do not pass a
//! validator, so only what is needed is read, and a value that cannot be read is counted.

mod misp;
mod pattern;
mod stix;

use std::sync::Arc;

use serde_json::Value;

use super::json::{raw, time_ms};
use crate::indicator::{Indicator, IndicatorFile, Observable};
use crate::limits::INDICATOR_VALUES_MAX;
use crate::model::ParseError;

/// `None` for a file of another format.
pub(super) fn read(root: &Value) -> Result<Option<IndicatorFile>, ParseError> {
    // MISP's API answers with a `response`.
    let content = root.get("response").unwrap_or(root);
    let parts = content.as_array().map(Vec::as_slice);
    let mut file = IndicatorFile::default();
    let mut is_recognised = false;
    for part in parts.unwrap_or(std::slice::from_ref(content)) {
        if let Some(event) = misp::event_in(part) {
            misp::read(event, &mut file)?;
            is_recognised = true;
        } else if let Some(objects) = stix::objects_in(part) {
            stix::read(objects, &mut file)?;
            is_recognised = true;
        }
    }
    let is_empty_answer = root["response"].as_array().is_some_and(Vec::is_empty);
    Ok((is_recognised || is_empty_answer).then_some(file))
}

fn add(
    file: &mut IndicatorFile,
    indicator: Indicator,
    values: Vec<Observable>,
) -> Result<(), ParseError> {
    if file.values.len() + values.len() > INDICATOR_VALUES_MAX {
        return Err(ParseError(format!(
            "the file has more than {INDICATOR_VALUES_MAX} indicators; split it into several files"
        )));
    }
    file.updated_ms = file.updated_ms.max(indicator.modified_ms);
    let indicator = Arc::new(indicator);
    for value in values {
        file.values.push((value, Arc::clone(&indicator)));
    }
    Ok(())
}

fn date_ms(value: &Value) -> Option<u64> {
    time_ms(value.as_str()?, "a date").ok()
}

/// A flag, also as a number or a text; `None` if it is missing.
fn flag(value: &Value) -> Option<bool> {
    let written = || ["1", "true", "True"].contains(&raw(value)) || value.as_u64() == Some(1);
    (!value.is_null()).then(|| value.as_bool().unwrap_or_else(written))
}
