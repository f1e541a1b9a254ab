//! The evidence that a model is another product than the one that a similar name means.
//!
//! Terms that only one of them has are no evidence: people add and omit words. Both must state
//! something, in the same place, that cannot be true of one product.

use super::code::starts_order_number;
use super::overlap::{Overlap, Side};
use super::terms::Term;
use super::vocabulary::{Role, are_exclusive, is_everyday, is_program};
use crate::text::is_among;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Difference {
    /// `MX400` and `MX700`.
    Number,
    /// `Lumera Portal` and `Lumera Archive`.
    Member,
    /// `Orbis 2000` and `Tessel 2000`.
    Line,
    /// `Android` and `iOS`.
    Kind,
}

/// A name with so many words of its own may be a list or a sentence.
const LIST_TERMS_MIN: usize = 5;

/// Shorter codes are the names of models.
const ORDER_CODE_CHARS_MIN: usize = 10;

const GROUPS: &str = "series family devices products models firmware cameras switches routers";

impl Difference {
    pub(super) fn find(overlap: &Overlap<'_>) -> Option<Self> {
        if differs_in_kind(overlap) {
            Some(Self::Kind)
        } else if may_be_in_span(overlap)
            || overlap.is_of_grade()
            || overlap.forks().any(|(named, typed)| {
                (named.is_year() && typed.is_year())
                    || is_order_code(overlap, named, typed)
                    || may_be_placeholder(overlap, named, typed)
            })
        {
            None
        } else if differs_in_number(overlap) {
            Some(Self::Number)
        } else if differs_between_keys(overlap)
            || overlap
                .forks()
                .any(|(named, typed)| are_other_members(overlap, named, typed))
        {
            Some(Self::Member)
        } else {
            differs_in_line(overlap).then_some(Self::Line)
        }
    }
}

/// Whether the name may have placeholders where the model has its first digits: `QB-X60` for a
/// `QB-760`, and `QB-N` for a `QB-7`.
fn may_be_placeholder(overlap: &Overlap<'_>, named: &Term, typed: &Term) -> bool {
    let mut after = overlap
        .name
        .terms
        .iter()
        .skip_while(|term| !std::ptr::eq(*term, named));
    let digits = after.nth(1).filter(|next| next.is_joined);
    named.text.bytes().all(|letter| b"xyn".contains(&letter))
        && typed.is_number()
        && digits.is_none_or(|digits| {
            overlap
                .extra()
                .any(|own| own.text.ends_with(digits.text.as_str()))
                || digits.pattern.is_some()
        })
}

/// Whether two numbers of the name may be the ends of a span with one of the model: `700-1500`.
fn may_be_in_span(overlap: &Overlap<'_>) -> bool {
    let number = |term: &Term| term.text.parse::<u64>().ok();
    let pairs = overlap.name.terms.windows(2).filter(|pair| {
        !pair[0].is_attached && pair[1].is_attached && are_alike(&pair[0], &pair[1])
    });
    let mut spans = pairs.filter_map(|pair| Some(number(&pair[0])?..=number(&pair[1])?));
    spans.any(|span| {
        overlap
            .extra()
            .filter_map(number)
            .any(|typed| span.contains(&typed))
    })
}

/// Whether one has an order code where the other has a name or a short code. The text cannot show
/// whether "Orbis QSXP572" is an "Orbis Premium" or an "Orbis M340".
fn is_order_code(overlap: &Overlap<'_>, named: &Term, typed: &Term) -> bool {
    let holds_for_one = |starts: fn(&[Term], &Term) -> bool| {
        starts(overlap.name.terms, named) != starts(overlap.model.terms, typed)
    };
    // Plain numbers are compared by their lengths instead.
    let has_letters = !named.is_number() && !typed.is_number();
    (holds_for_one(starts_order_code) || (has_letters && holds_for_one(starts_order_number)))
        && !named.is_attached
        && !typed.is_attached
        && !overlap.has_model_number()
}

/// Whether the code that begins with `first` is longer, or has more letters, than those of models.
fn starts_order_code(terms: &[Term], first: &Term) -> bool {
    let after = terms
        .iter()
        .skip_while(|term| !std::ptr::eq(*term, first))
        .skip(1);
    let mut rest = after.take_while(|term| term.is_attached);
    let length: usize = rest
        .clone()
        .chain([first])
        .map(|term| term.text.len())
        .sum();
    let has_many_letters =
        first.has_letters(4) && rest.clone().next().is_some_and(|next| next.is_joined);
    // `1756-L83`
    let mut joints = rest.clone().map(|term| (term.is_number(), term.is_joined));
    let has_numeric_prefix = first.is_long_number()
        && joints.next() == Some((false, false))
        && joints.next() == Some((true, true));
    (has_numeric_prefix || has_many_letters || length >= ORDER_CODE_CHARS_MIN)
        && rest.any(Term::is_number)
}

