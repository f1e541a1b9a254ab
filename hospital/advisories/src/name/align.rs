//! Finds the terms that a name and a model share, however they are spaced, abbreviated or spelt.

use std::ops::Range;

use super::pattern::{Pattern, continues, rounds_to};
use super::terms::Term;
use super::vocabulary::Role;
use crate::limits::TERMS_MAX;

/// Which terms of a name and a model correspond.
#[derive(Debug, Clone, Copy)]
pub(super) struct Alignment {
    /// A bit for each term of the name that the model has.
    pub(super) name: u64,
    /// For each term of the model, a bit for each term of the name that it corresponds to.
    pub(super) partners: [u64; TERMS_MAX],
    /// Where the last term of the model with a partner ends.
    model_end: usize,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Tolerance {
    /// The name is that of a family, so its numbers stand for those of the members.
    pub(super) is_family: bool,
    /// Terms that may mean the same count too.
    pub(super) is_loose: bool,
}

/// Most terms that are written as one.
const RUN_MAX: usize = 4;
/// Fewer characters are the same by chance: `1 20` and `120`.
const RESPACED_CHARS_MIN: usize = 4;

impl Alignment {
    /// A bit for each term of the model that corresponds to one of these of the name.
    pub(super) fn model(&self, of_name: u64) -> u64 {
        mask(&self.partners[..self.model_end], |partners| {
            partners & of_name != 0
        })
    }

