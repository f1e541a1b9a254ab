//! Splits a name into terms, so that `NM750b`, `NM 750 B` and `nm-750b` are the same three.

use super::notation;
use super::pattern::{self, Pattern};
use super::vocabulary::{Role, canonical, is_common, is_ordinary, is_variant, role};
use crate::limits::TERMS_MAX;
use crate::text::{fold, is_among};

/// A run of letters, or a number.
#[derive(Debug, Clone)]
pub(crate) struct Term {
    /// In lower case, without accents.
    pub(crate) text: String,
    /// Its first byte that is no leading zero, in which most pairs of terms differ.
    pub(super) first: u8,
    pub(crate) role: Role,
    /// Nothing stood between it and the term before it.
    pub(super) is_joined: bool,
    /// `Plus`, `II` and the like.
    pub(super) is_variant: bool,
    /// At most a hyphen or a dot stood there.
    pub(super) is_attached: bool,
    /// It says what kind of thing the product is: `Camera`, `Blood`.
    pub(super) is_common: bool,
    pub(super) pattern: Option<Pattern>,
}

impl Term {
    pub(crate) fn is_number(&self) -> bool {
        matches!(self.text.as_bytes(), [b'0'..=b'9', ..])
    }

    /// Whether it is a number long enough to identify a model.
    pub(crate) fn is_long_number(&self) -> bool {
        self.is_number() && self.text.len() >= 3 && !self.text.contains('.')
    }

    /// Whether it may be the year of a release, which is a version and no model.
    pub(super) fn is_year(&self) -> bool {
        !self.is_attached && matches!(self.text.parse(), Ok(2005..2040_u16))
    }

    /// Whether it is at least so many letters.
    pub(crate) fn has_letters(&self, count: usize) -> bool {
        !self.is_number() && self.text.len() >= count
    }

    pub(crate) fn is_key(&self) -> bool {
        matches!(self.role, Role::Key | Role::Catalog)
    }

    /// Whether it can tell one product from another.
    pub(crate) fn is_distinctive(&self) -> bool {
        self.is_key() && !self.is_common
    }

    /// Whether it is a word of so many letters that unrelated products hardly share.
    pub(crate) fn is_proper(&self, letters: usize) -> bool {
        self.is_distinctive() && self.has_letters(letters) && !is_ordinary(&self.text)
    }

    fn new(written: &str, is_joined: bool) -> Self {
        let text = canonical(written);
        let text = text.strip_suffix(".0").unwrap_or(text);
        Self {
            text: text.to_owned(),
            first: text.bytes().find(|byte| *byte != b'0').unwrap_or(b'0'),
            role: role(text),
            is_joined,
            is_variant: is_variant(written),
            is_attached: is_joined,
            is_common: !is_joined && is_common(text),
            pattern: None,
        }
    }
}

pub(crate) fn split(text: &str) -> Vec<Term> {
    let folded = fold(text)
        .replace('\'', "")
        .replace(" + ", " ")
        .replace('+', " plus ")
        .replace(['•', '●'], "-");
    let folded = notation::normalize(&folded);
    let mut terms = Vec::new();
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '-' || letter == '.';
    for compound in folded.split(|letter| !is_part(letter)) {
        let start = terms.len();
        match span(compound) {
            Some(spanned) => terms.extend(spanned),
            None => push_compound(&mut terms, compound),
        }
        for at in start + 1..terms.len() {
            terms[at].is_attached = true;
            // The `UPS` of `UPS1600` is part of a code.
            terms[at - 1].is_common &= !terms[at].is_number();
        }
    }
    terms
}

/// As [`split`], for one name. Words in lower case that end a name in capitals describe it.
pub(super) fn split_name(text: &str) -> Vec<Term> {
    let mut terms = split(text);
    let pieces = text.split_whitespace().rev();
    let lower = pieces.take_while(|token| {
        !token.contains(char::is_uppercase) && !token.contains(char::is_numeric)
    });
    let count: usize = lower.map(|token| split(token).len()).sum();
    let start = terms.len().saturating_sub(count);
    let (name, description) = terms.split_at_mut(start);
    if text.contains(char::is_uppercase) && name.iter().any(Term::is_distinctive) {
        for term in description {
            term.is_common |= term.has_letters(5);
        }
    }
    // "16-port" and "Room 214" are no model numbers.
    for at in 1..terms.len() {
        let is_count = terms[at - 1].is_number()
            && terms[at - 1].text.len() <= 2
            && !terms[at - 1].is_attached;
        let is_unit = terms[at].is_attached
            && is_among(&terms[at].text, "port channel ch lead inch mp kva door");
        let is_location = terms[at].is_number()
            && is_among(&terms[at - 1].text, "room ward floor building asset");
        // The size of a screen: `12"`.
        terms[at].is_common |=
            terms[at].is_number() && text.contains(&format!(" {}\"", terms[at].text));
        if (is_count && is_unit) || is_location {
            (terms[at - 1].is_common, terms[at].is_common) = (true, true);
        }
    }
    terms.truncate(TERMS_MAX / 2);
    terms
}

/// As [`split`], with one role for all and a bounded count.
pub(super) fn append_optional(terms: &mut Vec<Term>, text: &str) {
    let optional = |term| Term {
        role: Role::Optional,
        ..term
    };
    terms.extend(split(text).into_iter().map(optional));
    terms.truncate(TERMS_MAX);
}

