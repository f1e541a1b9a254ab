//! Decides whether a model is the product that a name means.
//!
//! Both certain answers need evidence: the same keys, or a [`Difference`]. A model that resembles
//! the name without either may be the product.

use std::cmp::Reverse;

use super::align::{Alignment, Tolerance, align};
use super::difference::Difference;
use super::expand::{Form, Name};
use super::model::Model;
use super::overlap::{Likeness, Overlap};
use super::terms::Term;
use super::vocabulary::{Role, is_modality, is_platform};

/// How well a name fits a model, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    Exact,
    /// The model is one of those that the name covers, or has its model number.
    Covered,
    /// The model is the name, typed short.
    Shortened,
    /// It may be the product, or a related one.
    Possible,
    /// The same but for a suffix: `754` and `754CM`, `SC` and `SC Plus`.
    Suffix,
    /// Another product that has a key in common.
    Sibling(Difference),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Fit {
    pub(crate) level: Level,
    /// How many characters the shared keys have: a measure of how unlikely a coincidence is.
    pub(crate) weight: usize,
    /// They share letters and a long number, as `VC150`.
    pub(crate) has_model_number: bool,
    /// They share a proper word or a code, and not only words that many names have.
    pub(crate) is_specific: bool,
    pub(crate) likeness: Likeness,
    /// After the keys that they share, the name has only its kind, and the model another name.
    pub(crate) shares_only_line: bool,
    /// The model has all keys of the name.
    pub(crate) is_complete: bool,
    /// A number of the model is only among those that the name stands for.
    pub(crate) is_by_family: bool,
    /// The model has all that identifies the product, and the rest does not contradict it.
    pub(crate) is_likely: bool,
    /// The model has a distinctive key that neither the name nor the title has.
    pub(crate) has_extra: bool,
    /// They share a long number, or a short one with its letters.
    pub(crate) shares_code: bool,
    /// A bit for each distinctive key of the model that is a key of the name.
    pub(crate) keys: u64,
    /// A bit for each term of the model that the name or its remarks have.
    pub(crate) terms: u64,
}

impl Fit {
    /// Sorts the best fit first.
    pub(crate) fn rank(&self) -> (Level, Reverse<usize>) {
        (self.level, Reverse(self.weight))
    }

    pub(crate) fn is_possible(&self) -> bool {
        self.level <= Level::Suffix
    }
}

/// `None` if they do not resemble each other. A model may have the terms of the advisory's `title`.
pub(crate) fn compare(name: &Name, model: &Model, title: &[Term]) -> Option<Fit> {
    let aligned = |is_loose| {
        align(
            &name.terms,
            &model.terms,
            Tolerance {
                is_family: name.is_family,
                is_loose,
            },
        )
    };
    let fit = |alignment| {
        Comparison {
            overlap: Overlap::new(&name.terms, &model.terms, alignment),
            name,
            model,
            title,
        }
        .fit()
    };
    let strict = aligned(false);
    let found = (strict.name != 0).then(|| fit(strict)).flatten();
    if found.is_some_and(|found| found.level <= Level::Shortened) || name.form == Form::Package {
        return found;
    }
    let loose = aligned(true);
    let Some(similar) = (loose.name != strict.name).then(|| fit(loose)).flatten() else {
        return found;
    };
    let is_likely = if similar.shares_code {
        similar.has_extra && is_order_code(name, model, loose)
    } else {
        // One of several words is abbreviated.
        similar.level <= Level::Shortened && !similar.has_extra && strict.name != 0
    };
    Some(match found.filter(Fit::is_possible) {
        Some(found) => Fit {
            is_likely: found.is_likely || is_likely,
            ..found
        },
        None => Fit {
            level: similar.level.max(Level::Possible),
            is_likely,
            ..similar
        },
    })
}

/// Whether the model has the name's number within a longer code: `TM221CE`, or `K774-1` of `K700`.
fn is_order_code(name: &Name, model: &Model, alignment: Alignment) -> bool {
    let overlap = Overlap::new(&name.terms, &model.terms, alignment);
    overlap.model.continuations().any(|term| term.is_attached)
        && !overlap.name.continuations().any(|term| term.is_attached)
        && !overlap.missing().any(Term::is_number)
}

struct Comparison<'a> {
    overlap: Overlap<'a>,
    name: &'a Name,
    model: &'a Model,
    title: &'a [Term],
}

