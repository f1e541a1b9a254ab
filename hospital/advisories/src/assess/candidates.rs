//! Which entries may be about a device, and how much each of them counts.
//!
//! The entries whose names fit best decide. One that fits less well can raise a question, but
//! never clear a device.

use std::cmp::Ordering;
use std::collections::{BTreeSet, HashSet};

use super::compared::{Compared, Relation, has_one_product, is_of_vendor};
use super::outcome::{Outcome, Strength, of_entry};
use super::proof::Proof;
use crate::device::Device;
use crate::entry::{Entry, Source};
use crate::model::{Content, ListedProduct};
use crate::name::{Fit, Form, Level, Likeness, Term, compare, split};
use crate::text::{has_digit, is_among};
use crate::version::Versions;

#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    entry: &'a Entry,
    pub(super) level: Level,
    fit: Option<Fit>,
    is_excepted: bool,
    /// Its vendor is unrelated to the device's, so it raises a question at most.
    is_foreign: bool,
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
        let is_significant = fit.likeness == Likeness::Significant;
        let level = match self.relation {
            Relation::Same => fit.level,
            _ if self.is_foreign_phrase && !self.is_model_in_prose() => return None,
            // Without the vendor, "MAC" is not enough for a "MAC 5500".
            _ if fit.has_extra && !is_significant && !fit.is_complete => return None,
            Relation::Unknown
                if (is_rare && fit.is_specific) || (is_named && fit.level == Level::Exact) =>
            {
                fit.level
            }
            Relation::Unknown if is_named => Level::Possible,
            Relation::Unknown
                if fit.is_specific
                    && fit.keys != 0
                    && (fit.level <= Level::Shortened || fit.weight >= NO_VENDOR_WEIGHT_MIN) =>
            {
                Level::Possible
            }
            Relation::Mentioned if is_named || (is_rare && is_significant) => Level::Possible,
            Relation::Mentioned | Relation::Other if self.outweighs_vendor() => Level::Possible,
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
            is_foreign: matches!(self.relation, Relation::Mentioned | Relation::Other),
        })
    }

    /// Descriptions have everyday words and whole logs, in which parts of any model occur.
    fn is_model_in_prose(&self) -> bool {
        let fit = &self.fit;
        let is_significant = fit.likeness == Likeness::Significant;
        if self.is_maker_mentioned {
            return fit.level == Level::Exact || (is_significant && fit.is_specific);
        }

        let is_rare = fit.weight >= OTHER_VENDOR_WEIGHT_MIN || fit.has_model_number;
        let is_name = is_significant && fit.is_specific && fit.weight >= NO_VENDOR_WEIGHT_MIN;
        (fit.level == Level::Exact && (is_rare || is_name))
            || (self.relation == Relation::Unknown && is_name)
    }

    /// Whether the names are so alike that the other vendor may be a dealer or a former owner.
    fn outweighs_vendor(&self) -> bool {
        let fit = &self.fit;
        let is_rare = fit.weight >= OTHER_VENDOR_WEIGHT_MIN || fit.has_model_number;
        // A short name is enough where the version can tell whether it is that product.
        let has_range = matches!(*self.entry.versions, Versions::Some(_));
        let is_whole_name = fit.level <= Level::Covered && fit.is_complete && fit.is_specific;
        let is_spelt = fit.likeness != Likeness::Inferred;
        if fit.level == Level::Exact && (is_rare || (is_spelt && is_whole_name && has_range)) {
            return true;
        }

        let is_named = fit.level <= Level::Shortened && (is_rare || fit.terms.count_ones() >= 3);
        let is_whole_model = !fit.has_extra && fit.weight > OTHER_VENDOR_WEIGHT_MIN;
        // Such as `QBL90`, with an edition more or less.
        let shares_code = fit.shares_code && fit.weight > NO_VENDOR_WEIGHT_MIN;
        fit.likeness == Likeness::Significant
            && fit.is_specific
            && (is_named || is_whole_model || shares_code || (is_whole_name && has_range))
    }
}

