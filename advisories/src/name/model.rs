//! The model of a device as terms, with what its other fields and its product line add.

use super::terms::{Term, append_optional, split};
use super::vendor::Vendor;
use super::vocabulary::{Role, implied_by};
use crate::limits::TERMS_MAX;
use crate::text::has_digit;

/// The terms of the model field, then those that it implies, those of the version field, and
/// those of the vendor field. All but the first are optional.
#[derive(Debug)]
pub(crate) struct Model {
    pub(crate) terms: Vec<Term>,
    /// Where the implied terms begin.
    pub(super) implied_start: usize,
    /// Where they end.
    pub(super) implied_end: usize,
    /// Where the vendor's terms begin.
    pub(super) vendor_start: usize,
}

impl Model {
    /// `vendor` is what `vendor_field` was read as.
    pub(crate) fn new(model: &str, version: &str, vendor_field: &str, vendor: &Vendor) -> Self {
        let mut terms = split(model);
        terms.truncate(TERMS_MAX / 2);
        vendor.mark_in(&mut terms);
        let implied_start = terms.len();
        let implied: Vec<_> = terms.iter().filter_map(|it| implied_by(&it.text)).collect();
        append_optional(&mut terms, &implied.join(" "));
        let implied_end = terms.len();
        // Model numbers and options are often in the version field; a short number is a version.
        let is_version = |it: &str| has_digit(it) && (it.contains('.') || it.len() < 3);
        for piece in version.split(' ').filter(|piece| !is_version(piece)) {
            append_optional(&mut terms, piece);
        }
        let vendor_start = terms.len();
        append_optional(&mut terms, vendor_field);
        Self {
            terms,
            implied_start,
            implied_end,
            vendor_start,
        }
    }

    /// The terms of the model field, and those that it implies.
    pub(crate) fn own_terms(&self) -> &[Term] {
        &self.terms[..self.implied_end]
    }

    /// Whether the model field has the vendor's name and nothing else.
    pub(crate) fn is_vendor(&self) -> bool {
        let typed = &self.terms[..self.implied_start];
        !typed.is_empty() && typed.iter().all(|term| term.role == Role::Optional)
    }

    /// The keys and kinds of the model field between spaces, if prose can be searched for them.
    pub(crate) fn phrase(&self) -> Option<String> {
        let keys = || self.terms.iter().filter(|term| term.role == Role::Key);
        let named = self.terms.iter().filter(|term| term.is_named());
        let is_distinctive = keys().any(|it| it.has_letters(5) || it.is_long_number())
            || (keys().count() >= 2 && keys().any(|it| it.has_letters(2)));
        let texts: Vec<&str> = named.map(|term| term.text.as_str()).collect();
        is_distinctive.then(|| format!(" {} ", texts.join(" ")))
    }
}
