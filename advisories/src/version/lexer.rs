//! Splits text into versions and other tokens, and joins what belongs to one version.

use super::value::Version;
use crate::text::{has_digit, is_among, plain};

/// A piece of text about versions.
#[derive(Debug, Clone)]
pub(crate) enum Token {
    /// What has the form of a version.
    Version(Version),
    /// Anything else, in lower case: `prior`, `<=`.
    Other(String),
}

impl Token {
    /// The text of a token that is no version; otherwise empty.
    pub(crate) fn other(&self) -> &str {
        match self {
            Self::Version(_) => "",
            Self::Other(text) => text,
        }
    }
}

/// What is numbered within one version.
const ADDITIONS: &str = "sp sr build patch hotfix hf update upd cu rc beta alpha";
/// Short tokens before a number that are not part of the version.
const NO_LABELS: &str = "v ver rev rel sw fw to or and all of on in for sn no is at by up the ios \
                         not but was are has its use see";

/// The tokens of a text.
pub(crate) fn lex(text: &str) -> Vec<Token> {
    let pieces = pieces(text);
    let mut tokens = Vec::new();
    let mut rest = pieces.as_slice();
    while let [piece, after @ ..] = rest {
        if let Some(Token::Version(version)) = tokens.last_mut()
            && let Some((addition, count)) = addition(rest, version)
        {
            version.append(&addition);
            rest = &rest[count..];
        } else if let Some(version) = after.first().and_then(|next| labelled(piece, next)) {
            tokens.push(Token::Version(version));
            rest = &rest[2..];
        } else {
            let other = || Token::Other(piece.to_ascii_lowercase());
            tokens.push(Version::parse(piece).map_or_else(other, Token::Version));
            rest = after;
        }
    }
    tokens
}

fn pieces(text: &str) -> Vec<String> {
    let mut spaced = plain(text).replace(". x", ".x").replace("N/A", "unknown");
    for sign in ["<", ">", "!", "|"] {
        spaced = spaced.replace(sign, &format!(" {sign}"));
    }
    let spaced = with_dots(&spaced.replace("n/a", "unknown").replace('|', "| "));
    let is_gap = |letter: char| letter.is_whitespace() || ",;:_/()[]\"".contains(letter);
    let mut pieces = Vec::new();
    for piece in spaced.split(is_gap) {
        let operand = piece.trim_start_matches(['<', '>', '=', '!']);
        pieces.push(&piece[..piece.len() - operand.len()]);
        let operand = operand.trim_end_matches('.');
        // A star after a digit marks a footnote.
        let starred = operand.strip_suffix('*');
        let noted = starred.filter(|it| it.ends_with(|last: char| last.is_ascii_digit()));
        let operand = noted.unwrap_or(operand);
        let is_end = |end: &str| end.contains('.') && Version::parse(end).is_some();
        match operand.split_once('-') {
            Some((low, high)) if is_end(low) && is_end(high) && !is_addition(high) => {
                pieces.extend([low, "to", high]);
            }
            _ => pieces.push(operand),
        }
    }
    pieces.retain(|piece| !piece.is_empty());
    pieces.into_iter().map(str::to_owned).collect()
}

/// An underscore between digits is a dot; elsewhere it stands for a space.
fn with_dots(text: &str) -> String {
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let letter = |(at, letter): (usize, char)| match letter {
        '_' if is_digit(at.wrapping_sub(1)) && is_digit(at + 1) => '.',
        other => other,
    };
    text.char_indices().map(letter).collect()
}

fn is_addition(piece: &str) -> bool {
    let name = piece.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    is_among(name, ADDITIONS)
}

/// The service pack, build or letter with which `pieces` begin, and how many pieces it has.
fn addition(pieces: &[String], version: &Version) -> Option<(String, usize)> {
    let is_number = |piece: &str| piece.bytes().all(|byte| byte.is_ascii_digit());
    let is_letter = |piece: &str| piece.len() == 1 && !is_among(piece, "v x | - * & < > = +");
    match pieces {
        [service, pack, number, ..] if is_among(service, "service") && is_number(number) => {
            let name = if is_among(pack, "pack") { "SP" } else { "SR" };
            Some((format!("{name}{number}"), 3))
        }
        [name, number, ..] if is_among(name, ADDITIONS) && is_number(number) => {
            Some((format!("{name} {number}"), 2))
        }
        [joined, ..] if is_addition(joined) && has_digit(joined) => Some((joined.clone(), 1)),
        [last] if is_among(last, "alpha beta rc") => Some((last.clone(), 1)),
        [last] if is_letter(last) && !has_digit(last) && version.depth() > 1 => {
            Some((last.clone(), 1))
        }
        _ => None,
    }
}

/// `HD 16` is `HD16`.
fn labelled(label: &str, number: &str) -> Option<Version> {
    let is_label = label.len() <= 2
        && label.bytes().all(|byte| byte.is_ascii_alphabetic())
        && !is_among(label, NO_LABELS);
    let is_number = number.starts_with(|first: char| first.is_ascii_digit());
    (is_label && is_number).then(|| Version::parse(&format!("{label}{number}")))?
}
