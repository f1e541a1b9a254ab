//! What a name and a model share, and what each has alone.

use super::align::{Alignment, mask};
use super::terms::Term;
use super::vocabulary::{Role, is_everyday, is_grade};

/// A name beside a model.
pub(super) struct Overlap<'a> {
    pub(super) name: Side<'a>,
    pub(super) model: Side<'a>,
    pub(super) alignment: Alignment,
}

/// The terms of the name or the model, and which of them the other has.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    pub(super) terms: &'a [Term],
    pub(super) mask: u64,
}

/// How much the shared keys show by themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Likeness {
    /// They are not spelt alike: initials, a similar word, or the number of a family.
    Inferred,
    /// One everyday word, a few letters, or a round number.
    Ordinary,
    /// A rare word, a code, or several keys.
    Significant,
}

impl<'a> Overlap<'a> {
    pub(super) fn new(name: &'a [Term], model: &'a [Term], alignment: Alignment) -> Self {
        Self {
            name: Side {
                terms: name,
                mask: alignment.name,
            },
            model: Side {
                terms: model,
                mask: alignment.model(u64::MAX),
            },
            alignment,
        }
    }

    /// The distinctive keys of the name that the model lacks.
    pub(super) fn missing(&self) -> impl Iterator<Item = &Term> {
        self.name.own(Role::Key).filter(|term| !term.is_common)
    }

    /// Those of the model that the name lacks.
    pub(super) fn extra(&self) -> impl Iterator<Item = &Term> {
        let own = self
            .model
            .select(false)
            .filter(|(at, _)| self.model.distinguishes(*at));
        own.map(|(_, term)| term)
    }

    /// The distinctive keys of the name that the model has.
    pub(super) fn keys(&self) -> impl Iterator<Item = &Term> {
        self.name.shared().filter(|term| term.is_distinctive())
    }

    /// A bit for each distinctive key of the model that is a key of the name.
    pub(super) fn model_keys(&self) -> u64 {
        self.alignment.model(mask(self.name.terms, Term::is_key))
            & mask(self.model.terms, Term::is_distinctive)
    }

    /// Whether they share a long number, or a short one with its letters: `8015`, `MX40`.
    pub(super) fn has_model_number(&self) -> bool {
        self.name.select(true).any(|(at, term)| {
            let before = at.checked_sub(1).filter(|before| self.name.has(*before));
            let letters = before.map(|before| &self.name.terms[before]);
            let has_prefix = letters.is_some_and(|letters| {
                letters.is_proper(1) && (term.is_attached || !letters.has_letters(4))
            });
            term.is_key() && (term.is_long_number() || (term.is_number() && has_prefix))
        })
    }

    pub(super) fn likeness(&self) -> Likeness {
        let typed: String = self.model.shared().map(|term| &*term.text).collect();
        let is_typed = |key: &&Term| key.pattern.is_some() || typed.contains(&key.text);
        let keys = self.name.shared().filter(|term| term.is_key());
        let spelt: Vec<&Term> = keys.filter(is_typed).collect();
        let is_rare = |key: &Term| {
            (key.is_long_number() && !key.text.ends_with("00"))
                || (key.is_proper(3) && !is_everyday(&key.text))
        };
        match spelt[..] {
            [] => Likeness::Inferred,
            [only] if !is_rare(only) => Likeness::Ordinary,
            _ => Likeness::Significant,
        }
    }

    /// Whether the missing keys all come before the shared ones, as the name of a line does.
    pub(super) fn lacks_only_start(&self) -> bool {
        let first = self
            .name
            .select(true)
            .find(|(_, term)| term.is_distinctive());
        let first = first.map_or(0, |(at, _)| at);
        self.name
            .select(false)
            .all(|(at, term)| term.role != Role::Key || term.is_common || at < first)
    }

    /// Whether the model has the word that names the product within its line. Lines are renamed, so
    /// "TSX Premium 57" may be a "Modicon Premium".
    pub(super) fn shares_member(&self) -> bool {
        let is_numbered = self.extra().any(Term::is_number);
        let is_member = |term: &Term| {
            term.is_proper(3)
                || is_grade(&term.text)
                || (is_numbered && term.is_proper(2) && !term.is_attached)
        };
        self.is_of_grade()
            || (self.lacks_only_start()
                && !self.missing().any(Term::is_number)
                && self.keys().any(is_member))
    }

