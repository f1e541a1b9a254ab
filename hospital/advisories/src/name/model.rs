//! The model of a device as terms, with what its other fields and its product line add.

use super::align::mask;
use super::code::{abbreviates, has_only_order_numbers};
use super::pattern::Pattern;
use super::terms::{Term, append_optional, family_stem, split_name, stems};
use super::vendor::Vendor;
use super::vocabulary::{Role, implied_by, is_common};
use crate::text::{has_digit, is_among};

/// A shorter name is within a model by chance.
const SPELT_CHARS_MIN: usize = 4;
/// A longer code is a name of its own.
const MEMBER_CHARS_MAX: usize = 3;

/// The terms of the model field, then those that it implies, those of the version field, and
/// those of the vendor field. All but the first are optional.
#[derive(Debug)]
pub(crate) struct Model {
    pub(crate) terms: Vec<Term>,
    /// Where the implied terms begin.
    pub(super) implied_start: usize,
    pub(super) implied_end: usize,
    /// The keys under which the names that may resemble it are indexed.
    pub(crate) stems: Vec<u64>,
    /// The model field without gaps.
    joined: String,
}

/// How much a model says about which product it is, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Naming {
    /// Nothing, or a description: `Bedside monitor`.
    Missing,
    /// `866062`.
    OrderNumber,
    /// A member of a line, without the line: `E9`.
    Member,
    Name,
}

impl Model {
    /// `vendor` is what `vendor_field` was read as.
    pub(crate) fn new(model: &str, version: &str, vendor_field: &str, vendor: &Vendor) -> Self {
        let mut terms = split_name(model);
        vendor.mark_in(&mut terms);
        mark_series(&mut terms);
        let implied_start = terms.len();
        let implied: Vec<_> = terms
            .iter()
            .filter_map(|it| implied_by(&it.text))
            .flat_map(str::split_whitespace)
            .filter(|implied| terms.iter().all(|term| term.text != *implied))
            .collect();
        append_optional(&mut terms, &implied.join(" "));
        let implied_end = terms.len();
        // Model numbers and options are often in the version field; a short number is a version.
        let is_version = |it: &str| has_digit(it) && (it.contains('.') || it.len() < 3);
        for piece in version.split(' ').filter(|piece| !is_version(piece)) {
            append_optional(&mut terms, piece);
        }
        let own = &terms[..implied_end];
        let mut stems = stems(own, |_| true);
        stems.extend(
            own.iter()
                .filter(|term| term.is_long_number())
                .map(family_stem),
        );
        append_optional(&mut terms, vendor_field);
        Self {
            joined: terms[..implied_start]
                .iter()
                .map(|term| term.text.as_str())
                .collect(),
            terms,
            implied_start,
            implied_end,
            stems,
        }
    }

    /// The terms of the model field, and those that it implies.
    pub(crate) fn own_terms(&self) -> &[Term] {
        &self.terms[..self.implied_end]
    }

    pub(crate) fn naming(&self) -> Naming {
        let keys = self.terms.iter().filter(|term| term.is_distinctive());
        let length: usize = keys.map(|key| key.text.len()).sum();
        let is_code =
            matches!(self.own_terms(), [letter, number] if letter.is_key() && number.is_number());
        if length == 0 {
            Naming::Missing
        } else if has_only_order_numbers(self.own_terms()) {
            Naming::OrderNumber
        } else if is_code && length <= MEMBER_CHARS_MAX {
            Naming::Member
        } else {
            Naming::Name
        }
    }

    /// Whether it is `name` with letters left out. `written` has the capitals of the name.
    pub(crate) fn abbreviates(&self, name: &[Term], written: &str) -> bool {
        abbreviates(self.own_terms(), name, written)
    }

    /// Whether the model field has the vendor's name and nothing else.
    pub(crate) fn is_vendor(&self) -> bool {
        let typed = &self.terms[..self.implied_start];
        !typed.is_empty() && typed.iter().all(|term| term.role == Role::Optional)
    }

    pub(crate) fn starts_with_vendor(&self) -> bool {
        self.implied_start > 0 && self.terms[0].role == Role::Optional
    }

    /// Whether the model field begins with the name of this company, wherever its gaps are.
    pub(crate) fn starts_with(&self, company: &Vendor) -> bool {
        let mut start = String::new();
        self.terms[..self.implied_start].iter().any(|term| {
            start.push_str(&term.text);
            start.len() > SPELT_CHARS_MIN && company.keys.contains(&start) && !is_common(&start)
        })
    }

    /// A bit for each of its distinctive keys that passes the test.
    pub(crate) fn keys(&self, test: impl Fn(&Term) -> bool) -> u64 {
        mask(&self.terms, |term| term.is_distinctive() && test(term))
    }

    /// Whether it has all keys of `name` in a row, wherever its gaps are.
    pub(crate) fn spells(&self, name: &[Term]) -> bool {
        let Some(last) = name.iter().rposition(Term::is_distinctive) else {
            return false;
        };
        let mut keys = name[..=last]
            .iter()
            .skip_while(|term| !term.is_distinctive());
        let first = keys.next().map_or("", |term| &term.text);
        self.joined.match_indices(first).any(|(at, _)| {
            let rest = keys
                .clone()
                .try_fold(&self.joined[at + first.len()..], |rest, key| {
                    rest.strip_prefix(key.text.as_str())
                });
            rest.is_some_and(|rest| {
                self.joined.len() - at - rest.len() >= SPELT_CHARS_MIN
                    && !(name[last].is_number() && rest.starts_with(char::is_numeric))
            })
        })
    }

    /// Whether it only describes the device, as "Bedside monitor" does, with a word of `name`.
    pub(crate) fn describes(&self, name: &[Term]) -> bool {
        let pieces = self.terms.iter().filter(|term| term.role != Role::Optional);
        let is_in_name = |own: &Term| name.iter().any(|term| term.text.starts_with(&own.text));
        pieces.clone().all(|own| !own.is_distinctive())
            && pieces.clone().any(|own| {
                own.has_letters(4)
                    && !is_among(&own.text, "system software device unit")
                    && is_in_name(own)
            })
            && pieces.count() >= 2
    }
}

/// A device of the "520 series" may be a 525.
fn mark_series(terms: &mut [Term]) {
    for at in 1..terms.len() {
        // "Series B" is a revision of the hardware.
        let is_series = is_among(&terms[at].text, "series family")
            && terms.get(at + 1).is_none_or(|next| next.text.len() > 1);
        let number = &mut terms[at - 1];
        if is_series && number.is_long_number() && number.text.ends_with('0') {
            let fixed = number.text.trim_end_matches('0');
            let width = number.text.len();
            number
                .pattern
                .get_or_insert(Pattern::Placeholders(format!("{fixed:x<width$}").into()));
        }
    }
}
