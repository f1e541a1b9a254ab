//! The version of a device, as somebody typed it into an inventory.

use super::lexer::{Token, lex, without_inner_parentheses};
use super::range::{head, is_grammar};
use super::tail::{is_known, is_numbered};
use super::value::Version;
use crate::text::{is_among, split_parentheses, tokens};

/// What could be read from a version field.
#[derive(Debug, Default)]
pub(crate) struct Typed {
    /// Usually one; none if the field is empty or no version.
    pub(crate) versions: Vec<Version>,
    /// The words by which the field may be about something else, as in `module 2.1` or `before 3`.
    qualifiers: Vec<String>,
}

const INTRODUCTIONS: &str = "v ver vers version rev revision rel release sw software fw firmware \
                             frn ros level";
/// Remarks that leave the version as it is.
const NEUTRAL: &str = "- lts ga final stable x64 x86 sn";
const VERSIONS_MAX: usize = 8;

impl Typed {
    /// Reads `v2.1`, `Rev. B`, `2,1`, `1.8.4 (no SP)` and the like.
    pub(crate) fn parse(text: &str) -> Self {
        let has_decimal_comma = !text.contains('.') && !text.contains(", ");
        let text = match has_decimal_comma {
            true => text.replace(',', "."),
            false => text.to_owned(),
        };
        let text = without_inner_parentheses(&text);
        let (outside, _) = split_parentheses(&text);
        let (whole, short) = (head(&text), head(&outside));
        // Parentheses hold a build, which `whole` has joined to its version, or a remark.
        let count = versions(&short).count().clamp(1, VERSIONS_MAX);
        let is_first = text.trim_start().starts_with(['(', '[']);
        let tokens = if is_first && !short.is_empty() {
            &short
        } else {
            &whole
        };
        let leading = tokens
            .iter()
            .map(Token::other)
            .take_while(|it| !it.is_empty());
        let is_relation = |it: &str| is_grammar(it) && !is_among(it, INTRODUCTIONS);
        let all = lex(&outside);
        let relations = all
            .iter()
            .map(Token::other)
            .filter(|token| is_relation(token));
        let labels = leading.filter(|token| !is_among(token, INTRODUCTIONS));
        Self {
            versions: versions(tokens).take(count).cloned().collect(),
            qualifiers: labels
                .chain(relations)
                .map(str::to_owned)
                .chain(remarks(&text))
                .collect(),
        }
    }

    /// Whether it is certainly the version of what the text of an entry names.
    pub(crate) fn is_about(&self, entry: &str) -> bool {
        let is_in_entry = |token: &str| tokens(entry).any(|own| own.eq_ignore_ascii_case(token));
        self.qualifiers
            .iter()
            .all(|token| !is_grammar(token) && !is_numbered(token) && is_in_entry(token))
    }
}

/// What is not understood, as in `3.2 (planned)` or `3.2-failed`: 3.2 may not be installed.
fn remarks(text: &str) -> Vec<String> {
    let is_prose = |token: &&str| {
        token.chars().all(char::is_alphabetic)
            && (token.len() > 3 || (token.len() > 1 && token.contains(char::is_lowercase)))
            && !is_known(token)
            && !is_among(token, "service pack security cumulative xx xxx")
    };
    let lexed = lex(text);
    let numbered = text.trim_start_matches(|letter: char| !letter.is_ascii_digit());
    let all = lexed
        .iter()
        .map(Token::other)
        .chain(tokens(numbered).filter(is_prose));
    all.filter(|token| {
        !token.is_empty() && !is_among(token, INTRODUCTIONS) && !is_among(token, NEUTRAL)
    })
    .map(str::to_owned)
    .collect()
}

fn versions(tokens: &[Token]) -> impl Iterator<Item = &Version> {
    tokens.iter().filter_map(|token| match token {
        Token::Version(version) => Some(version),
        Token::Other(_) => None,
    })
}
