//! The verdict of one advisory on one device, from the entries that may mean it.
//!
//! The entries whose names fit best decide. One that fits less well can raise a question, but
//! never clear a device. Each vulnerability is decided by itself, and the worst verdict counts.

mod outcome;

use std::sync::Arc;

use self::outcome::{Outcome, Strength};
use crate::device::Device;
use crate::entry::{Entry, Subject};
use crate::limits::{LINE_CHARS_MAX, REMEDIATIONS_MAX};
use crate::model::{Advisory, Assessment, Remediation, Verdict};
use crate::name::{Fit, Level, Term, compare};
use crate::text::clean;
use crate::version::Versions;

/// An entry whose name fits the device.
pub(crate) struct Candidate<'a> {
    pub(crate) entry: &'a Entry,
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
        let is_distinctive = fit.weight >= OTHER_VENDOR_WEIGHT_MIN;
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
            Level::Exact | Level::Covered | Level::Shortened | Level::Possible | Level::Suffix => {
                return None;
            }
        };
        Some(Self { entry, level })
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

/// `None` without candidates.
pub(crate) fn assess(
    advisory: &Arc<Advisory>,
    candidates: &[Candidate<'_>],
    device: &Device,
) -> Option<Assessment> {
    let outcomes = outcomes(candidates, device);
    let by_vulnerability = decide_each(advisory, &outcomes);
    let rank = |it: &&Decision| (severity(it.verdict), outcomes[it.by].1.strength);
    // The first of equals is the first in the file.
    let worst = by_vulnerability
        .iter()
        .flatten()
        .rev()
        .max_by_key(rank)
        .copied();
    let worst = worst.or_else(|| {
        // An informational advisory has no vulnerabilities.
        let (by, (_, outcome)) = outcomes
            .iter()
            .enumerate()
            .max_by_key(|(_, it)| it.1.strength)?;
        Some(Decision {
            verdict: outcome.strength.verdict(),
            by,
            is_contradicted: false,
        })
    })?;
    let is_worst = |at: &usize| by_vulnerability[*at].is_some_and(|it| it.verdict == worst.verdict);
    let vulnerabilities: Vec<usize> = (0..by_vulnerability.len()).filter(is_worst).collect();
    let (entry, outcome) = &outcomes[worst.by];
    let reason = match worst.is_contradicted {
        true => "the advisory names it as affected and as not affected",
        false => &outcome.reason,
    };
    let deciding = vulnerabilities
        .iter()
        .filter_map(|at| by_vulnerability[*at]);
    let entries = deciding.map(|it| outcomes[it.by].0);
    Some(Assessment {
        advisory: Arc::clone(advisory),
        verdict: worst.verdict,
        entry: entry.subject.text.clone(),
        reason: clean(reason, LINE_CHARS_MAX),
        remediations: match worst.verdict {
            Verdict::NotAffected => Vec::new(),
            Verdict::Affected | Verdict::Ask => remediations(advisory, entries, &vulnerabilities),
        },
        vulnerabilities,
    })
}

/// The verdict on one vulnerability, and the position of the outcome that decided.
#[derive(Clone, Copy)]
struct Decision {
    verdict: Verdict,
    by: usize,
    is_contradicted: bool,
}

pub(crate) fn severity(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::NotAffected => 0,
        Verdict::Ask => 1,
        Verdict::Affected => 2,
    }
}

