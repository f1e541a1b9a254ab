//! Which entries may be about a device, and how much each of them counts.
//!
//! The entries whose names fit best decide. One that fits less well can raise a question, but
//! never clear a device.

use std::collections::HashSet;

use super::compared::{Compared, Relation, has_one_product};
use super::outcome::{Outcome, Strength, of_entry};
use super::proof::Proof;
use crate::device::Device;
use crate::entry::{Entry, Source};
use crate::model::Content;
use crate::name::{Fit, Level, Term, compare, split};
use crate::version::Versions;

/// An entry that may be about the device.
#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    entry: &'a Entry,
    pub(super) level: Level,
    fit: Option<Fit>,
    is_excepted: bool,
}

/// More entries than these are a list of a class, and not examples beside it.
const LISTED_MIN: usize = 8;
/// The shared characters with which a model counts although its vendor is missing.
const NO_VENDOR_WEIGHT_MIN: usize = 4;
/// Those with which it raises a question although its vendor is another.
const OTHER_VENDOR_WEIGHT_MIN: usize = 6;

impl<'a> Compared<'a> {
    /// `None` if the entry is about another product.
    fn candidate(&self) -> Option<Candidate<'a>> {
        let fit = Some(self.fit).filter(Fit::is_possible)?;
        let is_rare = fit.weight >= OTHER_VENDOR_WEIGHT_MIN || fit.has_model_number;
        let is_named = fit.level <= Level::Shortened && fit.weight >= NO_VENDOR_WEIGHT_MIN;
        let level = match self.relation {
            Relation::Same => fit.level,
            Relation::Unknown
                if (is_rare && fit.is_specific) || (is_named && fit.level == Level::Exact) =>
            {
                fit.level
            }
            Relation::Unknown | Relation::Mentioned if is_named => Level::Possible,
            Relation::Unknown
                if fit.is_specific
                    && fit.keys != 0
                    && (fit.level <= Level::Shortened || fit.weight >= NO_VENDOR_WEIGHT_MIN) =>
            {
                Level::Possible
            }
            Relation::Mentioned if is_rare && fit.is_specific => Level::Possible,
            Relation::Other
                if is_rare && is_named && (fit.is_specific || fit.level == Level::Exact) =>
            {
                Level::Possible
            }
            Relation::Other if fit.has_model_number && fit.weight >= OTHER_VENDOR_WEIGHT_MIN => {
                Level::Possible
            }
            // The whole code under another name: a maker and its brand.
            Relation::Other
                if fit.level <= Level::Shortened
                    && fit.is_specific
                    && fit.terms.count_ones() >= 3 =>
            {
                Level::Possible
            }
            Relation::Unknown | Relation::Mentioned | Relation::Other => return None,
        };
        Some(Candidate {
            entry: self.entry,
            // An exception says nothing about the other entries, so it must not outrank them.
            level: if self.exception.is_some() {
                level.max(Level::Possible)
            } else {
                level
            },
            fit: Some(fit),
            is_excepted: self.exception == Some(Level::Exact),
        })
    }
}

impl<'a> Candidate<'a> {
    /// Those of the entries that are not about another product.
    pub(super) fn among(compared: &[Compared<'a>]) -> Vec<Self> {
        let siblings = compared.iter().filter(|other| !other.fit.is_possible());
        let lines: HashSet<u64> = siblings.map(|sibling| sibling.fit.keys).collect();
        // Beside other members of its line, "Orbis Drive Controller" is one member too.
        let is_member = |one: &Compared<'_>| {
            one.fit.shares_only_line
                && one.fit.level == Level::Possible
                && !one.entry.subject.name.ends_with('s')
                && lines.iter().any(|line| one.fit.keys & !line == 0)
        };
        compared
            .iter()
            .filter(|one| !is_member(one))
            .filter_map(Compared::candidate)
            .collect()
    }

