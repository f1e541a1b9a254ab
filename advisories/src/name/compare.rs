//! Decides from the terms that they share whether a model is the product that a name means.

use std::cmp::Reverse;

use super::align::align;
use super::expand::{Form, Name};
use super::model::Model;
use super::terms::Term;
use super::vocabulary::{Role, are_exclusive, is_modality};

/// How well a name fits a model, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    /// The same keys.
    Exact,
    /// The model is one of those that the name covers, or has its model number.
    Covered,
    /// The model is the name, typed short.
    Shortened,
    /// It may be the product, or a related one.
    Possible,
    /// The same but for the letters after a number: `754` and `754CM`.
    Suffix,
    /// Another product that has a key in common.
    Sibling,
}

/// The result of a comparison.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fit {
    pub(crate) level: Level,
    /// How many characters the shared keys have: a measure of how unlikely a coincidence is.
    pub(crate) weight: usize,
    /// They share letters and a long number, as `VC150`.
    pub(crate) has_model_number: bool,
    /// The device's vendor field has the brand with which the name begins.
    pub(crate) has_brand: bool,
}

impl Fit {
    /// Sorts the best fit first.
    pub(crate) fn rank(&self) -> (Level, Reverse<usize>) {
        (self.level, Reverse(self.weight))
    }
}

/// `None` if they have no key in common. A model may have the terms of the advisory's `title`.
pub(crate) fn compare(name: &Name, model: &Model, title: &[Term]) -> Option<Fit> {
    let shared = align(&name.terms, &model.terms);
    let comparison = Comparison {
        name: Side::new(&name.terms, shared.name),
        model: Side::new(&model.terms, shared.model),
        title,
        is_implied: (model.implied_start..model.implied_end).any(|at| shared.model >> at & 1 == 1),
    };
    let keys = || comparison.name.shared().filter(|term| term.is_key());
    // What the version and vendor fields add cannot make a match by itself.
    let from_model = Side::new(model.own_terms(), shared.model);
    let is_own = |it: &Term| match name.form {
        Form::Generic | Form::Alias | Form::Package => true,
        Form::Full | Form::Family => it.role != Role::Filler,
    };
    let lead = keys().next().filter(|_| from_model.shared().any(is_own))?;
    let brand = model.terms.get(model.vendor_start);
    Some(Fit {
        level: comparison.level(name.form),
        weight: match name.form {
            Form::Generic => 0,
            Form::Package => usize::MAX,
            Form::Full | Form::Alias | Form::Family => keys().map(|it| it.text.len()).sum(),
        },
        has_model_number: keys().any(Term::is_long_number) && keys().any(|it| it.has_letters(2)),
        has_brand: brand.is_some_and(|it| it.has_letters(4) && it.text == lead.text),
    })
}

/// The terms of the name or the model, and which of them the other has.
#[derive(Clone, Copy)]
struct Side<'a> {
    terms: &'a [Term],
    mask: u64,
}

impl<'a> Side<'a> {
    fn new(terms: &'a [Term], mask: u64) -> Self {
        Self { terms, mask }
    }

    fn has(self, at: usize) -> bool {
        at < self.terms.len() && self.mask >> at & 1 == 1
    }

    fn select(self, is_shared: bool) -> impl Iterator<Item = (usize, &'a Term)> + Clone {
        let all = self.terms.iter().enumerate();
        all.filter(move |(at, _)| self.has(*at) == is_shared)
    }

    fn shared(self) -> impl Iterator<Item = &'a Term> + Clone {
        self.select(true).map(|(_, term)| term)
    }

    /// Its terms of a role that the other side lacks.
    fn own(self, role: Role) -> impl Iterator<Item = &'a Term> + Clone {
        let own = self.select(false).map(|(_, term)| term);
        own.filter(move |term| term.role == role)
    }

    /// Whether letters that the other side lacks precede a shared number.
    fn has_own_prefix(self) -> bool {
        self.select(true).any(|(at, term)| {
            term.is_key() && term.is_number() && term.is_joined && !self.has(at - 1)
        })
    }

    /// Whether letters that the other side lacks follow a shared number.
    fn has_own_suffix(self) -> bool {
        self.select(false).any(|(at, term)| {
            term.role == Role::Key && term.is_joined && !term.is_number() && self.has(at - 1)
        })
    }
}