fn differs_in_kind(overlap: &Overlap<'_>) -> bool {
    let is_excluded = |named: &Term| {
        overlap.model.select(false).any(|(_, typed)| {
            typed.role != Role::Optional && are_exclusive(&named.text, &typed.text)
        })
    };
    let mut kinds = overlap
        .name
        .own(Role::Kind)
        .chain(overlap.name.own(Role::Filler));
    let is_device_of_line = overlap.keys().count() == 1
        && overlap.model.continuations().any(|term| !term.is_attached)
        && overlap.extra().any(Term::is_long_number);
    let is_client_of_server = overlap
        .model
        .own(Role::Kind)
        .any(|term| term.text == "client")
        && overlap.name.shared().all(|term| term.role != Role::Kind)
        && overlap
            .name
            .terms
            .iter()
            .rfind(|term| term.role != Role::Optional)
            .is_some_and(|last| is_among(&last.text, "server service"));
    is_client_of_server
        || kinds.any(|named| is_excluded(named) || (is_device_of_line && is_program(&named.text)))
}

/// Between two keys, a common word is part of a name: "Orbis Power Expert".
fn differs_between_keys(overlap: &Overlap<'_>) -> bool {
    let has_own_middle = |side: Side<'_>| {
        let keys = side.select(true).filter(|(_, term)| term.is_distinctive());
        let ends: Vec<usize> = keys.map(|(at, _)| at).collect();
        matches!(ends[..], [first, last] if side.terms[first + 1].is_common
            && (first + 1..last).all(|at| !side.has(at)))
    };
    !overlap.keys().any(Term::is_number)
        && has_own_middle(overlap.name)
        && has_own_middle(overlap.model)
}

fn differs_in_number(overlap: &Overlap<'_>) -> bool {
    let named = overlap.missing().chain(overlap.name.own(Role::Catalog));
    let is_contradicted = |named: &Term| {
        overlap
            .extra()
            .any(|typed| typed.is_long_number() && are_alike(named, typed))
    };
    // With a whole code in common, further numbers may be options.
    let shares_code = overlap.keys().any(Term::is_long_number)
        || (overlap.has_model_number() && overlap.lacks_only_start());
    !shares_code
        && named
            .filter(|term| term.is_long_number())
            .any(is_contradicted)
}

/// Whether two numbers count the same thing. A much longer one is a catalog number.
fn are_alike(one: &Term, other: &Term) -> bool {
    let one = one.text.len();
    let other = other.text.len();
    one.abs_diff(other) <= 1 || one.max(other) <= 4
}

fn are_other_members(overlap: &Overlap<'_>, named: &Term, typed: &Term) -> bool {
    if follows_last_number(overlap, named) || overlap.keys().any(Term::is_long_number) {
        // After a model number, only a suffix contradicts a suffix, and a number a number.
        return match (named.is_number(), typed.is_number()) {
            (true, true) => {
                let are_other_codes = [named, typed]
                    .iter()
                    .all(|term| term.is_attached && term.is_long_number())
                    && are_alike(named, typed)
                    && named.pattern.is_none()
                    && !named.text.ends_with("00")
                    && !typed.text.contains(&named.text)
                    && !named.text.contains(&typed.text);
                (named.text.len() == typed.text.len() || are_other_codes)
                    && named.is_attached == typed.is_attached
            }
            (false, false) => named.is_joined && typed.is_joined,
            (true, false) | (false, true) => false,
        };
    }
    if may_mean_the_same(overlap, named, typed) {
        return false;
    }
    let is_list = overlap.missing().filter(|term| !term.is_attached).count() >= LIST_TERMS_MIN
        && overlap.keys().count() > 1;
    let are_attached = named.is_attached && typed.is_attached;
    let is_code = || overlap.missing().any(Term::is_number) && overlap.extra().any(Term::is_number);
    // One may know by a name what the other knows by a number.
    match (named.is_number(), typed.is_number()) {
        (true, true) => are_alike(named, typed),
        (false, false) => {
            !is_list
                && !may_describe(overlap, named, typed)
                && !starts_description(overlap, named)
                && !describes_code(overlap, typed)
                && (are_attached || !overlap.has_model_number() || is_code())
        }
        (false, true) => {
            are_attached
                || (typed.is_long_number()
                    && named.text.len() <= 3
                    && overlap
                        .missing()
                        .any(|own| own.is_number() && are_alike(own, typed)))
                || (!typed.is_attached
                    && typed.text.len() <= 4
                    && (is_code() || !typed.is_long_number()))
        }
        (true, false) => {
            are_attached || is_code() || !(named.is_long_number() || named.is_attached)
        }
    }
}

