//! The version of a device, as somebody typed it into an inventory.

use super::lexer::{Token, lex};
use super::range::{head, is_grammar};
use super::value::Version;
use crate::text::{is_among, split_parentheses};

/// What could be read from a version field.
#[derive(Debug, Default)]
pub(crate) struct Typed {
    /// Usually one; none if the field is empty or no version.
    pub(crate) versions: Vec<Version>,
    /// The field may be about something else, as `module 2.1` or `before 3`: it clears nothing.
    pub(crate) is_qualified: bool,
}

const INTRODUCTIONS: &str = "v ver version rev revision rel release sw software fw firmware";
const VERSIONS_MAX: usize = 8;

impl Typed {
    /// Reads `v2.1`, `Rev. B`, `2,1`, `1.8.4 (no SP)` and the like.
    pub(crate) fn parse(text: &str) -> Self {
        let has_decimal_comma = !text.contains('.') && !text.contains(", ");
        let text = match has_decimal_comma {
            true => text.replace(',', "."),
            false => text.to_owned(),
        };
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
        Self {
            versions: versions(tokens).take(count).cloned().collect(),
            is_qualified: leading.clone().any(|it| !is_among(it, INTRODUCTIONS))
                || lex(&outside).iter().any(|it| is_relation(it.other())),
        }
    }
}

fn versions(tokens: &[Token]) -> impl Iterator<Item = &Version> {
    tokens.iter().filter_map(|token| match token {
        Token::Version(version) => Some(version),
        Token::Other(_) => None,
    })
}
