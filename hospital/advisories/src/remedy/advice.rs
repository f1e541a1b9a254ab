//! Joins remediations into whole sentences. Publishers split one instruction into several, and
//! some leave out the list that a text introduces.

use super::claim::{has, terms};
use crate::limits::ADVICE_BYTES_MAX;
use crate::text::sentences;

pub(super) struct Part<'a> {
    /// In the advisory.
    pub(super) position: usize,
    pub(super) text: &'a str,
    /// Whether it names the product's fix.
    pub(super) is_fix: bool,
}

/// The fixes first, and otherwise in the order of the file.
pub(super) fn join(parts: &[Part<'_>]) -> String {
    let mut groups: Vec<_> = parts.chunk_by(is_continued).collect();
    groups.sort_by_key(|group| !group.iter().any(|part| part.is_fix));
    let mut instructions = groups.into_iter().filter_map(instruction);
    let mut text = instructions.next().unwrap_or_default();
    for next in instructions {
        if text.len() + next.len() > ADVICE_BYTES_MAX {
            return text + " The advisory has more.";
        }
        text.extend([" ", &next]);
    }
    text
}

fn is_continued(first: &Part<'_>, next: &Part<'_>) -> bool {
    let is_item = || !next.text.ends_with(':') && !has(&terms(next.text), NEW_PARAGRAPH);
    next.position == first.position + 1
        && (next.text.starts_with("http") || (first.text.ends_with(':') && is_item()))
}

/// An introduction to nothing is left out, unless it names the fix.
fn instruction(group: &[Part<'_>]) -> Option<String> {
    let texts: Vec<_> = group.iter().map(|part| part.text).collect();
    let mut text = texts.join(" ");
    if text.ends_with(':') && group.iter().any(|part| part.is_fix) {
        text = format!("{} (see the advisory)", text.trim_end_matches(':'));
    } else if text.ends_with(':') {
        text.truncate(text.len() - sentences(&text).last()?.len());
    }
    let text = text.trim_end_matches([' ', ',', ';']);
    let stop = if text.ends_with(['.', '!', '?', '…']) {
        ""
    } else {
        "."
    };
    (!text.is_empty()).then(|| format!("{text}{stop}"))
}

const NEW_PARAGRAPH: &str =
    "recommends advises encourages also additionally additional information";
