//! Which entries may be about a device, and how much each of them counts.
//!
//! The entries whose names fit best decide. One that fits less well can raise a question, but
//! never clear a device.

use super::outcome::{Outcome, Strength, of_entry};
use crate::device::Device;
use crate::entry::{Entry, Subject};
use crate::model::Verdict;
use crate::name::{Fit, Level, Term, compare};
use crate::version::Versions;

/// An entry whose name fits the device.
pub(crate) struct Candidate<'a> {
    entry: &'a Entry,
    level: Level,
}

/// The shared characters with which a model counts although its vendor is missing.
const NO_VENDOR_WEIGHT_MIN: usize = 4;
/// Those with which it raises a question although its vendor is another.
const OTHER_VENDOR_WEIGHT_MIN: usize = 7;

impl<'a> Candidate<'a> {
    /// `None` if the entry is about another product. `is_related` is about their vendors.
    pub(crate) fn new(
        entry: &'a Entry,
        title: &[Term],
        device: &Device,
        is_related: bool,
    ) -> Option<Self> {
        let fit = best_fit(&entry.subject, title, device)?;
        let lacks_vendor = device.vendor.is_empty() || entry.subject.vendor.is_empty();
        let is_distinctive = fit.weight >= OTHER_VENDOR_WEIGHT_MIN || fit.has_model_number;
        let level = match fit.level {
            Level::Sibling => return None,
            level if is_related || fit.has_brand => level,
            level if lacks_vendor && is_distinctive => level,
            Level::Exact if lacks_vendor && fit.weight >= NO_VENDOR_WEIGHT_MIN => Level::Exact,
            Level::Covered | Level::Shortened
                if lacks_vendor && fit.weight >= NO_VENDOR_WEIGHT_MIN =>
            {
                fit.level.max(Level::Possible)
            }
            Level::Exact | Level::Shortened if is_distinctive => Level::Possible,
            Level::Covered if fit.has_model_number && fit.weight >= OTHER_VENDOR_WEIGHT_MIN => {
                Level::Possible
            }
            Level::Exact | Level::Covered | Level::Shortened | Level::Possible | Level::Suffix => {
                return None;
            }
        };
        Some(Self { entry, level })
    }

    /// A small vendor's only product is often known by the vendor's name.
    pub(crate) fn by_vendor(entries: &'a [Entry], device: &Device) -> Vec<Self> {
        let is_single = || {
            entries
                .windows(2)
                .all(|it| it[0].subject.name == it[1].subject.name)
        };
        if !device.model.is_vendor() || device.vendor.is_in_table() || !is_single() {
            return Vec::new();
        }
        let level = Level::Possible;
        entries.iter().map(|entry| Self { entry, level }).collect()
    }
}

/// The fit of the name that fits best.
pub(crate) fn best_fit(subject: &Subject, title: &[Term], device: &Device) -> Option<Fit> {
    let fits = subject
        .names
        .iter()
        .filter_map(|name| compare(name, &device.model, title));
    fits.min_by_key(Fit::rank)
}

/// The outcomes of the candidates that count.
pub(super) fn outcomes<'a>(
    candidates: &[Candidate<'a>],
    device: &Device,
) -> Vec<(&'a Entry, Outcome<'a>)> {
    let Some(best) = candidates.iter().min_by_key(|it| it.level) else {
        return Vec::new();
    };
    // A short model that fits several products names none of them.
    let is_rival = |it: &Candidate<'_>| {
        it.level <= Level::Possible && it.entry.subject.name != best.entry.subject.name
    };
    let is_ambiguous = best.level == Level::Shortened && candidates.iter().any(is_rival);
    let all = candidates.iter().map(|it| (it, of_entry(it.entry, device)));
    if best.level > Level::Shortened || is_ambiguous {
        return all
            .map(|(it, outcome)| (it.entry, uncertain(it.entry, outcome)))
            .collect();
    }
    let (named, others): (Vec<_>, Vec<_>) = all.partition(|(it, _)| it.level == best.level);
    let is_outside = named
        .iter()
        .any(|(_, it)| it.strength.verdict() == Verdict::NotAffected);
    let lacks_version = device.version.versions.is_empty();
    let others = others
        .into_iter()
        .filter_map(|(&Candidate { entry, level }, outcome)| {
            let is_inside = outcome.strength.is_inside();
            let may_be_inside = is_inside || (lacks_version && outcome.strength == Strength::Open);
            let has_range = !matches!(*entry.versions, Versions::All);
            let is_question = match level {
                Level::Covered if is_inside && !is_outside => return Some((entry, outcome)),
                Level::Covered => may_be_inside,
                Level::Shortened | Level::Possible => is_inside && has_range,
                Level::Exact | Level::Suffix | Level::Sibling => false,
            };
            is_question.then(|| (entry, uncertain(entry, outcome)))
        });
    named
        .into_iter()
        .map(|(it, outcome)| (it.entry, outcome))
        .chain(others)
        .collect()
}

/// The outcome of an entry that may be about another product: it neither affects nor clears.
fn uncertain<'a>(entry: &Entry, outcome: Outcome<'a>) -> Outcome<'a> {
    let name = &entry.subject.name;
    match outcome.strength {
        Strength::Open | Strength::Implied | Strength::Possible | Strength::Covered => Outcome {
            strength: Strength::Open,
            reason: format!("the advisory names {name}, which may be this model"),
            ..outcome
        },
        Strength::Cleared => Outcome {
            strength: Strength::Excluded,
            ..outcome
        },
        Strength::Excluded | Strength::Unstated | Strength::Incomparable | Strength::Outside => {
            outcome
        }
    }
}
