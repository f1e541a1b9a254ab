//! Splits a name into terms, so that `NM750b`, `NM 750 B` and `nm-750b` are the same three.

use super::vocabulary::{Role, canonical, is_variant, role};
use crate::limits::TERMS_MAX;
use crate::text::fold;

/// A run of letters, or a number.
#[derive(Debug, Clone)]
pub(crate) struct Term {
    /// In lower case, without accents.
    pub(crate) text: String,
    pub(crate) role: Role,
    /// Nothing stood between it and the term before it.
    pub(super) is_joined: bool,
    /// `Plus`, `II` and the like.
    pub(super) is_variant: bool,
    /// The numbers that it stands for, in `MX400-MX850` or `5x0`.
    pub(super) span: Option<(u64, u64)>,
}

impl Term {
    pub(crate) fn is_number(&self) -> bool {
        self.text.starts_with(|first: char| first.is_ascii_digit())
    }

    /// Whether it is a number long enough to identify a model.
    pub(crate) fn is_long_number(&self) -> bool {
        self.is_number() && self.text.len() >= 3 && !self.text.contains('.')
    }

    /// Whether it is at least so many letters.
    pub(crate) fn has_letters(&self, count: usize) -> bool {
        !self.is_number() && self.text.len() >= count
    }

    pub(crate) fn is_key(&self) -> bool {
        matches!(self.role, Role::Key | Role::Catalog)
    }

    /// Whether it is searched for in prose.
    pub(crate) fn is_named(&self) -> bool {
        matches!(self.role, Role::Key | Role::Kind)
    }

    fn new(written: &str, is_joined: bool) -> Self {
        let text = canonical(written);
        let text = text.strip_suffix(".0").unwrap_or(text);
        Self {
            text: text.to_owned(),
            role: role(text),
            is_joined,
            is_variant: is_variant(written),
            span: None,
        }
    }
}

/// The terms of a name or a sentence.
pub(crate) fn split(text: &str) -> Vec<Term> {
    let folded = fold(text)
        .replace('\'', "")
        .replace(" + ", " ")
        .replace('+', " plus ");
    let mut terms = Vec::new();
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '-' || letter == '.';
    for compound in folded.split(|letter| !is_part(letter)) {
        match span(compound) {
            Some(spanned) => terms.extend(spanned),
            None => push_compound(&mut terms, compound),
        }
    }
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
pub(crate) fn stems(terms: &[Term], filter: impl Fn(&Term) -> bool) -> Vec<u64> {
    let pack = |bytes: &mut dyn Iterator<Item = u8>| {
        bytes.fold(0_u64, |stem, byte| stem.rotate_left(8) ^ u64::from(byte))
    };
    let mut stems = Vec::new();
    for (at, term) in terms.iter().enumerate().filter(|(_, it)| filter(it)) {
        if term.is_number() || term.text.len() < 3 {
            stems.push(pack(&mut term.text.bytes()));
        }
        let run = terms[at..].iter().take_while(|it| !it.is_number());
        if !term.is_number() {
            stems.push(pack(&mut run.flat_map(|it| it.text.bytes()).take(3)));
        }
    }
    stems.sort_unstable();
    stems.dedup();
    stems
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
    if role(piece) != Role::Key {
        terms.push(Term::new(piece, false));
        return;
    }
    let (mut rest, mut is_joined) = (piece, false);
    while let Some(first) = rest.chars().next() {
        let end = match first.is_ascii_digit() {
            true => rest.find(|it: char| !it.is_ascii_digit() && it != '.'),
            false => rest.find(|it: char| it.is_ascii_digit() || it == '.'),
        };
        let (run, after) = rest.split_at(end.unwrap_or(rest.len()).max(first.len_utf8()));
        let text = run.trim_end_matches('.');
        if !text.is_empty() {
            terms.push(Term::new(text, is_joined));
        }
        (rest, is_joined) = (after, text.len() == run.len());
    }
}

/// The terms of `mx400-mx850`, `mx400-550` and `5x0`.
fn span(compound: &str) -> Option<Vec<Term>> {
    let digits = compound.trim_start_matches(|it: char| it.is_ascii_alphabetic());
    let letters = &compound[..compound.len() - digits.len()];
    let (low, high) = match digits.split_once('-') {
        Some((low, high)) if !letters.is_empty() => {
            let same_width = (high.len() == low.len()).then_some(high);
            (
                low.to_owned(),
                high.strip_prefix(letters).or(same_width)?.to_owned(),
            )
        }
        None if digits.len() >= 3 && digits.contains('x') && !digits.ends_with('x') => {
            (digits.replace('x', "0"), digits.replace('x', "9"))
        }
        Some(_) | None => return None,
    };
    let span = (low.parse().ok()?, high.parse().ok()?);
    let number = Term {
        span: Some(span),
        ..Term::new(&low, !letters.is_empty())
    };
    let prefix = (!letters.is_empty()).then(|| Term::new(letters, false));
    (span.0 < span.1).then(|| prefix.into_iter().chain([number]).collect())
}
