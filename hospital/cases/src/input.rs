//! Checks what people type into plans and cases.

use common::error::Error;
use common::text::{first_of, grouped, nearest};

use crate::limits::{LINE_BYTES_MAX, TEXT_BYTES_MAX};

/// A title, a name, or the text of a step.
pub(crate) fn line<'a>(what: &str, typed: &'a str) -> Result<&'a str, Error> {
    text(what, typed, LINE_BYTES_MAX)
}

/// A note, an answer or a reason.
pub(crate) fn long<'a>(what: &str, typed: &'a str) -> Result<&'a str, Error> {
    text(what, typed, TEXT_BYTES_MAX)
}

/// The text without blanks at its ends. Markup and control characters stay: who prints escapes.
fn text<'a>(what: &str, typed: &'a str, bytes_max: usize) -> Result<&'a str, Error> {
    match typed.trim() {
        "" => Err(Error::invalid(format!("{what} is empty"))),
        long if long.len() > bytes_max => Err(Error::invalid(format!(
            "{what} is too long; shorten it to {} bytes",
            grouped(bytes_max as u64)
        ))),
        text => Ok(text),
    }
}

/// Refuses a name that is not among `known`, and suggests the nearest.
pub(crate) fn known(noun: &str, typed: &str, known: &[&str]) -> Result<(), Error> {
    if known.contains(&typed) {
        return Ok(());
    }
    let advice = match nearest(typed, known.iter().copied()) {
        Some(meant) => format!("did you mean {meant}?"),
        None if known.is_empty() => "there is none".to_owned(),
        None => format!("there are {}", first_of(known, 30)),
    };
    let typed: String = typed.chars().take(64).collect();
    Err(Error::invalid(format!("`{typed}` is no {noun}; {advice}")))
}