    /// Whether the name is a grade of some kind of device, and the model a code with that grade:
    /// "Basic Panels" and "QP600 Basic".
    pub(super) fn is_of_grade(&self) -> bool {
        self.keys().any(|term| is_grade(&term.text))
            && self.name.own(Role::Kind).next().is_some()
            && self.extra().any(Term::is_long_number)
            && !self.missing().any(Term::is_long_number)
    }

    /// The pairs of keys with which name and model go on differently after a key that they share.
    pub(super) fn forks(&self) -> impl Iterator<Item = (&Term, &Term)> {
        let shared = self.model.select(true);
        shared.filter_map(|(at, _)| {
            let partner = self.alignment.partners[at] & mask(self.name.terms, Term::is_key);
            let after = partner.checked_ilog2()? as usize + 1;
            Some((
                self.name.own_key_from(after)?,
                self.model.own_key_from(at + 1)?,
            ))
        })
    }
}

impl<'a> Side<'a> {
    pub(super) fn has(self, at: usize) -> bool {
        at < self.terms.len() && self.mask >> at & 1 == 1
    }

    pub(super) fn select(self, is_shared: bool) -> impl Iterator<Item = (usize, &'a Term)> {
        let all = self.terms.iter().enumerate();
        all.filter(move |(at, _)| self.has(*at) == is_shared)
    }

    pub(super) fn shared(self) -> impl Iterator<Item = &'a Term> {
        self.select(true).map(|(_, term)| term)
    }

    /// Its terms of a role that the other side lacks.
    pub(super) fn own(self, role: Role) -> impl Iterator<Item = &'a Term> {
        let own = self.select(false).map(|(_, term)| term);
        own.filter(move |term| term.role == role)
    }

    /// Whether it names a kind of thing that the other side does not.
    pub(super) fn has_own_kind(self) -> bool {
        self.own(Role::Kind).next().is_some() || self.own(Role::Key).any(|term| term.is_common)
    }

    /// The next distinctive key from a position on, unless the other side has it.
    pub(super) fn own_key_from(self, start: usize) -> Option<&'a Term> {
        let at = (start..self.terms.len()).find(|at| self.distinguishes(*at))?;
        (!self.has(at)).then(|| &self.terms[at])
    }

    /// Its keys that the other side lacks, and that directly follow a shared term.
    pub(super) fn continuations(self) -> impl Iterator<Item = &'a Term> {
        let own = self
            .select(false)
            .filter(move |(at, _)| self.distinguishes(*at) && self.has(at.wrapping_sub(1)));
        own.map(|(_, term)| term)
    }

    /// Whether what is shared begins in the middle of a code, as `GR1` in `HBL2GR1`.
    pub(super) fn is_shared_within_code(self) -> bool {
        self.shared()
            .find(|term| term.is_distinctive())
            .is_some_and(|term| term.is_joined && !term.is_long_number())
    }

    /// Whether letters that the other side lacks precede a shared number.
    pub(super) fn has_own_prefix(self) -> bool {
        self.select(true).any(|(at, term)| {
            term.is_key() && term.is_number() && term.is_joined && !self.has(at - 1)
        })
    }

    /// Whether letters that the other side lacks follow a shared number.
    pub(super) fn has_own_suffix(self) -> bool {
        // A letter behind a catalog number is its revision.
        self.continuations()
            .any(|term| term.is_joined && !term.is_number())
            && !self
                .shared()
                .any(|term| term.is_number() && term.text.len() >= 5)
    }

    /// Whether the term is a distinctive key, and no version that was typed into the name.
    fn distinguishes(self, at: usize) -> bool {
        let term = &self.terms[at];
        let is_joined_to_next = self.terms.get(at + 1).is_some_and(|next| next.is_joined);
        let is_version = if is_joined_to_next {
            term.text == "v" && self.terms[at + 1].text.contains('.')
        } else {
            term.text.contains('.')
        };
        term.role == Role::Key && !term.is_common && !is_version
    }
}
