//! Rewrites the ways to write several models into those that `terms` reads: `mx400-mx800`, `4xx`.

use crate::text::is_among;

const PLACEHOLDERS: [char; 5] = ['?', '#', '*', '□', '■'];

/// The text is in lower case.
pub(super) fn normalize(text: &str) -> String {
    with_letter_placeholders(&with_joined_spans(text))
}

/// `mx400 through mx800` is `mx400-mx800`.
fn with_joined_spans(text: &str) -> String {
    let mut joined = String::new();
    let pieces: Vec<&str> = text.split(' ').collect();
    let mut rest = pieces.as_slice();
    while let [first, after @ ..] = rest {
        joined.push_str(first);
        rest = after;
        if let [connective, last, after @ ..] = rest
            && is_among(connective, "to through thru -")
            && are_ends(first, last)
        {
            joined.extend(["-", last]);
            rest = after;
        }
        joined.push(' ');
    }
    joined
}

/// Whether they are ascending numbers of models, with the same letters or with none at the second.
fn are_ends(first: &str, last: &str) -> bool {
    let parts = |code: &str| {
        let digits = code.trim_start_matches(char::is_alphabetic);
        let number = digits.parse::<u32>().ok().filter(|number| *number >= 10)?;
        Some((code[..code.len() - digits.len()].to_owned(), number))
    };
    parts(first)
        .zip(parts(last.trim_end_matches([',', ':', ')'])))
        .is_some_and(|((letters, low), (again, high))| {
            low < high && (again.is_empty() || again == letters)
        })
}

/// `4□□` is `4xx`, and `cx?00` is `cx-x00`. A sign that is no part of a code is a gap.
fn with_letter_placeholders(text: &str) -> String {
    let mut written = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(PLACEHOLDERS) {
        let after = rest[at..].trim_start_matches(PLACEHOLDERS);
        let count = rest[at..rest.len() - after.len()].chars().count();
        written.push_str(&rest[..at]);
        let follows_letter = written.ends_with(char::is_alphabetic);
        let follows_code = written.ends_with(|last: char| last.is_alphanumeric() || last == '-');
        if follows_code && after.starts_with(char::is_numeric) {
            written.extend(follows_letter.then_some('-'));
            written.push_str(&"x".repeat(count));
        } else if count >= 2 || (follows_code && rest[at..].starts_with(['□', '■'])) {
            written.push_str(&"x".repeat(count));
        } else {
            written.push(' ');
        }
        rest = after;
    }
    written + rest
}
