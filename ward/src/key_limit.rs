//! The end of an operator's key and the limit for unused keys, as they are typed.

use common::error::Error;
use kms_client::model::KeyLimit;

use crate::duration;
use crate::time::{Period, TypedTime};

/// Reads a date or time. It is no duration, so that an approved request can be repeated.
pub(crate) fn end_ms(text: &str) -> Result<u64, Error> {
    let typed = text.parse::<TypedTime>().map_err(Error::invalid)?;
    let period = Period::new(None, Some(&typed), sys::clock::wall_ms());
    let period = period.map_err(|failure| Error::invalid(failure.sentence()))?;
    Ok(period.range().end)
}

/// The same, or `never`.
pub(crate) fn end(text: &str) -> Result<KeyLimit, Error> {
    match text {
        NEVER => Ok(KeyLimit::Never),
        _ => end_ms(text).map(KeyLimit::Of),
    }
}

/// Reads a duration, or `never`.
pub(crate) fn unused(text: &str) -> Result<KeyLimit, &'static str> {
    if text == NEVER {
        return Ok(KeyLimit::Never);
    }
    let limit = duration::span(text).map_err(|_| "write days, such as 90d, or never")?;
    Ok(u64::try_from(limit.as_millis()).map_or(KeyLimit::Never, KeyLimit::Of))
}

const NEVER: &str = "never";
