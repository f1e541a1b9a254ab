//! The verdict of one advisory on one device, from its entries and its prose.
//!
//! Each vulnerability is decided by itself, and the worst verdict counts.

mod candidates;
mod compared;
mod outcome;
mod own_model;
mod proof;
mod resemblance;
mod unnamed;

use std::cmp::Ordering;
use std::sync::Arc;

use self::candidates::{Candidate, outcomes, products_in_question};
use self::compared::Compared;
pub(crate) use self::compared::Relation;
use self::outcome::{Outcome, Strength};
use self::proof::{Answer, Proof};
use crate::device::Device;
use crate::entry::Entry;
use crate::limits::REMEDIATIONS_MAX;
use crate::model::{Advisory, Assessment, Content, Remediation, Verdict};
use crate::name::{Level, Naming};

/// What one advisory shares with a device.
#[derive(Default)]
pub(crate) struct Hit {
    pub(crate) relation: Relation,
    /// An entry has a related vendor that is not known for other trades.
    pub(crate) has_vendor_of_trade: bool,
    /// The entries that share a stem, and whether their vendor is related.
    pub(crate) entries: Vec<(usize, bool)>,
}

/// Decides whether a security advisory affects a device. The verdict is `Affected`, `NotAffected`,
/// which needs a proof, or `Ask`, which leaves the question to a person.
///
/// An entry of an advisory names one product and its versions. `hit` lists the entries whose names
/// share a word with the device's model, and says how the two vendors are related.
///
/// Returns `None` if the advisory was withdrawn or is not about this product. With
/// `explains_absence`, these two cases return `NotAffected` with the reason instead.
pub(crate) fn assess(
    advisory: &Arc<Advisory>,
    hit: &Hit,
    device: &Device,
    explains_absence: bool,
) -> Option<Assessment> {
    let mut found = verdict(advisory, hit, device, explains_absence)?;

    // "That product is not ours" is no answer if its maker has named the device's own model.
    let is_about_product = !found.products.is_empty() && hit.relation == Relation::Same;
    if is_about_product && own_model::is_mentioned(&advisory.content, device) {
        found.products.clear();
    }
    Some(found)
}

fn verdict(
    advisory: &Arc<Advisory>,
    hit: &Hit,
    device: &Device,
    explains_absence: bool,
) -> Option<Assessment> {
    let content = &advisory.content;
    let relation = if device.vendor.is_empty() {
        Relation::Unknown
    } else {
        hit.relation
    };

    // An advisory of the device's vendor can also list products of other vendors.
    let with_device = |&(position, has_related_vendor): &(usize, bool)| {
        let relation = if relation == Relation::Same && !has_related_vendor {
            Relation::Mentioned
        } else {
            relation
        };
        Compared::new(&content.entries[position], content, device, relation)
    };
    let compared: Vec<Compared<'_>> = hit.entries.iter().filter_map(with_device).collect();

    let not_applicable = |proof| {
        let nearest = compared.iter().min_by_key(|entry| entry.fit.rank());
        let nearest_entry = nearest.map(|nearest| nearest.entry);
        explains_absence.then(|| Answer::NotAffected(proof).assessment(advisory, nearest_entry))
    };
    if advisory.withdrawn {
        return not_applicable(Proof::Withdrawn);
    }

    // Candidates are the entries that may mean this device. If there are none, the title may name
    // the device, or an entry may cover the vendor's products in general.
    let mut candidates = Candidate::among(&compared);
    if candidates.is_empty() && relation == Relation::Same {
        // A match by title counts only as `Affected`: the versions may be those of a component.
        let by_title = by_entries(advisory, &Candidate::by_title(content, device), device);
        if let Some(affected) = by_title.filter(|found| found.verdict == Verdict::Affected) {
            return Some(affected);
        }
        candidates = Candidate::by_vendor(content, device);
    }

    let is_surely_named = candidates
        .iter()
        .any(|candidate| candidate.level <= Level::Shortened);
    let assessment = by_entries(advisory, &candidates, device);

    // A wrong `NotAffected` hides a risk. It is final only if the rest of the advisory raises no
    // doubt and an entry surely names this model. The other verdicts are always final.
    if let Some(found) = &assessment {
        let is_cleared = found.verdict == Verdict::NotAffected;
        if is_cleared && let Some(reason) = objection(content, &compared, &candidates, device) {
            return Some(Assessment::question(advisory, reason));
        }
        if is_surely_named || !is_cleared {
            return assessment;
        }
    }

    // Before the device is dismissed, search the advisory for a similar name; `Err` means that one
    // was found. Even without one, the model may be an order number of a listed product.
    match resemblance::search(content, device, in_prose(content, hit, relation), &compared) {
        Ok(searched) => as_unnamed(advisory, device, relation, &compared)
            .or(assessment)
            .or_else(|| not_applicable(Proof::Unrelated(searched))),
        Err(resemblance) => Some(Assessment {
            products: Vec::from_iter(resemblance.product(content, device)),
            ..Assessment::question(advisory, resemblance.to_string())
        }),
    }
}