    /// The entries that may mean a device of their vendor without naming it: a class of products,
    /// and the only product of a small vendor, which is often known by the vendor's name.
    pub(super) fn by_vendor(content: &'a Content, device: &Device) -> Vec<Self> {
        let entries = &content.entries;
        // A class that repeats the title is the heading of the other entries.
        let is_in_title = |term: &Term| content.title.iter().any(|own| own.text == term.text);
        let is_heading = |entry: &Entry| {
            split(&entry.subject.name).iter().all(is_in_title)
                && entries
                    .iter()
                    .filter(|other| !other.subject.is_class)
                    .nth(LISTED_MIN)
                    .is_some()
        };
        let is_only =
            device.model.is_vendor() && !device.vendor.is_in_table() && has_one_product(entries);
        let has_model = device.model.keys(|_| true) != 0;
        let meant = entries
            .iter()
            .filter(|entry| is_only || (has_model && entry.subject.is_class && !is_heading(entry)));
        meant
            .map(|entry| Self {
                entry,
                level: Level::Possible,
                fit: None,
                is_excepted: false,
            })
            .collect()
    }

    /// The entries of an advisory about one product, if its title is exactly the model.
    pub(super) fn by_title(content: &'a Content, device: &Device) -> Vec<Self> {
        let model = &device.model;
        let titles = content
            .mentions
            .near(model)
            .filter(|mention| mention.source == Source::Title);
        let is_named = titles
            .filter_map(|title| compare(&title.name, model, &[]))
            .any(|fit| {
                fit.level == Level::Exact && (fit.is_specific || fit.terms.count_ones() >= 3)
            });
        if !is_named || !has_one_product(&content.entries) {
            return Vec::new();
        }
        let unlisted = content
            .entries
            .iter()
            .filter(|entry| entry.subject.models.is_none());
        unlisted
            .map(|entry| Self {
                entry,
                level: Level::Covered,
                fit: None,
                is_excepted: false,
            })
            .collect()
    }

    fn outcome(&self, device: &'a Device) -> Outcome<'a> {
        if self.is_excepted {
            Outcome::cleared(Proof::Excepted(self.entry))
        } else {
            of_entry(self.entry, device)
        }
    }

    /// Whether both are variants of one product: "PXC (BACnet)" and "PXC (P2)".
    fn is_variant_of(&self, other: &Self) -> bool {
        let (own, other) = (&self.entry.subject, &other.entry.subject);
        own.name == other.name
            && own.remarks != other.remarks
            && !own.remarks.is_empty()
            && !other.remarks.is_empty()
    }

    /// Whether the advisory lists both, and the device is clearly the other one.
    fn is_ruled_out_by(&self, best: &Self) -> bool {
        let is_partial =
            self.fit.is_some_and(|fit| !fit.is_complete) && best.level <= Level::Shortened;
        if self.is_outdone_by(best) {
            // "Orbis Central Manager" has its own versions, but "Orbis SP" may be an "Orbis".
            let is_listed = |at| best.entry.vulnerabilities.binary_search(at).is_ok();
            let is_own_product = best.level == Level::Exact
                && (best.terms() & !self.terms()).count_ones() >= 2
                && self.entry.vulnerabilities.iter().all(is_listed);
            return is_partial || is_own_product || self.is_variant_of(best);
        }
        let (own, shorter) = (&self.entry.subject.name, &best.entry.subject.name);
        is_partial && best.level == Level::Exact && own != shorter && own.starts_with(shorter)
    }

    fn terms(&self) -> u64 {
        self.fit.map_or(0, |fit| fit.terms)
    }

    /// Whether the device has a term of the other's name, and none that only this one has.
    fn is_outdone_by(&self, other: &Self) -> bool {
        self.terms() != other.terms() && self.terms() & !other.terms() == 0
    }
}

/// The outcomes of the candidates that count.
pub(super) fn outcomes<'a>(
    candidates: &[Candidate<'a>],
    device: &'a Device,
) -> Vec<(&'a Entry, Outcome<'a>)> {
    let Some(best) = candidates
        .iter()
        .min_by_key(|candidate| (candidate.level, candidate.terms().count_zeros()))
    else {
        return Vec::new();
    };
    let all = candidates
        .iter()
        .filter(|other| !other.is_ruled_out_by(best));
    let all: Vec<_> = all
        .map(|candidate| (*candidate, candidate.outcome(device)))
        .collect();
    if best.level > Level::Shortened || is_ambiguous(best, &all, device) {
        return all
            .into_iter()
            .map(|(candidate, outcome)| (candidate.entry, uncertain(candidate.entry, outcome)))
            .collect();
    }
    let (named, others): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|(candidate, _)| candidate.level == best.level);
    let is_outside = named.iter().any(|(_, outcome)| outcome.is_cleared());
    let others = others.into_iter().filter_map(|(other, outcome)| {
        let is_inside = outcome.strength.is_inside();
        let may_be_inside = is_inside || outcome.strength == Strength::Open;
        let has_range = !matches!(*other.entry.versions, Versions::All);
        let is_question = match other.level {
            Level::Covered if is_inside && !is_outside => return Some((other.entry, outcome)),
            Level::Covered => may_be_inside,
            Level::Shortened => is_inside && (has_range || best.level != Level::Exact),
            Level::Possible if best.level == Level::Exact => {
                is_inside && has_range && !other.is_outdone_by(best)
            }
            Level::Possible | Level::Suffix => {
                is_inside && best.level != Level::Exact && !other.is_outdone_by(best)
            }
            Level::Exact | Level::Sibling(_) => false,
        };
        is_question.then(|| (other.entry, uncertain(other.entry, outcome)))
    });
    named
        .into_iter()
        .map(|(candidate, outcome)| (candidate.entry, outcome))
        .chain(others)
        .collect()
}

