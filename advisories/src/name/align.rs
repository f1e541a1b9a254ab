//! Finds the terms that a name and a model share, however they are spaced, abbreviated or spelt.

use super::terms::Term;

/// A bit for each term of the name, and of the model, that the other has too.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Alignment {
    pub(super) name: u64,
    pub(super) model: u64,
}

/// Most terms that are written as one.
const RUN_MAX: usize = 4;

pub(super) fn align(name: &[Term], model: &[Term]) -> Alignment {
    let mut shared = Alignment::default();
    for (in_name, named) in name.iter().enumerate() {
        for (in_model, typed) in model.iter().enumerate() {
            let counts = if named.is_number() {
                is_same_number(&name[..=in_name], &model[..=in_model]).then_some((1, 1))
            } else if named.text.bytes().next() != typed.text.bytes().next() {
                None
            } else if named.text == typed.text || is_misspelt(&named.text, &typed.text) {
                Some((1, 1))
            } else {
                let in_pieces = run(named, &model[in_model..]).map(|count| (1, count));
                in_pieces.or_else(|| run(typed, &name[in_name..]).map(|count| (count, 1)))
            };
            if let Some((name_count, model_count)) = counts {
                shared.name |= ((1 << name_count) - 1) << in_name;
                shared.model |= ((1 << model_count) - 1) << in_model;
            }
        }
    }
    shared
}

/// Compares the last terms. `MP40` is not `MX40`, and `E9` is not `9`.
fn is_same_number(name: &[Term], model: &[Term]) -> bool {
    let ([.., named], [.., typed]) = (name, model) else {
        return false;
    };
    let is_in_span = |(low, high)| {
        typed
            .text
            .parse()
            .is_ok_and(|it: u64| low <= it && it <= high)
    };
    if named.text != typed.text && !named.span.is_some_and(is_in_span) {
        return false;
    }
    let (own, other) = (text_before_last(name), text_before_last(model));
    match (named.is_joined, typed.is_joined) {
        (true, true) => own == other || own.len() > 3 || other.len() > 3,
        (true, false) => own == other || named.span.is_none(),
        (false, true) => own == other || other.len() > 1 || named.is_long_number(),
        (false, false) => true,
    }
}

fn text_before_last(terms: &[Term]) -> &str {
    terms.iter().rev().nth(1).map_or("", |term| &term.text)
}

/// One letter is wrong, missing or swapped after the first three of a long term, or a plural.
fn is_misspelt(one: &str, other: &str) -> bool {
    let is_plural = one.strip_suffix('s') == Some(other) || other.strip_suffix('s') == Some(one);
    (one.len().max(other.len()) >= 6 || is_plural)
        && one.len().abs_diff(other.len()) <= 1
        && one.as_bytes().get(..3) == other.as_bytes().get(..3)
        && strsim::osa_distance(one, other) == 1
}

/// How many of `pieces` spell `whole`: `Supply Roller`, or by their initials, `PC Unit` as `PCU`.
fn run(whole: &Term, pieces: &[Term]) -> Option<usize> {
    let spell = |piece_of: fn(&str) -> &str| {
        let mut rest = whole.text.as_str();
        for (count, piece) in (1..=RUN_MAX).zip(pieces) {
            rest = rest.strip_prefix(piece_of(&piece.text))?;
            if rest.is_empty() {
                return (count > 1).then_some(count);
            }
        }
        None
    };
    let is_abbreviation = (3..=5).contains(&whole.text.len());
    spell(|text| text).or_else(|| is_abbreviation.then(|| spell(initial))?)
}

fn initial(text: &str) -> &str {
    match text.len() {
        0..=2 => text,
        _ => text.get(..1).unwrap_or(text),
    }
}