    fn pair(&mut self, name: Range<usize>, model: Range<usize>) {
        let bits = name.fold(0, |bits, at| bits | 1 << at);
        self.name |= bits;
        self.model_end = self.model_end.max(model.end);
        self.partners[model]
            .iter_mut()
            .for_each(|partners| *partners |= bits);
    }
}

/// A bit for each item that passes the test.
pub(super) fn mask<T>(items: &[T], test: impl Fn(&T) -> bool) -> u64 {
    items
        .iter()
        .rev()
        .fold(0, |bits, item| bits << 1 | u64::from(test(item)))
}

pub(super) fn align(name: &[Term], model: &[Term], tolerance: Tolerance) -> Alignment {
    let mut shared = Alignment {
        name: 0,
        partners: [0; TERMS_MAX],
        model_end: 0,
    };
    for (in_name, named) in name.iter().enumerate() {
        for (in_model, typed) in model.iter().enumerate() {
            if tolerance.is_loose && fills_placeholders(&name[..=in_name], &model[..=in_model]) {
                shared.pair(in_name - 1..in_name + 1, in_model..in_model + 1);
            }
            // Only a span stands for terms that begin otherwise.
            if named.first != typed.first && named.pattern.is_none() {
                continue;
            }
            let counts = if let Some(counts) = respaced(&name[in_name..], &model[in_model..]) {
                Some(counts)
            } else if named.is_number() {
                let name = &name[..=in_name];
                let model = &model[..=in_model];
                if !typed.is_number() || !covers_number(name, model, tolerance) {
                    continue;
                }
                if tolerance.is_loose && has_longer_letters(name, model, tolerance) {
                    shared.pair(in_name - 1..in_name + 1, in_model - 1..in_model + 1);
                }
                has_same_letters(name, model).then_some((1, 1))
            } else if typed.is_number() {
                None
            } else if covers(named, typed) || is_misspelt(&named.text, &typed.text) {
                Some((1, 1))
            } else {
                let in_pieces = run(named, &model[in_model..], tolerance).map(|count| (1, count));
                let as_one = in_pieces
                    .or_else(|| run(typed, &name[in_name..], tolerance).map(|count| (count, 1)));
                as_one.or_else(|| {
                    (tolerance.is_loose && may_be_same_term(named, typed)).then_some((1, 1))
                })
            };
            if let Some((name_count, model_count)) = counts {
                shared.pair(
                    in_name..in_name + name_count,
                    in_model..in_model + model_count,
                );
            }
        }
    }
    shared
}

fn covers(named: &Term, typed: &Term) -> bool {
    named.text == typed.text
        || named
            .pattern
            .as_ref()
            .is_some_and(|pattern| pattern.covers(&typed.text))
}

/// Whether the name ends with what may be placeholders for the first digits of the model's last
/// number, behind the same term: `QB-X60` and `QB-760`.
fn fills_placeholders(name: &[Term], model: &[Term]) -> bool {
    let ([.., line, letters, digits], [.., typed_line, typed]) = (name, model) else {
        return false;
    };
    digits.is_joined
        && typed.is_number()
        && line.text == typed_line.text
        && letters.text.bytes().all(|letter| b"xyn".contains(&letter))
        && typed.text.len() > digits.text.len()
        && typed.text.ends_with(&digits.text)
}

/// Compares the last terms, which are numbers.
fn covers_number(name: &[Term], model: &[Term], tolerance: Tolerance) -> bool {
    let ([.., named], [.., typed]) = (name, model) else {
        return false;
    };
    let own = named.text.as_str();
    let other = typed.text.as_str();
    if covers(named, typed) {
        return true;
    }
    if !typed.is_key() || !named.is_key() {
        return false;
    }
    let is_same_code = text_before_last(name) == text_before_last(model);
    if is_same_code && named.is_attached && continues(other, own) {
        return tolerance.is_family || tolerance.is_loose || text_before_last(name).len() >= 3;
    }
    let is_member = rounds_to(other, own)
        && !other.ends_with("00")
        && (is_same_code || tolerance.is_family || typed.is_attached);
    match (tolerance.is_family, tolerance.is_loose) {
        // No single model is written `XC-200` by those who write `XC208`.
        (false, false) => {
            is_member && is_same_code && named.is_attached && !named.is_joined && typed.is_joined
        }
        (true, false) => is_member && is_same_code,
        (false, true) => {
            is_member
                || covers(typed, named)
                || (is_same_code
                    && !typed.is_attached
                    && !other.ends_with("000")
                    && own.len() == 4
                    && rounds_to(own, other))
                || own.trim_start_matches('0') == other.trim_start_matches('0')
        }
        (true, true) => {
            rounds_to(other, own)
                || covers(typed, named)
                || (is_same_code && other.starts_with(own.strip_suffix('0').unwrap_or(own)))
        }
    }
}

/// Compares the letters before the last terms. `MP40` is not `MX40`, and `E9` is not `9`.
fn has_same_letters(name: &[Term], model: &[Term]) -> bool {
    let ([.., named], [.., typed]) = (name, model) else {
        return false;
    };
    let own = text_before_last(name);
    let other = text_before_last(model);
    own == other
        || match (named.is_joined, typed.is_joined) {
            _ if named.text != typed.text && named.is_attached && typed.is_attached => false,
            (true, true) => own.len() > 3 || other.len() > 3,
            (true, false) => named.pattern.is_none(),
            (false, true) => other.len() > 1 || named.is_long_number(),
            (false, false) => true,
        }
}

/// An order code or a member of a family may have more letters: `TM221` for `M221`, and `XR324`
/// for `X-300`.
fn has_longer_letters(name: &[Term], model: &[Term], tolerance: Tolerance) -> bool {
    let ([.., own, named], [.., other, typed]) = (name, model) else {
        return false;
    };
    let is_member = (tolerance.is_family || !named.is_joined)
        && named.text != typed.text
        && other.text.starts_with(&own.text);
    // Before placeholders, an X may be one too: `HX2XXX`.
    let fixed = own
        .text
        .strip_suffix('x')
        .filter(|_| matches!(named.pattern, Some(Pattern::Placeholders(_))));
    let is_member = is_member || fixed.is_some_and(|fixed| other.text.starts_with(fixed));
    named.is_long_number()
        && typed.is_attached
        && !own.is_number()
        && (is_member || other.text.ends_with(&own.text))
}

/// One begins with the other, or is the other without vowels: `Cardio`, `Mgr`, `FX5U` and `FX5UC`.
fn may_be_same_term(named: &Term, typed: &Term) -> bool {
    let mut pieces = [named.text.as_str(), typed.text.as_str()];
    pieces.sort_by_key(|token| token.len());
    let [short, long] = pieces;
    if !named.is_distinctive() || !typed.is_distinctive() || typed.is_variant {
        return false;
    }
    if long.starts_with(short) {
        return (named.is_joined && typed.is_joined)
            || short.len() >= 5
            || (typed.text.len() >= 4 && named.text.len() >= typed.text.len() + 3);
    }
    let mut letters = long.chars();
    short.len() >= 2
        && long.len() >= 7
        && short
            .chars()
            .all(|letter| !"aeiou".contains(letter) && letters.any(|own| own == letter))
}

fn text_before_last(terms: &[Term]) -> &str {
    terms.iter().rev().nth(1).map_or("", |term| &term.text)
}

/// One letter is wrong, missing or swapped after the first three of a long term, or a plural.
fn is_misspelt(one: &str, other: &str) -> bool {
    let is_plural = one.strip_suffix('s') == Some(other) || other.strip_suffix('s') == Some(one);
    let adds_es = |long: &str, short: &str| {
        short.ends_with(['h', 'x']) && long.strip_suffix("es") == Some(short)
    };
    if adds_es(one, other) || adds_es(other, one) {
        return true;
    }
    (one.len().max(other.len()) >= 6 || is_plural)
        && one.len().abs_diff(other.len()) <= 1
        && one.as_bytes().get(..3) == other.as_bytes().get(..3)
        && differ_by_one_edit(one, other)
}

/// Whether one letter is added, left out, replaced, or swapped with its neighbour.
pub(crate) fn differ_by_one_edit(one: &str, other: &str) -> bool {
    strsim::osa_distance(one, other) == 1
}

/// How many terms of each have the same characters with other gaps: `S7-1200` and `S71200`.
fn respaced(name: &[Term], model: &[Term]) -> Option<(usize, usize)> {
    let mut own = name.first()?.text.as_str();
    let mut other = model.first()?.text.as_str();
    let mut counts = (1, 1);
    let mut length = 0;
    while own != other {
        length += own.len().min(other.len());
        if let Some(rest) = own.strip_prefix(other) {
            (own, other) = (rest, &model.get(counts.1)?.text);
            counts.1 += 1;
        } else {
            (own, other) = (&name.get(counts.0)?.text, other.strip_prefix(own)?);
            counts.0 += 1;
        }
    }
    (length > 0 && length + own.len() >= RESPACED_CHARS_MIN).then_some(counts)
}

/// How many of `pieces` spell `whole`: `Supply Roller`, or by their initials, `PC Unit` as `PCU`.
fn run(whole: &Term, pieces: &[Term], tolerance: Tolerance) -> Option<usize> {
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
    let are_long = pieces.iter().take(2).all(|piece| piece.has_letters(4));
    let letters_min = if tolerance.is_loose && are_long { 2 } else { 3 };
    let is_abbreviation = (letters_min..=5).contains(&whole.text.len());
    // Optional terms come from other fields, and follow the name by chance.
    let ends_in_name = |count: &usize| pieces[count - 1].role != Role::Optional;
    let by_initials = || spell(initial).filter(ends_in_name);
    spell(|text| text).or_else(|| is_abbreviation.then(by_initials)?)
}

fn initial(text: &str) -> &str {
    match text.len() {
        0..=2 => text,
        _ => text.get(..1).unwrap_or(text),
    }
}