impl Comparison<'_> {
    fn fit(&self) -> Option<Fit> {
        let overlap = &self.overlap;
        let is_specific =
            overlap.has_model_number() || overlap.keys().any(|term| term.is_proper(3));
        if !self.resembles(is_specific) {
            return None;
        }
        let difference = Difference::find(overlap)
            .filter(|found| *found == Difference::Number || !self.is_implied());
        let keys = overlap.name.shared().filter(|term| term.is_key());
        Some(Fit {
            level: difference.map_or_else(|| self.level(), Level::Sibling),
            weight: match self.name.form {
                Form::Generic => 0,
                Form::Package => usize::MAX,
                Form::Full | Form::Alias | Form::Family => keys.map(|term| term.text.len()).sum(),
            },
            has_model_number: overlap.keys().any(Term::is_long_number)
                && overlap.keys().any(|term| term.has_letters(2)),
            is_specific,
            likeness: overlap.likeness(),
            shares_only_line: overlap.missing().next().is_none()
                && overlap.name.has_own_kind()
                && !overlap.has_model_number()
                && overlap
                    .name
                    .shared()
                    .all(|term| !term.is_common && term.role != Role::Kind)
                && overlap
                    .model
                    .continuations()
                    .any(|term| !term.is_attached && !term.is_number()),
            is_by_family: overlap.keys().any(|named| {
                named.is_number()
                    && self
                        .model
                        .terms
                        .iter()
                        .all(|typed| typed.text != named.text)
            }),
            is_complete: overlap.name.own(Role::Key).next().is_none(),
            is_likely: self.is_likely(),
            has_extra: self.foreign().next().is_some(),
            shares_code: overlap.has_model_number(),
            keys: overlap.model_keys(),
            terms: overlap.model.mask,
        })
    }

    /// Whether they share more than unrelated products do.
    fn resembles(&self, is_specific: bool) -> bool {
        let overlap = &self.overlap;
        // What the version and vendor fields add cannot make a match by itself.
        let mut typed = overlap
            .model
            .select(true)
            .take_while(|(at, _)| *at < self.model.implied_end);
        let is_complete = overlap.name.own(Role::Key).next().is_none();
        let has_extra = overlap.extra().next().is_some();
        let shares_key = overlap
            .name
            .shared()
            .any(|term| term.is_key() && term.text.len() >= 2);
        match self.name.form {
            Form::Generic => {
                typed.next().is_some()
                    && (is_complete
                        || (!has_extra
                            && overlap
                                .model
                                .shared()
                                .any(|term| term.is_key() || term.role == Role::Kind)))
            }
            Form::Alias => {
                typed.next().is_some()
                    && is_complete
                    && (is_specific || self.foreign().next().is_none())
            }
            Form::Package => {
                typed.next().is_some() && is_complete && !has_extra && !overlap.model.has_own_kind()
            }
            // The names of the listed models decide on one that has a number.
            Form::Family
                if overlap.extra().any(Term::is_long_number) && !self.only_adds_number() =>
            {
                false
            }
            Form::Full | Form::Family => {
                let is_all_of_name =
                    overlap.missing().next().is_none() && overlap.keys().next().is_some();
                let is_all_of_model = !has_extra
                    && shares_key
                    && (overlap.model_keys() != 0 || !overlap.model.has_own_kind());
                let continues_name = overlap.lacks_only_start()
                    && overlap.model.own_key_from(0).is_none()
                    && overlap
                        .keys()
                        .any(|term| !term.is_number() && !term.is_attached);
                typed.any(|(_, term)| term.role != Role::Filler)
                    && (is_specific
                        || is_all_of_name
                        || is_all_of_model
                        || continues_name
                        || overlap.shares_member()
                        || self.is_implied())
            }
        }
    }

    /// Whether the name is that of the app for one operating system, and the model states none.
    fn lacks_platform(&self) -> bool {
        let kinds = self
            .overlap
            .name
            .terms
            .iter()
            .filter(|term| is_platform(&term.text));
        kinds.count() == 1
            && self
                .overlap
                .name
                .own(Role::Kind)
                .any(|term| is_platform(&term.text))
    }

    fn is_likely(&self) -> bool {
        let overlap = &self.overlap;
        let has_suffix = overlap.model.has_own_suffix()
            || overlap
                .name
                .continuations()
                .any(|term| term.is_attached || term.is_variant);
        if has_suffix || self.lacks_platform() {
            return false;
        }
        if overlap.missing().next().is_none() {
            return if self.name.form == Form::Generic {
                !overlap.name.has_own_kind()
                    || (self.model.starts_with_vendor() && !overlap.model.has_own_kind())
            } else {
                self.foreign().all(|term| term.is_variant)
                    && (overlap.name.shared().count() > 1
                        || !overlap.name.has_own_kind()
                        || !overlap.model.has_own_kind())
            };
        }
        // A "TP900 Comfort" is one of the "Orbis Comfort Panels".
        if overlap.shares_member() && overlap.name.own(Role::Kind).next().is_some() {
            return overlap.extra().any(Term::is_long_number) && !overlap.model.has_own_kind();
        }
        let are_other_lines = [overlap.name, overlap.model]
            .iter()
            .all(|side| side.own_key_from(0).is_some_and(|line| line.has_letters(4)));
        !are_other_lines
            && !overlap.name.has_own_prefix()
            && overlap.keys().any(Term::is_long_number)
            && overlap.keys().any(|term| term.has_letters(1))
    }

    fn level(&self) -> Level {
        let overlap = &self.overlap;
        let is_same =
            overlap.name.own(Role::Key).next().is_none() && self.foreign().next().is_none();
        let level = match self.name.form {
            Form::Full if overlap.missing().next().is_none() => self.of_longer_model(),
            Form::Full if overlap.has_model_number() => self.of_same_number(),
            Form::Full => self.of_shorter_model(),
            Form::Generic | Form::Alias | Form::Package if is_same => Level::Exact,
            Form::Alias
                if (overlap.has_model_number()
                    && overlap.keys().any(|term| term.text.len() > 1))
                    || self.only_adds_number() =>
            {
                Level::Covered
            }
            Form::Generic | Form::Alias | Form::Package | Form::Family => Level::Possible,
        };
        let has_pattern = overlap
            .keys()
            .any(|term| term.pattern.is_some() || (self.name.is_family && term.is_long_number()));
        let lacks_variant =
            overlap.name.continuations().any(|term| term.is_variant) && level == Level::Possible;
        if overlap.name.has_own_suffix()
            || lacks_variant
            || (overlap.model.has_own_suffix() && !has_pattern)
        {
            Level::Suffix
        } else if self.lacks_platform() {
            level.max(Level::Possible)
        } else {
            level
        }
    }

    /// The model has all distinctive keys of the name.
    fn of_longer_model(&self) -> Level {
        let overlap = &self.overlap;
        let has_foreign = self.foreign().next().is_some();
        let has_number = overlap.has_model_number();
        // The catalog number or the title may narrow the name to another model.
        let is_narrowed = (overlap.name.own(Role::Catalog).next().is_some()
            && self.foreign().any(|term| term.text.len() >= 4))
            || (self.foreign().any(Term::is_long_number) && self.title_has_other_number());
        if (is_narrowed && !has_number)
            || overlap
                .model
                .continuations()
                .any(|term| term.is_variant && !self.is_in_title(term))
        {
            return Level::Possible;
        }
        let shared = overlap
            .name
            .shared()
            .filter(|term| term.is_key() || term.role == Role::Kind);
        match (
            overlap.name.has_own_kind(),
            has_foreign,
            overlap.model.has_own_kind(),
        ) {
            (false, false, _) if overlap.model.own(Role::Kind).next().is_none() => Level::Exact,
            // Tools of one vendor differ in one word: "Controller Configuration Tool".
            (false, true, true)
                if !has_number
                    && overlap.keys().count() >= 2
                    && overlap
                        .keys()
                        .all(|term| term.has_letters(1) && !term.is_proper(1)) =>
            {
                Level::Possible
            }
            (false, _, _) => Level::Covered,
            (true, false, false) if has_number && self.name.is_family => Level::Exact,
            (true, false, false) => Level::Shortened,
            _ if has_number || self.only_adds_number() => Level::Covered,
            (true, true, false)
                if shared.count() >= 2 && overlap.name.own(Role::Key).count() <= 1 =>
            {
                Level::Covered
            }
            (true, false, true)
                if overlap.keys().count() >= 2
                    && overlap.model.own(Role::Kind).next().is_none() =>
            {
                Level::Shortened
            }
            (true, _, _) => Level::Possible,
        }
    }

    /// The model lacks a key of the name, but has its number.
    fn of_same_number(&self) -> Level {
        let overlap = &self.overlap;
        let has_variant = overlap
            .name
            .continuations()
            .chain(overlap.model.continuations())
            .any(|term| term.is_variant);
        let has_letters = overlap.keys().any(|term| term.has_letters(1));
        let has_extra = overlap
            .extra()
            .any(|term| self.title.iter().all(|own| own.text != term.text))
            || overlap.model.continuations().next().is_some();
        let has_name = overlap.keys().any(|term| term.has_letters(4));
        let has_other_line = overlap.model.own_key_from(0).is_some_and(|line| {
            if has_name {
                !overlap.keys().any(Term::is_long_number)
            } else {
                line.has_letters(4)
            }
        });
        let last_number = overlap
            .name
            .select(true)
            .filter(|(_, term)| term.is_key() && term.is_number())
            .last();
        let lacks_end = last_number.is_some_and(|(last, _)| {
            overlap
                .name
                .select(false)
                .any(|(at, term)| at > last && term.role == Role::Key && !term.is_common)
        });
        let is_whole_number = overlap.keys().any(Term::is_long_number)
            || !overlap
                .name
                .continuations()
                .any(|term| term.is_attached || term.is_number());
        if has_variant
            || !is_whole_number
            || (has_extra
                && (lacks_end
                    || overlap.name.is_shared_within_code()
                    || has_other_line
                    || !has_letters
                    || overlap.forks().next().is_some()))
        {
            Level::Possible
        } else if lacks_end {
            Level::Shortened
        } else {
            Level::Covered
        }
    }

    /// The model lacks a key of the name, and they share no model number.
    fn of_shorter_model(&self) -> Level {
        let overlap = &self.overlap;
        let keys = overlap
            .name
            .terms
            .iter()
            .enumerate()
            .filter(|(_, term)| term.role == Role::Key && !term.is_common);
        let mut shared = keys.map(|(at, _)| overlap.name.has(at));
        let has_ends = shared.next() == Some(true) && shared.next_back() == Some(true);
        let count = overlap.keys().count();
        // The line is left out, and a size or an order code added.
        let starts_with_rest = overlap.lacks_only_start()
            && overlap.model.own_key_from(0).is_none()
            && overlap.keys().any(|term| term.is_proper(5))
            && !overlap.missing().any(Term::is_number);
        if starts_with_rest && overlap.extra().next().is_some() {
            let has_variant = overlap.model.continuations().any(|term| term.is_variant);
            let last = overlap
                .name
                .terms
                .iter()
                .rposition(|term| term.is_key() || term.role == Role::Kind);
            let has_end = last.is_some_and(|last| overlap.name.has(last));
            return if has_end && !has_variant {
                Level::Covered
            } else {
                self.of_longer_model().max(Level::Covered)
            };
        }
        let lacks_one = overlap.missing().filter(|term| !term.is_joined).count() == 1;
        let is_clear = if overlap.extra().next().is_some() {
            overlap.lacks_only_start()
                && self.only_adds_number()
                && overlap.missing().all(|term| self.is_in_title(term))
        } else if overlap.lacks_only_start() {
            let lacks_generation = overlap
                .missing()
                .any(|term| term.is_number() && term.is_joined);
            !lacks_generation
                && (overlap.name.shared().count() >= 2
                    || overlap.keys().any(|term| term.has_letters(5)))
        } else if overlap
            .missing()
            .any(|term| term.is_variant || (term.is_number() && (count < 4 || !term.is_joined)))
        {
            false
        } else {
            has_ends
                || (count >= 2 && overlap.missing().all(|term| is_modality(&term.text)))
                || (count >= 4 && lacks_one)
        };
        if is_clear {
            Level::Shortened
        } else {
            Level::Possible
        }
    }

    /// Whether the model is an order code of the name: `RUT240` of `RUT`.
    fn only_adds_number(&self) -> bool {
        self.overlap.model.continuations().any(Term::is_number)
            && self.foreign().all(|term| term.is_attached)
    }

    /// The keys of the model that neither the name nor the title has.
    fn foreign(&self) -> impl Iterator<Item = &Term> {
        self.overlap.extra().filter(|term| !self.is_in_title(term))
    }

    fn is_in_title(&self, term: &Term) -> bool {
        term.has_letters(3) && self.title.iter().any(|own| own.text == term.text)
    }

    /// Whether the title goes on after the name with a model number that does not cover the model.
    fn title_has_other_number(&self) -> bool {
        let Some(last) = self.overlap.keys().last() else {
            return false;
        };
        let shared = align(
            self.title,
            self.model.own_terms(),
            Tolerance {
                is_family: true,
                is_loose: false,
            },
        );
        let after = self
            .title
            .iter()
            .enumerate()
            .skip_while(|(_, term)| term.text != last.text);
        after
            .take(3)
            .any(|(at, term)| term.is_long_number() && shared.name >> at & 1 == 0)
    }

    /// Whether the name has a term that the model's product line implies.
    fn is_implied(&self) -> bool {
        (self.model.implied_start..self.model.implied_end).any(|at| self.overlap.model.has(at))
    }
}
