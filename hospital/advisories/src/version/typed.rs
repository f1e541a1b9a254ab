//! The version of a device, as somebody typed it into an inventory.

use std::cmp::Ordering;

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
    /// The only version without its label, which may be a word of the product's name.
    unlabelled: Option<(String, Version)>,
    /// The end of a model such as "Portal V18", which may also be a part of its name.
    pub(crate) of_model: Option<Version>,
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
        let text = if has_decimal_comma {
            text.replace(',', ".")
        } else {
            text.to_owned()
        };
        let text =
            without_inner_parentheses(&text.replace("64-bit", "x64").replace("32-bit", "x86"));
        let (outside, _) = split_parentheses(&text);
        let whole = head(&text);
        let short = head(&outside);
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
        // In "Rev B, firmware 2.1" the first is that of the hardware.
        let is_firmware = |token: &Token| is_among(token.other(), "fw firmware");
        let hardware = short.iter().position(is_firmware).map_or(0, |at| {
            let letters = versions(&short[..at]).take_while(|version| version.depth() == 0);
            letters.count().min(count - 1)
        });
        let versions: Vec<_> = versions(tokens)
            .take(count)
            .skip(hardware)
            .cloned()
            .collect();
        let only = versions.first().filter(|_| versions.len() == 1);
        let unlabelled = only.and_then(Version::split_label);
        Self {
            unlabelled: unlabelled.map(|(label, bare)| (label.to_owned(), bare)),
            of_model: None,
            versions,
            qualifiers: labels
                .chain(relations)
                .map(str::to_owned)
                .chain(remarks(&text))
                .collect(),
        }
    }

    /// Its versions for a product: `MP 3.2` is the version 3.2 of "Lumera MP".
    pub(crate) fn versions_of(&self, name: &str) -> &[Version] {
        match &self.unlabelled {
            Some((label, bare)) if is_among(label, name) => std::slice::from_ref(bare),
            Some(_) | None => &self.versions,
        }
    }

    /// Whether it names a patch that no version shows: `2.1 + fix 4711`.
    pub(crate) fn has_unread_patch(&self) -> bool {
        let mut qualifiers = self.qualifiers.iter().flat_map(|text| tokens(text));
        qualifiers
            .clone()
            .any(|token| is_among(token, "fix patch patched hotfix"))
            && !qualifiers.any(|token| is_among(token, "no not without"))
    }

    /// Whether it is certainly the version of what the text of an entry names.
    pub(crate) fn is_about(&self, entry: &str) -> bool {
        let is_in_entry = |token: &str| tokens(entry).any(|own| own.eq_ignore_ascii_case(token));
        self.qualifiers
            .iter()
            .all(|token| !is_grammar(token) && !is_numbered(token) && is_in_entry(token))
    }
}

/// Orders two versions of one product. `None` unless each text is one version, and both are
/// numbered alike.
#[must_use]
pub fn compare_versions(one: &str, other: &str) -> Option<Ordering> {
    let [one, other] = [one, other].map(Typed::parse);
    let ([first], [second]) = (one.versions.as_slice(), other.versions.as_slice()) else {
        return None;
    };
    // A series such as `4.x` compares as equal to each of its members.
    let order = first
        .compare(second)
        .filter(|order| order.is_ne() || first.is(second));
    order.filter(|_| one.qualifiers == other.qualifiers)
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