/// The prose of a company of several trades counts no more than that of a stranger who names it.
fn in_prose(content: &Content, hit: &Hit, relation: Relation) -> Relation {
    let is_same_trade = hit.has_vendor_of_trade || content.mentions.has_health_care;
    if relation == Relation::Same && !is_same_trade {
        Relation::Mentioned
    } else {
        relation
    }
}

impl Assessment {
    /// A question about all vulnerabilities of an advisory, which no entry has decided.
    #[must_use]
    pub fn question(advisory: &Arc<Advisory>, reason: String) -> Self {
        Self {
            vulnerabilities: (0..advisory.vulnerabilities.len()).collect(),
            ..Answer::Ask(reason).assessment(advisory, None)
        }
    }

    /// Adds the products that raise another question of this advisory about the same device.
    pub fn add_products_of(&mut self, other: &Self) {
        if other.needs_name {
            return;
        }

        if other.products.is_empty() {
            self.products.clear();
        } else if !self.products.is_empty() {
            self.products.extend_from_slice(&other.products);
            self.products.sort();
            self.products.dedup();
        }
    }
}

/// Joins the answers of one advisory for two names of one product.
pub(crate) fn worse(first: Assessment, second: Assessment) -> Assessment {
    // Of equal verdicts, one that an entry decided has the better reason.
    let rank = |it: &Assessment| (weight(it), !it.vulnerabilities.is_empty());
    let (mut worst, other) = if rank(&second) > rank(&first) {
        (second, first)
    } else {
        (first, second)
    };
    if other.verdict != Verdict::NotAffected {
        worst.add_products_of(&other);
        worst.vulnerabilities.extend(other.vulnerabilities);
        worst.vulnerabilities.sort_unstable();
        worst.vulnerabilities.dedup();
        worst.concerned_names.extend(other.concerned_names);
    }
    worst
}

/// The answer of the entries for which the model may be an order number or a short name.
fn as_unnamed(
    advisory: &Arc<Advisory>,
    device: &Device,
    relation: Relation,
    compared: &[Compared<'_>],
) -> Option<Assessment> {
    if relation != Relation::Same {
        return None;
    }
    let entries = unnamed::entries(&advisory.content, device, compared);
    let candidates: Vec<_> = entries.into_iter().map(Candidate::possible).collect();
    let mut found = by_entries(advisory, &candidates, device)?;
    if found.verdict == Verdict::Ask && device.naming < Naming::Name {
        found.reason += "; the inventory has only a code for the model, so add its name";
        found.needs_name = device.naming == Naming::OrderNumber;
    }
    Some(found)
}

/// Returns a reason to doubt the verdict "not affected", which `candidates`, the advisory's product
/// entries that match the device, have given. A person must then decide. `None` means that the rest
/// of the advisory raises no doubt.
///
/// For example, an advisory lists versions 3.0 to 3.4, and its text adds that older versions were
/// not tested. A device with 2.1 is outside the range, but is not known to be safe.
fn objection(
    content: &Content,
    compared: &[Compared<'_>],
    candidates: &[Candidate<'_>],
    device: &Device,
) -> Option<String> {
    if let Some(text) = resemblance::among_other_versions(content, compared) {
        return Some(format!("another entry names it too: {text}"));
    }

    // The device's version must be older (`Less`) or later (`Greater`) than the versions of at
    // least one candidate, and of every candidate that surely names its model.
    let is_beyond_all = |side: Ordering| {
        let is_beyond = |candidate: &Candidate<'_>| candidate.is_beyond(device, side);
        let mut sure_matches = candidates
            .iter()
            .filter(|candidate| candidate.level <= Level::Shortened);
        candidates.iter().any(is_beyond) && sure_matches.all(is_beyond)
    };

    // Reservations are the advisory's sentences about versions that it does not list.
    let reservations = &content.reservations;
    if let Some(sentence) = &reservations.older_versions
        && is_beyond_all(Ordering::Less)
    {
        return Some(format!(
            "its version is older than those named, but: {sentence}"
        ));
    }
    if let Some(sentence) = &reservations.later_versions
        && is_beyond_all(Ordering::Greater)
    {
        return Some(format!(
            "its version is later than those named, but: {sentence}"
        ));
    }
    None
}

/// `None` without candidates.
fn by_entries(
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
            verdict: outcome.answer.verdict(),
            by,
            is_contradicted: false,
        })
    })?;
    // Nobody is asked about an affected device, so what is undecided counts as affected too.
    let is_counted = |it: Decision| [worst.verdict, Verdict::Ask].contains(&it.verdict);
    let is_worst = |at: &usize| by_vulnerability[*at].is_some_and(is_counted);
    let vulnerabilities: Vec<usize> = (0..by_vulnerability.len()).filter(is_worst).collect();
    let (entry, outcome) = &outcomes[worst.by];
    let answer = if worst.is_contradicted {
        &Answer::Ask("the advisory names it as affected and as not affected".to_owned())
    } else {
        &outcome.answer
    };
    let deciding = vulnerabilities
        .iter()
        .filter_map(|at| by_vulnerability[*at]);
    let entries = deciding.map(|it| outcomes[it.by].0);
    let version = device.version.versions.first();
    let found = Assessment {
        affected_version: version
            .filter(|_| worst.verdict == Verdict::Affected)
            .cloned(),
        remediations: match worst.verdict {
            Verdict::NotAffected => Vec::new(),
            Verdict::Affected | Verdict::Ask => remediations(advisory, entries, &vulnerabilities),
        },
        vulnerabilities,
        products: match worst.verdict {
            Verdict::Ask => products_in_question(candidates, device),
            Verdict::Affected | Verdict::NotAffected => Vec::new(),
        },
        ..answer.assessment(advisory, Some(entry))
    };
    Some(found.without_downgrades())
}