impl<'a> Candidate<'a> {
    /// An entry that may mean the device, although their names do not show it.
    pub(super) fn possible(entry: &'a Entry) -> Self {
        Self {
            entry,
            level: Level::Possible,
            fit: None,
            is_excepted: false,
            is_foreign: false,
        }
    }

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
        let mut names = entries.iter().flat_map(|entry| &entry.subject.names);
        let is_vendor = device.model.is_vendor()
            || (device.model.starts_with_vendor() && names.all(|name| name.form != Form::Full));
        let is_only = is_vendor && !device.vendor.is_in_table() && has_one_product(entries);
        let is_brand =
            device.model.starts_with_vendor() && device.model.keys(|term| term.is_proper(1)) == 0;
        let is_own_brand = |entry: &Entry| {
            let terms = split(&entry.subject.name);
            let mut proper = terms.iter().filter(|term| term.is_proper(3)).peekable();
            proper.peek().is_some()
                && proper.all(|term| device.vendor.has_all(std::slice::from_ref(term)))
        };
        let has_model = device.model.keys(|_| true) != 0;
        let is_class_of_vendor = |entry: &Entry| {
            entry.subject.is_class && is_of_vendor(content, entry, device) && !is_heading(entry)
        };
        let meant = entries.iter().filter(|entry| {
            is_only || (is_brand && is_own_brand(entry)) || (has_model && is_class_of_vendor(entry))
        });
        meant.map(Self::possible).collect()
    }

    /// The entries of an advisory about one product, if its title is exactly the model.
    pub(super) fn by_title(content: &'a Content, device: &Device) -> Vec<Self> {
        let model = &device.model;
        let titles = content
            .mentions
            .near(model)
            .filter(|mention| mention.source == Source::Title);
        let has_ranges = content
            .entries
            .iter()
            .all(|entry| matches!(*entry.versions, Versions::Some(_)));
        let is_named = titles
            .filter_map(|title| compare(&title.name, model, &[]))
            .any(|fit| {
                (fit.level == Level::Exact
                    || (fit.level == Level::Shortened && fit.is_likely && has_ranges))
                    && (fit.is_specific || fit.terms.count_ones() >= 3)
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
                level: Level::Covered,
                ..Self::possible(entry)
            })
            .collect()
    }

    fn outcome(&self, device: &'a Device) -> Outcome<'a> {
        if self.is_excepted {
            return Outcome::cleared(Proof::Excepted(self.entry));
        }
        let outcome = of_entry(self.entry, device);
        let subject = &self.entry.subject;
        if outcome.strength == Strength::Outside && subject.is_part_of(&device.model) {
            let reason = format!("{} may have versions of its own", subject.name);
            return Outcome::new(Strength::Open, reason);
        }
        outcome
    }

    /// Whether the device's version is earlier (`Less`) than all that it names, or none is later.
    pub(super) fn is_beyond(&self, device: &Device, order: Ordering) -> bool {
        let Versions::Some(range) = &*self.entry.versions else {
            return false;
        };
        let mut own = device.version.versions.iter();
        own.any(|own| {
            range.versions().all(|named| {
                if order.is_lt() {
                    own.may_lack(named)
                } else {
                    own.reaches(named)
                }
            })
        })
    }

    /// Whether a version within the entry's range settles what the names leave open. A likely name
    /// needs any range; a shortened one needs a version that hardly two products have.
    fn is_confirmed_by_version(&self, device: &Device) -> bool {
        let (Some(fit), Versions::Some(_)) = (self.fit, &*self.entry.versions) else {
            return false;
        };
        self.entry.subject.exceptions.is_empty()
            && ((fit.is_likely && fit.level > Level::Shortened)
                || (!fit.has_extra
                    && fit.level != Level::Suffix
                    && self.entry.lists_rare_version(&device.version)))
    }

    fn is_taken_for_the_device(&self) -> bool {
        let is_likely = self.fit.is_some_and(|fit| fit.is_likely);
        !self.is_foreign && (self.level <= Level::Shortened || is_likely)
    }

    /// Whether both are variants of one product: "PXC (BACnet)" and "PXC (P2)".
    fn is_variant_of(&self, other: &Self) -> bool {
        let own = &self.entry.subject;
        let other = &other.entry.subject;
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
                && ((best.terms() & !self.terms()).count_ones() >= 2 || self.shares_code())
                && self.entry.vulnerabilities.iter().all(is_listed);
            return is_partial || is_own_product || self.is_variant_of(best);
        }
        let own = &self.entry.subject.name;
        let shorter = &best.entry.subject.name;
        is_partial && best.level == Level::Exact && own != shorter && own.starts_with(shorter)
    }

    /// Whether its name is the other without its model: "Orbis Control" of "Orbis 60 Control".
    fn is_line_of(&self, other: &Self) -> bool {
        let mut own = self.entry.subject.name.split(' ');
        own.all(|token| is_among(token, &other.entry.subject.name))
    }

    fn shares_code(&self) -> bool {
        self.fit.is_some_and(|fit| fit.shares_code)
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
        let is_disputed = best.level <= Level::Shortened
            && all
                .iter()
                .any(|(other, outcome)| other.level == best.level && outcome.is_cleared());
        let is_unanimous = are_all_editions_affected(&all);
        let weigh = |(candidate, outcome): (Candidate<'a>, Outcome<'a>)| {
            let is_affected = outcome.strength.is_inside()
                && !is_disputed
                && !candidate.is_foreign
                && (is_unanimous || candidate.is_confirmed_by_version(device));
            let entry = candidate.entry;
            (
                entry,
                if is_affected {
                    outcome
                } else {
                    uncertain(entry, outcome)
                },
            )
        };
        return all.into_iter().map(weigh).collect();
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
            Level::Possible if other.is_line_of(best) => is_inside && has_range,
            Level::Possible if best.shares_code() && !other.shares_code() => false,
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

/// The products of all candidates that do not clear the device. One that fits less well than the
/// best counts too, since a person may answer that the best is not the hospital's. There
/// are none if a version in range would make the device affected: then only that is in question.
pub(super) fn products_in_question<'a>(
    candidates: &[Candidate<'a>],
    device: &'a Device,
) -> Vec<ListedProduct> {
    let open = candidates
        .iter()
        .filter(|it| !it.outcome(device).is_cleared());
    if open.clone().any(Candidate::is_taken_for_the_device) {
        return Vec::new();
    }

    let products = BTreeSet::from_iter(open.map(|candidate| ListedProduct {
        vendor: candidate.entry.subject.vendor_text.clone(),
        name: candidate.entry.subject.name.clone(),
    }));
    Vec::from_iter(products)
}

/// Whether the model lacks only its edition, and its version is affected in each of several.
fn are_all_editions_affected(all: &[(Candidate<'_>, Outcome<'_>)]) -> bool {
    let is_affected_edition = |(candidate, outcome): &(Candidate<'_>, Outcome<'_>)| {
        let name = &candidate.entry.subject.name;
        outcome.strength.is_inside()
            && matches!(*candidate.entry.versions, Versions::Some(_))
            && candidate.fit.is_some_and(|fit| {
                !fit.is_by_family
                    && !fit.has_extra
                    && (fit.has_model_number
                        || ((fit.is_complete || fit.terms.count_ones() > 2) && !has_digit(name)))
            })
    };
    let names: HashSet<_> = all
        .iter()
        .map(|(candidate, _)| &candidate.entry.subject.name)
        .collect();
    names.len() > 1 && all.iter().all(is_affected_edition)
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