/// The keys under which terms are indexed: terms that can match share one.
pub(super) fn stems(terms: &[Term], filter: impl Fn(&Term) -> bool) -> Vec<u64> {
    let pack = |bytes: &mut dyn Iterator<Item = u8>| {
        bytes.fold(0_u64, |stem, byte| stem.rotate_left(8) ^ u64::from(byte))
    };
    let mut stems = Vec::new();
    for (at, term) in terms.iter().enumerate().filter(|(_, it)| filter(it)) {
        // One character alone says nothing, but the start of `X2` does.
        if let Some(next) = terms.get(at + 1).filter(|_| term.text.len() == 1) {
            stems.push(pack(&mut [term.first, next.first].into_iter()));
        }
        if term.is_number() || term.text.len() < 3 {
            stems.push(pack(&mut term.text.bytes()));
        }
        let run = terms[at..].iter().take_while(|next| !next.is_number());
        if !term.is_number() {
            stems.push(pack(
                &mut run.clone().flat_map(|next| next.text.bytes()).take(3),
            ));
            if run.clone().nth(2).is_some() {
                stems.push(pack(
                    &mut run.filter_map(|next| next.text.bytes().next()).take(3),
                ));
            }
        } else if term.is_long_number() && (term.pattern.is_some() || term.text.ends_with("00")) {
            stems.push(family_stem(term));
        }
    }
    stems.sort_unstable();
    stems.dedup();
    stems
}

/// The stem of the patterns and round numbers that may stand for this number.
pub(super) fn family_stem(number: &Term) -> u64 {
    u64::MAX - u64::from(number.first) - ((number.text.len() as u64) << 8)
}

/// Hyphens separate terms, except in `H-Scribe`, `Wi-Fi` and `CRT-D`.
fn push_compound(terms: &mut Vec<Term>, compound: &str) {
    let mut pieces = compound.split('-').peekable();
    while let Some(piece) = pieces.next() {
        let belongs = |next: &&str| {
            let is_initial = piece.len() == 1 && next.len() >= 3;
            let joined = format!("{piece}{next}");
            joined.chars().all(char::is_alphabetic) && (is_initial || role(&joined) != Role::Key)
        };
        match pieces.next_if(belongs) {
            Some(next) => push_runs(terms, &format!("{piece}{next}")),
            None => push_runs(terms, piece),
        }
    }
}

fn push_runs(terms: &mut Vec<Term>, piece: &str) {
    if piece.len() >= 2 && piece.bytes().all(|byte| byte == b'x') {
        return;
    }
    if role(piece) != Role::Key {
        terms.push(Term::new(piece, false));
        return;
    }
    // `4nn` is `4xx`.
    let fixed = piece.trim_end_matches('n');
    let count = piece.len() - fixed.len();
    let respelt = (count >= 2 && fixed.ends_with(char::is_numeric))
        .then(|| format!("{fixed}{}", "x".repeat(count)));
    let piece = respelt.as_deref().unwrap_or(piece);
    let mut rest = piece;
    let mut is_joined = false;
    while let Some(first) = rest.chars().next() {
        if let Some(run) = pattern::leading(rest) {
            let placeholders = if first.is_ascii_digit() {
                run.replace(['y', 'z'], "x")
            } else {
                run.to_owned()
            };
            terms.push(Term {
                pattern: Some(Pattern::Placeholders(placeholders.into())),
                ..Term::new(run, is_joined)
            });
            (rest, is_joined) = (&rest[run.len()..], true);
            continue;
        }
        let end = if first.is_ascii_digit() {
            rest.find(|it: char| !it.is_ascii_digit() && it != '.')
        } else {
            rest.find(|it: char| it.is_ascii_digit() || it == '.')
        };
        let (run, after) = rest.split_at(end.unwrap_or(rest.len()).max(first.len_utf8()));
        let text = run.trim_end_matches('.');
        let is_ordinal = is_joined && is_among(piece, "1st 2nd 3rd 4th 5th");
        if !text.is_empty() && !is_ordinal {
            terms.push(Term::new(text, is_joined));
        }
        (rest, is_joined) = (after, text.len() == run.len());
    }
}

/// The terms of `mx400-mx850` and `mx400-550`.
fn span(compound: &str) -> Option<Vec<Term>> {
    let digits = compound.trim_start_matches(|it: char| it.is_ascii_alphabetic());
    let letters = &compound[..compound.len() - digits.len()];
    let (low, high) = match digits.split_once('-') {
        Some((low, high)) if !letters.is_empty() => {
            let same_width = (high.len() == low.len() && low.len() >= 2).then_some(high);
            (
                low.to_owned(),
                high.strip_prefix(letters).or(same_width)?.to_owned(),
            )
        }
        Some(_) | None => return None,
    };
    let span: (u64, u64) = (low.parse().ok()?, high.parse().ok()?);
    let number = Term {
        pattern: Some(Pattern::Span(span.0, span.1)),
        ..Term::new(&low, !letters.is_empty())
    };
    let prefix = (!letters.is_empty()).then(|| Term::new(letters, false));
    (span.0 < span.1).then(|| prefix.into_iter().chain([number]).collect())
}
