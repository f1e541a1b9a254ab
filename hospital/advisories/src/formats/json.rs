//! Reads values of JSON. What is missing or of another type counts as empty.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde_json::Value;

use crate::limits::ID_CHARS_MAX;
use crate::model::ParseError;
use crate::text::clean;

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn strings(value: &Value) -> impl Iterator<Item = &str> {
    items(value).iter().filter_map(Value::as_str)
}

/// A string as it is, to be compared.
pub(super) fn raw(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A string that may be shown.
pub(super) fn text(value: &Value, chars_max: usize) -> String {
    clean(raw(value), chars_max)
}

pub(super) fn id(value: &Value, field: &str) -> Result<String, ParseError> {
    let id = text(value, ID_CHARS_MAX + 1);
    if (1..=ID_CHARS_MAX).contains(&id.chars().count()) {
        Ok(id)
    } else {
        Err(invalid(&format!(
            "{field} is missing or longer than {ID_CHARS_MAX} characters"
        )))
    }
}

/// A time of RFC 3339, which `field` has. One without an offset, or a date, is in UTC.
pub(super) fn time_ms(time: &str, field: &str) -> Result<u64, ParseError> {
    let in_utc = || {
        Offset::UTC
            .to_timestamp(time.parse::<DateTime>().ok()?)
            .ok()
    };
    let parsed = time.parse::<Timestamp>().ok().or_else(in_utc);
    let since_1970 = parsed.and_then(|it| u64::try_from(it.as_millisecond()).ok());
    since_1970.ok_or_else(|| invalid(&format!("{field} is missing or no date")))
}

/// The error for a file that its publisher got wrong.
pub(super) fn invalid(problem: &str) -> ParseError {
    ParseError(format!(
        "{problem}; get a corrected file from its publisher"
    ))
}

/// The error for a file that has more of something than the limit.
pub(super) fn too_many(what: &str, limit: usize) -> ParseError {
    ParseError(format!(
        "the advisory has more than {limit} {what}; split it into several files"
    ))
}

/// The error for text that is no JSON. It repeats nothing of the text.
pub(super) fn refusal(error: &serde_json::Error) -> ParseError {
    let line = error.line();
    if error.is_eof() {
        ParseError(format!(
            "the file is truncated in line {line}; download it again"
        ))
    } else if error.to_string().starts_with("recursion limit") {
        invalid(&format!("the JSON is nested too deeply in line {line}"))
    } else {
        let column = error.column();
        ParseError(format!(
            "the JSON is damaged in line {line}, column {column}; download it again"
        ))
    }
}