/// Whether two terms at the same place may be two ways to name one product.
fn may_mean_the_same(overlap: &Overlap<'_>, named: &Term, typed: &Term) -> bool {
    // The members of a group that is known by a word have codes: "Comfort series", "ROS devices".
    let is_group = overlap
        .name
        .terms
        .iter()
        .any(|term| is_among(&term.text, GROUPS));
    let is_name = named.has_letters(4)
        || (named.has_letters(3)
            && overlap
                .name
                .terms
                .iter()
                .any(|term| is_among(&term.text, "devices firmware")));
    if is_group
        && is_name
        && !overlap.missing().any(Term::is_number)
        && overlap.extra().any(Term::is_number)
    {
        return true;
    }
    // "Lumera L4" has the initial of its line before the number, and "G4" that of "generation".
    if named.is_number()
        && typed.text.len() == 1
        && (typed.text == "g" || overlap.keys().any(|line| line.first == typed.first))
        && overlap.extra().any(|own| own.text == named.text)
    {
        return true;
    }
    // A word may describe what the name knows by a code: "Orbis TPN" and "Orbis EM2400".
    let has_number = overlap
        .model
        .terms
        .iter()
        .any(|term| term.is_key() && term.is_number());
    if !has_number && typed.is_proper(3) && starts_code(overlap.name.terms, named) {
        return true;
    }
    // After a name of several words, a small number or "Plus" is an edition.
    let is_edition = typed.is_variant || (typed.is_number() && !typed.is_long_number());
    is_edition
        && !typed.is_attached
        && named.has_letters(2)
        && !named.is_variant
        && !overlap.keys().any(Term::is_number)
        && overlap.keys().count() >= 2
}

/// Whether `first` is a number, or the letters before one.
fn starts_code(terms: &[Term], first: &Term) -> bool {
    let mut rest = terms.iter().skip_while(|term| !std::ptr::eq(*term, first));
    first.is_number() || rest.nth(1).is_some_and(|next| next.is_joined)
}

/// Whether a term of the name comes after all its numbers, which the model has too.
fn follows_last_number(overlap: &Overlap<'_>, named: &Term) -> bool {
    overlap
        .name
        .terms
        .windows(2)
        .any(|pair| pair[0].is_number() && std::ptr::eq(&pair[1], named))
        && !overlap.missing().any(Term::is_number)
        && !named.is_attached
}

/// In "Lumera Bilirubin Analyzer" the long word may describe a "Lumera RUO".
fn may_describe(overlap: &Overlap<'_>, named: &Term, typed: &Term) -> bool {
    let mut after = overlap
        .model
        .terms
        .iter()
        .skip_while(|term| !std::ptr::eq(*term, typed));
    let is_before_kind = after.any(|term| term.role != Role::Optional && !term.is_distinctive());
    let has_number = overlap
        .missing()
        .chain(overlap.extra())
        .any(Term::is_number);
    is_before_kind && typed.is_proper(5) && !named.is_proper(5) && !has_number
}

/// "Lumera Diabetes Management Software" may be all that is called "Lumera".
fn starts_description(overlap: &Overlap<'_>, named: &Term) -> bool {
    let after = overlap
        .name
        .terms
        .iter()
        .skip_while(|term| !std::ptr::eq(*term, named))
        .skip(1);
    let mut after = after.filter(|term| term.role != Role::Optional);
    named.is_proper(7) && after.clone().count() >= 2 && after.all(|term| term.role == Role::Filler)
}

/// "Lumera Blood Culture System" says in words what a "Lumera FX" is, and has no code to differ in.
fn describes_code(overlap: &Overlap<'_>, typed: &Term) -> bool {
    let own = overlap.name.select(false).map(|(_, term)| term);
    let own = Vec::from_iter(own.filter(|term| term.role != Role::Optional));

    matches!(own[..], [_, _, .., last] if last.role == Role::Filler)
        && own.iter().all(|term| term.has_letters(4))
        && !typed.has_letters(4)
}

fn differs_in_line(overlap: &Overlap<'_>) -> bool {
    let starts = overlap
        .name
        .own_key_from(0)
        .zip(overlap.model.own_key_from(0));
    // "Lumera Edge" and "Tessel Edge"
    let are_named = starts.is_some_and(|(named, typed)| named.is_proper(4) && typed.is_proper(4));
    let mut shared = overlap.model.shared().filter(|term| term.is_distinctive());
    if are_named && shared.next().is_some_and(|it| is_everyday(&it.text)) && shared.next().is_none()
    {
        return true;
    }

    // Product lines of one vendor share numbers such as 2000, but hardly 723.
    let is_rare = |term: &Term| {
        term.is_proper(4)
            || (term.is_long_number()
                && !term.text.ends_with("00")
                && term.pattern.is_none()
                && !overlap.name.has_own_prefix())
    };
    let shares_code = overlap.has_model_number() && overlap.keys().any(|term| term.is_proper(1));
    let shares_rest = overlap.shares_member()
        || (overlap.lacks_only_start() && overlap.keys().any(|term| term.is_proper(3)));
    let are_other_codes =
        overlap.name.is_shared_within_code() && overlap.model.is_shared_within_code();
    starts.is_some()
        && (are_other_codes || !(shares_code || shares_rest || overlap.keys().any(is_rare)))
}