fn outcomes<'a>(candidates: &[Candidate<'a>], device: &Device) -> Vec<(&'a Entry, Outcome<'a>)> {
    let Some(best) = candidates.iter().min_by_key(|it| it.level) else {
        return Vec::new();
    };
    // A short model that fits several products names none of them.
    let is_rival = |it: &Candidate<'_>| {
        it.level <= Level::Possible && it.entry.subject.name != best.entry.subject.name
    };
    let is_ambiguous = best.level == Level::Shortened && candidates.iter().any(is_rival);
    let is_named = best.level <= Level::Shortened && !is_ambiguous;
    let is_primary = |level| level == best.level || !is_named;
    let all = candidates
        .iter()
        .map(|it| (it, outcome::of_entry(it.entry, device)));
    let all: Vec<_> = all.collect();
    let is_outside = all.iter().any(|(it, outcome)| {
        is_primary(it.level) && outcome.strength.verdict() == Verdict::NotAffected
    });
    let adjust = |(candidate, outcome): (&Candidate<'a>, Outcome<'a>)| {
        let Candidate { entry, level } = *candidate;
        let is_inside = outcome.strength.is_inside();
        let has_range = !matches!(*entry.versions, Versions::All);
        let is_certain = match level {
            _ if is_primary(level) => {
                is_named || (!is_inside && outcome.strength != Strength::Cleared)
            }
            Level::Covered if is_inside => !is_outside,
            Level::Shortened | Level::Possible if is_inside && has_range => false,
            Level::Exact
            | Level::Covered
            | Level::Shortened
            | Level::Possible
            | Level::Suffix
            | Level::Sibling => return None,
        };
        let name = &entry.subject.name;
        Some((
            entry,
            match (is_certain, is_inside) {
                (true, _) => outcome,
                (false, true) => Outcome::new(
                    Strength::Open,
                    format!("the advisory names {name}, which may be this model"),
                ),
                (false, false) => Outcome {
                    strength: Strength::Excluded,
                    ..outcome
                },
            },
        ))
    };
    all.into_iter().filter_map(adjust).collect()
}

fn decide_each(advisory: &Advisory, outcomes: &[(&Entry, Outcome<'_>)]) -> Vec<Option<Decision>> {
    let listed = &advisory.vulnerabilities;
    let mut strongest: Vec<Option<usize>> = vec![None; listed.len()];
    let mut is_cleared = vec![false; listed.len()];
    for (by, (entry, outcome)) in outcomes.iter().enumerate() {
        let is_named = |at: &usize| outcome.only.contains(&listed[*at].id);
        let is_narrowed = entry.vulnerabilities.iter().any(is_named);
        for at in entry
            .vulnerabilities
            .iter()
            .filter(|at| !is_narrowed || is_named(at))
        {
            is_cleared[*at] |= outcome.strength == Strength::Cleared;
            if strongest[*at].is_none_or(|other| outcomes[other].1.strength < outcome.strength) {
                strongest[*at] = Some(by);
            }
        }
    }
    let decide = |(by, is_cleared): (Option<usize>, bool)| {
        let strength = outcomes[by?].1.strength;
        let is_contradicted = is_cleared && strength == Strength::Covered;
        let verdict = if is_contradicted {
            Verdict::Ask
        } else {
            strength.verdict()
        };
        Some(Decision {
            verdict,
            by: by?,
            is_contradicted,
        })
    };
    strongest.into_iter().zip(is_cleared).map(decide).collect()
}

/// Those of the entries that are about one of the vulnerabilities.
fn remediations<'a>(
    advisory: &Advisory,
    entries: impl Iterator<Item = &'a Entry>,
    vulnerabilities: &[usize],
) -> Vec<Remediation> {
    let mut entries: Vec<&Entry> = entries.collect();
    entries.dedup_by(|one, other| std::ptr::eq(*one, *other));
    let positions = entries
        .iter()
        .take(REMEDIATIONS_MAX)
        .flat_map(|entry| &entry.remediations);
    let mut positions: Vec<usize> = positions.copied().collect();
    let all = &advisory.content.remediations;
    positions.sort_unstable_by_key(|at| (all[*at].0.kind, *at));
    positions.dedup();
    let applies = |at: &usize| {
        all[*at]
            .1
            .iter()
            .any(|it| vulnerabilities.binary_search(it).is_ok())
    };
    let applying = positions.into_iter().filter(applies).take(REMEDIATIONS_MAX);
    applying.map(|at| all[at].0.clone()).collect()
}