/// Whether the model fits several products equally, and it matters which one it is.
fn is_ambiguous<'a>(
    best: &Candidate<'a>,
    all: &[(Candidate<'a>, Outcome<'a>)],
    device: &Device,
) -> bool {
    let equals = || {
        all.iter()
            .filter(|(other, _)| other.level <= Level::Possible && !other.is_outdone_by(best))
    };
    // A product may have an entry for each of its versions.
    let product = |one: &Candidate<'a>| (&one.entry.subject.name, &one.entry.subject.remarks);
    let covered: HashSet<_> = equals()
        .filter(|(_, outcome)| outcome.strength.is_inside())
        .map(|(other, _)| product(other))
        .collect();
    let is_unanimous = equals().all(|(other, _)| covered.contains(&product(other)));
    if best.level == Level::Shortened
        && equals().any(|(other, _)| other.entry.subject.name != best.entry.subject.name)
    {
        // The name of a line alone may also be a member that the advisory does not list.
        return !is_unanimous || device.model.keys(|_| true).count_ones() < 2;
    }
    let variants =
        || equals().filter(|(other, _)| other.entry.subject.name == best.entry.subject.name);
    let inside = variants().filter(|(_, outcome)| outcome.strength.is_inside());
    let inside: HashSet<_> = inside
        .map(|(other, _)| &other.entry.subject.remarks)
        .collect();
    variants().any(|(other, _)| other.is_variant_of(best))
        && variants().any(|(other, outcome)| {
            (outcome.is_cleared() || (!inside.is_empty() && device.version.versions.is_empty()))
                && !inside.contains(&other.entry.subject.remarks)
        })
}

/// The outcome of an entry that may be about another product. It affects nothing, and its proof
/// counts only if no other entry leaves a doubt.
fn uncertain<'a>(entry: &Entry, outcome: Outcome<'a>) -> Outcome<'a> {
    let name = &entry.subject.name;
    match outcome.strength {
        Strength::Open | Strength::Implied | Strength::Possible | Strength::Covered => {
            let reason = format!("the advisory names {name}, which may be this model");
            Outcome {
                only: outcome.only,
                ..Outcome::new(Strength::Open, reason)
            }
        }
        Strength::Cleared | Strength::Outside => Outcome {
            strength: Strength::Excluded,
            ..outcome
        },
        Strength::Excluded | Strength::Unstated | Strength::Incomparable => outcome,
    }
}