struct Comparison<'a> {
    name: Side<'a>,
    model: Side<'a>,
    title: &'a [Term],
    /// The name has a term that the model's product line implies.
    is_implied: bool,
}

impl Comparison<'_> {
    fn level(&self, form: Form) -> Level {
        if self.has_exclusive_kinds() {
            return Level::Sibling;
        }
        let is_complete = self.missing().next().is_none();
        let has_foreign = self.foreign().next().is_some();
        let level = match form {
            Form::Full if is_complete => self.of_longer_model(),
            Form::Full => self.of_other_model(),
            Form::Generic | Form::Alias if is_complete && !has_foreign => Level::Exact,
            Form::Generic if is_complete => Level::Possible,
            Form::Alias if is_complete && self.has_model_number() => Level::Covered,
            Form::Alias if is_complete && self.shares(|it| it.has_letters(3)) => Level::Possible,
            Form::Family if self.extra().next().is_none() => Level::Possible,
            Form::Family if is_complete && !self.extra().any(Term::is_long_number) => {
                Level::Possible
            }
            Form::Package
                if is_complete
                    && self.extra().next().is_none()
                    && self.model.own(Role::Kind).next().is_none() =>
            {
                Level::Exact
            }
            Form::Generic | Form::Alias | Form::Package | Form::Family => Level::Sibling,
        };
        let has_span = self.shares(|term| term.span.is_some());
        match (
            self.name.has_own_suffix(),
            self.model.has_own_suffix() && !has_span,
        ) {
            (true, true) => Level::Sibling,
            (true, false) | (false, true) => level.max(Level::Suffix),
            (false, false) => level,
        }
    }

    /// The model has all keys of the name.
    fn of_longer_model(&self) -> Level {
        let has_foreign = self.foreign().next().is_some();
        let has_own_kind = self.model.own(Role::Kind).next().is_some();
        if self.name.own(Role::Catalog).next().is_some() && !self.has_model_number() {
            if self.extra().any(Term::is_long_number) {
                return Level::Sibling;
            }
            if self.foreign().any(|term| term.has_letters(4)) {
                return Level::Possible;
            }
        }
        if self.foreign().any(|term| term.is_variant) {
            return Level::Possible;
        }
        if self.name.own(Role::Kind).next().is_none() {
            return if has_foreign || has_own_kind {
                Level::Covered
            } else {
                Level::Exact
            };
        }
        let shared = self
            .name
            .shared()
            .filter(|it| it.is_key() || it.role == Role::Kind);
        match (has_foreign, has_own_kind) {
            (false, false) => Level::Shortened,
            _ if self.has_model_number() => Level::Covered,
            (true, false) if shared.clone().count() >= 2 => Level::Covered,
            _ if shared.count() >= 2 => Level::Possible,
            // Only the name of the line is shared.
            (true, true) => Level::Sibling,
            _ if self.extra().any(Term::is_number) => Level::Sibling,
            _ => Level::Possible,
        }
    }

    /// The model lacks a key of the name.
    fn of_other_model(&self) -> Level {
        let long_keys = self
            .name
            .shared()
            .filter(|it| it.is_key() && it.has_letters(4))
            .count();
        let is_rebranded = self.lacks_only_start() && long_keys >= 2;
        if self.missing().any(Term::is_number) && self.extra().any(Term::is_number) {
            return if is_rebranded {
                Level::Possible
            } else {
                Level::Sibling
            };
        }
        if self.has_model_number() {
            return self.of_same_number();
        }
        if self.extra().next().is_none() {
            return self.of_shorter_model();
        }
        // The advisory may know by a name what the inventory knows by a number.
        let lacks_name = long_keys == 1 || self.missing().any(|term| term.has_letters(3));
        let is_numbered = self.extra().all(Term::is_long_number) && long_keys > 0 && lacks_name;
        // The line is left out, and a size or a variant added.
        let is_sized = self.lacks_only_start()
            && self.shares(|term| term.has_letters(3))
            && !self.extra().any(|term| term.has_letters(1));
        match self.is_implied || is_numbered || is_rebranded || is_sized {
            true => Level::Possible,
            false => Level::Sibling,
        }
    }

    fn of_same_number(&self) -> Level {
        let shares_letters = self.shares(|term| term.has_letters(1));
        let has_own_name = self.extra().any(|term| term.has_letters(4));
        // Product lines of one vendor share numbers such as 2000, but hardly 723.
        let is_round = !self.shares(|it| it.is_number() && !it.text.ends_with("00"));
        let differs_in_prefix =
            self.name.has_own_prefix() || (has_own_name && self.model.has_own_prefix());
        if self.extra().next().is_none() || (shares_letters && !has_own_name) {
            let mut own = self.missing().chain(self.extra());
            return if own.any(|it| it.is_variant) {
                Level::Possible
            } else {
                Level::Covered
            };
        }
        if shares_letters && self.lacks_only_start() && self.shares(|it| it.has_letters(4)) {
            Level::Covered
        } else if is_round || (differs_in_prefix && !shares_letters) {
            Level::Sibling
        } else {
            Level::Possible
        }
    }

    /// The model has no key of its own.
    fn of_shorter_model(&self) -> Level {
        let keys = self
            .name
            .terms
            .iter()
            .enumerate()
            .filter(|(_, it)| it.role == Role::Key);
        let mut shared = keys.map(|(at, _)| self.name.has(at));
        let has_ends = shared.next() == Some(true) && shared.next_back() == Some(true);
        let count = self.name.shared().filter(|it| it.is_key()).count();
        if count == 1 && !self.shares(|term| term.has_letters(3)) {
            return Level::Sibling;
        }
        let lacks_one = self.missing().filter(|term| !term.is_joined).count() == 1;
        let is_clear = if self.lacks_only_start() {
            self.name.shared().count() >= 2 || self.shares(|term| term.has_letters(5))
        } else if self.name.has_own_prefix() || self.missing().any(|term| term.is_variant) {
            false
        } else {
            let lacks_number = self.missing().any(|it| it.is_number() && !it.is_joined);
            has_ends
                || (count >= 2 && self.missing().all(|term| is_modality(&term.text)))
                || (count >= 4 && lacks_one && !lacks_number)
        };
        if is_clear {
            Level::Shortened
        } else {
            Level::Possible
        }
    }

    /// The keys of the name that the model lacks.
    fn missing(&self) -> impl Iterator<Item = &Term> {
        self.name.own(Role::Key)
    }

    /// The keys of the model that the name lacks, without a version that was typed into it.
    fn extra(&self) -> impl Iterator<Item = &Term> {
        let terms = self.model.terms;
        let own = self.model.select(false).filter(move |(at, term)| {
            let has_unit = terms.get(at + 1).is_some_and(|next| next.is_joined);
            term.role == Role::Key && (has_unit || !term.text.contains('.'))
        });
        own.map(|(_, term)| term)
    }

    /// Those of them that the title lacks too.
    fn foreign(&self) -> impl Iterator<Item = &Term> {
        let is_in_title = |term: &Term| self.title.iter().any(|it| it.text == term.text);
        self.extra()
            .filter(move |it| !(it.has_letters(3) && is_in_title(it)))
    }

    fn shares(&self, test: impl Fn(&Term) -> bool) -> bool {
        self.name.shared().any(|term| term.is_key() && test(term))
    }

    /// Whether they share a long number, or a short one with its letters: `8015`, `MX40`.
    fn has_model_number(&self) -> bool {
        self.name.select(true).any(|(at, term)| {
            let before = at.checked_sub(1).filter(|before| self.name.has(*before));
            let has_prefix = before.is_some_and(|it| !self.name.terms[it].has_letters(4));
            term.is_key() && (term.is_long_number() || (term.is_number() && has_prefix))
        })
    }

    /// Whether the missing keys all come before the shared ones, as the name of a line does.
    fn lacks_only_start(&self) -> bool {
        let mut shared = self.name.select(true);
        let first = shared
            .find(|(_, it)| it.role == Role::Key)
            .map_or(0, |(at, _)| at);
        let mut missing = self.name.select(false);
        missing.all(|(at, term)| term.role != Role::Key || at < first)
    }

    fn has_exclusive_kinds(&self) -> bool {
        let is_kind = |(_, it): &(usize, &Term)| matches!(it.role, Role::Kind | Role::Filler);
        let typed = self.model.select(false).filter(is_kind);
        let mut named = self.name.select(false).filter(is_kind);
        named.any(|(_, one)| {
            typed
                .clone()
                .any(|(_, it)| are_exclusive(&one.text, &it.text))
        })
    }
}