/// The verdict on one vulnerability, and the position of the outcome that decided.
#[derive(Clone, Copy)]
struct Decision {
    verdict: Verdict,
    by: usize,
    is_contradicted: bool,
}

/// A question about a resemblance outweighs one that any order number would get.
pub(crate) fn weight(answer: &Assessment) -> (u8, bool) {
    (severity(answer.verdict), !answer.needs_name)
}

fn severity(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::NotAffected => 0,
        Verdict::Ask => 1,
        Verdict::Affected => 2,
    }
}

/// Decides for each vulnerability of an advisory whether it affects one device.
///
/// `outcomes` has the advisory's product entries that match the device, each with its result for
/// the device's version. Of the outcomes about one vulnerability, that with the greatest `strength`
/// decides, and of equals the first. The result is in the order of `advisory.vulnerabilities`, with
/// `None` for a vulnerability that no outcome is about.
fn decide_each(advisory: &Advisory, outcomes: &[(&Entry, Outcome<'_>)]) -> Vec<Option<Decision>> {
    let listed = &advisory.vulnerabilities;

    // For each vulnerability: the position of its strongest outcome, and whether any entry
    // explicitly calls the device not affected or fixed.
    let mut strongest: Vec<Option<usize>> = vec![None; listed.len()];
    let mut is_cleared = vec![false; listed.len()];
    for (position, (entry, outcome)) in outcomes.iter().enumerate() {
        // After a partial fix, `only` names the vulnerabilities that remain. If it names none of
        // this entry's, the outcome is about all of the entry's.
        let remains = |vulnerability: &usize| outcome.only.contains(&listed[*vulnerability].id);
        let is_narrowed = entry.vulnerabilities.iter().any(remains);

        for &vulnerability in &entry.vulnerabilities {
            if is_narrowed && !remains(&vulnerability) {
                continue;
            }
            is_cleared[vulnerability] |= outcome.strength == Strength::Cleared;

            let strength_so_far = strongest[vulnerability].map(|other| outcomes[other].1.strength);
            if strength_so_far.is_none_or(|strength| strength < outcome.strength) {
                strongest[vulnerability] = Some(position);
            }
        }
    }

    let decide = |(position, is_cleared): (Option<usize>, bool)| {
        let position = position?;
        let (_, outcome) = &outcomes[position];

        // If one entry says "not affected" and another "affected" (`Covered`), a person must
        // decide. `Covered` is the greatest strength, so it has always displaced `Cleared` above.
        let is_contradicted = is_cleared && outcome.strength == Strength::Covered;
        let verdict = if is_contradicted {
            Verdict::Ask
        } else {
            outcome.answer.verdict()
        };
        Some(Decision {
            verdict,
            by: position,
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
